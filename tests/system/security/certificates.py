"""Makes certificates with another library, also those that `rasputin certs` would refuse to."""

import datetime
import ipaddress

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

NODE = "spiffe://rasputin/node"
YEAR_SECONDS = 365 * 86400


def user(name):
    return "spiffe://rasputin/user/" + name


def rsa_key():
    return rsa.generate_private_key(65537, 2048)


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
    def new_authority(common_name, key=None):
        key = key or ec.generate_private_key(ec.SECP256R1())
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

    def revoke(self, *certificates):
        """Returns a list of revocations in PEM."""
        now = datetime.datetime.now(datetime.timezone.utc)
        draft = (x509.CertificateRevocationListBuilder().issuer_name(self._certificate.subject)
                 .last_update(now).next_update(now + datetime.timedelta(days=1)))
        for one in certificates:
            draft = draft.add_revoked_certificate(
                x509.RevokedCertificateBuilder().serial_number(one._certificate.serial_number)
                .revocation_date(now).build())
        return draft.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    def save(self, folder, stem="tls", pkcs8=True):
        """Without `pkcs8`, the key is written as PKCS #1 or SEC 1, as kubeadm does."""
        formats = serialization.PrivateFormat
        (folder / f"{stem}.crt").write_bytes(self.chain)
        (folder / f"{stem}.key").touch(0o600)
        (folder / f"{stem}.key").write_bytes(self._key.private_bytes(
            serialization.Encoding.PEM, formats.PKCS8 if pkcs8 else formats.TraditionalOpenSSL,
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
