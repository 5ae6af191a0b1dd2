#!/usr/bin/python3
"""Compiles the table of calls with one more RPC, which must fail.

The rows keep only their RPCs here, because their handlers would need the whole front end.
"""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

DESCRIPTOR_SETS = sys.argv[1:]
PROTO = """
syntax = "proto3"; package rasputin.kv.v1; message Nothing {}
service QueueService { /* rpc Peek(Nothing) returns (Nothing); */ %s }
"""


def reduced_table():
    table = Path("server/front/rpc_table.cc").read_text()
    rows, check = re.search(r"kRows\[\] = \{(.*?)\n\};(.*?static_assert.*?;)", table, re.S).groups()
    rpcs = ", ".join(re.findall(r"Rpc::k\w+", rows))
    return ('#include <array>\n#include <stddef.h>\n#include "rpc.h"\n'
            'using namespace rasputin::server;\n'
            f"struct RpcRow {{ Rpc rpc; }}; constexpr RpcRow kRows[] = {{{rpcs}}};{check}")


def compile_table(rpcs):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "queue.proto").write_text(PROTO % rpcs)
        subprocess.run(["protoc", "-oqueue.set", "queue.proto"], cwd=folder, check=True)
        (folder / "table.cc").write_text(reduced_table())
        (folder / "rpc.h").write_bytes(subprocess.check_output(
            [sys.executable, "server/front/ports/list_rpcs.py", *DESCRIPTOR_SETS,
             folder / "queue.set"]))
        return subprocess.run(["g++", "-std=c++20", "-fsyntax-only", folder / "table.cc"],
                              capture_output=True, text=True)


class NewRpcTest(unittest.TestCase):
    def test_the_present_rpcs_compile(self):
        result = compile_table("")
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_an_rpc_without_a_row_does_not_compile(self):
        result = compile_table("rpc\nPop(Nothing) returns (Nothing);")
        print(result.stderr)
        self.assertNotEqual(result.returncode, 0)
        self.assertRegex(result.stderr, "error: .*give each RPC of the protos one row in kRows")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
