#!/usr/bin/python3
"""Nodes of 0.3.0 that exceed their memory at each start must start with today's program.

Three nodes of 512 MiB remember 300 MiB of answers, and commit a split that copies them. This
script kills a node that exceeds its memory, as the kernel would. Run it from the repository's root.
"""

import argparse
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))
import swappers
from tests.harness.nodes import Nodes, spawn
from tests.harness.programs import Programs
from tests.harness.waiting import PATIENCE_SECONDS

MEMORY_BYTES = 512 << 20


def kill_until_no_quorum(nodes):
    end = time.monotonic() + PATIENCE_SECONDS
    while len(nodes.running()) > 1:
        assert time.monotonic() < end, "the released nodes stay within their memory"
        for node in nodes.running():
            if (used := nodes.memory_bytes(node)) > MEMORY_BYTES:
                nodes.kill(node)
                print(f"0.3.0: node {node} is killed at {used >> 20} MiB", flush=True)
        time.sleep(0.005)
    for node in nodes.running():
        nodes.kill(node)


def run(nodes, today):
    nodes.start_cluster()
    last, results = swappers.swap(nodes.endpoint(0), 104, acknowledge=True)[-1]
    with spawn(nodes.command_line("range", "split", "key-064")) as split:
        kill_until_no_quorum(nodes)
        split.kill()
    print("0.3.0 starts again", flush=True)
    for node in range(3):
        nodes.start(node)
    kill_until_no_quorum(nodes)

    nodes.programs = today
    for node in range(3):
        nodes.start(node)
    # Both halves still answer the request that its client has not acknowledged.
    nodes.check("kv", "set", "right-half", "serves")
    assert swappers.repeat(nodes.endpoint(0), last) == results
    nodes.check("collection", "create", "other")
    ranges = nodes.check("range", "ls").stdout.decode()
    assert "key-064" in ranges, ranges
    print(ranges, end="")
    for node in range(3):
        nodes.await_page(node, "readyz")
        peak = nodes.memory_bytes(node, "VmHWM")
        print(f"today: node {node} serves, and has used at most {peak >> 20} MiB")
        assert peak < MEMORY_BYTES


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", default="bazel-bin", help="the folder of today's programs")
    options = parser.parse_args()
    released = subprocess.check_output(["tests/released/programs.sh", "055c51e"], text=True).strip()
    with tempfile.TemporaryDirectory() as folder:
        with Nodes(folder, programs=Programs.of(released),
                   flags=[f"--memory-bytes={MEMORY_BYTES}"]) as nodes:
            run(nodes, Programs.of(options.bin))


if __name__ == "__main__":
    main()
