"""Reads the files for TLS and the token, and notices when they change [L-10].

This module makes no connections. It needs no lock, because it replaces its state as a whole.
"""

import codecs
import dataclasses
import os
import pathlib
import re
import ssl
import time

from rasputin.errors import InvalidArgumentError

Path = str | os.PathLike[str]

_READ_EVERY_SECONDS = 1.0


@dataclasses.dataclass(frozen=True, repr=False)
class Credentials:
    """The content of the files at one time, which is empty without TLS, and the client's tag."""

    authority: bytes = b""
    certificate: bytes = b""
    key: bytes = b""
    metadata: tuple[tuple[str, str], ...] | None = None
    # This is the token or the certificate, whichever says who the user is.
    identity: bytes = b""
    tag: str | None = None


def _read(path: pathlib.Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise InvalidArgumentError(f"cannot read {path}: {error.strerror}") from None


def _read_token(path: pathlib.Path) -> bytes:
    token = _read(path).strip().removeprefix(codecs.BOM_UTF8).strip()
    if not re.fullmatch(rb"[!-~]+", token):
        raise InvalidArgumentError(f"{path} must hold one token and nothing else")
    return token


def _check(credentials: Credentials, folder: pathlib.Path) -> None:
    """Lets OpenSSL try the files, because gRPC would only fail to connect."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        context.load_verify_locations(cadata=credentials.authority.decode("ascii", "ignore"))
    except (OSError, ValueError):
        raise InvalidArgumentError(f"{folder / 'ca.crt'} holds no certificate as PEM") from None
    if credentials.metadata is None:
        certificate, key = folder / "tls.crt", folder / "tls.key"
        try:
            context.load_cert_chain(certificate, key, password="")
        except OSError:
            raise InvalidArgumentError(
                f"{certificate} and {key} must hold a certificate and its unencrypted key as PEM"
            ) from None


class CredentialFiles:
    """The newest credentials that can be used."""

    def __init__(self, certs_dir: Path | None, token_file: Path | None, tag: str | None) -> None:
        if certs_dir == "":
            raise InvalidArgumentError("certs_dir is empty; name a folder, or pass None for no TLS")
        if token_file is not None and certs_dir is None:
            raise InvalidArgumentError("token_file needs certs_dir, as a token is only sent by TLS")
        self._folder = None if certs_dir is None else pathlib.Path(certs_dir).absolute()
        self._token_file = None if token_file is None else pathlib.Path(token_file).absolute()
        self._tag = tag
        self._present = Credentials(tag=tag)
        self._read_at = time.monotonic()
        if self._folder is not None:
            self._load(self._folder)

    def present(self, *, read_now: bool = False) -> Credentials:
        """Returns the same object for as long as the files stay the same or cannot be used."""
        if self._folder is not None:
            now = time.monotonic()
            if read_now or now - self._read_at >= _READ_EVERY_SECONDS:
                self._read_at = now
                try:
                    self._load(self._folder)
                except InvalidArgumentError:
                    return self._present
        return self._present

    def _load(self, folder: pathlib.Path) -> None:
        found = self._read_files(folder)
        if found != self._present:
            _check(found, folder)
            # The check opens the files again, so it says nothing if they changed meanwhile.
            if not self._present.authority or self._read_files(folder) == found:
                self._present = found

    def _read_files(self, folder: pathlib.Path) -> Credentials:
        authority = _read(folder / "ca.crt")
        if self._token_file is not None:
            token = _read_token(self._token_file)
            metadata = (("authorization", f"Bearer {token.decode()}"),)
            return Credentials(authority, metadata=metadata, identity=token, tag=self._tag)
        certificate, key = _read(folder / "tls.crt"), _read(folder / "tls.key")
        return Credentials(authority, certificate, key, identity=certificate, tag=self._tag)
