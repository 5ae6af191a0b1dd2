#!/usr/bin/python3
"""Runs every Python and shell example of README.md and docs/guide against a real node.

The shell blocks of a page form one script, and its Python blocks one program. The lines of a
`console` block without a prompt, and the comment behind each `print`, are the expected output.
All pages share one node, as they do for a reader who tries them one after another. They run once
more where the keys of each page lie in many ranges, and each log has several partitions.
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
PARTITIONS = 4
# It gives the logs of a program several partitions, and those of each stream a range of their own.
DIVIDED_LOGS = f"""
import subprocess, rasputin

def create_divided(client, name, type="kv", create=rasputin.Client.create_collection, **options):
    if type != "log":
        return create(client, name, type, **options)
    create(client, name, type, **{{"partitions": {PARTITIONS}, **options}})
    for stream in (b"orders", b"sales"):
        for partition in range(1, {PARTITIONS}):
            key = stream + bytes([0, 1, 0, partition])
            subprocess.run(["rasputin", "range", "split", key.hex(), "--hex", "--collection", name],
                           stdout=subprocess.DEVNULL, check=True)

rasputin.Client.create_collection = create_divided
"""
# Each partition gets 25 different sales. A worker ends when `is_done` says so.
SALES = f"""
client = rasputin.Client("127.0.0.1:8880")
client.create_collection(NAME, "log")
shop = client.logs(NAME)
sales = [f"{{NAME}} {{number}}".encode() for number in range({25 * PARTITIONS})]
for partition in range({PARTITIONS}):
    shop.append("sales", sales[partition::{PARTITIONS}], partition=partition)

def is_done():
    return sum(one.next_offset for one in shop.describe("sales").positions) == len(sales)

def stored(stream):
    return sorted(record.value for partition in range({PARTITIONS})
                  for record in shop.read(stream, partition=partition))
"""
PAGES = [pathlib.Path("README.md"), *sorted(pathlib.Path("docs/guide").glob("*.md"))]
# Its examples start nodes of their own; see tests/system/process/dev_node_test.py.
PAGES.remove(pathlib.Path("docs/guide/testing.md"))
# It needs a tool that may be missing.
GRPCURL = pathlib.Path("docs/guide/grpcurl.md")
PAGES.remove(GRPCURL)
# These pages show no commands. applications_test.py also runs their code under faults.
ONLY_PYTHON = ("indexes.md", "job-queues.md", "migrations.md")
LOGS = pathlib.Path("docs/guide/logs.md")
# Its examples continue those of LOGS.
DETAILS = pathlib.Path("docs/reference/collections.md")


def blocks(page, language):
    text = page.read_text("utf-8") + (DETAILS.read_text("utf-8") if page == LOGS else "")
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", text)


def words(text):
    """Versions, positions, lease ids and times differ from run to run."""
    return re.sub(r"\d{9,}(?:\.\d+)*|\S+T\S+Z", "VARIES", text).split()


def grpcurl_folder():
    """Returns the folder of grpcurl, or skips the test."""
    prefix = os.environ.get("RASPUTIN_GRPCURL")
    if prefix is None:
        conda = pathlib.Path(__file__).resolve().parents[3] / "third_party/conda.sh"
        prefix = subprocess.run([conda, "--lock", "grpcurl"], stdout=subprocess.PIPE, text=True,
                                check=False).stdout.strip()
    if not prefix or os.uname().machine != "x86_64":
        raise unittest.SkipTest("it needs grpcurl, which ./test.sh installs with micromamba on "
                                "x86-64")
    return prefix + "/bin"


class Reader(unittest.TestCase):
    """Tries examples at a node of its own."""

    flags = ()
    preamble = ""

    @classmethod
    def setUpClass(cls):
        cls.server = servers.Server(*cls.flags)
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
                           self.preamble + program.replace("127.0.0.1:8880", self.server.endpoint))

    def check_shell(self, page, preamble=""):
        script, shown = preamble + "".join(blocks(page, "sh")), ""
        for line in "".join(blocks(page, "console")).splitlines(keepends=True):
            if line.startswith(("$ ", "> ")):
                script += line[2:]
            else:
                shown += line
        self.assertTrue(shown, "the page shows no command with its output")
        printed = self.output("bash", "-c", script.replace("127.0.0.1:8880", self.server.endpoint))
        self.assertEqual(words(printed), words(shown), printed)

    def check_python(self, page):
        program = "".join(blocks(page, "python"))
        shown = re.findall(r"(?m)^ *print\(.*\)  # (.*)$", program)
        self.assertTrue(shown, "the page shows no Python with its output")
        printed = self.python(program)
        self.assertEqual(printed.splitlines(), shown, printed)

    def check_pages(self):
        self.assertIn(pathlib.Path("docs/guide/keys.md"), PAGES)
        for page in PAGES:
            shell = [] if page.name in ONLY_PYTHON else [self.check_shell]
            for check in (*shell, self.check_python):
                with self.subTest(page=str(page), check=check.__name__):
                    check(page)


class GuideTest(Reader):

    def test_each_page_prints_what_it_shows(self):
        self.check_pages()

    def test_the_calls_with_grpcurl_print_what_the_page_shows(self):
        self.check_shell(GRPCURL, f"PATH={grpcurl_folder()}:$PATH\n")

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


class DividedGuideTest(Reader):
    """A large cluster has divided what a new node keeps in one range and one partition."""

    flags = ("--autopilot-merges-max=0",)
    preamble = DIVIDED_LOGS

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        code = "".join(block for page in PAGES for language in ("python", "console")
                       for block in blocks(page, language))
        prefixes = "account|balance|flags|index|job|locks|person|price|sold|stock"
        named = re.findall(rf"\b(?:{prefixes})/\w+", code)
        others = ("bills/2", "item/0001", "item/0500", "report", "wallet/0000300")
        for key in sorted({*named, *others}):
            done = cls.server.run("range", "split", key)
            assert done.returncode == 0, done.stderr

    def test_each_page_prints_what_it_shows(self):
        self.check_pages()

    def run_worker(self, name, marks, ending, before=""):
        """Runs the blocks that have these marks, until all sales are read. Returns the output."""
        program = ""
        for mark in marks:
            (block,) = [block for block in blocks(LOGS, "python") if mark in block]
            program += block
        program = re.sub(r'(?m)^print\(.*|^shop\.append\(.*', "", program)
        program = re.sub(r'(?m)^ *if .*"rice":\n( *)    return  # A real worker.*',
                         r"\1if is_done(): return", program)
        program = re.sub(r"break  # A real worker.*", "if is_done(): break", program)
        program = program.replace('"shop"', "NAME")
        return self.python(f"NAME = {name!r}\n{SALES}{before}{program}\n{ending}").splitlines()

    def test_the_billing_worker_writes_a_bill_for_each_sale(self):
        ending = """bills = [entry.value for entry in client.scan(prefix="bills/")]
print(sorted(one for one in bills if one in sales) == sorted(sales))"""
        self.assertEqual(self.run_worker("billed", ['"billing"'], ending), ["True"])

    def test_the_shipping_worker_counts_and_ships_each_sale_once(self):
        ending = """print([one.value for one in client.scan(prefix="sold/shipped ")].count(b"1"))
print(stored("shipments") == sorted(b"ship " + one for one in sales))"""
        self.assertEqual(self.run_worker("shipped", ["def ship("], ending), ["100", "True"])

    def test_only_the_bad_record_is_set_aside(self):
        (shipping,) = [block for block in blocks(LOGS, "python") if "def ship(" in block]
        before = shipping.split("\n\n\n")[0].replace('"shop"', "NAME") + """
sales += [b"\\xff", b"behind"]
shop.append("sales", sales[-2:], partition=2)
"""
        ending = """print(stored("sales.dead"))
print(stored("shipments") == sorted(b"ship " + one for one in sales if one != b"\\xff"))"""
        marks = ["def serve(", "def ship_or_set_aside("]
        self.assertEqual(self.run_worker("sifted", marks, ending, before), [r"[b'\xff']", "True"])


if __name__ == "__main__":
    network.main()
