#!/usr/bin/python3
"""The commands of backups, from a real node to a real server of S3 and back."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from tests.harness import network, nodes, s3, servers
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.storage import driven


class CommandsTest(driven.Test):
    def node(self):
        node = servers.Server()
        self.addCleanup(node.stop)
        return node

    def call(self, node, *arguments, code=0):
        done = subprocess.run(node.command_line("--timeout=60s", *arguments), env=self.environment,
                              capture_output=True, text=True, check=False, timeout=PATIENCE_SECONDS)
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stderr if code else done.stdout).strip()

    def assert_restores(self, value, *arguments):
        target = self.node()
        self.call(target, "verify-backup", *arguments)
        self.call(target, "restore", *arguments)
        self.assertEqual(self.call(target, "kv", "get", "key"), value)

    def test_a_series_and_a_window_are_saved_and_restored(self):
        server = self.enterContext(s3.Server(self.folder))
        self.environment = server.environment()
        source = self.node()
        key, output = self.folder / "key", self.folder / "output"
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
        for kind in ((), ("--keep=2",), ("--follow",), ("--window=1h",)):
            self.assertRegex(self.call(source, "backup", server.url("series"), *kind, code=2),
                             "--key-file.*--unencrypted")
        self.call(source, "backup", server.url("series"), f"--key-file={key}", "--unencrypted",
                  code=2)
        self.assertEqual(server.sizes(), {})

        def save(value, flag):
            self.call(source, "kv", "set", "key", value)
            self.call(source, "backup", server.url("series"), "--keep=2", flag)
            return sorted({server.url(os.path.dirname(name)) for name in server.sizes("series/")})
        kept = [save(value, "--unencrypted") for value in ("one", "two", "three")][-1]
        self.assertEqual(len(kept), 2, kept)
        self.assert_restores("three", kept[-1])

        # Backups with a key push out those without, and never the other way round.
        plain, first = save("first", f"--key-file={key}")
        self.assertEqual(plain, kept[-1])
        self.assertEqual(save("later", "--unencrypted")[:2], [plain, first])
        still_first, second = save("second", f"--key-file={key}")
        self.assertEqual(still_first, first)
        self.assertIn("--key-file", self.call(source, "verify-backup", second, code=4))

        place = (server.url("the window"), f"--key-file={key}")
        with open(output, "wb") as out:
            follower = nodes.spawn(source.command_line("backup", *place, "--window=1h"),
                                   env=self.environment, stdout=out)
        self.addCleanup(follower.wait)
        self.addCleanup(follower.kill)

        def last_mark():
            self.assertIsNone(follower.poll())
            return max(map(int, re.findall(r"mark (\d+) ", output.read_text())), default=0)
        until(last_mark)
        written = json.loads(self.call(source, "--output=json", "kv", "set", "key", "four"))
        self.assertIn("is being written by another backup",
                      self.call(source, "backup", *place, "--window=1h", code=4))
        until(lambda: last_mark() >= int(written["version"]))
        follower.terminate()
        self.assertEqual(follower.wait(PATIENCE_SECONDS), 0)
        self.assert_restores("four", *place)

    def test_a_series_spares_good_backups_from_a_rival_and_a_damaged_one(self):
        server = self.enterContext(s3.Server(self.folder))
        self.environment = server.environment()
        source = self.node()
        self.call(source, "collection", "create", "other")
        self.call(source, "kv", "set", "key", "v" * 100_000)
        backup = ("backup", server.url("shared"), "--keep=1", "--unencrypted")
        first = nodes.spawn(
            source.command_line(*backup, "--collection=default", "--bytes-per-second=50000"),
            env=self.environment, stdout=subprocess.DEVNULL)
        self.addCleanup(first.wait)
        self.addCleanup(first.kill)
        until(lambda: len(server.sizes("shared/")) > 1)
        place = os.path.dirname(min(server.sizes("shared/")))
        # The second one waits for the first, or is refused if that takes long.
        subprocess.run(source.command_line(*backup, "--collection=other"), env=self.environment,
                       capture_output=True, check=False, timeout=PATIENCE_SECONDS)
        self.assertEqual(first.wait(PATIENCE_SECONDS), 0)
        self.call(source, "verify-backup", server.url(place))

        # Damaged rights fail the check of the next backup, and the old one stays.
        known = set(map(os.path.dirname, server.sizes("shared/")))
        with ThreadPoolExecutor() as pool:
            said = pool.submit(self.call, source, *backup, "--collection=default",
                               "--bytes-per-second=25000", code=1)
            until(lambda: set(map(os.path.dirname, server.sizes("shared/"))) - known)
            (new,) = set(map(os.path.dirname, server.sizes("shared/"))) - known
            server.request("PUT", new + "/RIGHTS", b"half")
            self.assertIn("RIGHTS", said.result())
        self.call(source, "verify-backup", server.url(place))


if __name__ == "__main__":
    network.main()
