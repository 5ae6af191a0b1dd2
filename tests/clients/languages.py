"""The languages of the suite, each reached through its run.sh."""

import os
import pathlib
import subprocess
import tempfile
import threading
import time

from tests.clients import costs

ROOT = pathlib.Path(__file__).resolve().parents[2]
NAMES = ("python", "go", "java", "node", "ruby", "c", "cpp")
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache",
                     "rasputin-tools/clients")

# The suite's own import path must not reach the libraries.
os.environ.pop("PYTHONPATH", None)


class StepFailed(Exception):
    """A script did not do its job. The message holds the end of its output."""


class ToolMissing(StepFailed):
    """A script has ended with 77, because this machine lacks a tool that it cannot install."""


def _await(process, seconds):
    """Unlike Popen.wait, it learns the processor time of the process and its children."""
    limit = threading.Timer(seconds, process.kill)
    limit.start()
    try:
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        costs.charge(usage.ru_utime + usage.ru_stime)
    finally:
        limit.cancel()
        process.kill()


def run(*command, environment=None, seconds=1800, **options):
    """Returns the standard output of a command that must succeed. After `seconds` it is killed."""
    words, began = [str(word) for word in command], time.monotonic()
    with tempfile.TemporaryFile("a+", errors="replace") as out, \
            tempfile.TemporaryFile("a+", errors="replace") as err:
        try:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=out, stderr=err,
                                       env={**os.environ, **(environment or {})}, **options)
        except OSError as error:
            raise StepFailed(str(error)) from error
        _await(process, seconds)
        out.seek(0)
        err.seek(0)
        output, complaints = out.read(), err.read()
    if process.returncode == 77:
        raise ToolMissing(" ".join(complaints.split()))
    if process.returncode != 0:
        raise StepFailed(f"{' '.join(words)} ended with {process.returncode} after "
                         f"{time.monotonic() - began:.0f} of at most {seconds} s:\n"
                         f"{output[-4000:]}{complaints[-4000:]}")
    return output


# Each run.sh has these verbs:
#
# - `prepare`: It fetches and builds what `lint`, `unit` and the drivers need. A second run is
#   quick. It prints a line `driver NAME` for each driver, `input FILE` for each program that is
#   built from more than the library's folder, and `long TEXT` for what it leaves to the long tier.
#   A line `skip TEXT` names a part that this machine cannot run, with the reason.
# - `driver NAME`: It replaces itself with that driver.
# - `lint`, `unit`: They exit with 0 if all is well.
# - `variants`: Only Python has it. It prints `NAME SCENARIO` for each wrong variant, whose driver
#   is `variant-NAME`.
# - `try FILE`: Go, Java and C have it. It runs that program with the library of `prepare`.
# - `install file PROJECT PACKAGES`: It installs what `client/LANGUAGE/package.sh PACKAGES` has
#   built into the empty folder `PROJECT`.
# - `install line PROJECT LINE`: It types a README's line there. `../rasputin` is a clone without
#   tags.
# - `install git PROJECT`: It installs from the repository's address, which git's `insteadOf` turns
#   into a local repository with the tags of a release.
# - `sample PROJECT FILE`: It compiles and runs one sample in that project.
# - `bench prepare`: It fetches and builds the benchmark.
# - `bench SYSTEM LOAD ENDPOINTS SECONDS`: It prints `RATE CLIENT`: operations a second after
#   warming up, and the client's name.
# - `crowd`, `failover`: Some languages have these loads for tests/bench/reconnect.py and
#   tests/bench/failover.py. With `prepare`, they are built.
class Language:
    def __init__(self, name):
        self.name = name
        self.script = ROOT / "tests/clients" / name / "run.sh"
        self.library = ROOT / "client" / name
        cache = CACHE / name
        cache.mkdir(parents=True, exist_ok=True)
        self.environment = {"RASPUTIN_CLIENT_CACHE": str(cache)}
        # `prepare` fills these in: the drivers' names, the programs that it has built from more
        # than the library's folder, and texts that say what only the long tier has and what
        # cannot run here.
        self.drivers, self.built, self.left_out, self.skipped = [], [], [], []

    def run(self, *words, environment=None, **options):
        return run(self.script, *words, environment={**self.environment, **(environment or {})},
                   **options)

    def prepare(self):
        lines = [line.partition(" ") for line in self.run("prepare").splitlines()]
        self.drivers, self.built, self.left_out, self.skipped = (
            [text for word, _, text in lines if word == kind]
            for kind in ("driver", "input", "long", "skip"))
        if not self.drivers:
            raise StepFailed(f"{self.script} prepare names no driver")
