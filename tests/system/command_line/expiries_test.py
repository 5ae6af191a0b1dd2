#!/usr/bin/python3
"""Tests what becomes of expiries in writes and imports, and repeats with an idempotency key."""

import json
import subprocess
import time
import unittest

from tests.harness import network, servers

EXPIRED = str(1700000000000 << 16)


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

    def test_every_format_keeps_the_expiries_and_names_the_leased_keys(self):
        self.create("source")
        lease = self.cli("client-lease grant 1h").stdout.strip()
        for line in ("a 1", "b 2 --ttl 1h", f"c 3 --lease {lease}"):
            self.cli(f"kv set --collection source {line}")
        expires = int(self.rows("source")["b"]["expires"])
        for form in ("jsonl", "csv", "spreadsheet"):
            self.create(form)
            text = self.cli(f"kv export --collection source --format {form}").stdout
            done = self.cli(f"kv import --collection {form}", text, 1)
            self.assertRegex(done.stdout, r"^2 rows written, 1 left out .*\nleased\tc\tline \d\n$")
            self.assertIn("--skip-leased", done.stderr)
            for flag in ("--skip-leased", "--keep-expiry"):
                self.cli(f"kv import --collection {form} {flag}", text)
            kept = self.rows(form)
            self.assertEqual((list(kept), "expires" in kept["a"]), (["a", "b"], False))
            self.assertAlmostEqual(int(kept["b"]["expires"]) >> 16, expires >> 16, delta=30000)

            done = self.cli(f"kv import --collection {form} --output json --without-expiry "
                            "--with-leased-keys", text)
            self.assertEqual(json.loads(done.stdout), {
                "rows_written": 3, "lines_left_out": 0, "expiries_lost": 1, "leases_lost": 1})
            self.assertEqual([len(row) for row in self.rows(form).values()], [3, 3, 3])

    def test_a_row_that_has_expired_is_counted_and_not_written(self):
        text = json.dumps({"key": "ended", "value": "4", "expires": EXPIRED})
        self.assertEqual(self.cli("kv import", text).stdout, "0 rows written, 1 expired\n")
        self.cli("kv get ended", code=1)

    def test_no_table_makes_a_key_permanent_in_silence(self):
        header = "key,version,value,key_base64,value_base64"
        older = f'{header}\n"old",7,"1","",""\n'
        self.assertIn("the key is permanent", self.cli("kv import", older).stderr)
        self.cli("kv import --keep-expiry", older, 2)
        rounded = f"{header},expires,lease_id\nrounded,7,1,,,1.17928E+17,\n"
        self.assertIn("spreadsheet", self.cli("kv import", rounded, 1).stderr)
        for text, words in (("key;value;expires\nrounded;1;1,17928E+17\n", "spreadsheet"),
                            ('{"key":"rounded","value":"1","expires":1.17928e17}', "spreadsheet"),
                            ('{"key":"rounded","value":"1","lease_id":7.0}', "lease")):
            self.assertIn(words, self.cli("kv import", text, 1).stderr)
        self.cli("kv get rounded", code=1)

    def test_repeated_keys_are_named_and_their_last_row_wins(self):
        self.create("twice")
        rows = [{"key": "near", "value": "1"}, {"key": "near", "value": "2"},
                {"key": "gone", "value": "1"},
                *({"key": f"far{number % 1000}", "value": str(number)} for number in range(1001)),
                {"key": "gone", "value": "2", "expires": EXPIRED}]
        text = "\n".join(map(json.dumps, rows))
        done = self.cli("kv import --collection twice", text, 1)
        self.assertEqual(done.stdout.splitlines(), [
            "1001 rows written, 1 expired, 3 replaced by a later row",
            "repeated\tfar0\tlines 4 and 1004", "repeated\tgone\tlines 3 and 1005",
            "repeated\tnear\tlines 1 and 2"])
        self.assertIn("--last-wins", done.stderr)
        self.cli("kv import --collection twice --last-wins", text)
        found = self.rows("twice")
        self.assertEqual((len(found), found["near"]["value"], found["far0"]["value"]),
                         (1001, "2", "1000"))

    def test_a_column_of_another_program_is_no_client_lease(self):
        self.cli("kv import --key-column flat --value=json", "flat,lease_id\nflat-1,17\n")

    def test_an_expiry_of_another_program_is_never_guessed(self):
        for expires in (1900000000, 1900000000000, 1900000000000000000, 640000000000000000,
                        "2030-01-01"):
            text = json.dumps({"key": "foreign", "value": "1", "expires": expires})
            self.assertEqual(self.cli("kv import", text).stderr, "")
            self.assertIn("not a version", self.cli("kv import --keep-expiry", text, 1).stderr)

    def test_a_time_that_no_expiry_has_is_refused(self):
        self.create("sane")
        now_ms = int(time.time() * 1000)
        filetime = (now_ms + 11_644_473_600_000) * 10_000
        for expires, cause in ((filetime, "FILETIME"), (10**17, "before 2020"),
                               (4 * 10**17, "100 years")):
            for text in (f"key,value,expires\nk,v,{expires}\n",
                         json.dumps(dict(key="k", value="v", version=3, expires=expires))):
                for flag in ("",) if expires == filetime else ("", "--keep-expiry"):
                    self.assertIn(cause,
                                  self.cli(f"kv import --collection sane {flag}", text, 1).stderr)
        self.assertEqual(self.rows("sane"), {})
        self.cli("kv import --collection sane --without-expiry", text)
        far = f"key,value,expires\nk,v,{(now_ms + 3000 * 86_400_000) << 16}\n"
        self.assertIn("add --keep-expiry", self.cli("kv import --collection sane", far, 1).stderr)
        self.cli("kv import --collection sane --keep-expiry", far)
        self.assertIn("expires", self.rows("sane")["k"])
        self.cli("kv set --collection sane k v --ttl 3000d")
        for form in ("jsonl", "csv", "spreadsheet"):
            self.cli("kv import --collection sane",
                     self.cli(f"kv export --collection sane --format {form}").stdout)
            self.assertIn("expires", self.rows("sane")["k"])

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
                     "kv set k v --version", "kv get k --raw --output json",
                     "kv del --prefix k --yes --raw", "kv scan --each-page --snapshot",
                     "lock k stray -- true", "backup unused --mark-interval 1s",
                     "metrics record m 1 --encoding UTF-8", "object rm o --collection c --yes",
                     "kv import --keep-expiry --without-expiry",
                     "kv del --prefix k --yes --idempotency-key a",
                     "log append --collection events s --idempotency-key a",
                     "log append --collection events s v --expect 0 --idempotency-key a"):
            self.cli(line, code=2)
        self.cli("txn", "set k v --keep-expiry --lease 7", 2)
        self.cli("kv import --trim", '{"key": "k", "value": "v"}', 2)
        for words in (["kv", "import", ""], ["cluster", "settings", "", "5"]):
            self.assertEqual(self.server.run(*words).returncode, 2, words)


if __name__ == "__main__":
    network.main()
