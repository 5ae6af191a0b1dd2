"""Gives the unit tests a fake node, and a way to run a program against it."""

import os
import pathlib
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from typing import Any

import pytest

pytest_plugins = ["rasputin.testing"]

_HERE = pathlib.Path(__file__).resolve().parent
_ENVIRONMENT = {**os.environ, "PYTHONPATH": str(_HERE.parent / "src")}


def _endpoint() -> Iterator[str]:
    command = [sys.executable, str(_HERE / "fake_node.py")]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, env=_ENVIRONMENT) as node:
        assert node.stdout is not None
        yield f"127.0.0.1:{int(node.stdout.readline())}"
        node.kill()


def _run_program(endpoint: str, tmp_path: pathlib.Path) -> Callable[[str], None]:
    def run(text: str) -> None:
        """The program must end well and in time, and must not complain."""
        program = tmp_path / "program.py"
        program.write_text(f"ENDPOINT = {endpoint!r}\n{textwrap.dedent(text)}")
        done = subprocess.run(
            [sys.executable, program], env=_ENVIRONMENT, capture_output=True, text=True, timeout=120
        )
        assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr

    return run


endpoint: Any = pytest.fixture(_endpoint, scope="session", name="endpoint")
run_program: Any = pytest.fixture(_run_program, name="run_program")
