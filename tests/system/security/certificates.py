"""Makes certificates with another library, also those that `rasputin certs` would refuse to."""

import datetime
import ipaddress

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

NODE = "spiffe://rasputin/node"
YEAR_SECONDS = 365 * 86400


def user(name):
    return "spiffe://rasputin/user/" + name


def read_key(path):
    return serialization.load_pem_private_key(path.read_bytes(), None)


class Certificate:
    """A certificate with its key. `chain` also holds the signers below the topmost one."""

    def __init__(self, certificate, key, signers=b""):
        self._certificate = certificate
        self._key = key
        self.chain = certificate.public_bytes(serialization.Encoding.PEM) + signers

    @staticmethod
    def read(folder, stem):
        return Certificate(x509.load_pem_x509_certificate((folder / f"{stem}.crt").read_bytes()),
                           read_key(folder / f"{stem}.key"))

    @staticmethod
    def new_authority(common_name):
        key = ec.generate_private_key(ec.SECP256R1())
        draft = _draft(common_name, key, YEAR_SECONDS, authority=True)
        return Certificate(draft.issuer_name(_name(common_name)).sign(key, hashes.SHA256()), key)

    def sign(self, *uris, host=None, common_name="holder", seconds=YEAR_SECONDS, authority=False,
             key=None):
        """Returns a certificate that expires in so many seconds. `host` is an IP address."""
        key = key or ec.generate_private_key(ec.SECP256R1())
        draft = _draft(common_name, key, seconds, authority).issuer_name(self._certificate.subject)
        names = [x509.UniformResourceIdentifier(uri) for uri in uris]
        names += [x509.IPAddress(ipaddress.ip_address(host))] if host else []
        if names:
            draft = draft.add_extension(x509.SubjectAlternativeName(names),
                                        critical=not common_name)
        topmost = self._certificate.subject == self._certificate.issuer
        return Certificate(draft.sign(self._key, hashes.SHA256()), key,
                           b"" if topmost else self.chain)

    def save(self, folder):
        (folder / "tls.crt").write_bytes(self.chain)
        (folder / "tls.key").touch(0o600)
        (folder / "tls.key").write_bytes(self._key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption()))


def _name(common_name):
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)]
                     if common_name else [])


def _draft(common_name, key, seconds, authority):
    now = datetime.datetime.now(datetime.timezone.utc)
    return (x509.CertificateBuilder().subject_name(_name(common_name))
            .public_key(key.public_key()).serial_number(x509.random_serial_number())
            .not_valid_before(now - datetime.timedelta(days=1))
            .not_valid_after(now + datetime.timedelta(seconds=seconds))
            .add_extension(x509.BasicConstraints(authority, None), critical=True))
