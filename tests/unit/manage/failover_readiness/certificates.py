"""Self-signed certificates that share one key."""

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

_KEY = ec.generate_private_key(ec.SECP256R1())


def certificate_and_key(days):
    """Return a PEM certificate that expires in `days` days, and its key."""
    name, end = x509.Name.from_rfc4514_string("CN=site"), datetime.now(UTC) + timedelta(days)
    builder = x509.CertificateBuilder(name, name, _KEY.public_key(), 1, end - timedelta(365), end)
    key = _KEY.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return builder.sign(_KEY, SHA256()).public_bytes(Encoding.PEM), key
