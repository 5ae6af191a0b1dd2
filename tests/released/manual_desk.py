"""The shell and the Python of somebody who types in the examples of a manual.

The machines node1, node2 and so on are folders and addresses of the loopback. Examples use the
default ports, so the process needs a network of its own, and has one desk at a time.
"""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from tests.harness import installed, programs
from tests.released.manual_examples import Example

MACHINES = {f"node{number}": f"127.0.0.{10 + number}" for number in range(1, 7)}
MACHINES["new1"] = "127.0.0.21"
_END = "end of the input, failures: "
_SECONDS_MAX = 600
_PATHS = (("/tmp/", "$HOME/"), ("/var/lib/rasputin", "disk"), ("/etc/rasputin/", "etc/"),
          ("/path/to/rasputin/api", "$HOME/api"))
# `rasputind` runs on the machine that it advertises, or else on $ON, and returns once it listens.
# An open node no longer starts beyond the loopback, and CHANGELOG.md says to add --tls=off.
_SHELL = r"""
trap 'failures=$((failures + 1))' ERR
rasputind() {
  local host=${ON:-127.0.0.1}
  [[ $* =~ --advertise-host=([a-z0-9]+) ]] && host=${BASH_REMATCH[1]}
  mkdir -p $host/disk
  if [[ $1 =~ ^(recover|verify)$ ]]; then env -C $host rasputind "$@"; return; fi
  [[ $host == 127.0.0.1 || $* == *--certs-dir* ]] || set -- --tls=off "$@"
  env -C $host rasputind --listen-host=$host --advertise-host=$host "$@" &>>$host/log &
  echo $! >$host/pid
  until curl -so /dev/null $host:9090/healthz; do
    kill -0 $! || { cat $host/log; return 1; }
    sleep 0.02
  done
}
crash() { for host; do kill -9 $(<$host/pid); wait $(<$host/pid) || true; done; }
scp() { local to=${*: -1}; to=${to/:/\/}; mkdir -p ${to%/*}; cp "${@:1:$#-1}" $to; }
await() {
  local end=$((SECONDS + 120))
  until eval "$1"; do ((SECONDS < end)) || return; sleep 0.05; done
}
"""
_PYTHON = f"""
import pathlib, sys, traceback
names = {{"__name__": "__main__"}}
for path in sys.stdin:
    try:
        exec(pathlib.Path(path.strip()).read_text(), names)
        print("{_END}0")
    except Exception:
        print(traceback.format_exc() + "{_END}1")
"""


def _words(text: str) -> list[str]:
    """Versions, lease ids and times differ from run to run."""
    return re.sub(r"\d{9,}|\S+T\S+Z", "VARIES", text).split()


class Desk(contextlib.ExitStack):
    """`results` gets each example that was played, with what went wrong or an empty text."""

    def __init__(self, examples: list[Example], results: dict[Example, str]) -> None:
        super().__init__()
        self.examples, self._results = examples, results
        self.home = pathlib.Path(self.enter_context(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        for folder in ("bin", "bazel-bin/client", "bazel-bin/server"):
            (self.home / folder).mkdir(parents=True)
            for name, path in programs.TODAY._asdict().items():
                (self.home / folder / name).symlink_to(path)
        (self.home / "api").symlink_to(os.path.abspath("api"))
        self._shell = self._start("bash")
        folders = map(os.path.abspath, ("client/python/src", "tests/system/examples/stand_ins"))
        self._python = self._start("env", "PYTHONPATH=" + ":".join(folders), sys.executable,
                                   "-Buc", _PYTHON)
        self.do(_SHELL)

    def _start(self, *command: str) -> "subprocess.Popen[str]":
        """The process ends with its input, and takes along all that it has started."""
        return self.enter_context(subprocess.Popen(
            ["timeout", "--signal=KILL", str(_SECONDS_MAX), "unshare", "--pid", "--kill-child",
             *command], cwd=self.home, encoding="utf-8", stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            # The sanitizer cannot look for leaks, because /proc shows another namespace.
            env={"HOME": str(self.home), "PATH": f"{self.home}/bin:{installed.PATH}",
                 "ASAN_OPTIONS": "detect_leaks=0"}))

    def _type(self, text: str, is_python: bool = False) -> tuple[int, str]:
        """Returns how many commands have failed, and all that was printed."""
        process = self._python if is_python else self._shell
        assert process.stdin and process.stdout
        if is_python:
            (self.home / "typed").write_text(text)
        print("typed" if is_python else
              f"failures=0; {{\n{text}\n}} </dev/null; echo {_END}$failures",
              file=process.stdin, flush=True)
        output = ""
        for line in process.stdout:
            printed, end, failures = line.partition(_END)
            output += printed
            if end:
                return int(failures), output
        raise AssertionError(f"this did not come to its end:\n{text}\n{output}")

    def do(self, script: str) -> str:
        """Runs commands that are no example, and returns their output."""
        failures, output = self._type(script)
        assert not failures, f"{script}\n{output}"
        return output.strip()

    def find(self, pattern: str) -> list[Example]:
        found = [one for one in self.examples if re.search(pattern, one.text)]
        assert found, f"no example has the pattern {pattern}"
        return found

    def play(self, pattern: str, *placeholders: tuple[str, str], shows: str = "") -> None:
        """Plays the commands in which the pattern occurs. Their output must contain `shows`."""
        for example in self.find(pattern):
            text = example.text
            if text.startswith("$ "):  # The output below it is that of another cluster.
                text = text[2:].replace("\\\n", "").splitlines()[0]
            for old, new in (*_PATHS, *placeholders):
                text = text.replace(old, new)
            self._judge(example, text, shows)

    def play_transcript(self, example: Example, *placeholders: tuple[str, str]) -> None:
        """Plays commands whose output varies. The titles of their tables must come."""
        text = "".join(re.findall(r"(?m)^\$ (.*\n)", example.text)) or example.text
        for old, new in placeholders:
            text = text.replace(old, new)
        titles = " ".join(re.findall(r"(?m)^[A-Z/ ]+$", example.text)).split()
        self._judge(example, text, *titles)

    def play_file(self, pattern: str, command: str, around: str = "%s", shows: str = "") -> None:
        """Saves such an example within `around`, under the last word of a command that runs it."""
        for example in self.find(pattern):
            (self.home / command.split()[-1]).write_text(around % example.text)
            self._judge(example, command, shows)

    def play_with_output(self, example: Example) -> None:
        """Plays a console's transcript, or Python whose prints have their output as a comment."""
        if example.language == "python":
            shown = re.findall(r"(?m)^ *print\(.*\)  # (.*)$", example.text)
            # `after` now takes a position, and CHANGELOG.md says to pass a version like this.
            typed = re.sub(r"(\.subscribe\(.*)after=", r"\1after_version=", example.text)
            failures, output = self._type(typed, is_python=True)
            is_right = not failures and (not shown or output.splitlines() == shown)
        else:
            prompt = re.compile(r"(?m)^[$>] (.*\n)")
            # The output is a pipe here, for which CHANGELOG.md says to add this flag.
            typed = re.sub(r"rasputin log read .*--group \S+", r"\g<0> --at-most-once",
                           "".join(prompt.findall(example.text)))
            # It also says to pass a version like this, and that each mark ends with a position.
            typed = re.sub(r"(rasputin subscribe .*--after) ", r"\1-version ", typed)
            _, output = self._type(typed)
            output = re.sub(r"(?m)^(mark\t\d+)\t\S+$", r"\1", output)
            # The JSON of a log's record has gained this field.
            output = re.sub(r'(?m)^(\{"partition":.*)"position":"[^"]*",', r"\1", output)
            is_right = _words(output) == _words(prompt.sub("", example.text))
        self._note(example, is_right, output)

    def _judge(self, example: Example, script: str, *shows: str) -> None:
        refusals = re.findall(r"# refused: (.*)", script)
        failures, output = self._type(script)
        self._note(example, failures == len(refusals) and
                   all(part in output for part in (*shows, *refusals)), output)

    def _note(self, example: Example, is_right: bool, output: str) -> None:
        if not self._results.get(example):
            self._results[example] = "" if is_right else f"It printed:\n{output}"
