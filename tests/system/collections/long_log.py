#!/usr/bin/python3
"""Reads a long partition in order and without a gap, while it is written and split.

One command appends numbered lines, and another follows them. Meanwhile the ranges split, in turn
near the end and at a random older offset, and their leaders change. At last a third command reads
everything again.
"""

import argparse
import concurrent.futures
import random
import struct
import subprocess
import tempfile
import time
from typing import Any, Iterator

from tests.harness import network
from tests.harness.programs import bin_folder
from tests.system.collections import cluster as harness

COLLECTION = "long"
STREAM = b"numbers"
CHUNK_RECORDS = 10_000


def offset_key(stream: bytes, partition: int, offset: int) -> bytes:
    return stream + b"\0\1" + struct.pack(">HQ", partition, offset)


class LongLog:
    """The record at each offset holds that offset."""

    def __init__(self, cluster: Any, records: int, record_bytes: int):
        self._cluster = cluster
        self._records = records
        self._form = b"%%0%dd\n" % record_bytes

    def _chunks(self, first: int, end: int) -> Iterator[tuple[int, bytes]]:
        for start in range(first, end, CHUNK_RECORDS):
            offsets = tuple(range(start, min(start + CHUNK_RECORDS, end)))
            yield start, self._form * len(offsets) % offsets

    def _start(self, verb: str, *flags: object) -> "subprocess.Popen[bytes]":
        words = ["log", verb, STREAM.decode(), "--collection", COLLECTION, "--timeout", "1h"]
        return subprocess.Popen(self._cluster.command_line(*words, *flags),
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def _check(self, reader: "subprocess.Popen[bytes]") -> None:
        with reader:
            assert reader.stdout
            for start, chunk in self._chunks(0, self._records):
                assert reader.stdout.read(len(chunk)) == chunk, f"wrong records from {start} on"
            assert reader.stdout.read() == b"", "too many records"
        assert reader.returncode == 0

    def _ranges(self) -> list[Any]:
        pages = self._cluster.call("DirectoryService/ListRanges", collection=COLLECTION)
        return [route.range for page in pages for route in page.routes]

    def _split(self, count: int) -> None:
        """Tries offsets until there are so many splits. Each is rounded to the start of its row."""
        deadline = time.monotonic() + 120
        at_the_end = count % 2 == 1
        while len(ranges := self._ranges()) <= count:
            assert time.monotonic() < deadline, f"split {count} does not succeed"
            (stream,) = self._cluster.call("LogService/Describe", collection=COLLECTION,
                                           stream=STREAM)
            end = sum(one.end_offset for one in stream.partitions)
            offset = end if at_the_end else random.randint(0, end)
            at_the_end = not at_the_end
            random.choice(self._cluster.callers).call(
                "ClusterService/SplitRange", collection=COLLECTION,
                split_key=offset_key(STREAM, 0, offset))
        self._cluster.callers[0].call("ClusterService/TransferLease", range_id=ranges[-1].range_id,
                                      target_store_id=1 + count % 3)

    def run(self, splits: int) -> str:
        self._cluster.rasputin("collection", "create", COLLECTION, "--type", "log")
        began = time.monotonic()
        bounds = [self._records * part // (splits + 1) for part in range(splits + 2)]
        follower = self._start("read", "--follow", "--limit", self._records)
        with concurrent.futures.ThreadPoolExecutor(2) as pool, self._start("append") as writer:
            try:
                assert writer.stdin
                following = pool.submit(self._check, follower)
                for part in range(splits + 1):
                    splitting = pool.submit(self._split, part)
                    for _, chunk in self._chunks(bounds[part], bounds[part + 1]):
                        writer.stdin.write(chunk)
                    writer.stdin.flush()
                    splitting.result()
                assert writer.communicate()[0] == b"appended %d records\n" % self._records
                following.result()
            finally:
                follower.kill()
                writer.kill()
        written = time.monotonic()
        self._check(self._start("read"))
        return (f"{self._records:,} records in order and without a gap over "
                f"{len(self._ranges()) - 1} splits: written and followed in "
                f"{written - began:.1f} s, read again in {time.monotonic() - written:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=10_000_000)
    parser.add_argument("--record-bytes", type=int, default=40)
    parser.add_argument("--splits", type=int, default=50)
    flags = parser.parse_args()
    network.enter_own_network()
    with tempfile.TemporaryDirectory() as folder:
        with harness.Cluster(bin_folder(), folder) as cluster:
            print(LongLog(cluster, flags.records, flags.record_bytes).run(flags.splits))


if __name__ == "__main__":
    main()
