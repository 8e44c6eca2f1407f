"""Create the keys and certificates of all agents, PostgreSQL servers, monitors, poolers and exporters.

The request has `folder` (the cluster's secrets), `nodes`, `replicators`, `poolers`,
`exporters` and `scrapers` ({name: [address, …]}), `names` (further ones that clients connect to), `instances`
({name: instance ID}), `days` and `renew_days`. A certificate is reissued, always with a new key, when it has
fewer than renew_days left, or its addresses, issuer or instance have changed.

`host_keys` ({name: {kind: public key}}) has keys that hosts have made. Each gets a certificate, and its .key
file holds only the path on the host. Such a rotation also reissues all other certificates, and deletes those
of features that were turned off. Returns the files of the new certificates.

With `dry`, nothing is written, and a missing record of a certificate's instance is returned too.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from primacy.controller import program
from primacy.controller.authority import CLOCK_SKEW, PEM, Authority, new_key, read_authority, read_key
from primacy_base.common.files import write_durably

# Folder: (hosts, organizational unit). Agents and monitors each accept only their own unit.
KINDS = {
    "nodes": ("nodes", "agent"),
    "servers": ("nodes", "postgresql"),
    "monitors": ("nodes", "monitor"),
    "replicators": ("replicators", "replication"),
    "poolers": ("poolers", "pooler"),
    "exporters": ("exporters", "exporter"),
    "scrapers": ("scrapers", "scraper"),
}
DIGITAL_SIGNATURE = x509.KeyUsage(True, False, False, False, False, False, False, False, False)
HOST_KEYS = "/etc/primacy/keys"
CLIENTS_ONLY = ("scraper", "replication")


@dataclass(frozen=True, slots=True)
class Wanted:
    path: Path
    name: str
    unit: str
    names: list[x509.GeneralName]


def key_on_host(public_key: PublicKeyTypes) -> bytes:
    """Return the path at which a host keeps this key (roles/cluster_secrets/files/make_keys.sh)."""
    pem = public_key.public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    return f"{HOST_KEYS}/{hashlib.sha256(pem).hexdigest()}.key".encode()


def has_key(certificate: x509.Certificate, path: Path) -> bool:
    """True if the file holds the certificate's key, or its path on the host."""
    key = read_key(path)
    if key is not None:
        return key.public_key() == certificate.public_key()
    return path.exists() and path.read_bytes() == key_on_host(certificate.public_key())


def has_unit(certificate: x509.Certificate) -> bool:
    """False up to release 0.1.1, in which PostgreSQL and the agent shared a certificate."""
    return bool(certificate.subject.get_attributes_for_oid(NameOID.ORGANIZATIONAL_UNIT_NAME))


def leave_to_postgresql(folder: Path, name: str) -> None:
    """Let PostgreSQL keep a shared certificate: released poolers take a new one for a failover."""
    shared, own = folder / "nodes" / f"{name}.crt", folder / "servers" / f"{name}.crt"
    if own.exists() or not shared.exists() or not shared.with_suffix(".key").exists():
        return
    if not has_unit(x509.load_pem_x509_certificate(shared.read_bytes())):
        own.parent.mkdir(mode=0o700, exist_ok=True)
        for suffix in (".key", ".crt"):
            write_durably(own.with_suffix(suffix), shared.with_suffix(suffix).read_bytes())


def is_good(wanted: Wanted, authority: Authority, until: datetime) -> bool:
    """True if the certificate is from this CA, has its key and exactly these names, and lasts to `until`."""
    try:
        certificate = x509.load_pem_x509_certificate(wanted.path.read_bytes())
        certificate.verify_directly_issued_by(authority.certificate)
    except (FileNotFoundError, ValueError, InvalidSignature):
        return False
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return (
        certificate.not_valid_after_utc > until
        and set(names) == set(wanted.names)
        and (has_unit(certificate) or wanted.unit != "agent")
        and has_key(certificate, wanted.path.with_suffix(".key"))
    )


def general_name(address: str) -> x509.GeneralName:
    """Return the subject alternative name for an IP address or host name."""
    try:
        return x509.IPAddress(ip_address(address))
    except ValueError:
        return x509.DNSName(address)


def issue(wanted: Wanted, authority: Authority, days: int, host_key: str) -> None:
    """Write a certificate for the host's public key, or else for a new key.

    If only the .key file is written, the next run issues both again.
    """
    now, key_file = datetime.now(UTC), wanted.path.with_suffix(".key")
    if host_key:
        public_key = serialization.load_pem_public_key(host_key.encode())
        assert isinstance(public_key, ec.EllipticCurvePublicKey), "as make_keys.sh makes it"
        write_durably(key_file, key_on_host(public_key))
    else:
        public_key = new_key(key_file).public_key()
    subject = [
        x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, wanted.unit),
        x509.NameAttribute(NameOID.COMMON_NAME, wanted.name),
    ]
    uses = [ExtendedKeyUsageOID.SERVER_AUTH] if wanted.unit not in CLIENTS_ONLY else []
    uses += [ExtendedKeyUsageOID.CLIENT_AUTH] if wanted.unit in ("agent", "monitor", *CLIENTS_ONLY) else []
    signed_by = x509.AuthorityKeyIdentifier.from_issuer_public_key(authority.key.public_key())
    certificate = (
        x509.CertificateBuilder()
        .subject_name(x509.Name(subject))
        .issuer_name(authority.certificate.subject)
        .public_key(public_key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectAlternativeName(wanted.names), critical=False)
        .add_extension(DIGITAL_SIGNATURE, critical=True)
        .add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
        .add_extension(signed_by, critical=False)
        .sign(authority.key, hashes.SHA256())
    )
    # Only applications may still have the previous CA.
    chain = authority.chain if wanted.unit in ("postgresql", "pooler") else b""
    write_durably(wanted.path, certificate.public_bytes(PEM) + chain)


def main(**request: Any) -> list[str]:
    folder, until = Path(request["folder"]), datetime.now(UTC) + timedelta(days=request["renew_days"])
    authority = read_authority(folder)
    is_dry = request.get("dry", False)
    for name in () if is_dry else request["nodes"]:
        leave_to_postgresql(folder, name)
    issued, host_keys = [], request.get("host_keys", {})
    for kind, (hosts, unit) in KINDS.items():
        for name, addresses in request.get(hosts, {}).items():
            # These must not pass for the writer or, with released agents, for a member.
            apart = unit in ("monitor", "exporter", "replication")
            holder, *others = (f"{name}-{unit}", *addresses[:1]) if apart else (name, *addresses)
            others += request.get("names", []) if unit in ("postgresql", "pooler") else []
            names = [general_name(each) for each in dict.fromkeys([holder, *others])]
            wanted = Wanted(folder / kind / f"{name}.crt", holder, unit, names)
            # A replaced instance's volume or its snapshots may still hold the key.
            record, instance = wanted.path.with_suffix(".instance"), request["instances"].get(name, "")
            recorded = record.read_text() if record.exists() else ""
            replaced = bool(instance and recorded and instance != recorded)
            if host_keys or replaced or not is_good(wanted, authority, until):
                issued.append(f"{kind}/{name}.crt")
                if not is_dry:
                    wanted.path.parent.mkdir(mode=0o700, exist_ok=True)
                    issue(wanted, authority, request["days"], host_keys.get(name, {}).get(kind, ""))
            elif is_dry and instance and not recorded:
                issued.append(f"{kind}/{record.name}")
            if instance and instance != recorded and not is_dry:
                write_durably(record, instance.encode())
    certified = {f"{kind}/{name}.crt" for name in host_keys for kind in host_keys[name]}
    for unused in () if is_dry else certified - {*issued}:
        for suffix in (".crt", ".key"):
            (folder / unused).with_suffix(suffix).unlink(missing_ok=True)
    return issued


if __name__ == "__main__":
    program.run(main)
