#!/usr/bin/python3
"""The estimate of a build's end follows the machine's pace, its cores and its caches."""

import unittest

from third_party.cc.progress import Estimate


class EstimateTest(unittest.TestCase):
    def setUp(self):
        self.estimate = Estimate(dict.fromkeys("abcdef", 1000))

    def assert_left(self, seconds):
        self.assertAlmostEqual(self.estimate.seconds_left(), seconds, delta=seconds / 50)

    def test_promises_nothing_before_it_has_seen_a_compiler(self):
        self.estimate.advance(60, set(), {"a"})
        self.assertEqual(self.estimate.describe(), "Compiled 1 of 6 units.")

    def test_learns_that_the_machine_is_slow(self):
        self.estimate.advance(3000, {"a", "b"}, set())
        self.estimate.advance(1000, {"c", "d"}, set())
        self.assert_left(5000)

    def test_cached_units_do_not_make_the_machine_look_fast(self):
        self.estimate.advance(200, {"e"}, set("abcd"))
        self.assertEqual(self.estimate.describe(), "Compiled 4 of 6 units; about 30 minutes left.")

    def test_the_last_unit_uses_one_core(self):
        self.estimate.advance(1000, set("abcde"), set())
        self.estimate.advance(100, {"f"}, set())
        self.assert_left(900)


if __name__ == "__main__":
    unittest.main()
