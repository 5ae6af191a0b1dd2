"""One node that is a cluster by itself, for tests of the command line and of the manual."""

import os
import tempfile
from typing import Sequence

from tests.harness import network, nodes
from tests.harness.programs import RASPUTIN  # noqa: F401 (The manual's shells need its folder.)


class Server:
    """Has the default flags besides the given ones, and a folder that `stop` removes."""

    def __init__(self, *flags: str, client_flags: Sequence[str] = (),
                 initialize: bool = True) -> None:
        self.folder = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        self.nodes = nodes.Nodes(self.folder.name, count=1, flags=flags)
        self.nodes.client_flags += client_flags
        self.port = self.nodes.client_ports[0]
        self.endpoint = self.nodes.endpoint(0)
        self.start()
        if initialize:
            self.nodes.initialize()

    def start(self) -> None:
        """Starts the process. Whoever asks it waits until it listens."""
        self.nodes.start(0)
        self.process = self.nodes.process(0)

    def kill(self) -> None:
        self.nodes.kill(0)

    def stop(self) -> None:
        """Ends the process and removes its data."""
        self.kill()
        self.folder.cleanup()

    def listens(self) -> bool:
        return network.listens(self.port)

    def command_line(self, *arguments: str, endpoint: str = "") -> list[str]:
        return self.nodes.command_line(*arguments, endpoints=endpoint)

    def run(self, *arguments: str, data: bytes = b"", endpoint: str = "") -> nodes.Completed:
        return self.nodes.cli(*arguments, data=data, endpoints=endpoint)

    def fill(self, rows: int, value_bytes: int) -> None:
        """Writes so many rows."""
        lines = "".join('{"key":"row-%08d","value":"%s"}\n' % (i, "v" * value_bytes)
                        for i in range(rows))
        self.nodes.check("kv", "import", data=lines.encode())
