#!/usr/bin/python3
"""Asks the HTTP port of real nodes, and `rasputin console`, what a browser would ask.

It checks who sees keys, and that open pages never keep a probe from its answer.
"""

import base64
import collections
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading
import urllib.parse
from typing import NamedTuple

from tests.harness import network
from tests.harness.callers import PATIENCE_SECONDS
from tests.harness.programs import RASPUTIN, TODAY
from tests.harness.waiting import until
from tests.system.console.secret import CONSOLE_SECRET, WITH_SECRET, secret_flag
from tests.system.security.cluster import SecurityCase, grant, main

COLLECTION = "zebrafinch"
ETCD_TYPE = 6
USER = "narwhalkeeper"
LABEL = "pangolinrack"
KEYS = (b"quokka-in-the-open", b"wombat-\xff\xfe</script>", b"yak" * 2700)
AGENT = "grpc-python"
POLLED = ("console/problems", "console/overview", "console/heat", "console/collections")
VIEWS = ("keys", "keyspace", "streams", "partitions", "records", "objects", "object", "metrics",
         "cells")
PAGES = 50
SILENT = b'"reachable":false'


class Page(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        assert self.status == 200, self
        return json.loads(self.body)


def get(url, **headers):
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=PATIENCE_SECONDS)
    try:
        connection.request("GET", url.split(parts.netloc, 1)[1], headers=headers)
        answer = connection.getresponse()
        return Page(answer.status, answer.headers, answer.read())
    finally:
        connection.close()


def spellings(secret):
    """Returns how the first bytes of a secret look in plain, in hex, and anywhere in base64."""
    start = secret[:12]
    forms = [start[:7], start.hex().encode(), start.hex().upper().encode()]
    return forms + [base64.b64encode(start[skip:skip + 6]) for skip in range(3)]


def found_in(bodies, secrets):
    return {secret for secret in secrets
            if any(form in body for form in spellings(secret) for body in bodies)}


class PortCase(SecurityCase):
    def fill(self, caller):
        """Splits a collection at the keys and loads them. Returns the paths that may show them."""
        caller.ok("CollectionService/CreateCollection", name=COLLECTION, type="COLLECTION_TYPE_KV")
        ranges = [caller.ok("ClusterService/SplitRange", collection=COLLECTION,
                            split_key=key).right.range_id for key in KEYS]

        def map_has_all_keys():
            for key in KEYS:
                caller.ok("KvService/Set", collection=COLLECTION, key=key, value=b"v")
            rows = caller.ok("ClusterService/GetHeatMap").rows
            return {row.start_key for row in rows} >= {key[:64] for key in KEYS}
        until(map_has_all_keys, "the keys in the heat map")
        caller.ok("CollectionService/UpdateCollection", name=COLLECTION,
                  options=dict(placement=dict(required_labels={LABEL: LABEL})))
        return [*POLLED, "console/ranges", "console/loads",
                *(f"console/range?range_id={one}" for one in ranges)]

    def assert_shown(self, base, paths, **headers):
        pages = {path: get(base + path, **headers) for path in paths}
        for page in pages.values():
            self.assertEqual((page.status, page.headers["Rasputin-Keys"]), (200, None), page)
        self.assertEqual(found_in([pages["console/heat"].body], KEYS), set(KEYS))
        self.assertEqual(found_in([pages[path].body for path in paths[-3:]], KEYS), set(KEYS))
        self.assertIn(AGENT.encode(), pages["console/overview"].body)
        return pages

    def assert_hidden(self, base, paths, **headers):
        pages = [get(base + path, **headers) for path in paths]
        self.assertEqual({page.status for page in pages}, {200})
        pages += [get(base + path, **headers)
                  for path in ("console/range?range_id=999", "console/heat?collection_id=999")]
        self.assertEqual({page.headers["Rasputin-Keys"] for page in pages}, {"hidden"})
        clients = pages[1].json()["stores"][0]["clients"]
        self.assertEqual({name for client in clients for name in client},
                         {"connections", "open_calls", "calls", "age_seconds", "others",
                          *(f"{name}_per_second"
                            for name in ("operations", "bytes", "errors", "limited"))})
        self.assertGreaterEqual(len(pages[2].json()["rows"]), len(KEYS))
        for view in VIEWS:
            query = f"view={view}&collection={COLLECTION.encode().hex()}"
            pages.append(get(f"{base}console/data?{query}", **headers))
            self.assertEqual(pages[-1].status, 403)
            self.assertIn(b"rasputin console", pages[-1].body)
        others = [get(base + path, **headers) for path in ("", "replicas", "metrics", "readyz")]
        self.assertEqual({page.status for page in others}, {200})
        secrets = [*KEYS, *(text.encode() for text in (COLLECTION, USER, LABEL, AGENT))]
        self.assertEqual(found_in([page.body for page in pages + others], secrets), set())

    def start_console(self, cluster, *flags):
        """Returns the process and the address that it prints."""
        process = subprocess.Popen(
            [RASPUTIN, "console", "--endpoints", cluster.endpoints(), *map(str, flags)],
            stdout=subprocess.PIPE, text=True)
        self.addCleanup(lambda: (process.kill(), process.communicate()))
        return process, process.stdout.readline().strip()


class WithTls(PortCase):
    def test_only_rasputin_console_shows_keys_and_only_to_who_may_inspect(self):
        cluster = self.new_cluster(1)
        cluster.found()
        token = cluster.add_user(USER, grant("write", COLLECTION))
        paths = self.fill(cluster.caller())
        cluster.caller(token=token).ok("KvService/Set", collection=COLLECTION, key=KEYS[0])
        for host in (cluster.host(0), "localhost"):
            self.assert_hidden(cluster.page(0, ""), paths, Host=host)

        refusal = cluster.rasputin("console", folder=cluster.user_folder(USER), code=4)
        self.assertIn("needs the right `inspect`", refusal)
        self.assertNotIn("http://", refusal)

        process, url = self.start_console(cluster, "--certs-dir", cluster.root)
        self.assertRegex(url, r"^http://127\.0\.0\.1:\d+/[0-9a-f]{32}/$")
        pages = self.assert_shown(url, paths)
        self.assertIn(COLLECTION.encode(), pages["console/collections"].body)
        until(lambda: USER.encode() in get(url + "console/overview").body, "the user's name")
        self.check_gate(cluster, url)
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(PATIENCE_SECONDS), 0)
        self.check_inspector(cluster, paths, url)

    def check_gate(self, cluster, url):
        port = urllib.parse.urlsplit(url).port
        self.assertEqual(get(url).body, get(cluster.page(0, "")).body)
        moved = get(url[:-1])
        self.assertEqual((moved.status, urllib.parse.urljoin(url, moved.headers["Location"])),
                         (302, url))
        wrong = url[:-2] + ("1/" if url[-2] == "0" else "0/")
        root = f"http://127.0.0.1:{port}/"
        self.assertEqual(get(wrong).status, 404)
        for base in (wrong, root):
            self.assertEqual({get(base + path, **WITH_SECRET).status for path in POLLED}, {404})
        self.assertEqual(get(root).body, get(url).body)
        self.assertIn("give another --port", cluster.rasputin("console", "--port", port, code=2))
        listening = pathlib.Path("/proc/net/tcp").read_text()
        self.assertIn(f" 0100007F:{port:04X} 00000000:0000 0A ", listening)

    def check_inspector(self, cluster, paths, old_url):
        """A token with only `inspect` shows all bounds, but no names of collections."""
        token_file = cluster.home / "token"
        token_file.touch(0o600)
        token_file.write_text(cluster.add_user("inspector", grant("inspect")))
        port = urllib.parse.urlsplit(old_url).port
        _, url = self.start_console(cluster, "--certs-dir", cluster.public, "--token-file",
                                    token_file, "--port", port)
        self.assertEqual(urllib.parse.urlsplit(url).port, port)
        self.assertEqual(get(old_url).status, 404)
        self.assertEqual(self.assert_shown(url, paths)["console/collections"].json()["collections"],
                         [])
        cluster.rasputin("role", "update", "inspector", "--remove", "inspect", "--wait")
        until(lambda: get(url + "console/heat").status == 403, "the loss of the right")


class WithoutTls(PortCase):
    def test_a_browser_is_served_and_sees_keys_only_with_the_secret(self):
        cluster = self.new_cluster(1)
        cluster.found(secret_flag(cluster.home), tls=False)
        base = cluster.page(0, "")
        paths = self.fill(cluster.connect(cluster.endpoint(0)))
        self.assert_shown(base, paths, **WITH_SECRET)
        self.assert_shown(base, paths, Host="example.org", Cookie="c=" + "x" * 100_000,
                          **WITH_SECRET)
        for host in (cluster.http_address(0), "localhost", "example.org", ""):
            self.assert_hidden(base, paths, Host=host)
        for wrong in ("1", CONSOLE_SECRET[:-1], CONSOLE_SECRET[:-1] + "0"):
            self.assert_hidden(base, paths, **{"Rasputin-Console": wrong})

        self.assertIn(b"<th>leader store", get(base + "replicas").body)
        self.assertIn("error", json.loads(get(base + "console/range?range_id=999").body))
        for path, kind in (("", "text/html"), ("console/app.js", "text/javascript"),
                           ("console/style.css", "text/css"), ("console/heat", "application/json")):
            headers = get(base + path, Origin="http://example.org").headers
            self.assertEqual(headers.get_content_type(), kind)
            self.check_headers(headers)

    def check_headers(self, headers):
        policy = set(headers["Content-Security-Policy"].split("; "))
        self.assertLessEqual({"default-src 'none'", "script-src 'self'", "style-src 'self'",
                              "connect-src 'self'", "base-uri 'none'", "frame-ancestors 'none'",
                              "require-trusted-types-for 'script'"}, policy)
        self.assertEqual([headers[name] for name in (
            "X-Content-Type-Options", "Referrer-Policy", "Cache-Control",
            "Cross-Origin-Resource-Policy", "Access-Control-Allow-Origin")],
            ["nosniff", "no-referrer", "no-store", "same-origin", None])

    def start_dev_node(self, folder, *flags):
        """Returns the address of the console and the secret that the node prints."""
        node = self.enterContext(subprocess.Popen(
            [TODAY.rasputind, "--dev", "--end-with-stdin", "--logfile=log", *flags], cwd=folder,
            env={"TMPDIR": str(folder)}, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True))
        self.addCleanup(node.stdin.close)
        return re.search(r"(http://\S+/)#secret=(\w{32}) ", node.stdout.readline()).groups()

    def test_a_dev_node_prints_a_new_secret_that_each_of_its_stores_demands(self):
        cluster = self.new_cluster(1)
        ports = zip(("peer", "cli", "http"), network.free_port_blocks(3))
        several = ["--stores=2", "--memory-bytes=2GiB",
                   *(f"--{name}-port={port}" for name, port in ports)]
        secrets = set()
        for flags, folders in ((["--free-ports"], [""]), (several, ["", "stores/1/", "stores/2/"])):
            base, secret = self.start_dev_node(cluster.home, *flags)
            secrets.add(secret)
            for url in (f"{base}{folder}console/data?view=keys" for folder in folders):
                until(lambda: get(url, **{"Rasputin-Console": secret}).status == 200, url)
                for headers in ({}, WITH_SECRET):
                    self.assertEqual(get(url, **headers).status, 403)
            self.assertNotIn(secret, (cluster.home / "log").read_text())
        self.assertEqual(len(secrets), 2)

    def test_a_secret_that_is_weak_or_of_no_use_is_refused(self):
        cluster = self.new_cluster(1)
        (cluster.home / "weak").write_text("cafe\n")
        for flags, advice in (
                (["--console-secret-file=weak"], "openssl rand"),
                (["--console-secret-file=missing"], "missing"),
                ([secret_flag(cluster.home), f"--certs-dir={cluster.certs_of(0)}"],
                 "rasputin console")):
            run = subprocess.run([TODAY.rasputind, "--dev", "--end-with-stdin", *flags], input="",
                                 cwd=cluster.home, capture_output=True, text=True, check=False)
            self.assertEqual(run.returncode, 2, run.stderr)
            self.assertIn(advice, run.stderr)

    def test_the_secret_opens_no_keyspace_that_has_passwords(self):
        cluster = self.new_cluster(1)
        port, = network.free_ports(1)
        cluster.found(secret_flag(cluster.home), "--tls=off", "--etcd-keyspace=guarded",
                      f"--etcd-ports={port}", tls=False)

        def call_etcd(path, **fields):
            connection = http.client.HTTPConnection(cluster.host(0), port, timeout=PATIENCE_SECONDS)
            self.addCleanup(connection.close)
            try:
                connection.request("POST", "/v3/" + path, json.dumps(fields))
                return connection.getresponse().status == 200
            except ConnectionError:
                return False
        url = cluster.page(0, "console/data?view=keyspace&collection=" + b"guarded".hex())
        until(lambda: call_etcd("auth/user/add", name="root", password="secret"), "the keyspace")
        self.assertTrue(call_etcd("auth/user/grant", user="root", role="root"))
        self.assertEqual((get(url).status, get(url, **WITH_SECRET).status), (403, 200))

        def find_hot_range():
            for _ in range(20):
                call_etcd("kv/put", key=base64.b64encode(b"hot").decode())
            loads = get(cluster.page(0, "console/loads"), **WITH_SECRET).json()
            return next((one for one in loads.get("ranges", []) if one.get("hot_keys") and
                         one["route"]["range"].get("collection_type") == ETCD_TYPE), None)
        busy = until(find_hot_range, "the hot key")
        own = cluster.page(0, f"console/range?range_id={busy['route']['range']['range_id']}")
        for hot in busy["hot_keys"] + get(own, **WITH_SECRET).json().get("hot_keys", []):
            self.assertEqual((hot["key"], hot["withheld"]), ("", True))
        self.assertTrue(call_etcd("auth/enable"))
        self.assertEqual(get(url, **WITH_SECRET).status, 403)

    def test_probes_are_answered_while_pages_poll_and_nodes_are_stopped(self):
        cluster = self.new_cluster(3)
        cluster.found(tls=False)
        base = cluster.page(2, "")
        until(lambda: len(get(base + "console/overview").json()["stores"]) == 3, "3 stores")
        _, started_before = self.start_console(cluster)
        os.kill(cluster.pid(0), signal.SIGSTOP)
        pollers = Pollers(base)
        self.addCleanup(pollers.stop)
        probes = collections.Counter()

        def each_was_answered_twice():
            probes.update(get(base + path).status for path in ("healthz", "readyz"))
            return pollers.fewest_answers() >= 2
        until(each_was_answered_twice, "two answers for each page")
        self.assertEqual(pollers.stop(), [])
        self.show("statuses of the probes", dict(probes))
        self.assertEqual(set(probes), {200})

        # Without a majority, the console still tells what is wrong.
        os.kill(cluster.pid(1), signal.SIGSTOP)
        _, started_after = self.start_console(cluster, "--timeout", "60s")
        for place in (base, started_before, started_after):
            until(lambda: b"store-silent" in get(place + "console/problems").body, "a problem")
            until(lambda: get(place + "console/overview").body.count(SILENT) == 2,
                  "two stores that do not answer")
        self.assertEqual(get(base + "healthz").status, 200)


class Pollers:
    """Pages that ask for all their paths at once, and hold two spare connections each."""

    def __init__(self, base):
        parts = urllib.parse.urlsplit(base)
        self._spares = [socket.create_connection((parts.hostname, parts.port))
                        for _ in range(2 * PAGES)]
        self._stopped = threading.Event()
        self._faults = []
        self._answers = [0] * (PAGES * len(POLLED))
        self._threads = [threading.Thread(target=self._poll, args=(number, base + path))
                         for number, path in enumerate(POLLED * PAGES)]
        for thread in self._threads:
            thread.start()

    def _poll(self, number, url):
        while not self._stopped.is_set():
            try:
                page = get(url)
                if page.status == 200:
                    self._answers[number] += 1
                elif "error" not in json.loads(page.body):
                    self._faults.append(page)
            except (OSError, ValueError, http.client.HTTPException) as error:
                self._faults.append(error)
            self._stopped.wait(1)

    def fewest_answers(self):
        return min(self._answers)

    def stop(self):
        """Returns all that was neither an answer nor a proper error."""
        self._stopped.set()
        for thread in self._threads:
            thread.join()
        for spare in self._spares:
            spare.close()
        return self._faults


if __name__ == "__main__":
    # A shell that runs this test in the background would have `rasputin console` ignore Ctrl-C.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    main()
