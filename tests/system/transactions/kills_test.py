#!/usr/bin/python3
"""Runs a few kills, and shows that the record's checks notice each kind of fault."""

import os
import pathlib
import unittest

from tests.harness import network
from tests.system.transactions import kills
from tests.system.transactions.record import Record

A, B = (5, b"a", b"1"), (5, b"b", b"2")


def faults(changes=(A, B), mark=5, total=3, read=(5, {b"a": b"1"})):
    record = Record(3)
    record.commits.append((5, {b"a": b"1", b"b": b"2"}))
    record.responses.append((list(changes), mark))
    record.sums.append(total)
    record.reads.append(read)
    return ", ".join(name for name, count in record.count_faults().items() if count)


class KillsTest(unittest.TestCase):
    def test_transactions_and_a_stream_stay_whole_under_kills(self):
        record = kills.run(".", os.environ["TEST_TMPDIR"], 4)
        self.assertEqual(set(record.count_faults().values()), {0})
        path = pathlib.Path(os.environ["TEST_TMPDIR"], "history.edn")
        record.write_elle(path)
        self.assertRegex(path.read_text(), r":type :ok, :process \d, :f :txn, :value \[\[:append ")

    def test_the_checks_notice_each_fault(self):
        self.assertEqual(faults(), "")
        self.assertIn("wrong sum", faults(total=4))
        self.assertIn("reads unlike", faults(read=(4, {b"a": b"1"})))
        self.assertEqual(faults([A]), "changes missing, transactions half done")
        self.assertIn("doubled", faults([A, A, B]))
        self.assertIn("nobody committed", faults([A, B, (5, b"c", b"")]))
        self.assertIn("out of order", faults([B, A]))
        self.assertIn("beyond their marks", faults(mark=4))


if __name__ == "__main__":
    network.main()
