"""The languages of the suite, each reached through its run.sh."""

import os
import pathlib
import subprocess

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


def run(*command, environment=None, seconds=1800, **options):
    """Returns the standard output of a command that must succeed."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", env={**os.environ, **(environment or {})},
                              timeout=seconds, check=False, **options)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise StepFailed(str(error)) from error
    if done.returncode == 77:
        raise ToolMissing(" ".join(done.stderr.split()))
    if done.returncode != 0:
        raise StepFailed(f"{' '.join(words)} ended with {done.returncode}:\n"
                         f"{done.stdout[-4000:]}{done.stderr[-4000:]}")
    return done.stdout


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
