"""Finds rasputind and rasputin.

Today's programs are in $RASPUTIN_BIN, or else in the runfiles of a test, or else in bazel-bin.
$RASPUTIN_SERVER replaces the server alone, for example by one with a sanitizer.
"""

import functools
import os
import subprocess
import unittest
from typing import NamedTuple, Union

Path = Union[str, "os.PathLike[str]"]

# The last release is the only one whose programs may run beside today's.
RELEASE = "4447a99"
RELEASED_CLUSTER_VERSION = 15
NEWEST_CLUSTER_VERSION = 16


class Programs(NamedTuple):
    """The two programs of one version."""

    rasputind: str
    rasputin: str

    @staticmethod
    def of(folder: Path) -> "Programs":
        """Returns those of a folder that holds both, or that is laid out like bazel-bin."""
        folder = os.path.abspath(folder)
        if os.path.isfile(f"{folder}/rasputind"):
            return Programs(f"{folder}/rasputind", f"{folder}/rasputin")
        return Programs(f"{folder}/server/rasputind", f"{folder}/client/rasputin")


def bin_folder() -> str:
    """Returns the folder in which today's programs lie as in bazel-bin."""
    return os.path.abspath(os.environ.get("RASPUTIN_BIN") or
                           ("." if "TEST_TMPDIR" in os.environ else "bazel-bin"))


@functools.cache
def released(commit: str = RELEASE) -> Programs:
    """Returns those of a release. The first use builds them."""
    script = os.path.join(os.path.dirname(os.path.realpath(__file__)), "../released/programs.sh")
    done = subprocess.run([script, commit], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == 77:
        raise unittest.SkipTest(f"release {commit} builds only with Debian 12's packages")
    done.check_returncode()
    return Programs.of(done.stdout.strip())


TODAY = Programs.of(bin_folder())
TODAY = TODAY._replace(rasputind=os.environ.get("RASPUTIN_SERVER", TODAY.rasputind))
RASPUTIND, RASPUTIN = TODAY
# On a machine with the Debian package, the command line would otherwise use that node's secret.
os.environ["RASPUTIN_SECRET_FILE"] = ""
