#!/usr/bin/python3
"""Compiles the rules with one more RPC, which must fail."""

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


def compile_rules(rpcs):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "queue.proto").write_text(PROTO % rpcs)
        subprocess.run(["protoc", "-oqueue.set", "queue.proto"], cwd=folder, check=True)
        header = folder / "server/front/access/rpc.h"
        header.parent.mkdir(parents=True)
        header.write_bytes(subprocess.check_output(
            [sys.executable, "server/front/access/list_rpcs.py", *DESCRIPTOR_SETS,
             folder / "queue.set"]))
        return subprocess.run(
            ["g++", "-std=c++20", "-fsyntax-only", f"-I{folder}", "-I.",
             "server/front/access/rules.cc"],
            capture_output=True, text=True)


class NewRpcTest(unittest.TestCase):
    def test_the_present_rpcs_compile(self):
        result = compile_rules("")
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_an_rpc_without_a_rule_does_not_compile(self):
        result = compile_rules("rpc\nPop(Nothing) returns (Nothing);")
        print(result.stderr)
        self.assertNotEqual(result.returncode, 0)
        self.assertRegex(result.stderr, "error: .*give each RPC of the protos one line in kRules")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
