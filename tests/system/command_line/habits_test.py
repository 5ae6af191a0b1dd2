#!/usr/bin/python3
"""Tests what users of etcdctl expect against a real node: its names, locks and completion."""

import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest

from tests.harness import servers
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until

# Each script prints what the shell offers for the line in $LINE. Only an interactive zsh completes,
# so its script supplies what the completion system would.
_COMPLETE = {
    "bash": 'source <(rasputin completion bash); COMP_LINE=$LINE; COMP_POINT=${#LINE}; '
            '_rasputin rasputin "${LINE##*[ =]}"; printf "%s\\n" "${COMPREPLY[@]}"',
    "zsh": 'compdef() { :; }; compadd() { shift; print -l -- "$@"; }; '
           'source <(rasputin completion zsh); words=("${(@s: :)LINE}"); CURRENT=$#words; '
           'PREFIX=$words[-1]; _rasputin',
    "fish": 'rasputin completion fish | source; complete -C "$LINE"',
}


class HabitsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server()
        cls.addClassCleanup(cls.server.stop)

    def cli(self, command, code=0, data=b""):
        done = self.server.run(*shlex.split(command), data=data)
        self.assertEqual(done.returncode, code, (command, done.stderr))
        return done.stdout.decode()

    def start(self, command):
        process = self.enterContext(subprocess.Popen(
            self.server.command_line(*shlex.split(command)), stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def test_keys_and_leases_have_the_names_of_etcdctl(self):
        lease = self.cli("lease grant 3600").strip()
        self.assertIn(f"{lease}\t1h", self.cli("lease list"))
        self.cli("put names/a 1")
        self.cli(f"kv cas names/b 2 --absent --lease {lease}")
        self.assertEqual(self.cli("get names/b --at now"), "2\n")
        self.assertIn("names/b", self.cli("get names/ --prefix --keys-only"))
        self.cli(f"lease revoke {lease}")
        self.assertEqual(self.cli("kv count --prefix names/"), "1\n")
        self.assertNotIn(lease, self.cli("lease list"))
        self.assertEqual(self.cli("version"), self.cli("--version"))

    def test_a_reverse_scan_crosses_ranges(self):
        self.server.fill(2500, 10)
        self.cli("range split row-00002495")
        scan = "kv scan --prefix row- --output json"
        rows = json.loads(self.cli(scan))[::-1]
        self.assertEqual(json.loads(self.cli(scan + " --reverse")), rows)
        self.assertEqual(json.loads(self.cli(scan + " --reverse --limit 10")), rows[:10])
        self.assertEqual(self.cli("kv count --prefix row-"), "2500\n")
        self.cli("kv del --prefix row-00001 --yes")
        self.assertEqual(json.loads(self.cli(scan + " --reverse")), rows[:500] + rows[1500:])

    def test_a_reverse_scan_takes_any_bounds_and_options(self):
        self.cli("collection create edges --history 1h")
        place = "--collection edges --hex --output json"
        keys = ["00", "61", "6100", "61" + "ff" * 9, "62", "ff" * 9, "ff" * 10, "ff" * 8192]
        lines = "".join(f"set {key} 01\n" for key in keys)
        version = json.loads(self.cli(f"txn {place}", data=lines.encode()))["version"]
        self.cli(f"kv del 6100 {place}")
        for key in keys[2:-1]:
            self.cli(f"range split {key} {place}")
        for words in ("", "'' 00", "'' 62", "61 6100", "--prefix 61", f"62 {keys[-1]}",
                      "--keys-only", f"--at {version}", f"--at-least {version}", "--stale 1ms"):
            scan = f"kv scan {words} {place}"
            self.assertEqual(json.loads(self.cli(scan + " --reverse")),
                             json.loads(self.cli(scan))[::-1], words[:20])

    def test_a_lock_gives_its_token_and_passes_the_exit_code_on(self):
        first = self.cli("lock code -- sh -c 'echo $RASPUTIN_LOCK_TOKEN; exit 7'", 7)
        self.cli("lock code -- ./no-such-program", 127)
        self.assertGreater(int(self.cli("elect code -- printenv ETCD_LOCK_REV")), int(first))
        self.cli("get code", 1)

    def test_a_lost_lock_stops_all_that_its_command_has_started(self):
        holder = self.start("lock lost -- sh -c 'trap \"\" TERM; (sleep 600 & echo $!); sleep 600'")
        orphan = int(holder.stdout.readline())
        self.assertEqual(self.cli("lock lost --timeout 3s -- echo ran", 1), "")
        self.cli("del lost")
        self.assertEqual(holder.wait(), 5)
        until(lambda: not os.path.exists(f"/proc/{orphan}"))

    def test_a_service_behind_a_script_gets_every_signal_and_ends_under_its_lock(self):
        service = ("trap 'echo reload' HUP; trap 'echo rotate' USR1; "
                   "trap 'echo saving; read word < $0; exit' TERM; "
                   "echo ready; while :; do sleep 0.05; done")
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        os.mkfifo(pipe := f"{folder}/pipe")
        holder = self.start(shlex.join(["lock", "service", "--", "sh", "-c", '"$@"; true', "sh",
                                        "sh", "-c", service, pipe]))
        self.assertEqual(holder.stdout.readline(), "ready\n")
        for number, word in ((signal.SIGHUP, "reload"), (signal.SIGHUP, "reload"),
                             (signal.SIGUSR1, "rotate"), (signal.SIGTERM, "saving")):
            holder.send_signal(number)
            self.assertEqual(holder.stdout.readline(), word + "\n")
        self.cli("lock service --timeout 2s -- true", 1)
        pathlib.Path(pipe).write_text("done\n")
        self.assertEqual(holder.wait(), 128 + signal.SIGTERM)
        self.cli("lock service -- true")

    def test_a_lock_awaits_a_job_in_the_background_but_no_daemon(self):
        holder = self.start("lock job -- sh -c 'sleep 600 & echo $!; setsid sleep 600 & echo $!'")
        job, daemon = int(holder.stdout.readline()), int(holder.stdout.readline())
        self.addCleanup(os.kill, daemon, signal.SIGKILL)
        self.cli("lock job --timeout 2s -- true", 1)
        os.kill(job, signal.SIGKILL)
        self.assertEqual(holder.wait(), 0)

    def test_an_interrupt_also_ends_the_jobs_that_ignore_it(self):
        script = "sleep 600 & while [ $(cat /proc/$!/comm) != sleep ]; do :; done; echo $!; wait"
        command = self.server.command_line("lock", "deaf", "--", "sh", "-c", script)
        holder = self.enterContext(subprocess.Popen(
            command, stdout=subprocess.PIPE,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(holder.kill)
        job = int(holder.stdout.readline())
        holder.send_signal(signal.SIGINT)
        self.assertEqual(holder.wait(), 128 + signal.SIGINT)
        self.assertFalse(os.path.exists(f"/proc/{job}"))

    def test_a_listener_sees_the_next_leader(self):
        first = self.start("elect leader one")
        self.assertRegex(first.stdout.readline(), r"^\d+\tone$")
        listener, second = self.start("elect leader --listen"), self.start("elect leader two")
        self.assertIn("\tone", listener.stdout.readline())
        first.terminate()
        self.assertEqual(first.wait(), 0)
        self.assertEqual(next(line for line in listener.stdout if line != "no leader\n"),
                         second.stdout.readline())

    def test_shells_complete_values(self):
        self.cli("collection create orders --quota-bytes 10GiB")
        self.cli("collection create order-log --type log")
        folder = pathlib.Path(self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        (folder / "rasputin").symlink_to(os.path.abspath(RASPUTIN))
        start = " ".join(["rasputin", *self.server.command_line()[1:]])
        environment = {"HOME": str(folder), "PATH": f"{folder}:{os.environ['PATH']}"}
        for shell, script in _COMPLETE.items():
            with self.subTest(shell=shell):
                if shutil.which(shell) is None:
                    self.skipTest(f"{shell} is not installed")
                for typed, word in (("kv cou", "count"), ("get k --collection ord", "orders"),
                                    ("log ls --collection=", "order-log"), ("store drain ", "1")):
                    def offered(line=f"{start} {typed}", run=(shell, "-c", script)):
                        text = subprocess.check_output(run, env={**environment, "LINE": line},
                                                       text=True, cwd=folder)
                        return [one.split("=")[-1] for one in text.split()]
                    # A busy machine may miss the second that the cluster gets.
                    until(lambda: offered() == [word])


if __name__ == "__main__":
    unittest.main()
