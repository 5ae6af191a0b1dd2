"""The secret with which the tests' open nodes show keys, names and data in their console."""

import pathlib

CONSOLE_SECRET = "0123456789abcdef" * 2
FRAGMENT = "#secret=" + CONSOLE_SECRET
WITH_SECRET = {"Rasputin-Console": CONSOLE_SECRET}


def secret_flag(folder: pathlib.Path) -> str:
    """Writes the secret into the folder, and returns the flag that gives it to a node."""
    path = folder / "console-secret"
    path.write_text(CONSOLE_SECRET + "\n")
    return f"--console-secret-file={path}"
