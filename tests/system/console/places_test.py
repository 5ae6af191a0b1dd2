#!/usr/bin/python3
"""Walks through the console as a new operator would: its addresses, values, lists and culprits.

Screenshots go to the folder that TEST_UNDECLARED_OUTPUTS_DIR names.
"""

import datetime
import os
import re
import signal

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from tests.harness import network
from tests.system.console.browser import NARROW, WIDE
from tests.system.console.secret import CONSOLE_SECRET, FRAGMENT, secret_flag
from tests.system.console.stage import Load, PageCase
from tests.system.security.cluster import Cluster, grant

JSON = r'{"path":"C:\\dir","id":12345678901234567890,"tags":[]}'
PERSIAN = "می\u200cخواهم\tبروم\n👩\u200d💻"
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class Walk(PageCase):
    def create(self, name, kind):
        created = self.client.ok("CollectionService/CreateCollection", name=name,
                                 type=f"COLLECTION_TYPE_{kind}")
        return created.collection.id

    def visit(self, address):
        """Opens the console with its secret, and then goes to the address in the same tab."""
        self.browser.open(self.cluster.page(0, FRAGMENT))
        self.browser.await_text("#collections", "default")
        self.browser.run("location.hash = arguments[0]", address)

    def address(self):
        return self.browser.run("return location.hash")

    def focused(self):
        return self.browser.run("return document.activeElement.innerText")


class Data(Walk):
    """These tests share a node, and leave each other's data alone."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.found(secret_flag(cls.cluster.home), tls=False)
        cls.cluster.connect(cls.cluster.endpoint(0)).ok("KvService/Batch", operations=[
            {"set": {"key": b"u/%03d&#\xff" % number, "value": b"value %d" % number}}
            for number in range(110)])

    def setUp(self):
        self.client = self.new_client(self.cluster.endpoint(0))

    def test_the_address_holds_the_place_and_back_undoes_one_step(self):
        self.visit("data?collection=default&prefix=u/")
        self.await_found("Page 1")
        for page in (2, 3, 4):
            self.press("next", f"Page {page}")
        self.press("open 1", "value 76$")
        self.assertIn("u/076", self.focused())
        shared = self.browser.driver.current_url
        self.browser.driver.refresh()
        self.await_found("Name u/076.* value 76$")
        self.browser.driver.back()
        self.await_found("Time u/075.* Page 4")
        self.assertEqual(self.focused(), r"u/076&#\xff")
        self.press("next", "Page 5, 10 rows")
        self.assertEqual(self.focused(), "Next")

        # Whoever gets the link needs the secret too, and then arrives at the same place.
        self.assertNotIn(CONSOLE_SECRET, shared)
        self.browser.open(shared)
        self.await_found("This address shows no data")
        self.browser.driver.get(self.cluster.page(0, FRAGMENT))
        self.await_found("value 76$")
        self.press("back 0", "Time u/075.* A later page")
        self.press("first", "Time u/000")

    def test_a_range_and_the_choices_outlast_a_reload_without_the_secret_in_the_address(self):
        url = self.start_console()
        self.browser.open(url)
        Select(self.browser.find("#measure")).select_by_visible_text("writes")
        self.browser.await_text(".keys button", "range 2")
        self.browser.find(".keys button[data-key='2']").click()
        self.browser.driver.refresh()
        self.browser.await_text("#range", "Collection default")
        self.assertEqual(self.browser.driver.current_url,
                         re.sub(r"\w+/$", "#cluster?measure=WRITES&range=2", url))
        self.browser.driver.back()
        self.browser.wait(lambda: not self.browser.find("dialog").is_displayed(), "no dialog")
        self.browser.await_text(".legend", "^writes a second")

    def test_a_value_is_shown_as_stored_formatted_and_in_hexadecimal(self):
        def shown():
            return self.browser.run("return document.querySelector('.value').textContent")

        self.client.ok("KvService/Set", key=b"v/json", value=JSON.encode(),
                       expires_after_ms=7_500_000)
        self.client.ok("KvService/Set", key=b"v/text", value=PERSIAN.encode())
        self.client.ok("KvService/Set", key=b"v/zero", value=b"\\x00\x00\xff")
        self.visit("data?collection=default&prefix=v/")
        self.await_found(re.escape(JSON))
        self.press("open 0", r"Expires \d{4}-\S+ \S+ ?, in \d+ (h|min) ")
        self.assertEqual(shown(), JSON)
        self.press("formatted", '"id": 1')
        self.assertEqual(shown(), '{\n  "path": "C:\\\\dir",\n  "id": 12345678901234567890,\n'
                                  '  "tags": []\n}')
        self.press("hex", "0000 7b 22 70 61")
        self.press("back 0", "3 rows")
        self.press("open 1", "Name v/text")
        self.assertEqual(shown(), PERSIAN)
        self.press("back 0", "3 rows")
        self.press("open 2", "Name v/zero")
        self.assertEqual((shown(), self.browser.texts(".escape")), (r"\x00\x00\xff", [r"\x00\xff"]))

    def test_a_metric_shows_only_its_own_exact_values(self):
        self.create("usage", "TIMESERIES")
        self.client.ok("TimeseriesService/Record", collection="usage", cells=[
            dict(metric="cpu", values=[123456789.25]), dict(metric="cpu.idle", values=[3])])
        self.visit("data?collection=usage&name=cpu")
        self.await_found(r"last 123456789\.25 .* 1 row$")

    def test_a_dropped_collection_is_said_to_be_gone(self):
        self.create("doomed", "KV")
        self.client.ok("KvService/Set", collection="doomed", key=b"ghost", value=b"1")
        self.visit("data?collection=doomed")
        self.await_found("ghost")
        self.client.ok("CollectionService/DropCollection", name="doomed")
        self.await_found("^The collection doomed is gone")
        self.assertEqual(self.browser.texts("#data-collection :checked"), ["Choose one"])
        self.browser.find("nav a[href='#cluster']").click()
        self.browser.await_text("#collections", r"Gone: doomed \(dropped\)")
        self.assertNotRegex(self.browser.text("#collections th"), r"doomed|collection \d")

    def test_the_newest_records_come_first_and_any_other_is_one_jump_away(self):
        def jump(text, expected):
            self.browser.find("#target").clear()
            self.browser.find("#target").send_keys(text, Keys.ENTER)
            self.await_found(expected)

        self.create("events", "LOG")
        # The newest records are too large for one answer.
        for first, end, size in ((0, 497, 1), (497, 498, 900_000), (498, 499, 900_000),
                                 (499, 500, 900_000)):
            self.client.ok("LogService/Append", collection="events", stream=b"s", records=[
                dict(key=b"k%d" % number, value=b"v" * size) for number in range(first, end)])
        self.visit("data?collection=events&name=s&partition=0")
        self.await_found("Time 499 k499 .* 475 k475 .* 25 rows")
        self.press("next", "Time 474 k474 ")
        self.press("previous", "Time 499 k499 ")
        jump("123", "Time 123 k123 ")
        jump("2001-01-01 12:00", "Time 0 k0 ")
        jump(str(datetime.date.today() + datetime.timedelta(days=2)), "Nothing was found")

    def test_a_narrow_window_hides_no_column(self):
        self.browser.look(NARROW)
        self.addCleanup(self.browser.look, WIDE)
        for address, part, text in (("data?collection=default&prefix=u/", "#found", "value 0"),
                                    ("cluster", "#stores", "free of")):
            self.visit(address)
            self.browser.await_text(part, text)
            self.assertEqual(set(self.browser.run(
                "return [...document.querySelectorAll('.scroll')].map("
                "(one) => one.scrollWidth - one.clientWidth)")), {0})


class Changes(Walk):
    def start(self, nodes, *flags):
        self.cluster = self.new_cluster(nodes)
        self.flags = (secret_flag(self.cluster.home), *flags)
        self.cluster.found(*self.flags, tls=False)
        self.client = self.new_client(self.cluster.endpoint(0))

    def test_the_page_recovers_in_its_place_after_a_restart_of_its_node(self):
        self.start(1)
        self.client.ok("KvService/Batch", operations=[
            {"set": {"key": b"k%02d" % number}} for number in range(60)])
        self.visit("data")
        self.await_found("Page 1")
        self.cluster.kill(0)
        self.press("next", "does not answer.* keeps trying.* Previous Next Page 2")
        self.cluster.launch(0, *self.flags, tls=False)
        self.await_found("Time k25 .* Page 2, 25 rows")
        self.browser.find("nav a[href='#cluster']").click()
        self.browser.await_text("#decisions", r"forgets its decisions .* was store 1, \d+ \w+ ago")

    def test_every_range_and_its_stores_can_be_reached(self):
        self.start(1)
        ranges = [2, *(self.client.split(b"k%02d" % number) for number in range(60))]
        self.create("other", "KV")
        for url in (self.cluster.page(0, ""), self.start_console()):
            self.browser.open(url)
            self.browser.await_text("#collections", "61 ranges on store 1")
            self.browser.find("[data-action='ranges 2']").click()
            self.browser.await_text("#ranges", "store 1 1 .* Page 1, 50 ranges")
            listed = self.browser.texts("#ranges tbody th")
            self.browser.find("#ranges [data-action='next']").click()
            self.browser.await_text("#ranges", "Page 2, 11 ranges")
            self.assertEqual(listed + self.browser.texts("#ranges tbody th"),
                             [f"range {one}" for one in ranges])
        self.shoot("ranges")

        self.browser.find(f"#ranges [data-range='{ranges[-1]}']").click()
        self.browser.await_text("#range", "From k59 up to the last")
        self.client.ok("ClusterService/MergeRanges", range_id=ranges[-2])
        self.browser.await_text(
            "#range", f"Range {ranges[-1]} no longer exists.* range {ranges[-2]} ?, absorbed it")
        ActionChains(self.browser.driver).send_keys(Keys.ESCAPE).perform()
        self.browser.wait(lambda: "range=" not in self.address(), "the address of the list")

        self.browser.find("nav a[href='#cluster']").click()
        self.browser.await_text(".keys button", r"\d+ ranges")
        self.browser.run("[...document.querySelectorAll('.keys button')].find("
                         "(one) => / ranges$/.test(one.textContent)).click()")
        self.browser.await_text("#ranges", "Range Keys Leader Stores range")

    def test_a_size_is_not_known_until_it_is_measured(self):
        self.start(1)
        self.create("files", "OBJECT")
        self.client.ok("ObjectService/Put", collection="files", name=b"a", data=bytes(100_000))
        self.visit("cluster")
        # Without the autopilot, nobody measures.
        self.browser.await_text("#collections tr", r"files [^|]* not known")
        self.cluster.restart(0, *self.flags, "--autopilot=true", tls=False)
        self.browser.await_text("#collections tr", r"files [^|]* [\d.]+ K?i?B")
        self.client = self.new_client(self.cluster.endpoint(0))
        for number in range(20):
            self.client.ok("ObjectService/Put", collection="files", name=b"%d" % number,
                           data=os.urandom(100_000))
        self.browser.await_text("#collections tr", r"files [^|]* [\d.]+ MiB")

    def test_a_missing_majority_and_the_call_that_it_holds_up_are_explained(self):
        self.start(3)
        self.client.ok("KvService/Set", key=b"stuck", value=b"1")
        self.visit("data")
        self.await_found("stuck")
        for node in (1, 2):
            os.kill(self.cluster.pid(node), signal.SIGSTOP)
        self.client.call("KvService/Set", seconds=2, key=b"stuck", value=b"2",
                         headers=[("rasputin-tag", "billing"), ("traceparent", TRACE)])
        self.browser.find("#find").click()
        self.await_found(r"(?i)no majority.* \d and \d")
        self.browser.run("location.hash = 'calls?range=2'")
        self.browser.await_text("#range", r"(?i)no majority.* \d and \d")
        self.browser.find("#close").click()
        self.browser.await_text(
            "#slowest tr", rf"KvService/Set [^|]* (routing|replication) [^|]* stuck default, "
                           rf"range 2 billing {TRACE}")
        self.shoot("slow-calls")

    def test_a_hot_key_and_its_client_are_named_only_to_who_may_know(self):
        self.cluster = self.found_single(tls=True)
        self.cluster.add_user("shop", grant("read", "default"))
        self.cluster.add_user("watcher", grant("inspect"))
        client = self.new_client(self.cluster.endpoint(0), self.cluster.user_folder("shop"))
        client.headers = [("rasputin-tag", "checkout")]
        self.enterContext(Load(client)).set(("", [b"<b>bestseller"], 400), ("forbidden", [b"k"], 4))

        self.browser.open(self.start_console("--certs-dir", self.cluster.root))
        self.browser.await_text("#hottest", r"\d+% of the requests to range 2.* <b>bestseller")
        self.browser.await_text("#hot", "No split and no further machine can help. Cache it")
        self.browser.await_text("#clients tr", r"checkout as shop [^|]* store 1 [1-9]")
        self.browser.await_text("#clients .bad", r"\d")
        self.shoot("hot-key")
        self.browser.find("#hottest button").click()
        self.browser.await_text("#range", r"Hot keys <b>bestseller has \d+%")
        self.browser.await_text("#range", "Store 1 leads as the only voter, in term")

        watcher = self.start_console("--certs-dir", self.cluster.user_folder("watcher"))
        for url, words, secrets in ((watcher, "a key that you may not read", "bestseller"),
                                    (self.cluster.page(0, ""), "a hidden key",
                                     "bestseller|checkout|shop")):
            self.browser.open(url)
            self.browser.await_text("#hot", words)
            self.assertNotRegex(self.browser.run("return document.body.textContent"), secrets)


if __name__ == "__main__":
    network.main()
