"""Answers the pods' questions for names, as a cluster's DNS does, but without a cache."""

import contextlib
import socket
import struct
import threading

_HEADER_BYTES = 12
_ADDRESS_TYPE = b"\0\1"
_NO_SUCH_NAME = 3


class NameServer:
    """`names` maps a full name to its IPv4 addresses, and may be replaced at any time."""

    def __init__(self, address):
        self.names = {}
        self._socket = socket.socket(type=socket.SOCK_DGRAM)
        self._socket.bind((address, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while True:
            question, asker = self._socket.recvfrom(4096)
            with contextlib.suppress(OSError):
                self._socket.sendto(self._answer(question), asker)

    def _answer(self, question):
        labels, end = [], _HEADER_BYTES
        while size := question[end]:
            labels.append(question[end + 1:end + 1 + size].decode().lower())
            end += 1 + size
        addresses = self.names.get(".".join(labels), [])
        records = [b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + socket.inet_aton(address)
                   for address in addresses if question[end + 1:end + 3] == _ADDRESS_TYPE]
        flags = 0x8580 | (0 if addresses else _NO_SUCH_NAME)
        return (question[:2] + struct.pack("!5H", flags, 1, len(records), 0, 0)
                + question[_HEADER_BYTES:end + 5] + b"".join(records))
