#!/usr/bin/python3
"""What is left behind a pipe, a full disk, a dead server or a kill never passes for the whole.

Each form of output of `kv scan` and `kv export` is broken off in each way, with enough rows that
they do not fit into buffers.
"""

import json
import os
import signal
import subprocess
import unittest

from tests.harness import network, servers

ROWS = 20000
VALUE_BYTES = 500
FORMS = {
    "array": ("--output", "json", "kv", "scan"),
    "table": ("kv", "scan"),
    "lines": ("kv", "export"),
    "csv": ("kv", "export", "--format=csv"),
}


def passes_for_whole(form: str, text: str) -> bool:
    """Whether a careful reader would take the text for complete."""
    if form == "array":
        try:
            return len(json.loads(text)) >= 0
        except ValueError:
            return False
    if not text:
        return True
    last = text.rstrip("\n").rsplit("\n", 1)[-1]
    if form == "lines":
        try:
            return isinstance(json.loads(last), dict)
        except ValueError:
            return False
    if form == "csv":
        return last.endswith('"') and text.endswith("\n")
    return text.endswith("\n") and last.count("\t") == 2


class OutputTest(unittest.TestCase):
    """One server for all cases; those that kill it start it again."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = servers.Server()
        cls.server.fill(ROWS, VALUE_BYTES)

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.stop()

    def test_whole_output_is_whole(self) -> None:
        for form, arguments in FORMS.items():
            done = self.server.run(*arguments)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertTrue(passes_for_whole(form, done.stdout.decode()), form)
            self.assertEqual(done.stdout.count(b"row-"), ROWS, form)

    def test_no_server_is_an_error_in_every_form(self) -> None:
        dead = "127.0.0.1:%d" % network.free_ports(1)[0]
        for form, arguments in FORMS.items():
            done = self.server.run("--timeout", "300ms", *arguments, endpoint=dead)
            self.assertEqual(done.returncode, 3, form)
            self.assertFalse(passes_for_whole(form, done.stdout.decode()), done.stdout)
            self.assertIn(b"no node could be reached", done.stderr)

    def test_a_server_that_dies_leaves_a_part_that_shows(self) -> None:
        for form, arguments in FORMS.items():
            process = subprocess.Popen(self.server.command_line("--timeout", "2s", *arguments),
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            begun = process.stdout.read(100000)
            self.server.kill()
            # Not communicate(), which leaves out what was read ahead.
            rest, errors = process.stdout.read(), process.stderr.read()
            process.stdout.close()
            process.stderr.close()
            process.wait()
            self.server.start()
            back = self.server.run("--timeout=60s", "kv", "get", "row-00000000")
            self.assertEqual(back.returncode, 0, back.stderr)
            if (begun + rest).count(b"row-") == ROWS and process.returncode == 0:
                continue  # All of it was on its way already.
            self.assertEqual(process.returncode, 3, errors)
            self.assertFalse(passes_for_whole(form, (begun + rest).decode()), form)
            self.assertIn(b"to get the rest as of a later moment", errors)

    def test_a_reader_that_has_enough_ends_it_without_a_word(self) -> None:
        for form, arguments in FORMS.items():
            process = subprocess.Popen(self.server.command_line(*arguments),
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            process.stdout.read(100)
            process.stdout.close()
            errors = process.stderr.read()
            process.stderr.close()
            self.assertEqual(process.wait(), -signal.SIGPIPE, form)
            self.assertEqual(errors, b"", form)

    def test_a_full_disk_is_an_error_and_cuts_the_last_row(self) -> None:
        for form, arguments in FORMS.items():
            with open("/dev/full", "wb") as full:
                done = subprocess.run(self.server.command_line(*arguments), stdout=full,
                                      stderr=subprocess.PIPE, check=False)
            self.assertEqual(done.returncode, 4, form)
            self.assertIn(b"could not be written", done.stderr)
            # A limit on the size of files cuts like a full disk, here between two rows.
            path = os.path.join(self.server.folder.name, "limited")
            whole = self.server.run(*arguments).stdout
            limit = whole.index(b"row-00000100")
            limit = whole.rindex(b"\n", 0, limit) + 1
            with open(path, "wb") as limited:
                done = subprocess.run(
                    ["prlimit", "--fsize=%d" % limit] + self.server.command_line(*arguments),
                    stdout=limited, stderr=subprocess.PIPE, check=False,
                    preexec_fn=lambda: signal.signal(signal.SIGXFSZ, signal.SIG_IGN))
            self.assertEqual(done.returncode, 4, done.stderr)
            with open(path, encoding="utf-8") as limited:
                self.assertFalse(passes_for_whole(form, limited.read()), form)

    def test_a_kill_cuts_a_row(self) -> None:
        for form, arguments in FORMS.items():
            if form == "table":
                continue  # Its last line lacks its end, which only a person notices.
            process = subprocess.Popen(self.server.command_line(*arguments),
                                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            begun = process.stdout.read(100000)
            process.kill()
            text = (begun + process.stdout.read()).decode()
            process.stdout.close()
            process.wait()
            self.assertFalse(passes_for_whole(form, text), form)


if __name__ == "__main__":
    network.main()
