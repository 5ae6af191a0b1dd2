#!/usr/bin/python3
"""`top` and `explain` name the hot keys of a real node, but only to users who may read them."""

import json
import os
import subprocess
import tempfile
import unittest
from typing import Any

from tests.harness import network, servers
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until

HOT = "bench-0000000500"
# Each collection gets one kind of load. Gets are answered outside of the event loop.
LOADS = {
    "gets": ("--operations=get", "--distribution=hot"),
    "sets": ("--operations=set", "--distribution=hot"),
    "piped": ("--operations=set", "--distribution=hot", "--pipeline"),
    "commits": ("--operations=txn", "--distribution=hot"),
    "even": ("--operations=get", "--distribution=uniform"),
}
# These are the collection, the key and its share of writes. Each commit writes three keys.
NAMED = [("gets", HOT, 0), ("sets", HOT, 1), ("piped", HOT, 1), ("commits", HOT, 1),
         ("commits", "bench-0000000167", 1), ("commits", "bench-0000000833", 1)]


class HotKeysTest(unittest.TestCase):
    """Commands run in one folder. They act as root unless their flags say otherwise."""

    def setUp(self) -> None:
        os.chdir(self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        os.environ["RASPUTIN_CERTS_DIR"] = "certs/root"
        subprocess.run([RASPUTIN, "certs", "create", "--dir=certs", "--nodes=node+127.0.0.1"],
                       check=True, capture_output=True)
        self.server = servers.Server("--certs-dir=certs/node")
        self.addCleanup(self.server.stop)

    def do(self, *words: str) -> str:
        done = subprocess.run(self.server.command_line("--timeout=2m", *words),
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def user(self, name: str, *grants: str) -> tuple[str, str]:
        """Makes a user with a role of his own, and returns the flags that use his token."""
        self.do("role", "create", name, *(f"--allow={grant}" for grant in grants))
        self.do("user", "create", name, f"--role={name}")
        self.do("token", "create", name, f"--out={name}.token", "--wait")
        return "--certs-dir=certs/public", f"--token-file={name}.token"

    def start_load(self, collection: str) -> None:
        self.do("collection", "create", collection)
        load = subprocess.Popen(
            self.server.command_line("bench", f"--collection={collection}", "--keys=1000",
                                     "--skip-load", "--rate=50", "--seconds=600", "--warmup=0",
                                     "--outstanding=8", "--connections=1", *LOADS[collection]),
            stdout=subprocess.DEVNULL)
        self.addCleanup(load.wait)
        self.addCleanup(load.kill)

    def hottest(self, *flags: str) -> list[dict[str, Any]]:
        """Returns the hot keys of all ranges, as soon as each uneven load has its own."""
        def ask() -> list[dict[str, Any]]:
            ranges = json.loads(self.do("top", "--output=json", *flags))["ranges"]
            keys = [hot for one in ranges for hot in one["hot_keys"]]
            return keys if len(keys) >= len(NAMED) else []
        return until(ask)

    def test_a_hot_key_is_named_only_to_those_who_may_read_it(self) -> None:
        inspector = self.user("inspector", "inspect")
        reader = self.user("reader", "inspect", f"read:gets={HOT}", "read:sets/other", "write:sets")
        for collection in LOADS:
            self.start_load(collection)

        self.assertCountEqual(
            [(hot["collection"], hot["key"], hot["write_share"]) for hot in self.hottest()], NAMED)
        explain = ("explain", "another", "--collection=gets")
        until(lambda: f"'{HOT}'" in self.do("top"))
        until(lambda: "If it is too slow, cache it" in self.do(*explain))
        self.assertEqual([hot["collection"] for hot in self.hottest(*reader) if "key" in hot],
                         ["gets"])

        self.assertEqual({hot["withheld"] for hot in self.hottest(*inspector)}, {True})
        until(lambda: "a key that you may not read" in self.do(*explain, *inspector))
        shown = [self.do(*words, f"--output={output}", *inspector)
                 for words in (explain, ("top",)) for output in ("table", "json")]
        for text in (*shown, self.server.nodes.said(0),
                     self.server.nodes.read_page(0, "metrics/all")):
            self.assertRegex(text, "range|rasputin_")
            self.assertNotIn("bench-0", text)


if __name__ == "__main__":
    network.main()
