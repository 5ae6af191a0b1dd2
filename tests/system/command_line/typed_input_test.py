#!/usr/bin/python3
"""Gives the command line what `cat` and `date` print, and negative numbers."""

import json
import os
import subprocess
import unittest

from tests.harness import network, servers

BERLIN = {**os.environ, "TZ": "CET-1CEST,M3.5.0,M10.5.0/3", "LC_ALL": "C"}


class TypedInputTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, *words, text="", code=0):
        done = subprocess.run(self.server.command_line(*words), input=text, env=BERLIN,
                              encoding="utf-8", capture_output=True, check=False)
        self.assertEqual(done.returncode, code, (words, done.stderr))
        return done

    def test_a_negative_number_is_an_operand(self):
        for value in ("-5", "-.5", "-1e3", "-33.9,18.4"):
            self.cli("kv", "set", "n", value)
            self.assertEqual(self.cli("kv", "get", "n").stdout, value + "\n")
        self.assertIn("unknown flag -x", self.cli("kv", "set", "n", "-x", code=2).stderr)

    def test_each_of_two_joined_files_has_its_header(self):
        self.cli("collection", "create", "joined")
        for value, second in enumerate((
                "key,value\nb,%d\n", "Key,VALUE\r\nb,%d\r\n", '"key","value"\n"b","%d"\n',
                "\ufeffvalue,key\n%d,b\n", "key, value,\nb, %d,\n",
                "\ufeffnote,key,value\nx,b,%d\n")):
            done = self.cli("kv", "import", "--collection=joined",
                            text="key,value\na,key\n" + second % value)
            self.assertIn("line 3: the names of the columns", done.stderr)
            rows = json.loads(self.cli("kv", "scan", "--collection=joined", "--output=json").stdout)
            self.assertEqual({row["key"]: row["value"] for row in rows},
                             {"a": "key", "b": str(value)})

    def test_each_form_of_date_names_the_same_moment(self):
        # They lie in winter, in summer, and in both passes of the hour that the autumn repeats.
        for seconds in (1704466800, 1720180800, 1729987200, 1729990800):
            for form in ([], ["-u"], ["-R"], ["-Ihours"], ["-Ins"], ["--rfc-3339=seconds"],
                         ["+%s"], ["+@%s.%N"], ["+%F %T %Z"], ["+%a %b %e %r %Z %Y"],
                         ["+%a %d %b %Y %r %Z"], ["+%a %e %b %T %z %Y"]):
                text = subprocess.check_output(["date", f"--date=@{seconds}", *form], env=BERLIN,
                                               text=True)
                refusal = self.cli("kv", "get", "n", "--at", text, code=4).stderr
                self.assertIn(str(seconds * 1000 << 16), refusal, text)

    def test_a_zone_is_never_guessed(self):
        for text, advice in (("Fri Jan  5 16:00:00 CST 2024", "write it like +01:00"),
                             ("Fri Jan  5 16:00:00 2024", "add the zone")):
            self.assertIn(advice, self.cli("kv", "get", "n", "--at", text, code=2).stderr)


if __name__ == "__main__":
    network.main()
