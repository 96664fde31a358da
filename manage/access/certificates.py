"""Create and inspect the TLS certificates of nodes, remote clients and the web console.

This is the only module in `manage` that uses `cryptography`.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from ipc.text.address_parsing import parse_address

VALID_DAYS = 20 * 365
"""Deliberately long. Access is revoked by editing a file, so an expiry would only break tools unexpectedly."""
_COMMON_NAME_BYTES_MAX = 64
BROWSERS_DAYS = 397
"""Browsers reject server certificates that are valid for more than 398 days."""
RENEWED_BEFORE = timedelta(days=30)
CLOCK_SKEW = timedelta(days=1)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
"""The start of validity of the cluster's internal certificates. A clock that was set back must not lock a node out."""


class InvalidCertificate(Exception):
    """A certificate or key is invalid, or the CA's files cannot be used."""


def make_ca(organisation: str) -> tuple[bytes, bytes]:
    """Return certificate and key of a new CA, as PEM."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, organisation),
            x509.NameAttribute(NameOID.COMMON_NAME, f"CA made {datetime.now(UTC):%Y-%m-%d}"),
        ]
    )
    usage = _key_usage(sign_certificates=True)
    builder = _certificate_builder(name, name, key.public_key(), key.public_key())
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    certificate = builder.add_extension(usage, critical=True).sign(key, hashes.SHA256())
    return certificate.public_bytes(Encoding.PEM), _private_key_pem(key)


def issue_internal_certificate(ca: bytes, ca_key: bytes, name: str, *, server: bool) -> bytes:
    """Return a new key and certificate as PEM, valid for either a server or a client. Raises `InvalidCertificate`."""
    # Clients that trust the generated CA do not verify the server's name. If a user's certificate were also valid for a
    # server, that user could impersonate the cluster.
    purpose = ExtendedKeyUsageOID.SERVER_AUTH if server else ExtendedKeyUsageOID.CLIENT_AUTH
    return _issue_key_and_certificate(ca, ca_key, name, purpose, VALID_DAYS, None)


def issue_for_browsers(ca: bytes, ca_key: bytes, names: Sequence[str]) -> bytes:
    """Return a new key and HTTPS certificate as PEM for the given host names and addresses. Raises
    `InvalidCertificate`.
    """
    return _issue_key_and_certificate(
        ca, ca_key, names[0], ExtendedKeyUsageOID.SERVER_AUTH, BROWSERS_DAYS, _subject_alternative_names(names)
    )


def names_and_expiry(pem: bytes) -> tuple[list[str], int]:
    """Return the subject alternative names and Unix expiry time of the first certificate. Raises
    `InvalidCertificate`.
    """
    try:
        known = x509.load_pem_x509_certificate(_certificate_in(pem))
        names = known.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        names = x509.SubjectAlternativeName([])
    except ValueError as error:
        raise InvalidCertificate(str(error)) from error
    return [str(name.value) for name in names], int(known.not_valid_after_utc.timestamp())


def check_custom_certificate(pem: bytes, node: str) -> list[str]:
    """Validate a user-supplied key and certificate for a node, and return warnings about a name mismatch.

    Raises `InvalidCertificate` if a server cannot use them.
    """
    begin = pem.find(b"-----BEGIN")
    try:
        key = load_pem_private_key(pem[begin:], None)
        known = x509.load_pem_x509_certificate(_certificate_in(pem))
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise InvalidCertificate(f"cannot read a private key and a certificate ({error})") from error
    if key.public_key() != known.public_key():
        raise InvalidCertificate("the private key does not match the first certificate")
    names, ends = names_and_expiry(pem)
    if ends < datetime.now(UTC).timestamp():
        raise InvalidCertificate(f"the certificate expired on {known.not_valid_after_utc:%Y-%m-%d}")
    fitting = any(name == node or (name.startswith("*.") and name[1:] == node[node.find(".") :]) for name in names)
    return (
        []
        if fitting
        else [f"the certificate is not valid for {node} (subject alternative names: {', '.join(names) or 'none'})"]
    )


def names_in(pem: bytes, ca: bytes) -> list[str]:
    """Return the subject alternative names of an HTTPS certificate.

    Return an empty list if the certificate must be replaced because it is invalid, expires soon or was not issued by
    `ca`. Raises `InvalidCertificate` if the CA certificate cannot be read.
    """
    try:
        issuer = x509.load_pem_x509_certificate(ca)
    except ValueError as error:
        raise InvalidCertificate(str(error)) from error
    try:
        known = x509.load_pem_x509_certificate(_certificate_in(pem))
        known.verify_directly_issued_by(issuer)
        names = known.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except InvalidCertificate, ValueError, TypeError, InvalidSignature, x509.ExtensionNotFound:
        return []
    if datetime.now(UTC) + RENEWED_BEFORE > known.not_valid_after_utc:
        return []
    return [str(name.value) for name in names]


def _subject_alternative_names(names: Sequence[str]) -> x509.SubjectAlternativeName:
    return x509.SubjectAlternativeName([_general_name(name) for name in names])


def _general_name(name: str) -> x509.GeneralName:
    address = parse_address(name)
    return x509.DNSName(name) if address is None else x509.IPAddress(address)


def _issue_key_and_certificate(
    ca: bytes,
    ca_key: bytes,
    name: str,
    purpose: x509.ObjectIdentifier,
    days: int,
    names: x509.SubjectAlternativeName | None,
) -> bytes:
    try:
        issuer = x509.load_pem_x509_certificate(ca)
        signer = load_pem_private_key(ca_key, None)
    except (ValueError, TypeError) as error:
        raise InvalidCertificate(str(error)) from error
    if not isinstance(signer, ec.EllipticCurvePrivateKey) or signer.public_key() != issuer.public_key():
        raise InvalidCertificate("the private key does not match the certificate")
    key = ec.generate_private_key(ec.SECP256R1())
    common_name = name.encode()[:_COMMON_NAME_BYTES_MAX].decode(errors="ignore")
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = _certificate_builder(subject, issuer.subject, key.public_key(), signer.public_key(), days)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_key_usage(sign_certificates=False), critical=True)
    if names is not None:
        builder = builder.add_extension(names, critical=False)
    certificate = builder.add_extension(x509.ExtendedKeyUsage([purpose]), critical=False).sign(signer, hashes.SHA256())
    return _private_key_pem(key) + certificate.public_bytes(Encoding.PEM)


def fingerprint(pem: bytes) -> str:
    """Return the SHA-256 fingerprint of the first certificate in PEM data, in hexadecimal.

    Raises `InvalidCertificate`.
    """
    try:
        return x509.load_pem_x509_certificate(_certificate_in(pem)).fingerprint(hashes.SHA256()).hex()
    except ValueError as error:
        raise InvalidCertificate(str(error)) from error


def _certificate_in(pem: bytes) -> bytes:
    """Return the PEM data from the first certificate onwards, skipping any key. Raises `InvalidCertificate`."""
    begin = pem.find(b"-----BEGIN CERTIFICATE-----")
    if begin < 0:
        raise InvalidCertificate("no PEM certificate was found")
    return pem[begin:]


def _certificate_builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePublicKey,
    signer: ec.EllipticCurvePublicKey,
    days: int = VALID_DAYS,
) -> x509.CertificateBuilder:
    now = datetime.now(UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW if days <= BROWSERS_DAYS else _EPOCH)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer), critical=False)
    )


def _key_usage(*, sign_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not sign_certificates,
        key_cert_sign=sign_certificates,
        crl_sign=sign_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _private_key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
