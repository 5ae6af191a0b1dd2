#!/usr/bin/python3
"""The pages of calls and of data: what they show, that it stays text, and who may see it.

Screenshots go to the folder that TEST_UNDECLARED_OUTPUTS_DIR names.
"""

import concurrent.futures
import http.server
import re
import threading
import urllib.error
import urllib.request

from tests.harness import network
from tests.harness.callers import PATIENCE_SECONDS
from tests.system.console.secret import CONSOLE_SECRET, FRAGMENT, WITH_SECRET
from tests.system.console.stage import Load, PageCase
from tests.system.security.cluster import grant

MARKUP = "<img src=x onerror=window.ran=1><script>window.ran=1</script>"
SHOWN = re.escape(MARKUP)
SECRET = "swordfish"
PAIRS = {
    MARKUP.encode(): MARKUP.encode(),
    b"binary\xff": b"\x00\x1b[2J\xfe" + "\u202e".encode(),
    b"huge": b"W" * 1_000_000,
    b"secret": SECRET.encode(),
    **{b"user/%02d" % number: b'{\n  "visits": %d\n}' % number for number in range(30)},
}
ALL_KEYS = "console/data?view=keys"


def status_of(url, **headers):
    """Returns the status of a request that is like those of the page, apart from the headers."""
    request = urllib.request.Request(url, headers={**WITH_SECRET, **headers})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=PATIENCE_SECONDS) as answer:
            return answer.status
    except urllib.error.HTTPError as refusal:
        return refusal.code


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>Another origin</title><body>")


class Pages(PageCase):
    def start(self, tls):
        self.cluster = self.found_single(tls)
        client = self.new_client(self.cluster.endpoint(0), self.cluster.root if tls else None)
        for key, value in PAIRS.items():
            client.ok("KvService/Set", key=key, value=value)
        return client

    def open_data(self, url):
        self.browser.open(url)
        self.browser.find("nav a[href='#data']").click()

    def fill_other_kinds(self, client):
        markup = MARKUP.encode()
        for name, kind in (("events", "LOG"), ("files", "OBJECT"), ("usage", "TIMESERIES"),
                           ("registry", "ETCD")):
            client.ok("CollectionService/CreateCollection", name=name,
                      type=f"COLLECTION_TYPE_{kind}")
        client.ok("LogService/Append", collection="events", stream=markup, records=[
            dict(key=b"k%d" % number, value=markup) for number in range(30)])
        client.ok("ObjectService/Put", collection="files", name=b"page.html", data=markup,
                  options=dict(attributes=dict(content_type="text/html")))
        client.ok("TimeseriesService/Record", collection="usage", cells=[
            dict(metric="bytes", labels={"path": MARKUP}, values=[3, 4])])
        client.ok("KeyspaceService/Load", collection="registry", begin=True, keys=[
            dict(key=key, value=markup, create_revision=2, mod_revision=2, version=1)
            for key in (b"/nodes/a", b"/pods/a", b"/roles/a")])

    def test_collections_beyond_the_first_page_are_listed_and_can_be_browsed(self):
        def create(name):
            client.ok("CollectionService/CreateCollection", name=name, type="COLLECTION_TYPE_KV")

        client = self.start(tls=False)
        names = [f"tenant-{number}" for number in range(1020)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(create, names))
        create("last")
        client.ok("KvService/Set", collection="last", key=b"far", value=b"away")
        listed = self.cluster.cli("collection", "ls").stdout.decode()
        self.assertCountEqual(re.findall(r"tenant-\d+", listed), names)
        for url in (self.cluster.page(0, FRAGMENT), self.start_console()):
            self.open_data(url)
            self.search("last", "", "far away")

    def browse_keys(self):
        self.search("default", "", rf"{SHOWN} {SHOWN} .*binary\\xff \\x00\\x1b\[2J\\xfe\\u{{202e}}")
        self.shoot("data-keys")
        self.press("open 2", "W{16384} This is the first 16 KiB")
        self.shoot("data-huge-value")
        self.search("default", r"binary\xff", "binary.* Page 1, 1 row$")
        self.search("default", "user/", "user/00 .* user/24 .* Page 1, 25 rows")
        self.press("next", "Time user/25 .* Page 2, 5 rows")
        self.press("previous", "Time user/00 ")

    def browse_other_kinds(self):
        self.search("events", "<img", f"^Stream {SHOWN}")
        self.press("open 0", "offsets 0 to 29")
        self.press("open 0", f"Time 29 k29 {SHOWN}")
        self.press("oldest", f"Time 0 k0 .* 24 k24 {SHOWN}")
        self.press("next", "Time 25 k25 .* 5 rows")
        self.shoot("data-records")
        self.press("open 1", f"Offset 26 Name k26 .* {SHOWN}$")
        self.search("files", "page", "page.html .*text/html")
        self.press("open 0", f"{SHOWN}$")
        self.shoot("data-object")
        self.search("usage", "by", "bytes 1 series, 1 value of path")
        self.press("open 0", f"bytes{{path={SHOWN}}} .* count 2, sum 7")
        self.shoot("data-series")
        self.search("registry", "/pods", f"Details /pods/a {SHOWN} .* 1 row$")

    def test_all_kinds_of_data_stay_text(self):
        self.fill_other_kinds(self.start(tls=False))
        for url in (self.start_console(), self.cluster.page(0, FRAGMENT)):
            self.open_data(url)
            self.browse_keys()
            self.browse_other_kinds()
            self.assertEqual(self.browser.complaints(), [])

    def test_the_secret_opens_the_data_and_is_in_no_address(self):
        self.start(tls=False)
        self.open_data(self.cluster.page(0, "#secret=" + "0" * 32))
        self.await_found("This address shows no data")
        self.browser.await_text("#notices", r"no valid secret.*run\.sh.*--dev.*rasputin console")
        self.browser.find("nav a[href='#calls']").click()
        self.browser.await_text(".chart h3", "Calls a second")

        # The right address is pasted into the same tab, which loads no new page.
        self.browser.driver.get(self.cluster.page(0, FRAGMENT))
        self.browser.await_text("#collections", "default")
        self.assertEqual(self.browser.driver.current_url, self.cluster.page(0, "#calls"))
        self.browser.wait(lambda: "secret" not in self.browser.text("#notices"), "no notice")
        self.browser.find("nav a[href='#data']").click()
        self.search("default", "secret", SECRET)
        self.browser.driver.refresh()
        self.search("default", "secret", SECRET)
        self.assertEqual(self.browser.driver.current_url,
                         self.cluster.page(0, "#data?collection=default&prefix=secret"))
        self.assertNotIn(CONSOLE_SECRET, " ".join(self.browser.requests()))
        self.assertNotIn(CONSOLE_SECRET, self.cluster.said(0))

    def test_the_charts_show_calls_and_their_errors(self):
        client = self.start(tls=False)
        self.enterContext(Load(client)).set(("", [b"secret"], 100), ("missing", [b"k"], 4))
        self.browser.open(self.cluster.page(0, "#calls"))
        some = r"latest [\d.]*[1-9]"
        self.browser.await_text(
            ".chart h3", rf"Calls a second {some}.* Errors a second {some}.*p50\) {some}.*"
                         rf"p99\) {some}")
        self.browser.await_text("#slowest", "A call is slow after 500 ms")
        self.shoot("calls")
        self.assertEqual(self.browser.complaints(), [])

    def test_a_page_of_another_origin_gets_nothing(self):
        self.start(tls=False)
        other = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage))
        threading.Thread(target=other.serve_forever).start()
        self.addCleanup(other.shutdown)
        origin = f"http://127.0.0.1:{other.server_port}"
        for url in (self.cluster.page(0, ""), self.start_console()):
            self.assertEqual(status_of(url + ALL_KEYS), 200)
            for header, value in (("Origin", origin), ("Sec-Fetch-Site", "same-site")):
                self.assertEqual(status_of(url + ALL_KEYS, **{header: value}), 403, header)
            self.browser.open(origin)
            read = self.browser.driver.execute_async_script("""
                const [url, headers, done] = arguments;
                Promise.allSettled([{}, {mode: 'no-cors'}, {headers}]
                    .map((options) => fetch(url, options).then((answer) => answer.text())))
                    .then((all) => done(all.map((one) => one.value ?? '')));
                """, url + ALL_KEYS, WITH_SECRET)
            self.assertEqual(read, ["", "", ""])
            self.browser.driver.execute_async_script("""
                const frame = document.body.appendChild(document.createElement('iframe'));
                frame.onload = () => arguments[1]();
                frame.src = arguments[0];""", url + "#data")
            self.browser.driver.switch_to.frame(0)
            self.assertEqual(self.browser.texts("#found"), [])
            self.browser.driver.switch_to.default_content()

    def test_with_tls_a_caller_reads_with_his_own_rights(self):
        self.start(tls=True)
        self.assertEqual(status_of(self.cluster.page(0, ALL_KEYS)), 403)
        self.browser.open(self.cluster.page(0, "#data"))
        self.await_found("This address shows no data")
        self.shoot("data-hidden")

        self.cluster.add_user("watcher", grant("inspect"))
        url = self.start_console("--certs-dir", self.cluster.user_folder("watcher"))
        self.assertIn(status_of(url + ALL_KEYS), (403, 404))
        self.browser.open(url + "#data")
        self.await_found("You may read no collection")

        self.cluster.add_user("reader", grant("inspect"),
                              grant("read", "default", b"user/", b"user0"))
        url = self.start_console("--certs-dir", self.cluster.user_folder("reader"))
        self.browser.open(url + "#data")
        self.search("default", "user/", "user/00 ")
        self.search("default", "secret", "^Nothing is shown")
        self.assertNotIn(SECRET, self.browser.text("body"))
        self.shoot("data-refused")


if __name__ == "__main__":
    network.main()
