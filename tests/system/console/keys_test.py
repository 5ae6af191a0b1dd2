#!/usr/bin/python3
"""Keys and headers that try to be markup, scripts or commands stay text in the console."""

import os
import pathlib
import re
import subprocess

import grpc
from selenium.webdriver.common.action_chains import ActionChains

from tests.harness import installed, network
from tests.harness.programs import TODAY
from tests.system.console.secret import FRAGMENT
from tests.system.console.stage import Load, PageCase

# Each key begins a range, whose details must show it as given here.
KEYS = {
    b"<script>window.ran=1</script>": "<script>window.ran=1</script>",
    b"\"><img src=x onerror=window.ran=1>": "\"><img src=x onerror=window.ran=1>",
    b"</text><image href=//other.invalid/>": "</text><image href=//other.invalid/>",
    b"'; touch ran; '$(touch ran)`touch ran`": "'; touch ran; '$(touch ran)`touch ran`",
    b"--help": "--help",
    b"line\ntouch ran\x00\x1b[2J\\x00": r"line\x0atouch ran\x00\x1b[2J\\x00",
    b"\xff\xc0\xaf\xed\xa0\x80\xc3\xa9\xc3": r"\xff\xc0\xaf\xed\xa0\x80é\xc3",
    "txt\u202eexe\u2066\u200b\u05d0".encode(): r"txt\u{202e}exe\u{2066}\u{200b}" + "\u05d0",
    ("z" + "\u0301" * 4).encode(): "z" + r"\u{301}" * 4,
    b"W" * 8192: "W" * 200 + "… (8,192 bytes)",
}
AGENT = "<img/src=//other.invalid/onerror=window.ran=1><script>window.ran=1</script>" + "W" * 500
FOREIGN_ELEMENTS = "body script, img, image, iframe, [onerror]"


class Keys(PageCase):
    def start(self, tls):
        """Starts a node that has a range under load for each of the keys."""
        self.cluster = self.found_single(tls)
        client = self.new_client(self.cluster.endpoint(0), self.cluster.root if tls else None)
        self.ranges = {key: client.split(key) for key in KEYS}
        # The key "X" lies in the range of the longest key, which becomes the hot spot.
        self.enterContext(Load(client)).set(*(("", [key], 8) for key in KEYS), ("", [b"X"], 2000))

    def open_map(self, url):
        self.browser.open(url)
        self.browser.await_text("#story", f"is on range {self.ranges[b'W' * 8192]} ")
        self.browser.await_text("#collections", "keys and values")
        self.browser.wait(lambda: len(self.browser.texts(".keys button")) > len(KEYS), "all rows")

    def open_range(self, key):
        self.browser.run("document.querySelector('dialog').close();"
                         "document.querySelector(arguments[0]).click()",
                         f".keys button[data-key='{self.ranges[key]}']")
        self.browser.await_text("#range", f"range describe {self.ranges[key]} ")

    def assert_only_text(self):
        self.assertIsNone(self.browser.run("return window.ran"))
        self.assertEqual(self.browser.texts(FOREIGN_ELEMENTS), [])
        self.assertEqual(self.browser.overflow(), 0)
        self.assertNotRegex(self.browser.run("return document.body.textContent"),
                            "[\x00-\x09\x0b-\x1f\u200b-\u200f\u202a-\u202e\u2066-\u2069\ufffd]")

    def assert_keys_are_text(self, url):
        """Returns the commands that the page offers for each key."""
        self.open_map(url)
        self.browser.find("#figures summary").click()
        self.browser.await_text("#heat-table", "<script>")
        ActionChains(self.browser.driver).move_to_element(self.browser.find("#plot")).perform()
        self.browser.await_text("#tooltip", "default, range")
        commands = {}
        for key, shown in KEYS.items():
            self.open_range(key)
            self.assertEqual(self.browser.texts("#range dd code")[0], shown)
            self.assert_only_text()
            commands[key] = self.browser.texts("#range .command code")
        return commands

    def run_in_shell(self, line):
        """Runs a command of the page as its reader would, and returns the output."""
        environment = {"PATH": f"{os.path.dirname(TODAY.rasputin)}:{installed.PATH}",
                       "RASPUTIN_ENDPOINTS": self.cluster.endpoint(0)}
        run = subprocess.run(["bash", "-c", line], cwd=self.cluster.home, env=environment,
                             capture_output=True, check=False)
        self.assertEqual(run.returncode, 0, run.stderr)
        self.assertFalse(pathlib.Path(self.cluster.home, "ran").exists())
        return run.stdout.decode(errors="replace")

    def test_keys_stay_text_on_the_port_and_in_commands(self):
        self.start(tls=False)
        channel = self.enterContext(grpc.insecure_channel(self.cluster.endpoint(0), [
            ("grpc.primary_user_agent", AGENT), ("grpc.enable_http_proxy", 0)]))
        channel.unary_unary("/rasputin.admin.v1.ClusterService/GetStatus")(b"", timeout=60)
        url = self.cluster.page(0, FRAGMENT)
        for key, (_, explain, scan) in self.assert_keys_are_text(url).items():
            self.assertIn(f" is in range {self.ranges[key]},", self.run_in_shell(explain))
            self.run_in_shell(scan)
        self.assert_usable()
        self.browser.find("#close").click()
        self.browser.await_text("#clients", re.escape(AGENT[:100]))
        self.assert_only_text()
        self.assert_usable()
        self.assert_clean(url)

    def test_with_tls_only_the_command_shows_keys(self):
        self.start(tls=True)
        console = self.enterContext(subprocess.Popen(
            [TODAY.rasputin, "console", "--endpoints", self.cluster.endpoint(0), "--certs-dir",
             self.cluster.root], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True))
        self.addCleanup(console.kill)
        url = next(found[0] for line in console.stdout if (found := re.search(r"http:\S+/", line)))
        self.assert_keys_are_text(url)
        self.assertEqual(self.browser.text("#notices"), "")
        self.assert_clean(url)

        url = self.cluster.page(0, "")
        self.open_map(url)
        self.assertRegex(self.browser.text("#notices"), "names are hidden.*rasputin console")
        self.open_range(b"--help")
        self.assertIn("Keys They are hidden.", self.browser.text("#range"))
        self.assertNotRegex(self.browser.run("return document.body.textContent"),
                            r"window\.ran|touch|WWW|--help|default\b")
        self.assert_clean(url)


if __name__ == "__main__":
    network.main()
