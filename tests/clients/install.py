"""Installs each package into an empty project, and runs today's and released samples there."""

import contextlib
import pathlib
import re
import shutil
import tempfile

from tests.clients import servers
from tests.clients.languages import ROOT, run

SAMPLES = {
    "First key": ["hello", "swapped"],
    "Transactions and changes": ["account/a 70", "account/b 30"],
    "Pipeline and scan": ["1000 items"],
    "Logs, objects and time series": ["signed up", "quarterly figures", "slowest 31"],
}
_SHORT_SAMPLES = {"Election": ["node-1 leads"], "Worker of a group": ["resize photo"]}
_SHORT_LINES_MAX = 15
_IMPORTS = re.compile(r"^import \(.*?^\)|^(import|from|package|require|#include|using)\b[^\n]*",
                      re.M | re.S)
_FRAME = re.compile(r"(public )?(final )?class \w+ \{|.*\bmain\(.*\{")
_FILES = {"python": "sample.py", "go": "main.go", "java": "Main.java", "js": "sample.mjs",
          "ruby": "sample.rb", "c": "sample.c", "cpp": "sample.cc"}
# These breaks of the last release's samples are excused. Each has the step of CHANGELOG.md:
# a subscription takes a position as `after`, and the version of a snapshot under another name.
_UPGRADE_STEPS = {
    "python": ("after=version", "after_version=version"),
    "go": ("rasputin.After(before)", "rasputin.AfterVersion(before)"),
    "java": ("SubscribeOptions.after(before)", "SubscribeOptions.afterVersion(before)"),
    "js": ("after: before", "afterVersion: before"),
    "ruby": ("after: version", "after_version: version"),
    "c": ("&options.after)", "&options.after_version)"),
    "cpp": ("options.after =", "options.after_version ="),
}


def _samples(page, heading):
    """Yields the file name and the text of each program under a heading of the page."""
    section = re.search(rf"^## {heading}\n(.*?)(?=^## |\Z)", page.read_text(), re.M | re.S)
    assert section, f"{page} lacks the heading '{heading}'"
    blocks = [block for block in re.findall(r"^```(\w+)\n(.*?)^```", section[1], re.M | re.S)
              if block[0] in _FILES]
    assert blocks, f"{page} has no program under '{heading}'"
    for tag, text in blocks:
        if page.is_relative_to(ROOT / "tests/released"):
            text = text.replace(*_UPGRADE_STEPS[tag])
        named = tag == "java" and re.search(r"^(?:public )?(?:final )?class (\w+)", text, re.M)
        yield f"{named[1]}.java" if named else _FILES[tag], text


def _released_pages(language):
    return sorted(ROOT.glob(f"tests/released/*/samples/{language.name}.txt"))


def _own_lines(text):
    """Counts a program's lines without blank ones, imports, and the frame of `main`."""
    lines = [line for line in _IMPORTS.sub("", text).splitlines() if line.strip()]
    return len(lines) - 2 * sum(bool(_FRAME.fullmatch(line)) for line in lines)


def _install_lines(language):
    """Returns the commands that stand above the README's first heading."""
    head = (language.library / "README.md").read_text().split("\n## ")[0]
    blocks = re.findall(r"^```(\w*)\n(.*?)^```|((?:^    [^\n]*\n)+)", head, re.M | re.S)
    code = "".join(indented or fenced for tag, fenced, indented in blocks if tag in ("", "sh"))
    return [line.strip() for line in re.split(r"(?<!\\)\n", code) if line.strip()]


class Site:
    """A folder for projects, which threads may share. Clones and tags need its repository."""

    def __init__(self, with_repository):
        self._with_repository = with_repository

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self._folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            self._git = self._release() if self._with_repository else None
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self._stack.close()

    def _release(self):
        """Returns the variables that lead git from the public address to the copy."""
        copy = self._folder / "rasputin.git"
        for path in run("git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others",
                        "--exclude-standard", cwd=ROOT).split("\0"):
            if (ROOT / path).is_file():
                (copy / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / path, copy / path)
        address = (ROOT / "ADDRESS").read_text().strip()
        settings = [("user.name", "test"), ("user.email", "test@rasputin.example"),
                    ("protocol.file.allow", "always"),
                    (f"url.file://{copy}.insteadOf", f"https://{address}"),
                    (f"url.file://{copy}.insteadOf", f"https://{address.removesuffix('.git')}")]
        variables = {"GIT_CONFIG_COUNT": str(len(settings))}
        for number, (key, value) in enumerate(settings):
            variables |= {f"GIT_CONFIG_KEY_{number}": key, f"GIT_CONFIG_VALUE_{number}": value}
        run("bash", "-ec", "git init -q -b main; git add .; git commit -qm Release",
            cwd=copy, environment=variables)
        run("client/tag.sh", cwd=copy, environment=variables)
        return variables

    def _new_folder(self, language, name):
        folder = self._folder / language.name / name
        folder.mkdir(parents=True)
        return folder

    def from_file(self, language):
        packages, project = (self._new_folder(language, name) for name in ("packages", "file"))
        run(language.library / "package.sh", packages, environment=language.environment)
        version = (ROOT / "VERSION").read_text().strip()
        names = [str(path.relative_to(packages)) for path in packages.rglob("*")]
        assert any(version in name or name.endswith(".deb") for name in names), \
            f"no package has the version {version}: {names}"
        language.run("install", "file", project, packages)
        released = _released_pages(language)
        assert released, f"tests/released has no program in {language.name}"
        self._run_samples(language, project, [language.library / "README.md", *released], SAMPLES)
        self.run_short_samples(language, project)
        if language.name == "python":
            self._run_samples(language, project, [ROOT / "README.md"], {"First calls": ["hello"]})

    def run_short_samples(self, language, project=None):
        """Without a project, they use the library that the language's driver uses."""
        readme = language.library / "README.md"
        for heading in _SHORT_SAMPLES:
            for name, text in _samples(readme, heading):
                assert _own_lines(text) <= _SHORT_LINES_MAX, \
                    f"'{heading}' ({name}) has {_own_lines(text)} lines, not {_SHORT_LINES_MAX}"
        self._run_samples(language, project, [readme, *_released_pages(language)], _SHORT_SAMPLES,
                          times=2)

    def from_clone(self, language):
        self._type(language, "clone", _install_lines(language)[0])

    def from_url(self, language):
        lines = [line for line in _install_lines(language) if "file://" in line]
        assert lines, "the README has no line that installs from a local git URL"
        self._type(language, "url", lines[0])

    def _type(self, language, way, line):
        """Runs a line as it stands. No tag and no setting of git comes to its aid."""
        project = self._new_folder(language, f"{way}/project")
        run("git", "clone", "-q", "--no-tags", self._folder / "rasputin.git",
            project.with_name("rasputin"))
        if "../rasputin" not in line:
            (project / "rasputin").symlink_to("../rasputin")
        language.run("install", "line", project, line)
        self._run_first_sample(language, project)

    def from_tag(self, language):
        project = self._new_folder(language, "git")
        language.run("install", "git", project, environment=self._git)
        self._run_first_sample(language, project, environment=self._git)

    def _run_first_sample(self, language, project, **options):
        self._run_samples(language, project, [language.library / "README.md"],
                          {"First key": SAMPLES["First key"]}, **options)

    def _run_samples(self, language, project, pages, samples, times=1, environment=None):
        """A program that stands on several pages runs once."""
        verb = ("sample", project) if project else ("try",)
        with servers.Cluster(self._folder, nodes=1) as node:
            for heading, expected in samples.items():
                for name, text in dict.fromkeys(
                        sample for page in pages for sample in _samples(page, heading)):
                    assert "127.0.0.1:8880" in text, f"'{heading}' does not call 127.0.0.1:8880"
                    file = pathlib.Path(tempfile.mkdtemp(dir=self._folder), name)
                    file.write_text(text.replace("127.0.0.1:8880", node.endpoints[0]))
                    for _ in range(times):
                        printed = language.run(*verb, file, environment=environment,
                                               seconds=600).splitlines()
                        assert printed == expected, f"'{heading}' ({name}) printed {printed}"
