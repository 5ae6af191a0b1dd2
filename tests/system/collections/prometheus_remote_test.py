#!/usr/bin/python3
"""Tests pairs of Prometheus servers, long reads, remote write 2.0 and native histograms."""

import itertools
import math
import pathlib
import random
import re
import struct
import time

import yaml

from tests.harness import network
from tests.harness.callers import PROTOS, request_of
from tests.harness.waiting import until
from tests.system.collections.prometheus_case import (
    HOUR, READ, UNROLLED, WRITE, PrometheusCase, series_of, yesterday)
from tests.system.collections.prometheus_server import (
    Target, post, post_write, read_frames, varint)

STALE = struct.unpack("<d", struct.pack("<Q", 0x7ff0000000000002))[0]
V2 = "application/x-protobuf;proto=io.prometheus.write.v2.Request"
WRITES, READS, READS_TOO = range(3)  # These are the blocks of settings in the manual.


def query_of(pattern, start, end):
    return dict(start_timestamp_ms=1000 * start, end_timestamp_ms=1000 * end,
                matchers=[dict(type="RE", name=b"__name__", value=pattern.encode())])


def ask_for_chunks(url, *queries):
    return post(url, request_of(READ, queries=queries, accepted_response_types=[
        "STREAMED_XOR_CHUNKS", "SAMPLES"]).SerializeToString())


def samples_in(frame):
    return sum(int.from_bytes(one.data[:2], "big") for one in frame.chunked_series[0].chunks)


def native(at, counts, **fields):
    """Returns a histogram whose buckets end at 2, 4 and so on, unless the fields say otherwise."""
    if isinstance(counts[0], float):
        fields.update(count_float=sum(counts), zero_count_float=0, positive_counts=counts)
    else:
        fields.update(count_int=sum(counts), zero_count_int=0,
                      positive_deltas=[b - a for a, b in itertools.pairwise([0, *counts])])
    return dict(dict(timestamp=1000 * at, sum=3.0 * sum(counts),
                     positive_spans=[dict(offset=1, length=len(counts))]), **fields)


class ManualCase(PrometheusCase):
    def settings_of_the_manual(self, *blocks, site="berlin", replica="a"):
        manual = pathlib.Path("docs/guide/prometheus.md").read_text("utf-8")
        texts = re.findall(r"(?ms)^```yaml\n(.*?)^```$", manual)
        text = "".join(texts[block] for block in blocks).replace("berlin", site)
        text = re.sub(r"(replica(: |=))a\b", rf"\g<1>{replica}", text)
        return yaml.safe_load(text.replace("127.0.0.1:8880", self.cluster.endpoint(0)))


class RulesTest(ManualCase):
    def start_site(self, site, targets, *blocks):
        rules = [dict(record="targets:up", expr="sum(up)"),
                 *(dict(alert=f"Other{i}", expr=f'up{{job="other{i}"}} == 0') for i in range(9)),
                 dict(alert="Down", expr="up == 0")]
        file = pathlib.Path(self.cluster.folder, site + ".yaml")
        file.write_text(yaml.safe_dump(dict(groups=[dict(name="all", interval="1s", rules=rules)])),
                        "utf-8")
        scrapes = [dict(job_name=f"shop{i}", scrape_interval="250ms",
                        static_configs=[dict(targets=[f"{network.LOOPBACK}:{one.server_port}"])])
                   for i, one in enumerate(targets)]
        return self.start(scrape_configs=scrapes, rule_files=[str(file)],
                          **self.settings_of_the_manual(*blocks, site=site))

    def test_rules_count_their_own_site_and_alerts_fire_in_an_outage(self):
        self.name = "web"
        self.cluster.rasputin("collection", "create", "web", "--type", "timeseries")
        reader = self.start(**self.settings_of_the_manual(READS))
        lasting = self.enterContext(Target(life=1000))
        with Target(life=1000) as ending:
            berlin = self.start_site("berlin", [ending], WRITES)
            self.start_site("paris", [lasting, lasting], WRITES)
            # This one has the settings of version 0.4.0.
            rome = self.start_site("rome", [ending], WRITES, READS_TOO)

            def recorded():
                query = 'max_over_time(targets:up{prometheus!="rome"}[1h]) and targets:up offset 6s'
                return {one["metric"]["prometheus"]: one["value"][1]
                        for one in reader.ask("query", query=query)["result"]}
            until(lambda: len(recorded()) == 2, berlin.log)
            self.assertEqual(recorded(), dict(berlin="1", paris="2"))
            self.cluster.kill(1)
            self.cluster.kill(2)
        for server in (berlin, rome):
            until(lambda one=server: one.ask("alerts")["alerts"], server.log)


class RemoteTest(ManualCase):
    def write(self, series, *more_urls):
        for url in (self.url(0, "write"), *more_urls):
            post_write(url, request_of(WRITE, timeseries=series).SerializeToString())

    def test_a_server_whose_writes_lag_does_not_get_the_samples_of_its_partner(self):
        self.create(UNROLLED)
        now = int(time.time())
        self.write([series_of("up", dict(copy=copy), [(now - ago, 1) for ago in agos])
                    for copy, agos in (("a", range(300, 100, -10)), ("b", range(297, 0, -10)))])
        for parameters, wanted in (("&external_labels=copy=a", 20), ("", 30)):
            reader = self.start(remote_read=[dict(
                url=self.url(1, "read") + "&replica_label=copy" + parameters, read_recent=True)])
            (found,) = reader.ask("query", query="count_over_time(up[10m])", time=now)["result"]
            self.assertAlmostEqual(int(found["value"][1]), wanted, delta=1)

    def test_with_the_settings_of_the_manual_a_pair_counts_once_also_while_one_is_down(self):
        self.name = "web"
        self.cluster.rasputin("collection", "create", "web", "--type", "timeseries")
        target = self.enterContext(Target(life=1000))
        scrapes = [dict(job_name="shop", scrape_interval="250ms", static_configs=[dict(
            targets=[f"{network.LOOPBACK}:{target.server_port}"])])]
        pair = [self.start(scrape_configs=scrapes,
                           **self.settings_of_the_manual(WRITES, READS_TOO, replica=replica))
                for replica in "ab"]
        third = self.start(**self.settings_of_the_manual(READS))

        def await_scrapes(count):
            ticks = target.ticks + count
            until(lambda: target.ticks >= ticks, pair[0].log)

        until(lambda: all(one.ask("query", query="up")["result"] for one in pair), pair[0].log)
        start = time.time()
        await_scrapes(8)
        with pair[0].paused():
            down = time.time()
            await_scrapes(16)
            back = time.time()
        await_scrapes(8)
        end = time.time()
        self.write([series_of("other", dict(prometheus="paris"), [(end - 1, 1)])])
        self.cluster.call("TimeseriesService/Record", collection="web", cells=[
            dict(metric="recorded", time_ms=int(1000 * end) - 1000, values=[1])])
        newer = f'timestamp(up{{prometheus_replica!=""}}) > {end}'
        until(lambda: len(third.ask("query", query=newer)
                          ["result"]) == 2, pair[0].log)

        def scrapes_in(reader, first, last, selector="up"):
            query = f"sum(count_over_time({selector}[{int(1000 * (last - first))}ms]))"
            return float(reader.ask("query", query=query, time=last)["result"][0]["value"][1])

        for reader in (*pair, third):
            (counts,) = reader.graph("count(up)", start, end, 0.25).values()
            self.assertEqual(set(counts.values()), {1})
            for span in ((start, end), (down, back), (down + 1, back - 1)):
                # On a busy machine, either server misses some scrapes that the other one makes.
                of_one = scrapes_in(third, *span, 'up{prometheus_replica="b"}')
                self.assertAlmostEqual(scrapes_in(reader, *span), of_one, delta=max(5, of_one / 6))
            self.assertEqual(len(reader.ask("query", query='other{prometheus="paris"} or recorded',
                                            time=end)["result"]), 2)
        # The released settings show that the test can fail.
        (twice,) = self.start_reader().ask("query", query="count(up)", time=end)["result"]
        self.assertEqual(twice["value"][1], "2")

    def test_chunks_have_the_bytes_that_prometheus_gives_them(self):
        self.create(UNROLLED)
        own = self.start("--web.enable-remote-write-receiver", "--enable-feature=native-histograms")
        # The samples stay within a quarter of an hour, because Prometheus cuts at even hours.
        start, rng = (int(time.time()) // 900 - 1) * 900, random.Random(1)
        gaps = itertools.cycle((1, 1, 1.001, 9.193, 1, 66.537, 1, 600, 0.001, *[0.5] * 50))
        times = list(itertools.accumulate(itertools.islice(gaps, 25), initial=start))
        odd = (0.0, 1.0, math.inf, STALE, -1e-300, 5e-324, -5e-324, 7.0)
        wide = dict(schema=8, zero_threshold=0.001, negative_spans=[dict(offset=-300, length=0)])
        self.write([
            series_of("noise", {}, [(at, rng.random()) for at in times]),
            series_of("odd", dict(Z="1"), [(at, rng.choice(odd)) for at in times]),
            series_of("steps", dict(a="1"), [(at, i // 3) for i, at in enumerate(times)]),
            dict(series_of("ints", {}, []), histograms=[
                native(start, [4, 1, 33, 0, 2 ** 20, 2 ** 60], **wide)]),
            dict(series_of("floats", {}, []), histograms=[
                native(start, [0.5, 2.0], **wide)])], own.url + "/api/v1/write")
        queries = [query_of(pattern, start, start + 1800) for pattern in (".+", "none", "odd")]
        answers = []
        for url in (self.url(1, "read"), own.url + "/api/v1/read"):
            with ask_for_chunks(url, *queries) as response:
                frames = list(read_frames(response, check=True))
            for chunk in (one for frame in frames for one in frame.chunked_series[0].chunks):
                chunk.data = chunk.data.rstrip(b"\0")  # Prometheus may add a byte without bits.
            answers.append((response.headers["Content-Type"], frames))
        self.assertEqual(*answers)
        self.assertEqual([frame.query_index for frame in frames], [0] * 5 + [2])

    def test_only_the_samples_of_the_steps_give_the_same_graphs(self):
        self.create(UNROLLED)
        start, rng, series = yesterday(), random.Random(2), []
        for index in range(4):
            at, value, samples = start, 0, []
            while at < start + 6 * HOUR:
                at += 15 + index * rng.random()
                at += (rng.random() < 0.005 * index) * rng.randrange(900)
                value = (value + rng.randrange(50)) * (rng.random() > 0.003 * index)
                is_odd = rng.random() < 0.002 * index
                samples.append((at, rng.choice((STALE, math.nan)) if is_odd else value))
            series.append(series_of("x", dict(i=str(index)), samples))
        self.write(series)
        whole = self.start_reader()
        steps = self.start(remote_read=[dict(url=self.url(1, "read") + "&steps_only=true",
                                             read_recent=True)])
        functions = ("rate", "increase", "delta", "irate", "max_over_time", "min_over_time",
                     "avg_over_time", "last_over_time", "resets")
        for query, span in itertools.product(
                ["x", "x - x offset 7m", "timestamp(x)", "max_over_time(rate(x[1m])[1h:10m])",
                 *(f"{name}(x[{length}])" for name in functions for length in ("2m", "20m"))],
                ((start, start + 6 * HOUR, 900), (start + 77.7, start + 5 * HOUR, 431))):
            self.compare(query, steps.graph(query, *span), whole.graph(query, *span), 0)
        hints = dict(start_ms=1000 * start, end_ms=1000 * (start + 6 * HOUR), step_ms=900_000,
                     range_ms=900_000, func="rate")
        (read,) = self.send(READ, options=dict(steps_only=True), queries=[
            dict(query_of("x", start, start + 6 * HOUR), hints=hints)])
        self.assertLess(len(read.results[0].timeseries[0].samples), 100)

    def write_v2(self, **histograms):
        symbols = [b"", b"__name__", *(name.encode() for name in histograms)]
        request = PROTOS.message("prometheus.WriteRequestV2")(symbols=symbols, timeseries=[
            dict(labels_refs=[1, 2 + index], histograms=list(points))
            for index, points in enumerate(histograms.values())])
        with post(self.url(0, "write"), request.SerializeToString(), V2) as response:
            return response.status, *(response.headers[f"X-Prometheus-Remote-Write-{kind}-Written"]
                                      for kind in ("Samples", "Histograms", "Exemplars"))

    def read_natives(self, name, start, end):
        (read,) = self.send(READ, queries=[dict(query_of(name, start, end),
                                                hints=dict(range_ms=300_000))])
        return read.results[0].timeseries[0]

    def test_native_histograms_come_back_and_count_once_also_after_a_roll_up(self):
        self.create(UNROLLED)
        start, end = yesterday(), yesterday() + 3 * HOUR
        ages = [(start + 60 * minute, minute % 100 + 1) for minute in range(180)]
        sent = dict(
            ints=[native(at, [age, 9 * age]) for at, age in ages],
            floats=[native(at, [age / 2, 4.5 * age]) for at, age in ages],
            gauge=[native(at, [age % 7, 1], reset_hint="GAUGE") for at, age in ages],
            custom=[native(at, [age, 9 * age], schema=-53, custom_values=[1, 2, 4])
                    for at, age in ages])
        for part, count in ((slice(-1, None), 4), (slice(None, None, -2), 360), (slice(None), 720)):
            self.assertEqual(self.write_v2(**{name: points[part] for name, points in sent.items()}),
                             (204, "0", str(count), "0"))
        self.assertEqual(self.write_v2(ints=[dict(timestamp=1000 * end - 1, sum=STALE),
                                             native(end, [1], schema=9)]), (400, "0", "1", "0"))

        def assert_all_come_back():
            for name, points in sent.items():
                self.assertEqual(list(self.read_natives(name, start, end).histograms),
                                 [PROTOS.message("prometheus.Histogram")(**one) for one in points])
        assert_all_come_back()
        (stale,) = self.read_natives("ints", start, end).samples
        self.assertEqual(struct.pack("d", stale.value), struct.pack("d", STALE))
        self.roll_up("10s:1h:1,5m:2h:2,1h:0:4", 2)
        for name in ("ints", "custom"):
            (page,) = self.cluster.call("TimeseriesService/Query", collection=self.name,
                                        metric=name, from_ms=1000 * start, quantiles=[0.5])
            self.assertEqual(page.points[0].histogram.count, 1790)
            self.assertTrue(2 < page.points[0].quantiles[0] <= 4, page)
        assert_all_come_back()
        self.cluster.rasputin("metrics", "delete", "floats", "--collection", self.name, "--yes")
        self.assertEqual(self.write_v2(floats=sent["floats"]), (204, "0", "180", "0"))
        assert_all_come_back()

    def test_a_refusal_that_can_pass_is_503_and_a_final_one_counts_exactly(self):
        self.name, now = self._testMethodName, int(time.time())
        self.assertEqual(self.write_v2(rtt=[native(now, [1])])[0], 503)
        self.create("10s:1h:1")
        request = PROTOS.message("prometheus.WriteRequestV2")(
            symbols=[b"", b"__name__", b"rtt", b"up"], timeseries=[
                dict(labels_refs=[1, 2], histograms=[native(now - ago, [1]) for ago in (9000, 0)]),
                dict(labels_refs=[1, 3], samples=[dict(timestamp=1000 * now - ago, value=1)
                                                  for ago in (9_000_002, 9_000_001, 2, 1, 0)])])
        with post(self.url(0, "write"), request.SerializeToString(), V2) as response:
            self.assertEqual([response.status, *(
                response.headers[f"X-Prometheus-Remote-Write-{kind}-Written"]
                for kind in ("Samples", "Histograms"))], [400, "3", "1"])

    def test_a_deletion_counts_a_series_that_is_only_in_the_journal(self):
        self.create(UNROLLED)
        for at in range(yesterday(), yesterday() + 9, 3):
            for later in range(3):
                self.write([series_of("again", {}, [(at + later, 1)])])
            self.assertIn(b"deleted 1 series", self.cluster.rasputin(
                "metrics", "delete", "again", "--collection", self.name, "--yes"))
            (read,) = self.send(READ, queries=[query_of("again", at - 9, at + 9)])
            self.assertFalse(read.results[0].timeseries)

    def test_a_value_goes_before_the_stale_marker_of_a_twin(self):
        self.create(UNROLLED)
        start = yesterday()
        # A series' first sample goes to its cell, and the others go to the journal.
        for at, values in enumerate([(STALE, 1), (STALE, 2), (3, STALE)], start):
            for value in values:
                self.write([series_of("twin", {}, [(at, value)])])
        self.assertEqual([one.value for one in self.read_natives("twin", start, start + 9).samples],
                         [1, 2, 3])


class LongReadTest(PrometheusCase):
    """A remote read may hold 32 MiB here."""

    FLAGS = ("--memory-bytes=1073741824",)

    def fill(self, count, days, value_at):
        """Writes equal series with a sample every 15 seconds. Returns their span."""
        self.create("1h:0:1")
        start = yesterday() - 24 * HOUR * days
        for day in range(start, yesterday(), 24 * HOUR):
            samples = PROTOS.message("prometheus.TimeSeries")(samples=[
                dict(timestamp=1000 * at, value=value_at(at - start))
                for at in range(day, day + 24 * HOUR, 15)]).SerializeToString()
            for first in range(0, count, 16):
                series = [PROTOS.message("prometheus.TimeSeries")(**series_of(
                    "x", dict(i=f"{i:03}"), [])).SerializeToString() + samples
                    for i in range(first, first + 16)]
                post_write(self.url(0, "write"),
                           b"".join(b"\x0a" + varint(len(one)) + one for one in series))
        return start, yesterday()

    def test_six_days_of_256_series_give_a_graph(self):
        start, end = self.fill(256, 6, float)
        for option in ("", "&steps_only=true"):
            reader = self.start(remote_read=[dict(url=self.url(1, "read") + option,
                                                  read_recent=True, remote_timeout="2m")])
            times = range(start + HOUR, end, HOUR)
            self.compare("sum(rate(x[1h]))" + option,
                         reader.graph("sum(rate(x[1h]))", times[0], times[-1], HOUR),
                         {(): dict.fromkeys(times, 256)}, 1e-9)

    def test_a_year_comes_whole_as_a_stream_and_gives_a_graph_by_its_steps(self):
        start, end = self.fill(16, 365, float)
        with ask_for_chunks(self.url(1, "read"), query_of("x", start, end)) as response:
            self.assertEqual([samples_in(frame) for frame in read_frames(response)],
                             [365 * 5760] * 16)
        reader = self.start(remote_read=[dict(url=self.url(1, "read") + "&steps_only=true",
                                              read_recent=True, remote_timeout="2m")])
        times = range(start + 12 * HOUR, end, 12 * HOUR)
        query = "sum(rate(x[12h]))"
        self.compare(query, reader.graph(query, times[0], times[-1], times.step),
                     {(): dict.fromkeys(times, 16)}, 1e-9)

    def test_a_stream_is_larger_than_its_memory_and_waits_for_its_client(self):
        rng = random.Random(3)
        start, end = self.fill(256, 6, lambda _: rng.random())

        def cells_read():
            return self.cluster.metric(1, "rasputin_timeseries_cells_queried_total")

        with ask_for_chunks(self.url(1, "read"), query_of("x", start, end)) as response:
            frames = read_frames(response)
            first = next(frames)
            time.sleep(2)  # Nothing tells that the node has come to rest.
            while_waiting = cells_read()
            seen = [(frame.chunked_series[0].labels[1].value, frame.ByteSize(), samples_in(frame))
                    for frame in itertools.chain([first], frames)]
        self.assertEqual([(label, count) for label, _, count in seen],
                         [(b"%03d" % i, 6 * 5760) for i in range(256)])
        self.assertGreater(sum(size for _, size, _ in seen), 48 << 20)
        until(lambda: cells_read() > while_waiting, "the cells that waited for the client")


if __name__ == "__main__":
    network.main()
