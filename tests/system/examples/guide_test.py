#!/usr/bin/python3
"""Runs every Python and shell example of README.md and docs/guide against a real node.

The shell blocks of a page form one script, and its Python blocks one program. The lines of a
`console` block without a prompt, and the comment behind each `print`, are the expected output.
All pages share one node, as they do for a reader who tries them one after another.
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from tests.harness import installed, network, servers

HERE = pathlib.Path("tests/system/examples").absolute()
LIBRARY = pathlib.Path("client/python/src").absolute()
# Its first call lasts until the member has left the group.
LATE_HANDLER = """
import rasputin
client, calls = rasputin.Client("127.0.0.1:8880"), []
client.create_collection("shop", "log")
shop = client.logs("shop")
shop.append("sales", ["rice"])

def handle(transaction, delivery):
    calls.append(delivery)
    while len(calls) == 1 and shop.describe("sales").members:
        time.sleep(0.1)
    transaction.add("handled", 1)
    transaction.set_position(delivery.position)

serve("sales", "late", handle, processing_timeout=2)
print(client.get("handled").value)
"""
PAGES = [pathlib.Path("README.md"), *sorted(pathlib.Path("docs/guide").glob("*.md"))]
# Its examples start nodes of their own; see tests/system/process/dev_node_test.py.
PAGES.remove(pathlib.Path("docs/guide/testing.md"))
LOGS = pathlib.Path("docs/guide/logs.md")
# Its examples continue those of LOGS.
DETAILS = pathlib.Path("docs/reference/collections.md")


def blocks(page, language):
    text = page.read_text("utf-8") + (DETAILS.read_text("utf-8") if page == LOGS else "")
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", text)


def words(text):
    """Versions, lease ids and times differ from run to run."""
    return re.sub(r"\d{9,}|\S+T\S+Z", "VARIES", text).split()


class GuideTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def output(self, *command):
        """Runs a command in an empty folder, and returns all that it prints."""
        environment = {"PATH": os.path.dirname(servers.RASPUTIN) + ":" + installed.PATH,
                       "RASPUTIN_ENDPOINTS": self.server.endpoint,
                       "PYTHONPATH": f"{LIBRARY}:{HERE}/stand_ins"}
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as folder:
            return subprocess.run(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                  check=False).stdout

    def python(self, program):
        self.assertIn("127.0.0.1:8880", program)
        return self.output(sys.executable, "-B", "-c",
                           program.replace("127.0.0.1:8880", self.server.endpoint))

    def check_shell(self, page):
        script, shown = "".join(blocks(page, "sh")), ""
        for line in "".join(blocks(page, "console")).splitlines(keepends=True):
            if line.startswith(("$ ", "> ")):
                script += line[2:]
            else:
                shown += line
        self.assertTrue(shown, "the page shows no command with its output")
        printed = self.output("bash", "-c", script)
        self.assertEqual(words(printed), words(shown), printed)

    def check_python(self, page):
        program = "".join(blocks(page, "python"))
        shown = re.findall(r"(?m)^ *print\(.*\)  # (.*)$", program)
        self.assertTrue(shown, "the page shows no Python with its output")
        printed = self.python(program)
        self.assertEqual(printed.splitlines(), shown, printed)

    def test_each_page_prints_what_it_shows(self):
        self.assertIn(pathlib.Path("docs/guide/keys.md"), PAGES)
        for page in PAGES:
            for check in (self.check_shell, self.check_python):
                with self.subTest(page=str(page), check=check.__name__):
                    check(page)

    def test_the_worker_joins_again_after_its_processing_timeout(self):
        (worker,) = [block for block in blocks(LOGS, "python") if "def serve(" in block]
        printed = self.python(worker + LATE_HANDLER)
        self.assertIn("joining again", printed)
        self.assertEqual(printed.splitlines()[-1], "b'1'")

    def run_with_lock(self, scenario):
        """Returns the lines that a function of lock_scenarios.py prints."""
        scenarios = (HERE / "lock_scenarios.py").read_text("utf-8")
        call = f"{scenario}(rasputin.Client('127.0.0.1:8880'))"
        return self.python(f"{scenarios}\n{call}").splitlines()

    def test_the_lock_has_one_holder_at_a_time_and_its_tokens_grow(self):
        self.assertEqual(self.run_with_lock("contend"), ["count 20", "tokens grow: True"])

    def test_a_holder_who_has_lost_the_lock_cannot_undo_the_next_ones_write(self):
        self.assertEqual(self.run_with_lock("outlive"),
                         ["newer: True", "older: False", "holder b'second'", "value b'newer'"])


if __name__ == "__main__":
    network.main()
