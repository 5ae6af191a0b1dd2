#!/usr/bin/python3
"""Runs the code blocks of docs/reference/grpc.md against a real node.

Each language gets an empty project folder, as a user would have. The blocks are found by their
headings. Only the path of api/ and the addresses of the nodes are replaced in them.
Go modules and npm packages come from the folder that fetch.sh has filled.
"""

import concurrent.futures
import json
import os
import pathlib
import pwd
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest

import grpc

from tests.harness import network, nodes

REFERENCE = pathlib.Path("docs/reference/grpc.md").read_text("utf-8")
# HOME is not the user's own in a test.
TOOLS = pathlib.Path(os.environ.get("RASPUTIN_STUB_TOOLS") or
                     pwd.getpwuid(os.getuid()).pw_dir + "/.cache/rasputin-tools/stubs")
ONE_NODE = "127.0.0.1:8880"
THREE_NODES = "127.0.0.1:8880 127.0.0.1:8881 127.0.0.1:8882"


def code_block(text, language):
    """Returns the only code block of this language in a Markdown text."""
    blocks = re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    assert len(blocks) == 1, f"expected one {language} block, found {len(blocks)} in:\n{text}"
    return blocks[0]


def api_block(heading, language):
    """Returns the code block of this language under a heading of docs/reference/grpc.md."""
    parts = re.split(r"^##+ (.*)\n", REFERENCE, flags=re.MULTILINE)
    return code_block(parts[parts.index(heading) + 1], language)


def replaced(text, old, new):
    assert old in text, f"expected {old} in:\n{text}"
    return text.replace(old, new)


class Node:
    """A node for development, at `address`."""

    def __init__(self, folder, certs=None):
        flags = ["--dev", *([f"--certs-dir={certs}/localhost"] if certs else [])]
        self._nodes = nodes.Nodes(tempfile.mkdtemp(dir=folder), count=1, flags=flags)
        self._nodes.seeds = range(0)
        self._nodes.client_flags = [f"--certs-dir={certs}/root"] if certs else []
        self._nodes.start(0)
        self.address = self._nodes.endpoint(0)

    def cli(self, *words):
        """Runs a command of `rasputin` and returns its answer."""
        return json.loads(self._nodes.check("--output=json", *words).stdout)

    def kv(self, *words):
        return self.cli("kv", *words)

    def stop(self):
        self._nodes.kill(0)


class AnswerLosingProxy(grpc.GenericRpcHandler):
    """Acts as a node that dies after it has executed its first call, and before it has answered.

    Another writer then overwrites the key, so that a second execution would show.
    """

    def __init__(self, node):
        self.lost_write = None
        self._node = node
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), handlers=[self])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"
        self._server.start()

    def service(self, handler_call_details):
        def handle(request, context):
            if self.lost_write is None:
                with grpc.insecure_channel(self._node.address) as channel:
                    channel.unary_unary(handler_call_details.method)(request, timeout=60)
                self.lost_write = self._node.kv("get", "greeting")
                self._node.kv("set", "greeting", "newer")
            context.abort(grpc.StatusCode.UNAVAILABLE, "the connection broke")
        return grpc.unary_unary_rpc_method_handler(handle)

    def stop(self):
        self._server.stop(None).wait()


class StreamLosingProxy(AnswerLosingProxy):
    """Does the same to the first message of a pipeline, and overwrites square/2 with 0."""

    def service(self, handler_call_details):
        def handle(requests, context):
            if self.lost_write is None:
                with grpc.insecure_channel(self._node.address) as channel:
                    call = channel.stream_stream(handler_call_details.method)
                    self.lost_write = list(call(iter([next(requests)]), timeout=60))
                self._node.kv("set", "square/2", "0")
            context.abort(grpc.StatusCode.UNAVAILABLE, "the connection broke")
        return grpc.stream_stream_rpc_method_handler(handle)


@unittest.skipIf(os.environ.get("RASPUTIN_TEST_TOOLS") == "locked",
                 "the commands of docs/reference/grpc.md use Debian's packages")
class StubsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        assert (TOOLS / "fetched").exists(), (
            f"nothing was downloaded to {TOOLS}: run tests/system/stubs/fetch.sh, and pass the "
            "folder that it prints as RASPUTIN_STUB_TOOLS")
        cls.folder = pathlib.Path(cls.enterClassContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))))
        cls.api = shutil.copytree("api", cls.folder / "the api")
        cls.dead_address = f"127.0.0.1:{network.free_ports(1)[0]}"
        cls.node = Node(cls.folder)
        cls.addClassCleanup(cls.node.stop)

        cls.secure_folder = cls.folder / "secure"
        cls.secure_folder.mkdir()
        certs = cls.secure_folder / "certs"
        cls.node.cli("certs", "create", "--nodes=localhost+127.0.0.1", "--dir", certs)
        cls.node.cli("certs", "user", "web", "--dir", certs)
        cls.secure = Node(cls.secure_folder, certs)
        cls.addClassCleanup(cls.secure.stop)
        cls.secure.kv("set", "greeting", "private")
        cls.secure.cli("role", "create", "reader", "--allow", "read:default=greeting")
        cls.secure.cli("user", "create", "web", "--role", "reader")
        cls.secure.cli("token", "create", "web", "--out", cls.secure_folder / "web.token", "--wait")

    def setUp(self):
        self.project = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.node.kv("set", "greeting", "initial")

    def shell(self, script):
        """Runs commands in the project's folder, and returns their standard output."""
        environment = {
            "PATH": f"{TOOLS}/bin:/usr/bin:/bin", "HOME": str(self.folder), "LANG": "C.UTF-8",
            "GOMODCACHE": f"{TOOLS}/go-modules", "GOCACHE": f"{TOOLS}/go-build",
            "GOPROXY": (TOOLS / "go-modules/cache/download").as_uri(), "GOSUMDB": "off",
            "GOFLAGS": "-modcacherw -buildvcs=false -trimpath", "CGO_ENABLED": "0",
            "npm_config_cache": f"{TOOLS}/npm", "npm_config_userconfig": f"{TOOLS}/npmrc",
            "npm_config_offline": "true", "npm_config_audit": "false",
            "npm_config_ignore_scripts": "true", "npm_config_update_notifier": "false",
            # These two settings save processor time in the compilers.
            "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "GOGC": "400",
        }
        run = subprocess.run(["bash", "-euc", script], cwd=self.project, env=environment,
                             stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode, 0, f"\n{script}\n{run.stdout}{run.stderr}")
        return run.stdout

    def generate(self, language):
        self.shell(replaced(api_block("Generate stubs", "sh"), "/path/to/rasputin/api",
                            shlex.quote(str(self.api))) + api_block(language, "sh"))

    def save(self, name, program):
        """Saves a program that calls one node."""
        (self.project / name).write_text(replaced(program, ONE_NODE, self.node.address), "utf-8")

    def check_safe_write(self, language, name):
        self.generate(language)
        shutil.copy(self.api / "examples" / name, self.project)

        def run(*addresses):
            return self.shell(replaced(api_block(f"{language} example", "sh"), THREE_NODES,
                                       " ".join(addresses))).splitlines()

        with self.subTest("the first node is dead"):
            lines = run(self.dead_address, self.node.address)
            version = self.node.kv("get", "greeting")["version"]
            self.assertEqual(lines, [f"set: version {version}", f"repeat: version {version}",
                                     f"get: version {version} value hello"])

        with self.subTest("an answer is lost, and the repeat does not undo a newer write"):
            proxy = AnswerLosingProxy(self.node)
            self.addCleanup(proxy.stop)
            lines = run(self.dead_address, proxy.address, self.node.address)
            lost, newer = proxy.lost_write["version"], self.node.kv("get", "greeting")["version"]
            self.assertEqual(lines, [f"set: version {lost}", f"repeat: version {lost}",
                                     f"get: version {newer} value newer"])

    def check_first_call(self, language, block_language, name):
        self.generate(language)
        self.save(name, api_block(f"{language} example", block_language))
        self.assertEqual(self.shell(api_block(f"{language} example", "sh")), "initial\n")

    def check_credentials(self, language, block_language, program, command):
        self.generate(language)
        for name in ("certs", "web.token"):
            (self.project / name).symlink_to(self.secure_folder / name)
        (self.project / program).write_text(
            replaced(api_block(f"Credentials in {language}", block_language), "node1:8880",
                     self.secure.address.replace("127.0.0.1", "localhost")), "utf-8")
        for setting in (api_block("Credentials", "sh"), "RASPUTIN_CERTS_DIR=certs/web "):
            self.assertEqual(self.shell(f"{setting}{command} {program}"), "private\n")

    def test_python_uses_credentials(self):
        self.check_credentials("Python", "python", "secure.py", "python3")

    def test_go_uses_credentials(self):
        self.check_credentials("Go", "go", "secure.go", "go run")

    def test_node_uses_credentials(self):
        (self.project / "package.json").write_text("{}", "utf-8")
        self.check_credentials("Node", "js", "secure.js", "node")

    def test_go_example_writes_once(self):
        self.check_safe_write("Go", "safe_write.go")
        self.shell("go vet ./...")
        with self.subTest("pipeline"):
            program = (self.project / "safe_write.go").read_text("utf-8")
            program = replaced(program, '"log"', '"io"; "log"')
            (self.project / "safe_write.go").write_text(
                program.removesuffix("}\n") + api_block("Pipeline in Go", "go") + "}\n", "utf-8")
            lines = self.shell(f"go run safe_write.go {self.node.address}").splitlines()
            self.assertEqual(lines[3:], ["1 hello <nil>"])

    def test_go_stubs_compile_in_an_existing_module(self):
        self.shell("go mod init example.org/shop/v2")
        self.generate("Go")
        self.shell("go build example.org/shop/v2/rasputin/{kv,admin,txn,change,lease}/v1")

    def test_python_example_writes_once(self):
        self.check_safe_write("Python", "safe_write.py")
        self.shell("python3 -c 'import rasputin.admin.v1.admin_pb2_grpc'")

    def test_python_pipeline_does_not_undo_a_newer_write_after_a_broken_stream(self):
        self.generate("Python")
        shutil.copy(self.api / "examples/pipeline.py", self.project)
        proxy = StreamLosingProxy(self.node)
        self.addCleanup(proxy.stop)
        output = self.shell(replaced(api_block("Pipeline in Python", "sh"), THREE_NODES,
                                     f"{self.dead_address} {proxy.address} {self.node.address}"))
        total = sum(n * n for n in range(1, 1001) if n != 2)
        self.assertEqual(output, f"written: 1000\nsum: {total}\n")

    def test_python_transfer_shows_in_the_stream_of_changes(self):
        self.generate("Python")
        shutil.copy(self.api / "examples/transfer.py", self.project)
        self.node.cli("range", "split", "account/b")
        command = replaced(api_block("Transactions and changes", "sh"), THREE_NODES,
                           f"{self.dead_address} {self.node.address}")
        self.assertEqual(self.shell(command), "account/a 70\naccount/b 130\n")
        self.assertEqual(self.shell(command), "account/a 40\naccount/b 160\n")

    def test_python_finds_a_detail_only_in_errors_of_a_node(self):
        self.generate("Python")
        self.save("errors.py", api_block("Reading the detail of an error", "python") + f"""
import grpc
from rasputin.kv.v1 import kv_pb2, kv_pb2_grpc
for address in ("{ONE_NODE}", "{self.dead_address}"):
    try:
        kv_pb2_grpc.KvServiceStub(grpc.insecure_channel(address)).Get(kv_pb2.GetRequest())
    except grpc.RpcError as error:
        detail = error_detail(error)
        print(detail and error_pb2.ErrorReason.Name(detail.reason))
""")
        self.assertEqual(self.shell("python3 errors.py"), "ERROR_REASON_INVALID_ARGUMENT\nNone\n")

    def test_java_gets_a_key(self):
        self.check_first_call("Java", "java", "Hello.java")

    def test_node_gets_a_key(self):
        # Without this file npm would look for a project in the folders above.
        (self.project / "package.json").write_text("{}", "utf-8")
        self.check_first_call("Node", "js", "hello.js")
        self.assertTrue((self.project / "types/rasputin/admin/v1/ClusterService.ts").exists())
        with self.subTest("pipeline"):
            self.save("hello.js",
                      api_block("Node example", "js") + api_block("Pipeline in Node", "js"))
            self.assertCountEqual(self.shell("node hello.js").splitlines(),
                                  ["initial", "1 initial", "2 (none)"])

    def test_ruby_gets_a_key(self):
        self.check_first_call("Ruby", "ruby", "hello.rb")
        self.shell("ruby -I . -r rasputin/admin/v1/admin_services_pb -r google/rpc/status_pb -e ''")

    def test_cpp_gets_a_key(self):
        self.check_first_call("C++", "cpp", "hello.cc")


if __name__ == "__main__":
    unittest.main(verbosity=2)
