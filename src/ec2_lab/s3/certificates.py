"""The lab's certificate authority. It signs S3's certificate once, then discards its key."""

from __future__ import annotations

import datetime
import ipaddress
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from ec2_lab.model import LabPaths

_LIFE = datetime.timedelta(days=365)
_PEM = serialization.Encoding.PEM


@dataclass(frozen=True, slots=True)
class Certificates:
    """The paths of the CA certificate, the server certificate and the server key."""

    authority: Path  # trusted by hosts
    own: Path
    key: Path


def make(paths: LabPaths, address: str) -> Certificates:
    """Create certificates for `address`. It is also a DNS name, where clients such as pgBackRest look."""
    made = Certificates(paths.s3_authority, paths.run / "s3.pem", paths.run / "s3.key")
    root, leaf = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    issuer = _named(f"EC2 lab {paths.name}")
    authority = (
        _valid(issuer, issuer, root.public_key())
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .sign(root, hashes.SHA256())
    )
    names = x509.SubjectAlternativeName(
        [x509.DNSName(address), x509.IPAddress(ipaddress.ip_address(address))]
    )
    own = _valid(_named(address), issuer, leaf.public_key()).add_extension(names, critical=False)
    made.authority.write_bytes(authority.public_bytes(_PEM))
    made.own.write_bytes(own.sign(root, hashes.SHA256()).public_bytes(_PEM))
    made.key.touch(mode=0o600)
    plain = serialization.NoEncryption()
    made.key.write_bytes(leaf.private_bytes(_PEM, serialization.PrivateFormat.PKCS8, plain))
    return made


def _named(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _valid(subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey) -> x509.CertificateBuilder:
    now = datetime.datetime.now(datetime.UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(hours=1))
        .not_valid_after(now + _LIFE)
    )
