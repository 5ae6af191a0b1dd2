#!/usr/bin/python3
"""Types the commands of "Switching on security" in the manual into a shell, as they stand.

The test has a network of its own. A machine is a loopback address, a host name and a private /etc.
Shell functions stand in for what separate machines would do: `scp` copies into that /etc, and
`rasputind` listens only on its machine's address.
"""

import os
import pathlib
import re
import shutil
import subprocess
import time
import unittest

from tests.harness import installed, network

HOME = pathlib.Path(os.environ["TEST_TMPDIR"])
MACHINES = {f"node{number}": f"127.0.0.{10 + number}" for number in (1, 2, 3)}
ENVIRONMENT = {"PATH": f"{os.path.abspath('client')}:{os.path.abspath('server')}:{installed.PATH}"}
SCP = 'scp() { cp "$1" "$2" "../${3/:/}"; }'
RASPUTIND = 'rasputind() { exec rasputind --listen-host="$(hostname)" "$@"; }'
END = "exit code "


def readme_blocks():
    text = pathlib.Path("docs/operate/security.md").read_text("utf-8")
    section = text.split("\n## Switching on security\n")[1].split("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)\n```$", section, re.MULTILINE | re.DOTALL)


class ReadmeTest(unittest.TestCase):

    def setUp(self):
        network.require_own_names(MACHINES.items())
        network.NameServer()
        for name in MACHINES:
            (HOME / name / "etc/rasputin").mkdir(parents=True)
            for file in ("hosts", "resolv.conf", "nsswitch.conf", "ld.so.cache"):
                shutil.copy("/etc/" + file, HOME / name / "etc")
        (HOME / "operator").mkdir()
        self.shell = self.enterContext(subprocess.Popen(
            ["bash"], cwd=HOME / "operator", env=ENVIRONMENT, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        print(SCP, file=self.shell.stdin)

    def type(self, line):
        """Returns the exit code and the output of a line."""
        begun, output = time.monotonic(), ""
        print(f"{line}\necho {END}$?", file=self.shell.stdin, flush=True)
        for printed in self.shell.stdout:
            if printed.startswith(END):
                print(f"$ {line}\n{output}[{printed.strip()}, {time.monotonic() - begun:.2f} s]")
                return int(printed[len(END):]), output
            output += printed
        self.fail("the shell has ended: " + output)

    def start_on(self, name, command):
        print(f"{name}$ {command}")
        script = f"set -e; hostname {name}; mount --bind etc /etc; {RASPUTIND}\n{command}"
        with open(HOME / name / "log", "wb") as log:
            node = self.enterContext(subprocess.Popen(
                ["unshare", "--mount", "--uts", "bash", "-c", script], cwd=HOME / name,
                env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.addCleanup(node.kill)

    def test_the_commands_work_as_they_stand(self):
        before, on_each_node, after = readme_blocks()
        begun = time.monotonic()
        for line in before.splitlines():
            self.assertEqual(self.type(line)[0], 0)
        for name in MACHINES:
            self.start_on(name, on_each_node)
        self.addCleanup(lambda: print("\nThe log of node1:\n" + (HOME / "node1/log").read_text()))
        *allowed, refused = after.splitlines()
        for line in allowed:
            self.assertEqual(self.type(line)[0], 0)
        code, output = self.type(refused)
        self.assertEqual(code, 4)
        self.assertIn(refused.split("# refused: ")[1], output)
        print(f"All steps took {time.monotonic() - begun:.1f} s.")


if __name__ == "__main__":
    network.main()
