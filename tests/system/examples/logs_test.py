#!/usr/bin/python3
"""Runs the sessions of LOGS.md, and the program that it quotes, against a real node."""

import json
import os
import pathlib
import re
import subprocess
import unittest

from tests.system.command_line import servers


def blocks(language):
    manual = pathlib.Path("LOGS.md").read_text("utf-8")
    found = re.findall(rf"^```{language}\n(.*?)^```$", manual, re.MULTILINE | re.DOTALL)
    assert found, language
    return found


def words(text):
    """Times and versions differ from run to run."""
    return re.sub(r"\d{9,}", "NUMBER", text).split()


class LogsManualTest(unittest.TestCase):

    def start(self):
        server = servers.Server()
        self.addCleanup(server.stop)
        return server

    def test_the_sessions_print_what_the_manual_shows(self):
        lines = "".join(blocks("console")).splitlines(keepends=True)
        script = "".join(line[2:] for line in lines if line.startswith("$ "))
        shown = "".join(line for line in lines if not line.startswith("$ "))
        environment = {"PATH": os.path.dirname(servers.RASPUTIN) + ":/usr/bin:/bin",
                       "RASPUTIN_ENDPOINTS": self.start().endpoint}
        done = subprocess.run(["bash", "-c", script], env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(words(done.stdout), words(shown), done.stdout)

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
        servers.await_true(lambda: any(one["position"] for one in groups()))
        first.kill()
        server.run("client-lease", "revoke", str(groups()[0]["lease_id"]))
        consume()
        servers.await_true(lambda: sum(one["position"] for one in groups()) == 2100)
        rows = server.run("kv", "export", "--prefix=count/").stdout.splitlines()
        self.assertEqual([json.loads(row)["value"] for row in rows], ["7"] * 300)


if __name__ == "__main__":
    unittest.main()
