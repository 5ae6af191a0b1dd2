#!/usr/bin/python3
"""Sends OTLP and Prometheus's requests over HTTP to the client port, without TLS and with it."""

import base64
import gzip
import http.client
import itertools
import json
import ssl
import subprocess
import time

from tests.harness.callers import PATIENCE_SECONDS, request_of
from tests.harness.waiting import until
from tests.system.security.cluster import SecurityCase, grant, main

EXPORT = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
PROTOBUF = {"Content-Type": "application/x-protobuf"}
JSON = {"Content-Type": "application/json; charset=utf-8"}
GZIP = {"Content-Encoding": "gzip"}
SNAPPY = {**PROTOBUF, "Content-Encoding": "snappy"}


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def snappy(plain):
    """Returns a block of one literal."""
    return varint(len(plain)) + bytes([63 << 2]) + (len(plain) - 1).to_bytes(4, "little") + plain


def export(metric):
    point = dict(time_unix_nano=time.time_ns(), as_int=7)
    return request_of(EXPORT, resource_metrics=[dict(scope_metrics=[dict(metrics=[
        dict(name=metric, gauge=dict(data_points=[point]))])])]).SerializeToString()


def export_as_json(metric, *times):
    points = [{"timeUnixNano": str(one), "asInt": "7"} for one in times or [time.time_ns()]]
    return json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": [
        {"name": metric, "gauge": {"dataPoints": points}}]}]}]}).encode()


def remote_write(metric):
    return snappy(request_of("prometheus.RemoteStorage/Write", timeseries=[dict(
        labels=[dict(name=b"__name__", value=metric.encode())],
        samples=[dict(value=7, timestamp=time.time_ns() // 10**6)])]).SerializeToString())


def remote_read(metric):
    return snappy(request_of("prometheus.RemoteStorage/Read", queries=[dict(
        end_timestamp_ms=time.time_ns() // 10**6 + 60_000,
        matchers=[dict(name=b"__name__", value=metric.encode())])]).SerializeToString())


class MetricsHttpTest(SecurityCase):
    def begin(self, tls, flags=()):
        self.cluster = self.new_cluster(1)
        self.cluster.found(*flags, tls=tls)
        self.root = self.cluster.caller() if tls else self.cluster.connect(self.cluster.endpoint(0))
        for name in ("metrics", "web"):
            self.cluster.rasputin("collection", "create", name, "--type", "timeseries",
                                  folder=None if tls else "")
        self.link = self.connect(self.cluster.public if tls else None)

    def connect(self, folder):
        if folder is None:
            link = http.client.HTTPConnection(self.cluster.endpoint(0), timeout=PATIENCE_SECONDS)
        else:
            context = ssl.create_default_context(cafile=folder / "ca.crt")
            context.set_alpn_protocols(["http/1.1"])
            if (folder / "tls.crt").exists():
                context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
            link = http.client.HTTPSConnection(self.cluster.endpoint(0), context=context,
                                               timeout=PATIENCE_SECONDS)
        self.addCleanup(link.close)
        return link

    def post(self, target, body, headers):
        self.link.request("POST", target, body, headers)
        response = self.link.getresponse()
        return response.status, response.read()

    def refused(self, status, words, *request):
        answer = self.post(*request)
        self.show(request[0], answer)
        self.assertEqual(answer[0], status)
        self.assertIn(words.encode(), answer[1])

    def count(self, metric, collection="metrics"):
        page = self.root.ok("TimeseriesService/Query", collection=collection, metric=metric)
        return sum(point.histogram.count for point in page.points)

    def test_each_form_arrives_over_one_connection(self):
        self.begin(tls=False)
        self.link.connect()
        first = self.link.sock
        self.assertEqual(self.post("/v1/metrics", export("a"), PROTOBUF), (200, b""))
        self.assertEqual(self.post("/v1/metrics", iter([gzip.compress(export("b"))]),
                                   PROTOBUF | GZIP), (200, b""))
        self.assertEqual(self.post("/v1/metrics", gzip.compress(export_as_json("c")), JSON | GZIP),
                         (200, b"{}"))
        self.assertEqual(self.post("/api/v1/write", remote_write("d"), SNAPPY), (204, b""))
        status, body = self.post("/api/v1/read", remote_read("d"), SNAPPY)
        self.assertTrue(status == 200 and b"__name__" in body, body)
        self.assertEqual([self.count(metric) for metric in "abcd"], [1] * 4)
        self.post("/api/v1/write?collection=web", remote_write("e"), SNAPPY)
        self.post("/v1/metrics", export("f"), PROTOBUF | {"Rasputin-Collection": "web"})
        self.assertEqual([self.count(metric, "web") for metric in "aef"], [0, 1, 1])
        status, body = self.post("/v1/metrics", export_as_json("g", time.time_ns(), 2**62), JSON)
        self.assertEqual((status, json.loads(body)["partialSuccess"]["rejectedDataPoints"]),
                         (200, "1"))
        self.assertIs(self.link.sock, first)

    def test_a_refusal_says_what_to_do_and_reaches_the_doctor(self):
        self.begin(tls=False)
        self.refused(403, "web pages", "/v1/metrics", export("a"), PROTOBUF | {"Origin": "null"})
        self.refused(404, "OTEL_TRACES_EXPORTER", "/v1/traces", bytes(1 << 20), PROTOBUF)
        self.refused(503, "absent", "/v1/metrics?collection=absent", export("a"), PROTOBUF)
        self.refused(404, "gRPC over HTTP/2", "/rasputin.kv.v1.KvService/Get", bytes(5),
                     {"Content-Type": "application/grpc"})
        lost = ((404, "the path of OTLP", "/", export("a"), PROTOBUF),
                (415, "Content-Type", "/v1/metrics", export("a"), {}),
                (400, "no valid JSON", "/v1/metrics", export_as_json("a")[:-1], JSON),
                (400, "Content-Encoding", "/v1/metrics", export("a"), PROTOBUF | GZIP),
                (400, "snappy", "/api/v1/write", varint(2**32 - 1), SNAPPY),
                (413, "larger than max", "/v1/metrics", bytes(21 << 20), PROTOBUF),
                (413, "larger than max", "/v1/metrics", gzip.compress(bytes(21 << 20)),
                 JSON | GZIP))
        for case in lost:
            self.refused(*case)
        self.assertEqual(self.count("a"), 0)

        def doctor():
            return self.cluster.rasputin("doctor", folder="", code=None)
        until(lambda: "larger than max" in doctor(), doctor)
        self.show("doctor", doctor())
        self.assertIn("127.0.0.1", doctor())
        self.assertEqual(self.post("/v1/metrics", export("a"), PROTOBUF), (200, b""))

    def test_an_unknown_token_keeps_its_backlog_until_the_rights_are_restored(self):
        self.begin(tls=True)
        operator = self.cluster.add_user("operator", grant("admin"))
        unknown = operator[:4] + "0" * 16 + operator[20:]

        def expect(status):
            self.refused(status, "token", "/api/v1/write", remote_write("a"),
                         SNAPPY | {"Authorization": "Bearer " + unknown})

        expect(503)
        self.root.ok("AuthService/PutRole", role=dict(name="rasputin-restore-unfinished"))
        self.cluster.add_user("writer", grant("write", "web"))
        expect(503)
        self.root.ok("AuthService/DeleteRole", name="rasputin-restore-unfinished", wait=True)
        expect(401)

    def test_a_full_port_has_exporters_try_again_but_not_for_what_is_too_large(self):
        self.begin(tls=False, flags=["--message-bytes-max=8MiB", "--client-memory-bytes=16MiB"])

        def send(metric, size):
            padding = dict(key="process.command_line", value=dict(string_value="x" * 2**17))
            gauge = dict(data_points=[dict(time_unix_nano=began, as_int=7)])
            padded = [dict(resource=dict(attributes=[padding]))] * (size >> 17)
            return self.root.begin(EXPORT, resource_metrics=[*padded, dict(
                scope_metrics=[dict(metrics=[dict(name=metric, gauge=gauge)])])])

        def burst():
            """Repeats what was refused as OTLP says, and returns whether the port was full."""
            names = [f"m{next(numbers)}" for _ in range(8)]
            left, was_full = names, False
            while left:
                calls = {name: send(name, 7 << 20) for name in left}
                codes = {name: call.code().name for name, call in calls.items()}
                self.assertLessEqual(set(codes.values()), {"OK", "UNAVAILABLE", "CANCELLED"})
                was_full |= any("buffers" in (call.details() or "") for call in calls.values())
                left = [name for name in left if codes[name] != "OK"]
            self.assertEqual([self.count(name) for name in names], [1] * len(names))
            return was_full
        began, numbers = time.time_ns(), itertools.count()
        until(burst, "a burst that fills the port")
        self.assertEqual(send("large", 9 << 20).code().name, "RESOURCE_EXHAUSTED")

    def test_rights_are_those_of_grpc(self):
        self.begin(tls=True)
        writer = self.cluster.add_user("writer", grant("write", "web"))
        reader = self.cluster.add_user("reader", grant("read", "web"))
        basic = {"Authorization": "Basic " + base64.b64encode(f"any:{reader}".encode()).decode()}
        bearer = {"Authorization": "Bearer " + writer}
        write, read = "/api/v1/write?collection=web", "/api/v1/read?collection=web"
        self.refused(401, "token", write, remote_write("a"), SNAPPY)
        self.refused(401, "token", "/", export("a"), PROTOBUF)
        self.refused(403, "reader", write, remote_write("a"), SNAPPY | basic)
        self.refused(403, "writer", "/v1/metrics", export("a"), PROTOBUF | bearer)
        self.refused(403, "reader", "/api/v1/read", remote_read("a"), SNAPPY | basic)
        self.assertEqual((self.count("a"), self.count("a", "web")), (0, 0))
        self.assertEqual(self.post(write, remote_write("a"), SNAPPY | bearer)[0], 204)
        self.assertEqual(self.post(read, remote_read("a"), SNAPPY | basic)[0], 200)
        self.link = self.connect(self.cluster.root)
        self.assertEqual(self.post("/v1/metrics", export("b"), PROTOBUF), (200, b""))
        self.link = self.connect(None)
        self.refused(400, "use https://", "/v1/metrics", export("c"), PROTOBUF)
        said = subprocess.run(
            ["curl", "--silent", "--noproxy", "*", "--http2", "--cacert",
             self.cluster.public / "ca.crt", "--user", f"writer:{writer}", "--json", "@-",
             "--write-out", " %{http_version} %{http_code}",
             f"https://{self.cluster.endpoint(0)}/v1/metrics?collection=web"],
            input=export_as_json("d"), capture_output=True, check=True).stdout
        self.assertEqual((said, self.count("d", "web")), (b"{} 2 200", 1))


if __name__ == "__main__":
    main()
