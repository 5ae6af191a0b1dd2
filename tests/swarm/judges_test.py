#!/usr/bin/python3
"""Each judge passes what is right, and fails what is wrong."""

import dataclasses
import io
import pathlib
import tempfile
import unittest

from tests.clients.driver import Fields
from tests.harness.orders import check_shop, key_of
from tests.harness.outcomes import Failed, Wrong
from tests.harness.registers import Registers, value_of
from tests.swarm import judges
from tests.swarm.collection_loads import Places
from tests.swarm.history import History
from tests.swarm.key_loads import Past, apply_transfers, transfers_in
from tests.swarm.pipeline_load import ProgramOrder
from tests.swarm.plan import Event, Plan, Shape
from tests.swarm.record import META, PULSE, Exit, Range, Record, Sample, Step, Stream
from tests.swarm.run_load import check_count, check_runs, check_scan, check_version, state_of
from tests.swarm.tally import Tally

SHAPE = Shape(6, 3, 1, False, 512, 8192, False, [3, 5], [])
PLAN = Plan(1, 120, True, SHAPE, [], [], [])


def outage(until=90, error="refused", seconds=0.01, usual=0.01, problems=(), owed=(PULSE,)):
    """Returns the record of a fault from 30 to 90 s, with such steps from 30 s on."""
    record = Record(io.StringIO())
    record.steps[Stream("the pulse", PULSE)] = [
        Step(at, at + seconds, error) if 30 <= at < until else Step(at, at + usual)
        for at in range(120)]
    record.samples = [Sample(at, None if problems is None else frozenset(problems), frozenset(owed),
                             frozenset([1] if 30 <= at < 90 else [])) for at in range(0, 120, 3)]
    return record


def failing(record, plan=PLAN):
    return [finding.judge for finding in judges.verdict(plan, record)]


def voters(collection, *stores):
    return Range(7, collection, stores[0], dict.fromkeys(stores, "voter"))


def rows_of(state):
    return [{"key": key, "value": value} for key, value in sorted(state.items())]


class ClusterTest(unittest.TestCase):
    def test_service_must_return_with_a_sound_quorum(self):
        self.assertEqual(failing(outage(problems=["disk-full"])), ["service"])
        self.assertEqual(failing(outage(problems=["disk-full"], owed=())), [])
        self.assertEqual(failing(outage(until=50)), [])

    def test_a_slow_pulse_fails_unless_the_machine_is_slow(self):
        self.assertEqual(failing(outage(error="", seconds=0.4)), ["service"])
        self.assertEqual(failing(outage(error="", seconds=0.4, usual=0.2)), [])

    def test_one_stall_is_no_lasting_suffering(self):
        record = outage(until=0)
        record.steps[Stream("the pulse", PULSE)] = [Step(30, 31), Step(62, 72), Step(110, 111)]
        self.assertEqual(failing(record), [])

    def test_doctor_must_tell_of_suffering_even_without_a_quorum(self):
        self.assertEqual(failing(outage(owed=())), ["doctor"])
        self.assertEqual(failing(outage(owed=(), problems=["placement-paused"])), ["doctor"])
        self.assertEqual(failing(outage(owed=(), problems=None)), [])
        self.assertEqual(failing(outage(owed=(), until=59)), [])

    def test_a_short_plan_judges_no_times(self):
        self.assertEqual(failing(outage(), dataclasses.replace(PLAN, is_timed=False)), [])

    def test_a_node_ends_only_for_its_cause(self):
        for code, is_damaged, excuse, is_right in (
                (0, False, "stopped", True), (1, False, "stopped", False), (0, False, "", False),
                (1, True, "damaged", True), (-6, True, "damaged", False),
                (1, False, "misread", True), (1, True, "misread", False),
                (-9, True, "killed", True), (-9, False, "stopped", False)):
            record = outage(until=0)
            record.exits.append(Exit(0, code, is_damaged, frozenset([excuse]), ""))
            self.assertEqual(failing(record), [] if is_right else ["crash"], record.exits)

    def test_no_process_outlives_its_node(self):
        record = outage(until=0)
        record.exits.append(Exit(0, -9, False, frozenset(["killed"]), "", ("rasputind-2",)))
        self.assertEqual(failing(record), ["processes"])

    def test_a_node_keeps_to_its_memory(self):
        record = outage(until=0)
        record.peak_bytes.update({0: 512 << 20, 1: 513 << 20})
        self.assertEqual(failing(record), ["memory"])

    def test_no_error_of_a_thread_is_dropped(self):
        record = outage(until=0)
        for error in (Wrong, Failed, KeyError):
            with record.judging("a load"):
                raise error
        self.assertEqual(failing(record), ["data", "service", "test"])

    def test_replicas_must_never_have_differed(self):
        for outcome, log, count in (("equal", "", 0), ("repaired", "", 1), ("disputed", "", 1),
                                    ("equal", "It differs. event=replica-halted", 1)):
            self.assertEqual(
                len(list(judges.replicas([{"range_id": 2, "outcome": outcome}], [log]))), count)

    def test_doctor_must_be_clean_after_healing(self):
        problems = [{"id": "store-silent", "text": "a"}, {"id": "messages-damaged", "text": "b"}]
        flips = dataclasses.replace(PLAN, faults=[Event(1, "flip_messages", 0, 1, "all", 0)])
        self.assertEqual(list(judges.healing(problems, flips)), ["store-silent: a"])
        self.assertEqual(len(list(judges.healing(problems, PLAN))), 2)

    def test_replicas_must_lie_where_they_belong(self):
        options = {"plain": {"replicas": "3"}, "wide": {"replicas": "5"},
                   "fast": {"replicas": "3", "require": "disk=fast"}}
        for one, complaint in (
                (voters("plain", 0, 1, 2), "^$"), (voters("plain", 0), "should have 3"),
                (voters("plain", 0, 1, 3), "majority in one host"), (voters("fast", 3, 4, 5), "^$"),
                (voters("fast", 0, 4, 5), "--require"), (voters(META, 0, 1, 2), "should have 5")):
            self.assertRegex("".join(judges.placement([one], options, SHAPE, range(6))), complaint)

    def test_a_node_holds_one_voter_of_any_range(self):
        nodes, options = {1: 0, 2: 1, 3: 2, 4: 0}, {PULSE: {"replicas": "3"}}
        for stores, complaint in (((4, 2, 3), "^$"), ((1, 2, 4), "two voters on one node")):
            found = judges.placement([voters("other", *stores)], options, SHAPE, nodes)
            self.assertRegex("".join(found), complaint)

    def test_a_leader_must_be_in_its_preferred_zone(self):
        options = {PULSE: {"replicas": "3", "prefer-leaders": "zone=z1"}}
        for stores, complaint in (((2, 1, 3), "^$"), ((1, 2, 3), "against --prefer-leaders")):
            found = judges.placement([voters(PULSE, *stores)], options,
                                     dataclasses.replace(SHAPE, zones=3), {1: 0, 2: 1, 3: 2})
            self.assertRegex("".join(found), complaint)

    def test_a_joint_configuration_needs_both_majorities(self):
        one = Range(7, PULSE, 1, {1: "voter", 2: "voter", 3: "outgoing", 4: "incoming"})
        self.assertEqual([judges.has_quorum(one, sound) for sound in ((1, 2), (1, 3), (1, 3, 4))],
                         [True, False, True])


class DataTest(unittest.TestCase):
    def test_a_key_may_not_be_lost_old_changed_or_invented(self):
        registers = Registers()
        old, new, unknown = (registers.value(20) for _ in range(3))
        for value in (old, new, unknown):
            registers.note("key", value, value is not unknown)
        registers.check_all({"key": new})
        registers.check_all({"key": unknown})
        for rows in ({}, {"key": old}, {"key": new[:-1] + bytes([new[-1] ^ 1])},
                     {"key": new, "other": new}):
            self.assertRaises(Wrong, registers.check_all, rows)

    def test_a_write_counts_once_and_stays_counted(self):
        tally = Tally()
        for outcome in ((True, True), (False, True), (False, False)):
            tally.note(*outcome)
        self.assertRaises(Wrong, tally.check, 0)
        self.assertRaises(Wrong, tally.check, 3)
        tally.check(1)
        tally.check(2)
        self.assertRaises(Wrong, tally.check, 1)

    def test_a_record_may_not_be_doubled_or_replaced(self):
        places = Places()
        places.see(0, 5, 1)
        places.see(0, 5, 1)
        self.assertRaises(Wrong, places.see, 0, 6, 1)
        self.assertRaises(Wrong, places.see, 0, 5, 2)

    def test_a_transfer_may_not_be_half_done(self):
        self.assertEqual(transfers_in({"1/account": b"5", "2/account": b"-5", "0/count": b"1"}), 1)
        self.assertRaises(Wrong, transfers_in, {"1/account": b"5"})

    def test_a_subscriber_gets_whole_transfers_with_what_it_had(self):
        copy = {"1/account": b"5", "2/account": b"-5"}
        changes = [Fields(key=b"0/count", value=b"1", transaction=7), *(
            Fields(key=key.encode(), value=b"0", transaction=7, previous=Fields(value=value))
            for key, value in copy.items())]
        self.assertEqual(transfers_in(apply_transfers(copy, changes)), 1)
        for fault in ({"previous": None}, {"transaction": 8}, {"value": b"1"}):
            self.assertRaises(Wrong, apply_transfers, copy,
                              [*changes[:2], Fields(changes[2] | fault)])
        self.assertRaises(Wrong, apply_transfers, copy, changes[1:])

    def test_orders_events_and_counters_must_agree(self):
        rows = {key_of(1): value_of(1, 8), key_of(7): value_of(7, 8),
                b"0000/count": b"2", b"0400/sum": b"-112"}
        events = [(0, 0, 1), (0, 1, 2), (1, 0, 7)]
        self.assertEqual(check_shop(rows, events), {1, 2, 7})
        for changed, records, complaint in (
                ({}, [*events, (1, 1, 9)], "no order"), ({}, events[:2], "no event"),
                ({}, [*events, (1, 2, 4)], "gap"), ({}, [*events, (2, 1, 4)], "gap"),
                ({}, [*events, (1, 1, 7)], "twice"), ({b"0000/count": b"3"}, events, "counters"),
                ({b"0400/sum": b"-59"}, events, "counters")):
            self.assertRaisesRegex(Wrong, complaint, check_shop, rows | changed, records)

    def test_each_run_must_see_one_state(self):
        steps = [{"op": "get", "key": b"0000/index"}, {"op": "sleep"},
                 {"op": "get", "key": b"0400/row"}, {"op": "scan"}]
        rows = rows_of(state_of(3))
        last = [b"index 3", None, rows]
        check_runs(steps, [b"index 1", b"index 2", b"row 2", *last])
        for first in ([b"index 2", None], [b"index 2", b"row 4"], [b"index 1", None, rows],
                      [b"index 3", None, rows[:1]], [None]):
            self.assertRaisesRegex(Wrong, "a run has read", check_runs, steps, first + last)

    def test_a_scan_and_a_count_must_see_one_state(self):
        state, rows = state_of(3), rows_of(state_of(3))
        check_scan(rows)
        check_scan(rows[::-1], reverse=True)
        check_count(len(rows))
        twice = rows_of(state_of(2) | state)
        never = [row for row in rows if row["key"] != b"0800/row"]
        for wrong in (twice, never, rows_of(state | {b"0800/row": b"row 5"}), rows[1:], []):
            self.assertRaisesRegex(Wrong, "no single state", check_scan, wrong)
        for wrong in (rows + rows[-1:], rows[::-1]):
            self.assertRaisesRegex(Wrong, "repeats or swaps", check_scan, wrong)
        for wrong in (twice, never):
            self.assertRaisesRegex(Wrong, "a count gives", check_count, len(wrong))

    def test_the_version_of_a_reader_must_show_what_it_has_read(self):
        get, rows = {"op": "get", "key": b"0400/row"}, rows_of(state_of(3))
        for steps, reads in (([get], [None]), ([get, {"op": "scan"}], [None, rows])):
            check_version(steps, reads, rows)
            self.assertRaisesRegex(Wrong, "its version shows", check_version, steps, reads,
                                   rows_of(state_of(2)))
        self.assertRaises(Wrong, check_version, [{"op": "scan"}], [rows], rows_of(state_of(1)))

    def test_a_stale_read_must_keep_its_bound(self):
        past = Past()
        past.note(100, 1, 10)
        past.note(200, 2, 20)
        for read in ((0, 0, 9), (100, 1, 19), (200, 2, 21), (300, 3, 21)):
            past.check(*read)
        for read in ((0, 0, 11), (100, 1, 21), (200, 1, 21)):
            self.assertRaises(Wrong, past.check, *read)

    def test_a_read_may_not_be_stale(self):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "history")
        history, get = History(), {"op": "get", "key": b"k"}
        history.note({"op": "set", "key": b"k", "value": value_of(1, 8)}, Fields(ok={}), 1, 4)
        history.note(get, Fields(ok=None), 2, 3)
        history.check(file)
        history.note(get, Fields(ok=None), 5, 6)
        self.assertRaisesRegex(Wrong, "violation", history.check, file)


ONE, TWO = value_of(1, 8), value_of(2, 8)
SET_TWO, GET, DELETE = {"op": "set", "value": TWO}, {"op": "get"}, {"op": "delete"}
SWAP = {"op": "cas", "expected_value": ONE, "value": TWO}
UNKNOWN = Fields(error=Fields(code="UNAVAILABLE", outcome_unknown=True))
REFUSED = Fields(error=Fields(code="RESOURCE_EXHAUSTED"))
BEHIND = Fields(error=Fields(code="FAILED_PRECONDITION", reason="FAILED_PRECONDITION"))


def ok(**result):
    return Fields(ok=result or None)


def replayed(*pairs):
    """Judges a pipeline that sets a key to ONE, and goes on with these commands and answers."""
    order, pairs = ProgramOrder(), [({"op": "set", "value": ONE}, ok(version=1)), *pairs]
    order.check([{"key": b"k", **command} for command, _ in pairs], [one for _, one in pairs])
    return order


class PipelineTest(unittest.TestCase):
    def test_each_result_must_follow_from_the_order_of_the_program(self):
        replayed((GET, ok(value=ONE)), (SWAP, ok(success=True)), (SWAP, ok(value=TWO)),
                 (DELETE, ok(previous_value=TWO)), (GET, ok()))
        for pairs, complaint in (
                ([(GET, ok())], "found write 0 instead of 1"),
                ([(GET, ok(value=TWO)), (SET_TWO, ok())], "found write 2 instead of 1"),
                ([(DELETE, ok(found=False))], "found write 0 instead of 1"),
                ([(SWAP, ok(success=False))], "has failed"),
                ([(DELETE, ok(value_omitted=True)), (SWAP, ok(success=True))], "has succeeded")):
            self.assertRaisesRegex(Wrong, complaint, replayed, *pairs)

    def test_only_a_failed_write_fails_what_follows(self):
        replayed((SET_TWO, REFUSED), (DELETE, BEHIND), (GET, ok(value=ONE)))
        for first in ((GET, REFUSED), (SET_TWO, ok())):
            self.assertRaisesRegex(Wrong, "no failed write", replayed, first, (GET, BEHIND))

    def test_nothing_is_sent_behind_an_unknown_outcome(self):
        for later in ((GET, ok(value=ONE)), (DELETE, UNKNOWN)):
            self.assertRaisesRegex(Wrong, "behind an unknown", replayed, (SET_TWO, UNKNOWN), later)

    def test_a_key_ends_with_its_last_write_or_an_unknown_one(self):
        for pairs, right in (([(SET_TWO, ok())], [TWO]), ([(SET_TWO, REFUSED)], [ONE]),
                             ([(SET_TWO, UNKNOWN), (DELETE, BEHIND)], [ONE, TWO]),
                             ([(DELETE, UNKNOWN)], [ONE, None]),
                             ([(SET_TWO, ok()), ({**SWAP, "value": ONE}, UNKNOWN)], [TWO])):
            order = replayed(*pairs)
            for value in (ONE, TWO, None):
                rows = {b"k": value} if value else {}
                if value in right:
                    order.check_all(rows)
                else:
                    self.assertRaisesRegex(Wrong, "ends with", order.check_all, rows)
        self.assertRaises(Wrong, replayed().check_all, {b"k": ONE, b"other": ONE})


if __name__ == "__main__":
    unittest.main()
