#!/usr/bin/python3
"""Measures how soon the console is complete with many ranges, and what it costs the nodes.

It starts three nodes, splits ranges, and loads some of them for a while, so that the map has
something to show. Then it opens the page several times with an empty cache. At last it compares
the processor time of the idle nodes with and without an open page, in turns.
"""

import argparse
import concurrent.futures
import contextlib
import pathlib
import statistics
import time

from tests.harness import network
from tests.system.console.browser import Browser
from tests.system.console.stage import Client, Load
from tests.system.security.cluster import Cluster

# The page is complete when the frame that holds all its parts has been drawn.
WATCHER = """
new MutationObserver((_, observer) => {
  const has = (selector) => document.querySelector(selector);
  if (has('#summary:is(.good, .warn, .bad)') && has('#plot') && has('#stores tbody tr') &&
      has('#collection option + option')) {
    observer.disconnect();
    requestAnimationFrame(() => window.completeMs = performance.now());
  }
}).observe(document, {subtree: true, childList: true, attributes: true});
"""


def key_of(number):
    return b"key-%07d" % number


def make_ranges(client, ranges):
    """Gives each store a third. Then all parts are halved at once, until each is one range."""
    bounds = [ranges * third // 3 for third in range(4)]
    for store in (3, 2):
        client.ok("ClusterService/TransferLease", target_store_id=store,
                  range_id=client.split(key_of(bounds[store - 1])))
    first = client.ok("DirectoryService/LookupRange").route.range.range_id
    client.ok("ClusterService/TransferLease", target_store_id=1, range_id=first)
    parts = list(zip(bounds, bounds[1:]))
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        while parts := [(first, end) for first, end in parts if end - first > 1]:
            middles = [(first + end) // 2 for first, end in parts]
            list(pool.map(client.split, map(key_of, middles)))
            parts = [half for (first, end), middle in zip(parts, middles)
                     for half in ((first, middle), (middle, end))]


def processor_seconds(pid):
    return sum(int((thread / "schedstat").read_text().split()[0])
               for thread in pathlib.Path(f"/proc/{pid}/task").iterdir()) / 1e9


def percent_of_a_core(cluster, seconds):
    """Returns the share of each node in the next seconds."""
    pids = [cluster.pid(node) for node in cluster.seeds]
    before, start = [processor_seconds(pid) for pid in pids], time.monotonic()
    time.sleep(seconds)
    return [100 * (processor_seconds(pid) - used) / (time.monotonic() - start)
            for pid, used in zip(pids, before)]


def time_until_complete(browser, url):
    browser.driver.get("about:blank")
    browser.driver.execute_cdp_cmd("Network.clearBrowserCache", {})
    time.sleep(6)  # The node keeps its answers for a while.
    browser.open(url)
    return browser.wait(lambda: browser.run("return window.completeMs"), "the complete page")


def measure(cluster, browser, options):
    url = cluster.page(0, "")
    browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", dict(source=WATCHER))
    times = [round(time_until_complete(browser, url)) for _ in range(options.openings)]
    print("headline:", browser.text("#headline"))
    print(f"page complete after (ms): median {statistics.median(times):.0f} of {times}", flush=True)
    if options.screenshot:
        browser.screenshot(options.screenshot)
    shares = {"about:blank": [], url: []}
    for _ in range(options.turns):
        for address, found in shares.items():
            browser.open(address)
            time.sleep(6)  # The first answers are not part of the steady cost.
            found.append(percent_of_a_core(cluster, options.seconds))
    print("% of a core      without a page   with a page   difference")
    for node in cluster.seeds:
        closed, opened = (statistics.mean(one[node] for one in found) for found in shares.values())
        name = "another node" if node else "the node asked"
        print(f"{name:16} {closed:14.2f} {opened:13.2f} {opened - closed:12.2f}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ranges", type=int, default=10_000, help="at least 3")
    parser.add_argument("--load-seconds", type=float, default=60)
    parser.add_argument("--openings", type=int, default=5)
    parser.add_argument("--turns", type=int, default=2)
    parser.add_argument("--seconds", type=float, default=40, help="of each half of a turn")
    parser.add_argument("--screenshot", help="saves the page in this file")
    options = parser.parse_args()
    network.enter_own_network()
    with contextlib.closing(Cluster(3)) as cluster, Browser() as browser:
        cluster.found("--log-segment-bytes=16777216", "--log-reserve-bytes=67108864", tls=False)
        with contextlib.closing(Client(cluster.endpoint(0))) as client:
            print(f"making {options.ranges} ranges", flush=True)
            make_ranges(client, options.ranges)
            busy = [key_of(options.ranges * index // 200) for index in range(200)]
            with Load(client) as load:
                load.set(("", busy, 800), ("", busy[70:71], 2000))
                time.sleep(options.load_seconds)
        measure(cluster, browser, options)


if __name__ == "__main__":
    main()
