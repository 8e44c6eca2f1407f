"""Inspects this host and the other agents for `failoverctl doctor`, without changing anything."""

from __future__ import annotations

import shutil
import ssl
import time
from collections.abc import Callable
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from pathlib import Path

import urllib3
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import serialization

from failover_agent.core.model import Member, NodeReport
from failover_agent.core.monitoring.diagnostics import certificate_unfit
from failover_agent.errors import PeerSilent
from failover_agent.json_values import NotUnderstood, decode


@dataclass(frozen=True, slots=True)
class Validity:
    """A certificate's validity period, in seconds since 1970."""

    not_before: float
    not_after: float
    ends_with: Path  # the certificate or its authority, whichever expires first


def certificate(ca: Path, cert: Path, key: Path, name: str) -> Validity:
    """Return the validity of `cert`. Raises CertificateUnfit if it does not match CA, key and name."""
    try:
        authorities = x509.load_pem_x509_certificates(ca.read_bytes())  # two during a rotation
        found = x509.load_pem_x509_certificate(cert.read_bytes())
        private = serialization.load_pem_private_key(key.read_bytes(), None)
    except OSError as error:
        raise certificate_unfit(str(error.filename), f"cannot be read: {error.strerror}") from error
    except (ValueError, TypeError) as error:
        raise certificate_unfit(str(cert), f"it, its key or its CA is not in PEM format: {error}") from error
    authority = next((each for each in authorities if _has_issued(each, found)), None)
    if authority is None:
        raise certificate_unfit(str(cert), f"not issued by {ca}")
    if found.public_key() != private.public_key():
        raise certificate_unfit(str(cert), f"does not belong to the key {key}")
    names = [
        str(attribute.value) for attribute in found.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    ]
    if names != [name]:
        raise certificate_unfit(str(cert), f"names {', '.join(names) or 'no node'}, not {name}")
    return Validity(
        max(c.not_valid_before_utc.timestamp() for c in (found, authority)),
        min(c.not_valid_after_utc.timestamp() for c in (found, authority)),
        ca if authority.not_valid_after_utc < found.not_valid_after_utc else cert,
    )


def _has_issued(authority: x509.Certificate, found: x509.Certificate) -> bool:
    try:
        found.verify_directly_issued_by(authority)
    except (InvalidSignature, ValueError, TypeError):
        return False
    return True


def room(path: Path) -> tuple[int, int]:
    """Return the free and total bytes of the volume that holds `path` or its nearest existing parent."""
    there = next(p for p in (path, *path.parents) if p.exists())
    usage = shutil.disk_usage(there)
    return usage.free, usage.total


@dataclass(frozen=True, slots=True)
class PeerProbe:
    """Another agent's report, and how far its wall clock is ahead of this host's."""

    report: NodeReport
    clock_ahead_s: float


def probe_peer(
    member: Member,
    port: int,
    context: ssl.SSLContext,
    timeout_s: float,
    wall: Callable[[], float] = time.time,
) -> PeerProbe:
    """Fetch a member's report and clock offset. Raises PeerSilent."""
    pool = urllib3.HTTPSConnectionPool(
        member.address, port, ssl_context=context, retries=False, timeout=timeout_s
    )
    try:
        with pool:
            sent_at = wall()
            response = pool.request("GET", "/status")
            received_at = wall()
        if response.status != HTTPStatus.OK:
            raise ValueError(f"status {response.status}")
        report = decode(NodeReport, response.json())
        theirs = parsedate_to_datetime(response.headers["date"]).timestamp()
    except (urllib3.exceptions.HTTPError, OSError, KeyError, ValueError, TypeError, NotUnderstood) as error:
        raise _silent(member, port, f"no answer ({type(error).__name__}: {error})") from error
    if report.name != member.name:
        raise _silent(member, port, f"answers as {report.name}")
    # The header is truncated to whole seconds: half a second is the best estimate of the rest.
    return PeerProbe(report, theirs + 0.5 - (sent_at + received_at) / 2)


def _silent(member: Member, port: int, value: str) -> PeerSilent:
    return PeerSilent.about(
        f"agent of {member.name} at {member.address}:{port}",
        value=value,
        expected=f"its report, over mTLS, as {member.name}",
        hint=f"Check that {member.name} is up, that failover-agent runs there, and that the security groups"
        f" allow port {port} between the nodes.",
    )
