"""Finds the tools that third_party/test_tools.sh provides."""

import os
import shutil
import sys
import unittest

# The PATH for a test's shell. Its python3 has the same modules as the test.
PATH = f"{os.path.dirname(sys.executable)}:/usr/bin:/bin"


def require(name: str) -> str:
    """Returns the path of a program. Only with the locked tools is a missing one a skip."""
    if path := shutil.which(name, path=os.environ.get("PATH", PATH) + ":/usr/sbin:/sbin"):
        return path
    if os.environ.get("RASPUTIN_TEST_TOOLS") == "locked":
        raise unittest.SkipTest(f"it needs {name}, which the locked tools lack; install that from "
                                "your system's packages")
    raise FileNotFoundError(f"it needs {name}, which ./test.sh installs")
