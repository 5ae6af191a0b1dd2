"""C++ as clang-format writes it, with the committed .clang-format.

Runs the pinned clang-format, which third_party/linters.sh installs at first use.
"""

import os
import re
import subprocess

from source_file import Finding

_WARNING = re.compile(r"^(.*?):(\d+):\d+: (?:error|warning): (.*)$")


def _formatter():
    here = os.path.dirname(os.path.realpath(__file__))
    folder = subprocess.check_output([here + "/../../../third_party/linters.sh"], text=True)
    return os.path.join(folder.strip(), "clang-format")


def fix_formatting(root, sources):
    """Rewrites the C++ among `sources` as clang-format wants it."""
    paths = [source.path for source in sources if source.language == "c++"]
    if paths:
        subprocess.run([_formatter(), "-i"] + paths, cwd=root, check=True)


def check_formatting(root, sources):
    """One finding per file that clang-format would change, at the first such line."""
    paths = [source.path for source in sources if source.language == "c++"]
    if not paths:
        return []
    if not os.path.exists(os.path.join(root, ".clang-format")):
        return [Finding(".clang-format", 0, "format", "missing")]
    run = subprocess.run([_formatter(), "--dry-run", "--Werror", "--ferror-limit=1"] + paths,
                         cwd=root, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    first = {}
    for line in run.stdout.decode().splitlines():
        match = _WARNING.match(line)
        if match:
            first.setdefault(match.group(1), int(match.group(2)))
    if run.returncode != 0 and not first:
        return [Finding(".clang-format", 0, "format", run.stdout.decode().strip())]
    return [Finding(path, line, "format", "run: tests/tools/tidy/tidy.py --fix %s" % path)
            for path, line in sorted(first.items())]
