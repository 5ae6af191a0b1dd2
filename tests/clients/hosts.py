"""Names for loopback addresses, which only one process sees, by a mount namespace of its own.

Each driver has its own hosts file, whose names have several addresses.
"""

import functools
import os
import pathlib
import subprocess
import tempfile

_UNSHARE = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
# With the second file, no question reaches a name server. The variable allows several addresses.
_MOUNT = ('mount --bind "$0/hosts" /etc/hosts && '
          'mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf && RESOLV_MULTI=on exec "$@"')
# Go reads the file again only after 5 s, so all names are there from the start. Current versions
# of c-ares merge the names that share an address, and give the first of all their addresses.
_NAMES = {
    "nodes.test": ["127.0.0.2", "127.0.0.3", "127.0.0.4"],
    "moving.test": ["127.0.0.5"],
    "stranger.test": ["127.0.0.7", "127.0.0.8"],
    "shared.test": ["127.0.0.9", "127.0.0.10"],
    "own.test": ["127.0.0.10"],
}


@functools.cache
def permitted():
    """Tells whether the system lets this user make such a namespace."""
    with tempfile.TemporaryDirectory() as folder:
        for name in ("hosts", "nsswitch.conf"):
            pathlib.Path(folder, name).touch()
        return subprocess.run([*_UNSHARE, "sh", "-c", _MOUNT, folder, "true"],
                              capture_output=True, check=False).returncode == 0


class Hosts:
    def __init__(self):
        self.addresses = {}
        self._folder = tempfile.TemporaryDirectory()
        self._file = pathlib.Path(self._folder.name, "hosts")
        self._file.touch()
        self._file.with_name("nsswitch.conf").write_text(
            "passwd: files\ngroup: files\nhosts: files\n")
        self.point(_NAMES)

    def around(self, command):
        """Returns a command that sees the names, if that is permitted."""
        if not permitted():
            return command
        return [*_UNSHARE, "sh", "-c", _MOUNT, self._folder.name, *command]

    def point(self, names):
        """Gives these names other addresses. Readers never find the file empty."""
        self.addresses.update(names)
        lines = [f"{ip} {name}\n" for name, ips in self.addresses.items() for ip in ips]
        with self._file.open("r+") as file:
            file.write(pathlib.Path("/etc/hosts").read_text() + "\n" + "".join(lines))
            file.truncate()

    def remove(self):
        self._folder.cleanup()
