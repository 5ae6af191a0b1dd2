#!/usr/bin/python3
"""Gives real nodes wrong clocks, and checks that no data of any collection type is lost.

Usage: clocks_test.py [--bin DIR] [--stories NAME,...]
"""

import argparse
import concurrent.futures
import json
import os
import pathlib
import random
import signal
import struct
import subprocess
import sys
import tempfile
import time
import unittest

from tests.harness import network, nodes
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.problems.stage import YEAR_SECONDS, Stage, confirm_date

# It takes three pieces.
OBJECT = random.Random(1).randbytes(150_000)
FLAGS = ("--placement=false", "--object-piece-bytes=65536", "--object-upload-seconds=15")


def run(stage, command, ahead_seconds=0):
    """Runs a command once, on a machine whose clock is so far ahead."""
    faults = pathlib.Path(stage.folder, "client-faults")
    faults.write_bytes(struct.pack("3q", ahead_seconds, 0, 0))
    shim = (ARGUMENTS.bin / "tests/system/problems/fault_shim.so").resolve()
    return subprocess.run(
        [stage.programs.rasputin, "--endpoints", stage.endpoints(), "--timeout", "20s",
         *command.split()], capture_output=True, check=False, stdin=subprocess.DEVNULL,
        env={**os.environ, "LD_PRELOAD": str(shim), "RASPUTIN_TEST_FAULTS": str(faults)})


def must(stage, command, ahead_seconds=0):
    done = run(stage, command, ahead_seconds)
    assert done.returncode == 0, f"`{command}`: {done.returncode}, {done.stderr!r}"
    return done.stdout


def await_problems(stage, *ids):
    found = []

    def agrees():
        found[:] = json.loads(stage.attempt("doctor --output json").stdout or "{}").get(
            "problems", [{"id": "no answer"}])
        return {one["id"] for one in found} - {"store-quarantined"} == set(ids)
    until(agrees, lambda: f"the problems {ids}, not {found}")
    return {one["id"]: one for one in found}


def create(stage):
    stage.start_all(*FLAGS)
    stage.do("collection create keys --history 30d")
    stage.do("collection create events --type log --retention 30d")
    stage.do("collection create files --type object --keep 1s")
    stage.do("collection create metrics --type timeseries --levels 10s:30d:1")
    pathlib.Path(stage.folder, "object").write_bytes(OBJECT)


def write(stage, name, ahead_seconds=0):
    """Writes something of each type that lasts for 30 days. The transaction has two ranges."""
    lines = pathlib.Path(stage.folder, "lines")
    lines.write_text(f"set {name} moved\ncollection keys\nset {name} kept --ttl 30d\n")
    for command in (f"txn --file {lines}",
                    f"kv set plain-{name} value --collection keys",
                    f"log append stream {name} --collection events",
                    f"object put {name} {stage.folder}/object --ttl 30d --collection files",
                    f"metrics record {name} 7"):
        must(stage, command, ahead_seconds)


def expect(stage, *names, metrics=None):
    for name in names:
        assert must(stage, f"kv get {name} --collection keys").strip() == b"kept"
        assert must(stage, f"object get {name} --collection files") == OBJECT
    for name in names if metrics is None else metrics:
        must(stage, f"metrics query {name}")
    records = must(stage, "log read stream --collection events").decode().split()
    assert records == list(names), records


def has_removed_pieces(stage, node):
    return "\nrasputin_object_uploads_collected_total 1" in stage.read_page(node, "metrics")


def lead_all(stage, store):
    for one in stage.do("range ls"):
        stage.do(f"lease transfer {one['range_id']} {store}")


def replaced_twice(stage):
    create(stage)
    write(stage, "before")
    stage.set_faults(2, clock_ahead_seconds=YEAR_SECONDS)
    for new_store in (4, 5):
        stage.stop(2)
        (stage.storage(2) / "DAMAGED").touch()
        stage.restart(2)
        until(lambda: {one["store_id"] for one in stage.do("store ls")} == {1, 2, new_store},
              lambda: f"store {new_store}")
    await_problems(stage, "clock-differs")
    expect(stage, "before")
    write(stage, "meanwhile")
    lead_all(stage, 5)
    write(stage, "there")
    stage.set_faults(2)
    await_problems(stage)
    expect(stage, "before", "meanwhile", "there")


def ahead_beside_a_stopped_node(stage):
    create(stage)
    stage.set_faults(0, clock_ahead_seconds=50)
    stage.restart(0)  # A step under a running node would cost it its leases.
    await_problems(stage, "clock-differs")
    lead_all(stage, 1)
    stage.process(2).send_signal(signal.SIGSTOP)
    time.sleep(7)  # A peer counts as silent after five seconds.
    version = int(stage.do("kv set key value")["version"])
    ahead_seconds = (version >> 16) / 1000 - time.time()
    assert ahead_seconds < 2, f"the version is {ahead_seconds:.0f} s ahead"
    stage.process(2).send_signal(signal.SIGCONT)
    stage.set_faults(0)
    await_problems(stage)
    write(stage, "after")


def restarted_a_year_ahead(stage):
    create(stage)
    write(stage, "before")
    old = stage.do("kv get plain-before --collection keys")["version"]
    must(stage, "kv set plain-before newer --collection keys")
    stage.stop(0)
    stage.set_faults(0, clock_ahead_seconds=YEAR_SECONDS)
    for _ in range(2):
        stage.restart(0)
        stage.do("kv get before")
        expect(stage, "before")
    must(stage, "kv set key value", YEAR_SECONDS)
    refused = run(stage, "kv set key value", 2 * YEAR_SECONDS)
    assert refused.returncode == 4 and b"clock has jumped" in refused.stderr, refused
    must(stage, "kv set brief value --ttl 1s")
    until(lambda: run(stage, "kv get brief").returncode == 1, lambda: "an expiry")
    await_problems(stage, "clock-unconfirmed")
    time.sleep(6)  # The sweeper and the upkeep of each type have their turn.
    stage.set_faults(0)
    stage.restart(0)
    await_problems(stage)
    write(stage, "after")
    expect(stage, "before", "after")
    assert must(stage, f"kv get plain-before --collection keys --at {old}").strip() == b"value"

    stage.set_faults(0, clock_ahead_seconds=YEAR_SECONDS)
    stage.restart(0, confirm_date(YEAR_SECONDS))
    await_problems(stage)
    assert run(stage, "kv get before --collection keys").returncode == 1


def off_for_a_year(stage):
    """[T-70] The clock is right, and the clients share it."""
    create(stage)
    write(stage, "before")
    stage.stop(0)
    stage.set_faults(0, clock_ahead_seconds=YEAR_SECONDS)
    stage.restart(0)
    await_problems(stage, "clock-unconfirmed")
    write(stage, "meanwhile", YEAR_SECONDS)
    for command in ("kv set fresh value --ttl 1h", "metrics query meanwhile",
                    "collection create more", "lock job -- true", f"backup {stage.folder}/backup"):
        must(stage, command, YEAR_SECONDS)
    expect(stage, "before", "meanwhile", metrics=["before"])

    stage.restart(0, confirm_date(YEAR_SECONDS))
    await_problems(stage)
    assert run(stage, "kv get before --collection keys").returncode == 1
    until(lambda: b"before" not in must(stage, "log read stream --collection events"),
          lambda: "the retention to trim the old record")
    expect(stage, "meanwhile", metrics=[])
    for command in ("kv get fresh", "metrics query meanwhile"):
        must(stage, command, YEAR_SECONDS)


def taken_back(stage):
    create(stage)
    must(stage, "kv set old value --ttl 3650d")
    for node in range(stage.count):
        stage.set_faults(node, clock_ahead_seconds=YEAR_SECONDS)
    until(lambda: run(stage, "kv set key value", YEAR_SECONDS).returncode == 0,
          lambda: "the clocks to be believed")
    time.sleep(2)  # Each node hears the others.
    write(stage, "future", YEAR_SECONDS)
    # Beside a running backup, a collection remembers the version of its creation.
    with nodes.spawn([stage.programs.rasputin, "--endpoints", stage.endpoints(), "backup",
                      f"{stage.folder}/followed", "--follow"]) as follower:
        until(lambda: b"followed" in run(stage, "backups ls", YEAR_SECONDS).stdout)
        must(stage, "collection create ahead", YEAR_SECONDS)
        follower.terminate()
    must(stage, f"backups forget {stage.folder}/followed", YEAR_SECONDS)
    must(stage, "collection create dropped", YEAR_SECONDS)
    must(stage, "collection drop dropped --yes", YEAR_SECONDS)
    for node in range(stage.count):
        stage.set_faults(node)
    ahead = await_problems(stage, "range-in-the-future")["range-in-the-future"]
    assert "365 days in the future" in ahead["text"], ahead
    refused = run(stage, "kv set key value")
    assert refused.returncode != 0 and b"lie in the future" in refused.stderr, refused

    for flags in (["--rewind-versions", confirm_date()], []):
        for node in range(stage.count):
            stage.restart(node, *flags)
        stage.do("kv set key value")
        await_problems(stage)

    write(stage, "after")
    expect(stage, "future", "after", metrics=["after"])
    for key, days in (("future --collection keys", 30), ("old", 3650)):
        row = stage.do(f"kv get {key}")
        assert (int(row["version"]) >> 16) / 1000 < time.time() + 2, row
        assert abs((int(row["expires"]) >> 16) / 1000 - time.time() - days * 86400) < 3600, row
    must(stage, "kv set brief value --ttl 1s")
    must(stage, "object rm future --collection files")
    must(stage, "collection update events --retention 1s --yes")
    must(stage, "collection create fresh")
    must(stage, "kv set key value --collection fresh")
    until(lambda: run(stage, "kv get brief").returncode == 1, lambda: "an expiry")
    until(lambda: run(stage, "log read stream --collection events").stdout == b"",
          lambda: "the retention to trim the records from the future")
    until(lambda: any(has_removed_pieces(stage, node) for node in range(stage.count)),
          lambda: "the pieces from the future to go")
    assert b"ahead" in must(stage, f"backup {stage.folder}/backup")


def ahead_by_less_than_a_second(stage):
    """The fourth node joins without a range, so it shares none with the leaders [T-100]."""
    stage.seeds = range(3)
    stage.flags += FLAGS
    for node in stage.seeds:
        stage.restart(node)
    stage.do("cluster init")
    stage.restart(3)
    until(lambda: len(stage.do("store ls")) == 4, lambda: "store 4")
    stage.do("range split m")
    for store, one in enumerate(stage.ranges(), 1):
        stage.do(f"lease transfer {one['range_id']} {store}")

    def version(key):
        return int(stage.do(f"kv set {key} value")["version"])

    def is_ahead(key, seconds):
        return (version(key) >> 16) / 1000 > time.time() + seconds

    stage.skew_clock(1, 400)  # A step of half a second would cost the node its leases.
    until(lambda: is_ahead("invoice", 0.1), lambda: "store 1 to follow the clock of store 2")
    versions = [version(key) for key in ("order", "invoice") * 5]
    assert versions == sorted(versions), versions
    await_problems(stage, "clock-differs")
    stage.skew_clock(3, 900)
    until(lambda: is_ahead("invoice", 0.5), lambda: "store 1 to follow the clock of store 4")


STORIES = {story.__name__: (story, count) for story, count in (
    (replaced_twice, 3), (ahead_beside_a_stopped_node, 3), (restarted_a_year_ahead, 1),
    (off_for_a_year, 1), (taken_back, 3), (ahead_by_less_than_a_second, 4))}
PARSER = argparse.ArgumentParser()
PARSER.add_argument("--bin", type=pathlib.Path, default=bin_folder())
PARSER.add_argument("--stories", default=",".join(STORIES))
ARGUMENTS, REST = PARSER.parse_known_args()


def tell(name):
    story, count = STORIES[name]
    base = 26000 + 100 * list(STORIES).index(name)
    with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as folder:
        with Stage(ARGUMENTS.bin.absolute(), pathlib.Path(folder), base, count) as stage:
            try:
                story(stage)
            except AssertionError as error:
                error.add_note(stage.log_tails())
                raise


class ClocksTest(unittest.TestCase):
    def test_no_wrong_clock_costs_data_or_service_for_good(self):
        network.require_own_mounts()
        with concurrent.futures.ThreadPoolExecutor(len(STORIES)) as threads:
            told = {name: threads.submit(tell, name) for name in ARGUMENTS.stories.split(",")}
        for name, story in told.items():
            with self.subTest(name):
                story.result()


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + REST, verbosity=2)
