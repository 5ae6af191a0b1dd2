#!/usr/bin/python3
"""Takes three real nodes through their life, and checks at each scene what the console says.

Usage: scenes_test.py [--screenshots FOLDER] [--linger SECONDS]

The screenshots go to FOLDER, or else among the outputs of the test. With --linger, each step lasts
at least so long, which gives fuller pictures.
"""

import argparse
import os
import pathlib
import re
import sys
import time
import unittest

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from tests.harness import network
from tests.harness.callers import request_of
from tests.harness.waiting import until
from tests.system.console.secret import FRAGMENT, secret_flag
from tests.system.console.stage import Load, PageCase

FLAGS = ("--autopilot=true", "--autopilot-merges-max=0", "--placement=true",
         "--split-sustained-seconds=3")
LETTERS = "adgknrv"
# These depend on the machine that runs the test.
MACHINE_PROBLEMS = {"disk-nearly-full", "too-few-files"}


def keys_of(letter):
    return [f"user/{letter}{number:02}".encode() for number in range(100)]


class Scenes(PageCase):
    options = None

    def test_the_page_says_what_is_going_on(self):
        self.cluster = self.new_cluster(3)
        self.url = self.cluster.page(0, FRAGMENT)
        self.no_cluster()
        self.client = self.new_client(self.cluster.endpoint(0))
        self.idle()
        with Load(self.client) as self.load:
            self.moving_hot_spot()
            self.split()
            self.keyboard()
            self.choices()
            self.assert_clean(self.url)
            self.dead_store()
        self.no_quorum()
        self.node_gone()

    def rasputin(self, *words):
        return self.cluster.rasputin(*words, folder="", endpoints=self.cluster.endpoint(0))

    def linger(self, share=1):
        time.sleep(share * self.options.linger)

    def shoot(self, name, whole=True):
        print(f"{name}: {self.browser.text('#headline, #subline, #story p')}", flush=True)
        if self.options.screenshots:
            self.options.screenshots.mkdir(parents=True, exist_ok=True)
            self.browser.screenshot(self.options.screenshots / f"{name}.png", whole)

    def no_cluster(self):
        for node in self.cluster.seeds:
            self.cluster.launch(node, *FLAGS, secret_flag(self.cluster.home), tls=False)
        self.browser.open(self.url)
        self.browser.await_text("#headline", "^This node has no cluster yet$")
        self.assertEqual(self.browser.texts("#notices code"), ["rasputin cluster init"])
        self.rasputin("cluster", "init")

    def idle(self):
        for words in (["events", "--type=log", "--partitions=4", "--retention=7d"],
                      ["photos", "--type=object"], ["metrics", "--type=timeseries"]):
            self.rasputin("collection", "create", *words)
        self.rasputin("client-lease", "grant", "--ttl=1h")
        self.ranges = {letter: self.client.split(f"user/{letter}".encode()) for letter in LETTERS}
        if self.options.linger:
            self.client.ok("KvService/Batch", operations=[
                {"set": {"key": key, "value": bytes(1000)}}
                for letter in LETTERS for key in keys_of(letter)])
            self.rasputin("log", "append", "--collection=events", "orders", "the first order")
            self.rasputin("object", "put", "--collection=photos", "first", __file__)
            self.rasputin("metrics", "record", "latency", "12")
        self.linger(1.5)
        self.browser.open(self.url)
        self.browser.await_text("#story", "quiet")
        self.browser.await_text("#collections", "time series")
        self.browser.wait(self.says_idle, "the headline of an idle cluster")
        self.shoot("idle")
        self.assertEqual(self.browser.texts("#lights li"), [f"Store {n}: up" for n in (1, 2, 3)])
        for row in ("default keys and values", "events log 4 partitions · keeps records for 7 d",
                    "photos objects", "metrics time series 10 s steps for 6 h", "client leases"):
            self.assertIn(row, self.browser.text("#collections tr"))

    def says_idle(self):
        problems = set(self.browser.texts("#problems .links code"))
        if problems and problems <= MACHINE_PROBLEMS:
            return self.browser.text("#subline") == "3 stores serve all 13 ranges."
        return self.browser.text("#headline") == (
            "All is well: 3 stores serve 13 ranges, and nobody uses them")

    def heat(self, hot_letter):
        self.load.set(*(("", keys_of(letter), 3000 if letter == hot_letter else 4)
                        for letter in LETTERS))

    def moving_hot_spot(self):
        stream = self.client.start("ChangeService/Subscribe", request_of(
            "ChangeService/Subscribe"), seconds=3600)
        self.addCleanup(stream.cancel)
        path = "adgkn" if self.options.linger else "dn"
        for letter in path:
            self.heat(letter)
            if letter == path[0]:
                self.assert_silent_while_hidden()
            self.browser.await_text(
                "#story", rf"Now \d+% of the load, [\d,]+ requests a second, is on range "
                          rf"{self.ranges[letter]} \(default, user/{letter} to user/.\)\.")
            self.linger(0.4)
            if letter != path[-1]:
                # A column of the map lasts ten seconds. The spot must have one without the next.
                time.sleep(3 + -(time.time() + 3) % 10)
        self.assertRegex(self.browser.text("#story"), "The hot spot has moved.* Before, it was on "
                                                      f".*range {self.ranges[path[-2]]}")
        self.browser.await_text("#clients", r"127\.0\.0\.\d+ grpc-python/\S+ .*store \d")
        self.browser.await_text("#waits", "1 subscription up to date")
        self.shoot("hot-spot")
        self.shoot("hot-spot-window", whole=False)

    def assert_silent_while_hidden(self):
        script = ("Object.defineProperty(document, 'hidden', {value: arguments[0], configurable: "
                  "true}); document.dispatchEvent(new Event('visibilitychange'));"
                  "return performance.now()")
        since = self.browser.run("performance.clearResourceTimings();" + script, True)
        time.sleep(6)  # This is longer than the pause between two requests.
        begun = self.browser.run(
            "return performance.getEntriesByType('resource').map((one) => one.startTime)")
        self.assertEqual([one for one in begun if one > since], [])
        self.browser.run(script, False)

    def split(self):
        hot = self.ranges["n"]
        self.rasputin("collection", "update", "default", "--split-requests-per-second=200")
        until(lambda: self.client.ok("DirectoryService/LookupRange", key=b"user/n99")
              .route.range.range_id != hot, "a split")
        self.rasputin("collection", "update", "default", "--split-requests-per-second=0")
        self.browser.await_text("#story", r"Range \d+ has just split in two.*threshold is 200")
        self.browser.await_text("#plot text.label", r"Range \d+ split into|\b[2-6] splits")
        self.browser.await_text("#decisions", f"Split of range {hot} done")
        self.linger(0.3)
        self.shoot("split")

    def keyboard(self):
        browser, hot = self.browser, self.ranges["n"]
        ActionChains(browser.driver).move_to_element(browser.find("#plot")).perform()
        browser.wait(lambda: "range" in browser.text("#tooltip"), "a tooltip")
        browser.find("#figures summary").send_keys(Keys.ENTER)
        browser.await_text("#heat-table", rf"default: user/n to user/n\S+ range {hot} .*\d")
        row = browser.find(f".keys button[data-key='{hot}']")
        row.send_keys(Keys.ENTER)
        # A range shows the splits of its present leader only, and the placement may change that.
        browser.await_text(
            "#range", r"From user/n up to user/n\S+ .*Store \d leads.*(Split|New leader) done")
        self.assertIn("rasputin explain --collection=default user/n", browser.texts("#range code"))
        browser.find("#range [data-copy]").send_keys(Keys.ENTER)
        browser.await_text("#copied", "Copied")
        self.assertEqual(browser.run("return String(getSelection()).trim()"),
                         f"rasputin range describe {hot}")
        ActionChains(browser.driver).send_keys(Keys.ESCAPE).perform()
        shown = browser.text("#source")
        browser.wait(lambda: browser.text("#source") != shown, "an update")
        self.assertEqual(browser.driver.switch_to.active_element, row)
        self.assertEqual(row.get_attribute("class"), "selected")

    def choices(self):
        def choose(name, text):
            Select(self.browser.find(name)).select_by_visible_text(text)

        choose("#collection", "events")
        self.browser.await_text(".keys p", "^events log$")
        choose("#measure", "bytes written")
        self.browser.await_text(".legend", "^bytes written a second")
        choose("#span", "week")
        self.browser.await_text(".latest", "^lately")

    def dead_store(self):
        self.linger(1.5)
        store = self.new_client(self.cluster.endpoint(2)).ok("ClusterService/GetStatus").store_id
        self.cluster.kill(2)
        self.browser.open(self.url)
        self.browser.await_text("#problems", "critical.*store-silent")
        self.browser.await_text("#story", f"no record from store {store}")
        self.linger(0.4)
        self.browser.await_text(
            "#headline, #subline",
            rf"^Store {store} does not answer \| The other 2 stores serve all \d+ ranges")
        self.shoot("dead-store")
        self.assertRegex(self.browser.text("#stores tr"),
                         rf"Store {store} \S+ does not answer Nothing is known")
        # The node has kept the store's record, so the map lacks only what came after its death.
        bar = re.findall(r"h(\d+)", self.browser.find("#plot .partial").get_attribute("d"))
        self.assertIn(sum(map(int, bar)), range(1, int(self.browser.find("#plot").size["width"])))
        self.browser.find("#figures summary").click()
        self.browser.await_text("#heat-table", "default: ")
        self.assert_usable()

    def no_quorum(self):
        self.cluster.kill(1)
        request = request_of("TxnService/Commit", operations=[
            {"set": {"key": key, "value": b"1"}} for key in (b"user/a", b"user/v")])
        calls = []

        def shows_a_transaction():
            if not calls or calls[-1].done():
                calls.append(self.client.begin("TxnService/Commit", request))
            waits = self.browser.text("#waits")
            return (re.search(r"transactions? held up", waits) and
                    re.search(r"transactions? (waiting|held up) .*? default, range \d+", waits))

        self.browser.wait(shows_a_transaction, "a transaction that waits")
        self.browser.await_text(
            "#headline", r"^Stores \d and \d do not answer, and some keys cannot be read")
        self.shoot("no-quorum")
        calls[-1].cancel()

    def node_gone(self):
        self.cluster.kill(0)
        self.browser.await_text("#headline", "^This node does not answer$")
        self.browser.await_text("#notices", "What you see below is old")
        self.assertEqual(self.browser.texts("#lights li"), [])
        self.shoot("node-gone")
        self.assertEqual([one for one in self.browser.complaints()
                          if "Failed to load resource" not in one], [])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--screenshots", type=pathlib.Path,
                        default=os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR"))
    parser.add_argument("--linger", type=float, default=0)
    Scenes.options, rest = parser.parse_known_args()
    network.enter_own_network()
    unittest.main(argv=[sys.argv[0], *rest])
