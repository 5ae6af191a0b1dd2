"""Tests that the judge of the soak test tells leaks from sawteeth."""

import unittest

from tests.soak import judge


def run(curves, minutes=120, events=({"restored": ["keys"]},)):
    """Each curve gives a figure at a minute, or None."""
    lines = [{"seconds": at, "figures": {name: value for name, curve in curves.items()
                                         if (value := curve(at / 60)) is not None}}
             for at in range(10, 60 * minutes + 1, 10)]
    return judge.judge(lines + [{"seconds": 60 * minutes + 90, **one} for one in events])


class JudgeTest(unittest.TestCase):
    def test_tells_growth_from_a_level(self):
        for claim, name, curve, code in (
                ("warm-up", "memory/node0", lambda at: 40 + 6 * min(at, 38), 0),
                ("leak", "memory/node0", lambda at: 200 + at / 2, 1),
                ("restarted node", "memory/node1", lambda at: 200 + at / 2, 0),
                ("sawteeth", "disk/node1", lambda at: 100 + 20 * (at % 13), 0),
                ("leak beneath sawteeth", "disk/node1", lambda at: 20 * (at % 13) + at, 1),
                ("rising teeth", "disk/node0", lambda at: 100 + (at % 10) * at / 2, 1),
                ("one for each fault", "descriptors/node0", lambda at: 50 + int(at), 1),
                ("one spike", "descriptors/node0", lambda at: 500 if 99 < at < 101 else 50, 0),
                ("stalls", "p99/keys", lambda at: 9000 if at > 80 and at % 1 < 0.3 else 20, 0),
                ("slower", "p99/keys", lambda at: at * at / 50, 1),
                ("no more samples", "p99/keys", lambda at: 20 if at < 70 else None, 1)):
            with self.subTest(claim):
                report, got = run({name: curve})
                self.assertEqual(got, code, report)
                self.assertTrue(report.endswith(f"{code} figures grow"), report)

    def test_a_short_run_does_not_pass(self):
        self.assertEqual(run({"memory/node0": lambda at: 100}, minutes=30)[1], judge.TOO_SHORT)

    def test_level_figures_do_not_excuse_a_wrong_answer_or_a_gap(self):
        level, restored = {"memory/node0": lambda at: 100}, {"restored": []}
        for text, curves, events in (
                ("1 wrong", level, [restored, {"wrong": "bank"}]),
                ("died: log", level, [restored, {"died": "log"}]),
                ("no backup", level, []),
                ("too few", {"led/node0": lambda at: 1, "ranges/node0": lambda at: 20}, [restored]),
                ("have failed", {"calls/log": lambda at: 1, "failures/log": lambda at: 1},
                 [restored])):
            with self.subTest(text):
                report, code = run(curves, events=events)
                self.assertEqual(code, 1)
                self.assertIn(text, report)


if __name__ == "__main__":
    unittest.main()
