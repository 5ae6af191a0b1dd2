"""Fixtures for pytest, which give each test an empty node of its own.

Put `pytest_plugins = ["rasputin.testing"]` into the topmost conftest.py. The server is the program
that the variable RASPUTIND names, or else `rasputind` on the PATH.
"""

import contextlib
import os
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterator

import pytest

from rasputin.blocking import Client

_READY = "RASPUTIN_ENDPOINTS="
_START_SECONDS = 60.0
_STOP_SECONDS = 30.0


@contextlib.contextmanager
def _killed_after(node: subprocess.Popen[str], seconds: float) -> Iterator[None]:
    timer = threading.Timer(seconds, node.kill)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


@contextlib.contextmanager
def dev_node(*flags: str) -> Iterator[str]:
    """Runs a node with these further flags on free ports, and gives its endpoint.

    The node and its data go at the end of the block, or when this process is killed.
    """
    name = os.environ.get("RASPUTIND") or "rasputind"
    program = shutil.which(name)
    if program is None:
        raise FileNotFoundError(f"{name} is missing; put rasputind on the PATH, or set RASPUTIND")
    command, pipe = [program, "--dev", "--free-ports", "--end-with-stdin", *flags], subprocess.PIPE
    with (
        tempfile.TemporaryFile("w+", errors="replace") as log,
        subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log, text=True) as node,
    ):
        try:
            with _killed_after(node, _START_SECONDS):
                line = next(iter(node.stdout or ()), "")
            if not line.startswith(_READY):
                log.seek(0)
                raise RuntimeError(f"{program} did not start:\n{line}{log.read()}")
            yield line.removeprefix(_READY).strip()
        finally:
            # A forked child may hold the node's input open.
            node.terminate()
            with _killed_after(node, _STOP_SECONDS):
                node.wait()


@pytest.fixture
def rasputin_endpoints() -> Iterator[str]:
    """The endpoint of a new node. Override it with `dev_node` for flags or a wider scope."""
    with dev_node() as endpoint:
        yield endpoint


@pytest.fixture
def rasputin_client(rasputin_endpoints: str) -> Iterator[Client]:
    """A blocking client of that node."""
    with Client(rasputin_endpoints) as client:
        yield client
