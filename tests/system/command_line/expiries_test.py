#!/usr/bin/python3
"""Tests what becomes of expiries in writes and imports, and repeats with an idempotency key."""

import json
import subprocess
import unittest

from tests.harness import network, servers


class ExpiriesTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, line, text="", code=0):
        done = subprocess.run(self.server.command_line(*line.split()), input=text,
                              encoding="utf-8", capture_output=True, check=False)
        self.assertEqual(done.returncode, code, (line, done.stderr))
        return done

    def rows(self, collection):
        listed = self.cli(f"kv scan --collection {collection} --output json").stdout
        return {row["key"]: row for row in json.loads(listed)}

    def create(self, *collections):
        for name in collections:
            self.cli(f"collection create {name}")

    def test_an_import_says_what_becomes_permanent_or_keeps_the_expiries(self):
        self.create("source", "plain", "kept")
        lease = self.cli("client-lease grant 1h").stdout.strip()
        for line in ("a 1", "b 2 --ttl 1h", f"c 3 --lease {lease}"):
            self.cli(f"kv set --collection source {line}")
        text = self.cli("kv export --collection source").stdout
        text += json.dumps({"key": "d", "value": "4", "expires": str(1700000000000 << 16)})

        done = self.cli("kv import --collection plain --output json", text)
        self.assertEqual(json.loads(done.stdout), {
            "rows_written": 4, "lines_left_out": 0, "expiries_lost": 2, "leases_lost": 1})
        self.assertRegex(done.stderr, "line 2 and 1 more: .* lost its expiry")
        self.assertRegex(done.stderr, "line 3: .* held lock")
        self.assertFalse(any("expires" in row for row in self.rows("plain").values()))

        done = self.cli("kv import --collection kept --keep-expiry --output json", text)
        self.assertEqual(json.loads(done.stdout), {
            "rows_written": 2, "lines_left_out": 0, "expired_left_out": 1, "leased_left_out": 1})
        kept = self.rows("kept")
        self.assertEqual((list(kept), "expires" in kept["a"]), (["a", "b"], False))
        self.assertAlmostEqual(int(kept["b"]["expires"]) >> 16,
                               int(self.rows("source")["b"]["expires"]) >> 16, delta=30000)

        table = self.cli("kv export --collection source --format csv")
        self.assertIn("makes 2 of these keys permanent", table.stderr)
        self.assertIn("jsonl", self.cli("kv import --keep-expiry", table.stdout, 2).stderr)

    def test_an_expiry_of_another_program_is_never_guessed(self):
        for expires in (1900000000, 1900000000000, "2030-01-01"):
            text = json.dumps({"key": "foreign", "value": "1", "expires": expires})
            self.assertEqual(self.cli("kv import", text).stderr, "")
            self.assertIn("not a version", self.cli("kv import --keep-expiry", text, 1).stderr)

    def test_an_import_stops_at_the_names_of_the_columns_in_another_order(self):
        self.create("glossary")
        text = "source,target\nhello,hallo\nTarget,Source\nyes,ja\n"
        line = "kv import --collection glossary --key-column source --value-column target"
        for flags in ("", "--keep-going"):
            said = self.cli(f"{line} {flags}", text, 1).stderr
            self.assertRegex(said, "line 3: .* another order")
            self.assertNotIn("--keep-going", said)
            self.assertEqual(list(self.rows("glossary")), ["hello"])
        self.cli(f"{line} --one-header", text)
        self.assertEqual(list(self.rows("glossary")), ["Target", "hello", "yes"])

    def test_a_write_keeps_the_expiry(self):
        self.create("sessions")
        self.cli("kv set --collection sessions s 0 --ttl 1h")
        expires = self.rows("sessions")["s"]["expires"]
        for value, (line, text) in enumerate((("kv set s 1 --keep-expiry --ttl 1m", ""),
                                              ("kv cas s 2 --expect 1 --keep-expiry", ""),
                                              ("txn", "set s 3 --keep-expiry")), 1):
            self.cli(f"{line} --collection sessions", text)
            row = self.rows("sessions")["s"]
            self.assertEqual((row["value"], row["expires"]), (str(value), expires))

    def test_a_repeat_with_an_idempotency_key_shows_the_first_answer(self):
        self.cli("collection create events --type log --partitions 16")
        for number, line in enumerate(("kv set n 1", "kv cas n 2 --expect 7", "kv del n",
                                       "kv add n 1", "log append --collection events s v --spread",
                                       "txn")):
            line += f" --idempotency-key order-{number}"
            self.cli("kv set n 7")
            first = self.cli(line, "add n 1")
            self.cli("kv set n 50")
            second = self.cli(line, "add n 1")
            self.assertEqual((second.stdout, self.cli("kv get n").stdout), (first.stdout, "50\n"))
        self.assertIn("used before", second.stderr)
        self.cli("kv set n other --idempotency-key order-0", code=4)

    def test_flags_that_would_have_no_effect_are_refused(self):
        for line in ("kv set k v --idempotency-key=", "kv set k v --keep-expiry --lease 7",
                     "kv del --prefix k --yes --idempotency-key a",
                     "log append --collection events s --idempotency-key a",
                     "log append --collection events s v --expect 0 --idempotency-key a"):
            self.cli(line, code=2)
        self.cli("txn", "set k v --keep-expiry --lease 7", 2)


if __name__ == "__main__":
    network.main()
