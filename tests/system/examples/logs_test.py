#!/usr/bin/python3
"""Runs the C++ program that docs/reference/collections.md quotes against a real node."""

import json
import pathlib
import re
import subprocess
import unittest

from tests.harness import network, servers
from tests.harness.waiting import until


def blocks(language):
    manual = pathlib.Path("docs/reference/collections.md").read_text("utf-8")
    found = re.findall(rf"^```{language}\n(.*?)^```$", manual, re.MULTILINE | re.DOTALL)
    assert found, language
    return found


class LogsManualTest(unittest.TestCase):

    def start(self):
        server = servers.Server()
        self.addCleanup(server.stop)
        return server

    def test_the_code_is_that_of_the_example(self):
        source = pathlib.Path("client/examples/word_count.cc").read_text("utf-8")
        for block in blocks("cpp"):
            self.assertIn(" ".join(block.split()), " ".join(source.split()))

    def test_each_word_counts_once_although_a_consumer_is_killed(self):
        server = self.start()
        example = ["client/examples/word_count", server.endpoint]

        def groups():
            done = server.run("log", "describe", "words", "--collection=events", "--output=json")
            return json.loads(done.stdout)["groups"]

        def consume():
            process = self.enterContext(subprocess.Popen(example + ["consume"]))
            self.addCleanup(process.kill)
            return process

        server.run("collection", "create", "events", "--type=log", "--partitions=2")
        text = " ".join(str(i % 300) for i in range(2100))
        subprocess.run(example + ["produce"], input=text.encode(), check=True)
        first = consume()
        until(lambda: any(one["position"] for one in groups()))
        first.kill()
        server.run("client-lease", "revoke", str(groups()[0]["lease_id"]))
        consume()
        until(lambda: sum(one["position"] for one in groups()) == 2100)
        rows = server.run("kv", "export", "--prefix=count/").stdout.splitlines()
        self.assertEqual([json.loads(row)["value"] for row in rows], ["7"] * 300)


if __name__ == "__main__":
    network.main()
