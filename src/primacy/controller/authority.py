"""The cluster's certificate authority (CA) in the secrets directory, and the steps that replace it.

    ca.crt          the CAs that hosts trust: the old and the new one during a rotation
    ca.key          the key that signs
    next-ca.key     the new key; exists from the first step of a rotation to the last
    ca-chain.crt    the new CA signed by the old one, which lets clients with the old ca.crt connect

Every step can be repeated, also after later ones. The caller installs the files on all hosts between steps.
In a pair, one cluster creates the new CA and the other copies it. Neither gets two steps ahead.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from primacy.controller import program
from primacy_base.common.errors import Failure
from primacy_base.common.files import write_durably

CLOCK_SKEW = timedelta(hours=1)  # by which a host's or client's clock may be behind the controller's
PEM = serialization.Encoding.PEM
SIGNS_CERTIFICATES = x509.KeyUsage(False, False, False, False, False, True, True, False, False)


@dataclass(frozen=True, slots=True)
class Authority:
    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey
    chain: bytes


def new_key(path: Path) -> ec.EllipticCurvePrivateKey:
    key, form = ec.generate_private_key(ec.SECP256R1()), serialization.PrivateFormat.TraditionalOpenSSL
    write_durably(path, key.private_bytes(PEM, form, serialization.NoEncryption()))
    return key


def read_key(path: Path) -> ec.EllipticCurvePrivateKey | None:
    try:
        key = serialization.load_pem_private_key(path.read_bytes(), None)
    except (FileNotFoundError, ValueError):
        return None
    return key if isinstance(key, ec.EllipticCurvePrivateKey) else None


def find_authority(folder: Path, key_name: str) -> Authority | None:
    """Return the trusted CA to which this key belongs."""
    key, chain = read_key(folder / key_name), folder / "ca-chain.crt"
    for certificate in x509.load_pem_x509_certificates((folder / "ca.crt").read_bytes()):
        if key is not None and key.public_key() == certificate.public_key():
            pem = chain.read_bytes() if chain.exists() else b""
            is_its_own = pem and x509.load_pem_x509_certificate(pem).public_key() == key.public_key()
            return Authority(certificate, key, pem if is_its_own else b"")
    return None


def read_authority(folder: Path) -> Authority:
    """Return the CA that signs. Raises Failure if its key is lost."""
    if authority := find_authority(folder, "ca.key"):
        return authority
    raise Failure(
        "AuthorityKeyLost",
        f"{folder}/ca.key is missing, or is not the key of ca.crt. No certificate was issued.",
        "restore ca.key from your backup of the secrets directory, or replace the CA with"
        " `primacy rotate authority`.",
    )


def certify(
    subject: x509.Name, key: ec.EllipticCurvePrivateKey, signer: ec.EllipticCurvePrivateKey, days: int
) -> bytes:
    now = datetime.now(UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(SIGNS_CERTIFICATES, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False
        )
        .sign(signer, hashes.SHA256())
        .public_bytes(PEM)
    )


def trust(folder: Path, days: int) -> None:
    """Add a new CA to ca.crt.

    It keeps the subject: only a self-issued certificate in a chain is exempt from the old CA's `pathlen:0`.
    """
    if find_authority(folder, "next-ca.key") is not None:
        return
    trusted, old = (folder / "ca.crt").read_bytes(), find_authority(folder, "ca.key")
    subject, key = x509.load_pem_x509_certificate(trusted).subject, new_key(folder / "next-ca.key")
    if old is not None:
        write_durably(folder / "ca-chain.crt", certify(subject, key, old.key, days))
    write_durably(folder / "ca.crt", trusted.rstrip() + b"\n" + certify(subject, key, key, days))


def sign(folder: Path, _days: int) -> None:
    """Sign with the new key from now on, and discard the old one."""
    if find_authority(folder, "next-ca.key") is None:
        hint = "run `primacy rotate authority --yes` again."
        raise Failure("AuthorityKeyLost", f"{folder}/next-ca.key is missing.", hint)
    write_durably(folder / "ca.key", (folder / "next-ca.key").read_bytes())


def drop(folder: Path, _days: int) -> None:
    """Trust only the CA that signs."""
    write_durably(folder / "ca.crt", read_authority(folder).certificate.public_bytes(PEM))


def finish(folder: Path, _days: int) -> None:
    (folder / "next-ca.key").unlink(missing_ok=True)


def keep_pace(step: str, folder: Path, partner: Mapping[str, str]) -> None:
    """Copy the partner's new CA, and refuse a step after which the two clusters would distrust each other."""
    from primacy.controller.partner import shared_secrets  # slow to import

    theirs = shared_secrets.of_partner(partner)
    if step == "trust":
        if _trusts(theirs, theirs.get("next-ca.key")) and find_authority(folder, "next-ca.key") is None:
            names = ("next-ca.key", "ca-chain.crt", "ca.crt")
            shared_secrets.write(folder, {name: theirs[name] for name in names if name in theirs})
        return
    ours, hint = shared_secrets.of_directory(folder), "run `primacy rotate authority --partner INVENTORY`."
    if step == "sign" and not _trusts(theirs, ours.get("next-ca.key")):
        raise Failure("RotationRefused", "the partner does not trust the new authority yet.", hint)
    if step == "drop" and theirs.get("ca.key") != ours.get("ca.key"):
        raise Failure("RotationRefused", "the partner still signs with another authority.", hint)


def _trusts(files: Mapping[str, bytes], key: bytes | None) -> bool:
    if not key or "ca.crt" not in files:
        return False
    public = serialization.load_pem_private_key(key, None).public_key()
    return any(one.public_key() == public for one in x509.load_pem_x509_certificates(files["ca.crt"]))


def main(step: str, directory: str, days: int, partner: Mapping[str, str] | None = None) -> dict[str, bool]:
    """`chained` is true if clients can keep the old ca.crt. `partner` is `primacy_partner`."""
    folder = Path(directory)

    def files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in folder.glob("*ca.*")}

    before = files()
    if partner:
        keep_pace(step, folder, partner)
    {"trust": trust, "sign": sign, "drop": drop, "finish": finish}[step](folder, days)
    newest = find_authority(folder, "next-ca.key") or read_authority(folder)
    return {"changed": files() != before, "chained": bool(newest.chain)}


if __name__ == "__main__":
    program.run(main)
