#!/usr/bin/python3
"""Tests the commands for transactions, history, changes and client leases against a real node."""

import datetime
import json
import shlex
import signal
import subprocess
import unittest

from tests.harness import network, servers
from tests.harness.waiting import until


class TransactionsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, command, code=0, data=b""):
        done = self.server.run(*shlex.split(command), data=data)
        self.assertEqual(done.returncode, code, (command, data[:200], done.stderr))
        return done

    def json(self, command, code=0, data=b""):
        return json.loads(self.cli(command + " --output json", code, data).stdout)

    def start(self, command):
        process = self.enterContext(subprocess.Popen(
            self.server.command_line(*shlex.split(command)), stdout=subprocess.PIPE,
            stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def test_a_transaction_means_the_same_however_it_was_saved(self):
        text = '# a note\nif café absent\n\nset café "crème brûlée"\n'
        for flags, data in [
                ("", text.encode("utf-8-sig")), ("", text.encode("utf-16")),
                ("", text.replace("\n", "\r\n").encode()), ("", text.replace("\n", "\r").encode()),
                ("", text.strip().replace('"', "'").encode()),
                ("", text.replace("set ", "\ufeff  SET\t").replace("\n", " # why\n").encode()),
                ("--encoding windows-1252 --file /dev/stdin", text.encode("cp1252"))]:
            self.cli("txn " + flags, data=data)
            self.assertEqual(self.json("kv del café")["previous_value"], "crème brûlée")

    def test_a_wrong_line_is_named_without_its_words_and_nothing_is_written(self):
        for line, cause in [
                (b"set secret two words", "quotes"), (b"set secret", "VALUE is missing"),
                (b'set secret "open', "not closed"), (b'set secret "C:\\data"', "backslash"),
                ("set secret “x”".encode(), "typographic"), (b"set secret \xe9", "--encoding"),
                ("set secret\u00a0x".encode(), "no-break"), (b"set;secret;x", "must begin"),
                (b"if secret absent", "before all"), (b"else", "needs an `if`"),
                (b"add secret 1.5", "whole number"), (b"add secret 1 000", "too many"),
                (b"append secret", "VALUE is missing"), (b"append s v --header secret", "NAME="),
                (b"append secret v --partition -1", "from 0 on"),
                (b"set secret x --ttl 10", "--ttl takes"), (b'del ""', "must not be empty")]:
            message = self.cli("txn", 2, b"set unwritten 1\r\n" + line).stderr.decode()
            self.assertRegex(message, "line 2: .*" + cause)
            self.assertNotIn("secret", message)
        self.assertIn(b"UTF-16", self.cli("txn", 2, "get k".encode("utf-16-le")).stderr)
        self.assertIn(b"empty", self.cli("txn", 2).stderr)
        self.assertIn(b"directory", self.cli("txn --file .", 2).stderr)
        self.assertIn(b"too many lines", self.cli("txn", 2, b"get k\n" * 20000).stderr)
        self.cli("txn", 4, b"set unwritten 1\nset unwritten 2")
        self.cli("kv get unwritten", 1)

    def test_json_names_the_failed_line_and_the_results_of_the_other_branch(self):
        self.cli("collection create other")
        version = self.json("txn", data=b'set k #fff\ncollection other\nset k "\\xff"')["version"]
        text = f"if k version {version}\n\nif z present\nelse\ndel k\ncollection other\nget k"
        answer = self.json("txn", 1, text.encode())
        self.assertEqual((answer["success"], answer["failed_line"]), (False, 3))
        self.assertEqual(answer["results"], [
            {"collection": "default", "operation": "del", "key": "k", "found": True},
            {"collection": "other", "operation": "get", "key": "k", "found": True,
             "version": version, "value_base64": "/w=="}])
        self.cli("txn --hex --collection other", data=b"if 6b value FF")

    def test_an_add_shows_the_sum_or_changes_nothing(self):
        self.assertEqual(self.cli("kv add stock +3 --ttl 1h").stdout, b"3\n")
        self.assertEqual(self.json("kv add stock -5")["sum"], "-2")
        for amount in ("", "''", "1.5", "1,000", "1e3", "-", 2 ** 63):
            self.cli(f"kv add stock {amount}", 2)
        self.cli(f"kv add stock {-2 ** 63}", 4)
        row = self.json("kv get stock")
        self.assertEqual((row["value"], "expires" in row), ("-2", True))
        self.cli("kv set stock many")
        self.cli("kv add stock 1", 4)

    def test_adds_and_appends_run_only_with_their_branch(self):
        self.cli("collection create shop --type log --partitions 2")
        text = (b"if order absent\nset order 1\nadd sold 2\ncollection shop\n"
                b"append s 'an order' --partition 1 --key k --header by=me\n"
                b"else\ncollection default\nadd refused -1 --ttl 1h\n")
        answer = self.json("txn", data=text)
        self.assertEqual((answer["results"][1]["sum"], answer["appended"]), ("2", [
            {"collection": "shop", "stream": "s", "partition": 1, "first_offset": 0}]))
        self.assertRegex(self.cli("txn", 1, text).stdout, rb"^refused\t\d+\t-1\n")
        self.assertIn(b"before `else`", self.cli("txn", 2, text + b"append s v").stderr)
        record = self.json("log read s --collection shop")
        self.assertEqual((record["key"], record["value"], record["headers"]),
                         ("k", "an order", [{"name": "by", "value": "me"}]))
        self.assertIn(b"s\tpartition 0\toffset 0\n",
                      self.cli("txn --collection shop", data=b"append s alone").stdout)

    def test_dates_name_versions_and_ambiguous_ones_are_refused(self):
        self.cli("collection create past --history 1d12h")
        get = "kv get k --collection past "
        ms = (int(self.json("kv set k old --collection past")["version"]) >> 16) + 1
        self.cli("kv set k new --collection past")
        utc = (datetime.datetime.fromtimestamp(0, datetime.timezone.utc) +
               datetime.timedelta(milliseconds=ms))
        india = utc.astimezone(datetime.timezone(datetime.timedelta(hours=5.5)))
        for at in (f'"{ms << 16}"\r', f"{utc:%Y-%m-%dt%H:%M:%S.%fz}", india.isoformat(),
                   f"{utc:%Y-%m-%d %H:%M:%S,%f} UTC", f"{india:%Y-%m-%d %H:%M:%S.%f %z}"):
            got = self.json(f"{get} --at '{at}'")
            self.assertEqual((got["value"], got["read_version"]), ("old", str(ms << 16)))
        for at in ("0", "", "5m", "01/02/2026", "2026-03-01 12:00", "2026-02-30T12:00Z", ms,
                   ms * 10 ** 6, "1.17E+17"):
            self.assertIn(b"with its zone", self.cli(f"{get} --at '{at}'", 2).stderr)
        self.assertEqual(self.json(get + "--at NOW")["value"], "new")
        for since in ("2026-03-01", "yesterday", "'1.5d ago'"):
            self.cli(f"kv get k --collection past --at-least {since}")
        self.cli(get + "--at -1s --stale 1s", 2)
        self.assertIn("read_version", self.json(get + "--stale 1h"))
        self.assertEqual(list(self.json(get)), ["key", "found", "version", "value"])

    def test_options_of_a_collection_stay_unless_they_are_given(self):
        self.cli("collection create ordered --real-time-order")
        options = self.json("collection update ordered --history 7d")["options"]
        self.assertEqual((options["history_retention_ms"], options["real_time_order"]),
                         (7 * 86_400_000, True))
        self.assertEqual(
            self.json("collection update ordered --history 0 --no-real-time-order --yes")[
                "options"],
            self.json("collection create plain")["options"])

    def test_the_backup_commands_of_etcd_are_refused_and_name_ours(self):
        for words, ours in (("save snapshot.db", b"backup"), ("SAVE", b"backup"),
                            ("restore snapshot.db", b"restore"),
                            ("status x.db", b"verify-backup")):
            self.assertIn(b"`rasputin %s FOLDER`" % ours, self.cli("snapshot " + words, 2).stderr)
        self.cli("snapshot --hex " + b"save".hex())

    def test_a_subscription_continues_a_snapshot(self):
        self.cli("kv set s/a 1")
        scan = self.cli("kv scan --prefix s/ --snapshot")
        at = scan.stderr.split()[-1].decode()
        version = self.json("txn", data=b'del s/a\nset s/b "x\\ny" --ttl 1h\nset t 1')["version"]
        self.assertEqual(self.cli(f"kv scan --prefix s/ --at {at}").stdout, scan.stdout)
        self.assertEqual(self.json(f"kv export --prefix s/ --at {at}")["key"], "s/a")
        output = self.cli(f"subscribe --prefix s/ --after-version {at} --limit 1 --output json")
        events = [json.loads(line) for line in output.stdout.splitlines()]
        self.assertEqual((events[0]["event"], events[0]["version"]), ("mark", at))
        both = {"version": version, "transaction": events[-2]["transaction"]}
        self.assertEqual(events[-3:-1], [
            {"event": "del", "key": "s/a", **both},
            {"event": "set", "key": "s/b", "value": "x\ny", **both,
             "expires": self.json("kv scan --prefix s/")[0]["expires"]}])
        for command in ("subscribe --after -1h", "kv get s/a --at -1h"):
            self.assertIn(b"history", self.cli(command, 4).stderr)

    def test_a_subscription_ends_quietly_with_its_reader_even_if_nothing_changes(self):
        subscriber = self.start("subscribe --prefix idle/")
        self.assertRegex(subscriber.stdout.readline(), rb"^mark\t\d+\t[\w-]+\n")
        subscriber.stdout.close()
        self.assertEqual((subscriber.wait(), subscriber.stderr.read()), (-signal.SIGPIPE, b""))

    def test_a_watch_tells_a_change_from_a_timeout(self):
        version = self.json("kv set w/a 1")["version"]
        watchers = [self.start(f"watch {what} --after {version}")
                    for what in ("w/b", "--prefix w/", "--prefix ''")]
        subscriber = self.start("subscribe --timeout 2s")
        self.assertFalse(self.json(f"watch w/a --after {version} --timeout 2s", 1)["changed"])
        self.assertEqual([watcher.poll() for watcher in watchers], [None] * 3)
        self.cli("kv set w/b 1")
        self.assertEqual([process.wait() for process in (*watchers, subscriber)], [0] * 4)
        self.cli("watch", 2)

    def test_a_start_in_the_future_and_a_long_hold_are_explained(self):
        later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=55)
        for command in ("watch k", "subscribe"):
            done = self.server.run(*command.split(), "--after", later.isoformat(), "--timeout=1s")
            self.assertIn(b"time zone", done.stderr)
        self.assertIn(b"--history", self.cli("snapshot --hold 1h", 2).stderr)

    def test_values_expire(self):
        self.cli("kv set brief 1 --ttl 1ms")
        self.cli("kv cas brief2 1 --absent --ttl 1ms")
        until(lambda: not self.json("kv scan --prefix brief"))
        for ttl in ("0", "10", "-1s", "1,5s", "1M", "", "100us", "99999d"):
            self.cli(f"kv set brief 1 --ttl '{ttl}'", 2)

    def test_a_client_lease_takes_its_keys_with_it(self):
        lease = self.json("client-lease grant --ttl 1h")["lease_id"]
        self.cli("txn", data=f"set leased 1 --lease {lease}".encode())
        self.assertEqual(self.json("kv get leased")["lease_id"], lease)
        self.assertEqual(self.json(f"client-lease get {lease}")["keys"],
                         [{"collection": "default", "key": "leased"}])
        self.cli(f"client-lease keep-alive {lease} --once")
        for _ in range(2):
            self.cli(f"client-lease revoke {lease}")
        for command in ("kv get leased", f"client-lease get {lease}",
                        f"client-lease keep-alive {lease}"):
            self.assertFalse(self.json(command, 1)["found"])
        self.cli(f"kv set leased 1 --lease {lease}", 4)


if __name__ == "__main__":
    network.main()
