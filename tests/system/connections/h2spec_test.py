#!/usr/bin/python3
"""Runs h2spec against the client port of a node that the test starts on the loopback.

h2spec is taken from $RASPUTIN_H2SPEC, which test.sh sets to what third_party/h2spec.sh prints. It
follows RFC 7540, and its requests are no gRPC calls, so each is answered with 404 at once.
"""

import os
import re
import subprocess

from tests.harness.callers import PATIENCE_SECONDS
from tests.system.security.cluster import SecurityCase, main

CASES = 146
_CLOSED = ("nghttp2 keeps no closed streams, and discards their frames, which RFC 9113, 5.1, "
           "allows. Nothing of them is executed.")
_PRIORITY = ("The node announces SETTINGS_NO_RFC7540_PRIORITIES (RFC 9218), so nghttp2 skips "
             "PRIORITY frames unread.")
FAILING = {
    "http2/3.5/2": "What is no preface is read as HTTP/1.1, and gets 400 before the close.",
    "http2/4.2/3": "h2spec takes the largest frame for 16 KiB, but the node announces 4 MiB.",
    "http2/5.1/8": _CLOSED,
    "http2/5.1/9": _CLOSED,
    "http2/5.1/11": _CLOSED,
    "http2/5.1/12": _CLOSED,
    "http2/5.1.1/2": "nghttp2 cannot tell a stream that was left out from a closed one. " + _CLOSED,
    "http2/5.3.1/2": _PRIORITY,
    "http2/6.3/1": _PRIORITY,
}
# These pass if h2spec's second frame arrives before the answer has closed the stream.
RACING = dict.fromkeys(("http2/5.1/5", "http2/5.1/6", "http2/6.1/2"), _CLOSED)
# Since 1.67, nghttp2 ends the connection instead of the stream, which RFC 9113, 5.4.1, allows.
WINDOW_OVERFLOW = "http2/6.9.1/3"


class H2specTest(SecurityCase):

    def setUp(self):
        super().setUp()
        self.program = os.environ.get("RASPUTIN_H2SPEC")
        self.assertTrue(self.program, "set RASPUTIN_H2SPEC to what third_party/h2spec.sh prints")
        self.cluster = self.new_cluster(1)
        self.cluster.found(tls=False)

    def h2spec(self, *arguments):
        host, port = self.cluster.endpoint(0).split(":")
        words = [self.program, "--strict", "--host", host, "--port", port, *arguments]
        return subprocess.run(words, check=False, capture_output=True, text=True).stdout

    def list_cases(self):
        suites = iter(("generic", "http2", "hpack"))
        for line in self.h2spec("--dryrun").splitlines():
            if line[:1].strip():
                suite = next(suites)
            elif heading := re.match(r" +([\d.]+)\. ", line):
                section = heading[1]
            elif case := re.match(r" +(\d+): ", line):
                yield f"{suite}/{section}/{case[1]}"

    def outcome(self, case, seconds):
        said = self.h2spec("--timeout", str(seconds), case)
        found = re.search(r"^1 tests.* 1 (passed|skipped|failed)", said, re.MULTILINE)
        self.assertTrue(found, said)
        return found[1], said

    def test_every_case_passes_or_has_its_reason(self):
        cases = list(self.list_cases())
        self.assertEqual(len(set(cases)), CASES)
        self.assertLessEqual({*FAILING, *RACING}, set(cases))
        for case in cases:
            # A failure shows only as silence, so the known ones are not given long.
            known = case in FAILING or case in RACING
            outcome, said = self.outcome(case, 1 if known else PATIENCE_SECONDS // 4)
            if outcome != "passed":
                self.show(f"{case} {outcome}", {**FAILING, **RACING}.get(case, said))
            if case == WINDOW_OVERFLOW and outcome == "failed":
                self.assertIn("Actual: Connection closed", said)
            elif case not in RACING:
                with self.subTest(case):
                    self.assertEqual(outcome, "failed" if known else "passed")
        self.assertIsNone(self.cluster.ended(0))


if __name__ == "__main__":
    main()
