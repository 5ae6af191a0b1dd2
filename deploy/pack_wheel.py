#!/usr/bin/python3
"""Packs a folder that is laid out like /usr as a wheel: pack_wheel.py TREE GLIBC OUTPUT_FOLDER

The wheel has no Python code. Installers put TREE/bin among the scripts, and the rest beside that
folder, so relative paths keep working. GLIBC is the oldest version that it installs on, such as
2.28. All files are dated $SOURCE_DATE_EPOCH.
"""

import base64
import csv
import hashlib
import io
import os
import platform
import stat
import sys
import time
import zipfile
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[1]
# The name `rasputin` belongs to the client library.
_NAME = "rasputin_server"
_METADATA = """Metadata-Version: 2.1
Name: rasputin-server
Version: {version}
Summary: The server and the command line of the Rasputin database
Project-URL: Source, https://{address}
Classifier: Operating System :: POSIX :: Linux
Classifier: Topic :: Database :: Database Engines/Servers
Description-Content-Type: text/plain

This package installs the programs rasputind and rasputin. The client library for Python is the
package rasputin. The manual and the files named below are installed in share/doc/rasputin.

{libraries}"""
_WHEEL = "Wheel-Version: 1.0\nGenerator: rasputin\nRoot-Is-Purelib: false\nTag: {tag}\n"
_FIRST_DATE_OF_ZIP = (1980, 1, 1, 0, 0, 0)


def _record(files: dict[str, bytes], own_name: str) -> bytes:
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        rows.writerow([name, "sha256=" + digest, len(content)])
    rows.writerow([own_name, "", ""])
    return text.getvalue().encode()


def main() -> None:
    """Writes the wheel."""
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    tree, glibc, output = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])
    version, address = ((_ROOT / name).read_text().strip() for name in ("VERSION", "ADDRESS"))
    tag = f"py3-none-manylinux_{glibc.replace('.', '_')}_{platform.machine()}"
    data, info = f"{_NAME}-{version}.data", f"{_NAME}-{version}.dist-info"
    files = {f"{data}/scripts/{path.name}" if path.parent == tree / "bin"
             else f"{data}/data/{path.relative_to(tree)}": path.read_bytes()
             for path in sorted(tree.rglob("*")) if path.is_file()}
    files[f"{info}/METADATA"] = _METADATA.format(
        version=version, address=address,
        libraries=(tree / "share/doc/rasputin/libraries.txt").read_text("utf-8")).encode()
    files[f"{info}/WHEEL"] = _WHEEL.format(tag=tag).encode()
    files[f"{info}/RECORD"] = _record(files, f"{info}/RECORD")
    date = max(time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"]))[:6], _FIRST_DATE_OF_ZIP)
    with zipfile.ZipFile(output / f"{_NAME}-{version}-{tag}.whl", "w") as wheel:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, date)
            mode = 0o755 if name.startswith(f"{data}/scripts/") else 0o644
            entry.external_attr = (stat.S_IFREG | mode) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)


if __name__ == "__main__":
    main()
