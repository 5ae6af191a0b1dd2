"""What the tests of the page share: real nodes, a steady load on them, and checks of any state."""

import os
import pathlib
import subprocess
import threading
import unittest
import urllib.parse

from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from tests.harness import callers
from tests.harness.programs import TODAY
from tests.system.console.browser import NARROW, WIDE, Browser
from tests.system.console.secret import secret_flag
from tests.system.security.cluster import Cluster

_ROUND_SECONDS = 0.25
_BATCH_MAX = 1024


class Load:
    """Reads keys at steady rates, in a thread of its own. Failed reads are not repeated."""

    def __init__(self, caller):
        self._caller = caller
        self._requests = []
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._ended.set()
        self._thread.join()

    def set(self, *parts):
        """Each part is a collection, keys that are read in turn, and the reads a second."""
        self._requests = [
            callers.request_of("KvService/Batch", collection=collection, operations=[
                {"get": {"key": keys[index % len(keys)]}}
                for index in range(min(_BATCH_MAX, max(1, int(rate * _ROUND_SECONDS))))])
            for collection, keys, rate in parts]

    def _run(self):
        while not self._ended.wait(_ROUND_SECONDS):
            for call in [self._caller.begin("KvService/Batch", one, 5) for one in self._requests]:
                call.exception()


class Client(callers.Caller):
    """A caller that need not wait for its answers."""

    headers = ()

    def begin(self, rpc, request, seconds=callers.PATIENCE_SECONDS):
        """Returns the future of a unary call."""
        described = callers.RPCS[rpc]
        stub, _ = self._methods(described.service)[described.method.name]
        return stub.future(request, timeout=seconds, metadata=self.headers)

    def split(self, key, collection=""):
        """Returns the id of the range that begins at the key."""
        return self.ok("ClusterService/SplitRange", collection=collection,
                       split_key=key).right.range_id


class PageCase(unittest.TestCase):
    """The tests of one class share a browser. A test keeps its nodes in `cluster`."""

    @classmethod
    def setUpClass(cls):
        cls.browser = cls.enterClassContext(Browser())

    def new_cluster(self, seeds):
        cluster = Cluster(seeds)
        self.addCleanup(cluster.close)
        return cluster

    def found_single(self, tls):
        """Returns a running cluster of one node. Without TLS, its console has the tests' secret."""
        cluster = self.new_cluster(1)
        cluster.found(*([] if tls else [secret_flag(cluster.home)]), tls=tls)
        return cluster

    def new_client(self, endpoint, certificates=None):
        client = Client(endpoint, certificates)
        self.addCleanup(client.close)
        return client

    def start_console(self, *flags):
        console = self.enterContext(subprocess.Popen(
            [TODAY.rasputin, "console", "--endpoints", self.cluster.endpoint(0), *flags],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True))
        self.addCleanup(console.kill)
        return console.stdout.readline().strip()

    def shoot(self, name):
        """Checks the page for what no data may cause, and saves a picture of it."""
        self.assertIsNone(self.browser.run("return window.ran"))
        self.assertEqual(self.browser.texts("body script, img, iframe, [onerror]"), [])
        self.assert_usable()
        if folder := os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR"):
            self.browser.screenshot(pathlib.Path(folder, f"{name}.png"))

    def search(self, collection, prefix, expected):
        self.browser.await_text("#data-collection option", collection)
        Select(self.browser.find("#data-collection")).select_by_visible_text(collection)
        self.browser.find("#prefix").clear()
        self.browser.find("#prefix").send_keys(prefix, Keys.ENTER)
        self.await_found(expected)

    def press(self, action, expected):
        self.browser.find(f"[data-action='{action}']").click()
        self.await_found(expected)

    def await_found(self, pattern):
        self.browser.await_text("#found:not(.stale)", pattern)

    def assert_usable(self):
        """The page fits its window and passes axe-core, wide and light as narrow and dark."""
        for width, dark in ((NARROW, True), (WIDE, False)):
            self.browser.look(width, dark)
            self.assertEqual(self.browser.overflow(), 0, f"at a width of {width}")
            self.assertEqual(self.browser.violations(), [], f"at a width of {width}")

    def assert_clean(self, url):
        """The browser has reported nothing, and has asked only for the page and its own paths."""
        url = urllib.parse.urldefrag(url).url
        # The page of `rasputin console` leaves its secret path once it is loaded.
        root = urllib.parse.urljoin(url, "/")
        self.assertEqual(self.browser.complaints(), [])
        asked = set(self.browser.requests()) - {url, "data:,"}
        self.assertIn(root + "console/overview", asked)
        own = (url + "console/", root + "console/")
        self.assertEqual([one for one in asked if not one.startswith(own)], [])
