"""Drives headless Chromium, and reports what a page asked for and what went wrong in it."""

import base64
import json
import os
import pathlib
import re
import shutil
import tempfile

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from tests.harness import installed
from tests.harness.waiting import until

PATIENCE_SECONDS = 90
WIDE, NARROW = 1280, 390

_FLAGS = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--no-proxy-server",
          "--disable-background-networking", "--disable-component-update", "--disable-sync",
          "--disable-dev-shm-usage", "--hide-scrollbars",
          "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*")


class Browser:
    """One browser with one tab. It can look up no name, so it reaches only the loopback."""

    def __init__(self):
        browser, driver = installed.require("chromium"), installed.require("chromedriver")
        # Chromium puts a socket into its temporary folder, whose path must therefore be short.
        self._home = tempfile.mkdtemp(prefix="chromium-", dir="/tmp")
        options = webdriver.ChromeOptions()
        options.binary_location = browser
        for flag in (*_FLAGS, f"--user-data-dir={self._home}/profile"):
            options.add_argument(flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        environment = {**os.environ, "HOME": self._home, "TMPDIR": self._home}
        self.driver = webdriver.Chrome(service=Service(driver, env=environment), options=options)
        self.driver.set_script_timeout(PATIENCE_SECONDS)
        self.look(WIDE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.driver.quit()
        shutil.rmtree(self._home, ignore_errors=True)

    def look(self, width, dark=False, height=900):
        """Sets the size of the window and the scheme of colours."""
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", dict(
            width=width, height=height, deviceScaleFactor=1, mobile=False))
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", dict(features=[
            dict(name="prefers-color-scheme", value="dark" if dark else "light")]))
        self.driver.execute_async_script(
            "requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")

    def open(self, url):
        """Loads a page, and forgets the requests and complaints of the former one."""
        self.driver.get("about:blank")
        self.complaints()
        self.requests()
        self.driver.get(url)

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def find(self, selector):
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    def texts(self, selector):
        """Returns the text of each element, with single spaces between its words."""
        found = self.run("return [...document.querySelectorAll(arguments[0])].map("
                         "(one) => one.innerText ?? one.textContent)", selector)
        return [" ".join(text.split()) for text in found]

    def text(self, selector):
        return " | ".join(self.texts(selector))

    def wait(self, condition, what):
        return until(condition, lambda: f"{what}; the page says: {self.text('main, dialog')}\n"
                                        f"{self.complaints()}")

    def await_text(self, selector, pattern):
        """Returns the first match of a regular expression in the text of the elements."""
        return self.wait(lambda: re.search(pattern, self.text(selector)),
                         f"'{pattern}' in {selector}")

    def complaints(self):
        """Returns the new errors and warnings, which include violations of the page's policy."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def requests(self):
        """Returns the addresses that were asked for since the last call."""
        events = [json.loads(entry["message"])["message"]
                  for entry in self.driver.get_log("performance")]
        return [event["params"]["request"]["url"] for event in events
                if event["method"] == "Network.requestWillBeSent"]

    def overflow(self):
        """Returns by how many pixels the page or its dialog is wider than its window."""
        return self.run("return Math.max(...[...document.querySelectorAll('html, dialog')].map("
                        "(one) => one.scrollWidth - one.clientWidth))")

    def violations(self):
        """Returns what axe-core finds. The debugger loads it, as the page's policy would not."""
        path = os.environ.get("RASPUTIN_AXE")
        assert path, "set RASPUTIN_AXE to the path that third_party/axe.sh prints"
        if not self.run("return 'axe' in window"):
            self.driver.execute_cdp_cmd(
                "Runtime.evaluate", dict(expression=pathlib.Path(path).read_text("utf-8")))
        found = self.driver.execute_async_script(
            "axe.run({preload: false, resultTypes: ['violations']})"
            ".then((result) => arguments[0](result.violations))")
        return [f"{one['id']}: {node['html'][:200]}: {node['failureSummary']}"
                for one in found for node in one["nodes"]]

    def screenshot(self, path, whole=True):
        """Saves the whole page, or what the window shows."""
        wanted = {}
        if whole:
            width, height = self.run("return [innerWidth, document.documentElement.scrollHeight]")
            wanted = dict(captureBeyondViewport=True,
                          clip=dict(x=0, y=0, width=width, height=height, scale=1))
        picture = self.driver.execute_cdp_cmd("Page.captureScreenshot", wanted)
        pathlib.Path(path).write_bytes(base64.b64decode(picture["data"]))
