"""Create the keys and certificates of all nodes and poolers.

Reads JSON from standard input: `folder` (the cluster's secrets), `nodes` and `poolers` ({name: [address,
…]}), `days` and `renew_days`. A key is created once. A certificate is reissued when it has fewer than
renew_days left or its addresses have changed. Prints the names that got a new certificate, as JSON.
"""

from __future__ import annotations

import json
import os
import sys
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

# A pooler is not a member: agents reject its certificate, and it must not read a node's key.
USAGES = {
    "nodes": [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH],
    "poolers": [ExtendedKeyUsageOID.SERVER_AUTH],
}
DIGITAL_SIGNATURE = x509.KeyUsage(True, False, False, False, False, False, False, False, False)


def write(path: Path, content: bytes) -> None:
    """Write the file atomically, readable only by its owner."""
    half = path.with_name(f".{path.name}.half")
    half.unlink(missing_ok=True)
    with os.fdopen(os.open(half, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    half.replace(path)


def read_key(path: Path) -> ec.EllipticCurvePrivateKey:
    key = serialization.load_pem_private_key(path.read_bytes(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey), f"{path} is not an elliptic curve key"
    return key


def node_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Return the key at `path`, creating it if necessary."""
    if not path.exists():
        plain = serialization.NoEncryption()
        form = serialization.PrivateFormat.TraditionalOpenSSL
        key = ec.generate_private_key(ec.SECP256R1())
        write(path, key.private_bytes(serialization.Encoding.PEM, form, plain))
    return read_key(path)


def is_good(path: Path, addresses: list[str], until: datetime) -> bool:
    """True if the certificate exists, is valid beyond `until`, and lists exactly these addresses."""
    if not path.exists():
        return False
    there = x509.load_pem_x509_certificate(path.read_bytes())
    names = there.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return there.not_valid_after_utc > until and set(names) == set(map(general_name, addresses))


def general_name(address: str) -> x509.GeneralName:
    """Return the subject alternative name for an IP address or host name."""
    try:
        return x509.IPAddress(ip_address(address))
    except ValueError:
        return x509.DNSName(address)


def main() -> None:
    wish = json.load(sys.stdin)
    folder, now = Path(wish["folder"]), datetime.now(UTC)
    authority = x509.load_pem_x509_certificate((folder / "ca.crt").read_bytes())
    signer = read_key(folder / "ca.key")
    signed_by = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    made = []
    wanted = [(kind, *each) for kind in USAGES for each in wish[kind].items()]
    for kind, name, addresses in wanted:
        path = folder / kind / f"{name}.crt"
        path.parent.mkdir(mode=0o700, exist_ok=True)
        key = node_key(path.with_suffix(".key")).public_key()
        named = list(dict.fromkeys([name, *addresses]))
        if is_good(path, named, now + timedelta(days=wish["renew_days"])):
            continue
        usage = x509.ExtendedKeyUsage(USAGES[kind])
        certificate = (
            x509.CertificateBuilder()
            .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)]))
            .issuer_name(authority.subject)
            .public_key(key)
            .serial_number(x509.random_serial_number())
            .not_valid_before(now)
            .not_valid_after(now + timedelta(days=wish["days"]))
            .add_extension(x509.SubjectAlternativeName(map(general_name, named)), critical=False)
            .add_extension(DIGITAL_SIGNATURE, critical=True)
            .add_extension(usage, critical=False)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
            .add_extension(signed_by, critical=False)
            .sign(signer, hashes.SHA256())
        )
        write(path, certificate.public_bytes(serialization.Encoding.PEM))
        made.append(name)
    json.dump(made, sys.stdout)


if __name__ == "__main__":
    main()
