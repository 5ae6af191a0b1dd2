"""Floods every list of every call, which it finds in the descriptors [T-114]."""

import glob
import http.client
import json
import pathlib
import struct
import subprocess
import time

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf.descriptor import FieldDescriptor as Field

from tests.harness import network, remote_write
from tests.harness.remote_write import varint
from tests.harness.waiting import PATIENCE_SECONDS, until
from tests.system.backup.harness import Cluster, Test

ENTRIES_MAX = 1 << 18
LARGER_LIMITS = {"TxnRequest": 600_000, "ExportMetricsServiceRequest": 1 << 20,
                 "WriteRequest": 1 << 20}
NUMBERS_PER_ENTRY = 16
MESSAGE_BYTES = 19 << 20
ETCD_MESSAGE_BYTES = 2_000_000
GROWTH_BYTES_MAX = 192 << 20
UNKNOWN_FIELD = b"\xfa\x7f\x00"
UNKNOWN_GROUP = b"\xfb\x7f\xfc\x7f"
REFUSALS = ("the lists of the request have over", "too many operations", "request is too large")
# The client port reads no request of these.
UNREAD = ("rasputin.peer.", "rasputin.inspection.", "Cluster.MemberAdd", "Cluster.MemberRemove",
          "Cluster.MemberUpdate", "Cluster.MemberPromote", "Maintenance.Downgrade")


def field(number, payload):
    return varint(number << 3 | 2) + varint(len(payload)) + payload


def nest(path, payload):
    for outer in reversed(path):
        payload = field(outer.number, payload)
    return payload


def read_methods(folder):
    sources = [*glob.glob("api/rasputin/**/*.proto", recursive=True),
               *glob.glob("third_party/grpc/**/*.proto", recursive=True),
               *(path for name in ("etcd", "otlp", "prometheus")
                 for path in glob.glob(f"third_party/{name}/*.proto"))]
    subprocess.run(["protoc", "-Iapi", "-Ithird_party", "--include_imports",
                    f"-o{folder}/protos", *sources], check=True)
    pool = descriptor_pool.DescriptorPool()
    files = descriptor_pb2.FileDescriptorSet.FromString((folder / "protos").read_bytes()).file
    for file in files:
        pool.Add(file)
    return [method for file in files
            for service in pool.FindFileByName(file.name).services_by_name.values()
            for method in service.methods
            if not any(name in method.full_name for name in UNREAD)]


def lists_of(message, path=()):
    """Yields the fields that lead to each repeated field, and to each message with None."""
    yield path, None
    for one in message.fields:
        if one.label == Field.LABEL_REPEATED:
            yield path, one
        # The headers of a record are only bytes to a node.
        if one.message_type and one not in path and one.message_type.name != "Record":
            yield from lists_of(one.message_type, (*path, one))


def flood(path, repeated, entries, bytes_max):
    """Returns a request with so many of the smallest entries, or with as many as fit."""
    if repeated is None:
        return nest(path, UNKNOWN_FIELD * min(entries, bytes_max // len(UNKNOWN_FIELD)))
    if repeated.type in (Field.TYPE_MESSAGE, Field.TYPE_STRING, Field.TYPE_BYTES):
        entry = field(repeated.number, b"")
        return nest(path, entry * min(entries, bytes_max // len(entry)))
    return nest(path, field(repeated.number, bytes(min(entries * NUMBERS_PER_ENTRY, bytes_max))))


def is_of_etcd(method):
    return method.containing_service.file.name.startswith("etcd/")


class EntriesTest(Test):
    def setUp(self):
        super().setUp()
        self.etcd_port, = network.free_ports(1)
        self.cluster = Cluster(self, flags=[f"--etcd-ports={self.etcd_port}", "--tls=off"])
        for name, kind in (("keyspace", "etcd"), ("metrics", "timeseries"), ("log", "log")):
            self.cluster.run("collection", "create", name, "--type=" + kind)
        until(lambda: network.listens(self.etcd_port))
        self.channels = [
            self.enterContext(grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]))
            for address in (self.cluster.endpoints[0], f"{network.LOOPBACK}:{self.etcd_port}")]
        self.methods = {method.full_name: method for method in read_methods(self.folder)}

    def send(self, method, *requests, seconds=PATIENCE_SECONDS):
        """Returns the code and the text with which the call ends, or OK after a response."""
        stub = self.channels[is_of_etcd(method)].stream_stream(
            f"/{method.containing_service.full_name}/{method.name}")
        call = stub(iter(requests), timeout=seconds)
        try:
            for _ in requests:
                next(call, None)
            return "OK", ""
        except grpc.RpcError as error:
            return error.code().name, error.details()
        finally:
            call.cancel()

    def expect_refusal(self, method, *requests):
        code, text = self.send(method, *requests)
        self.assertEqual(code, "INVALID_ARGUMENT", text)
        self.assertTrue(any(refusal in text for refusal in REFUSALS), text)

    def within_memory(self, act):
        nodes = self.cluster.nodes
        pathlib.Path(f"/proc/{nodes.pid(0)}/clear_refs").write_text("5")  # Resets VmHWM.
        before = nodes.memory_bytes(0)
        result = act()
        self.assertLess(nodes.memory_bytes(0, "VmHWM") - before, GROWTH_BYTES_MAX)
        return result

    def each_list(self):
        for method in self.methods.values():
            limit = LARGER_LIMITS.get(method.input_type.name, ENTRIES_MAX)
            size = ETCD_MESSAGE_BYTES if is_of_etcd(method) else MESSAGE_BYTES
            for path, repeated in lists_of(method.input_type):
                name = ".".join(one.name if one else "?" for one in (method, *path, repeated))
                yield name, method, path, repeated, limit, size

    def test_every_list_of_every_call_is_refused_beyond_the_limit(self):
        refused = set()
        for name, method, path, repeated, limit, size in self.each_list():
            # Numbers are cheap, so only a list of over 16 MiB has too many for some calls.
            has_numbers = repeated and repeated.type not in (
                Field.TYPE_MESSAGE, Field.TYPE_STRING, Field.TYPE_BYTES)
            if (has_numbers and (is_of_etcd(method) or limit > ENTRIES_MAX)) or (
                    path and not repeated):
                continue
            with self.subTest(name):
                self.expect_refusal(method, flood(path, repeated, limit + 1, size))
                refused.add(name)
        self.assertLessEqual({"Batch.operations", "Txn.success", "Write.timeseries.labels",
                              "CheckStop.store_ids", "Watch.?", "Pipeline.operations"}, refused)

    def test_no_list_takes_much_memory_whatever_its_length(self):
        for name, method, path, repeated, limit, size in self.each_list():
            for entries in (limit - 100, size):
                with self.subTest(name, entries=entries):
                    request = flood(path, repeated, entries, size)
                    # These two rightly stay silent after a request without a key.
                    waits = is_of_etcd(method) and method.name in ("Watch", "Observe")
                    code, text = self.within_memory(lambda: self.send(
                        method, request, seconds=2 if waits else PATIENCE_SECONDS))
                    self.assertTrue(code != "UNAVAILABLE" and (
                        waits or code != "DEADLINE_EXCEEDED"), text)

    def test_a_full_message_of_gets_takes_little_memory(self):
        gets = field(4, field(1, field(2, b"key"))) * 2_300_000
        batch = self.methods["rasputin.kv.v1.KvService.Batch"]
        self.within_memory(lambda: self.expect_refusal(batch, gets))

    def test_entries_are_also_counted_where_they_hide(self):
        create = self.methods["rasputin.admin.v1.CollectionService.CreateCollection"]
        options = create.input_type.fields_by_name["options"]
        too_many = UNKNOWN_FIELD * (ENTRIES_MAX + 1)
        for request in (UNKNOWN_GROUP + too_many, nest([options], too_many),
                        nest([options], UNKNOWN_FIELD * 1000) * 300,
                        nest([options], b"") * (ENTRIES_MAX + 2)):
            self.expect_refusal(create, request)
        for name, first in (("etcdserverpb.Lease.LeaseKeepAlive", b"\x08\x01"),
                            ("etcdserverpb.Watch.Watch", field(1, field(1, b"key"))),
                            ("rasputin.kv.v1.KvService.Pipeline",
                             field(1, field(2, field(2, b"key"))))):
            with self.subTest(name):
                self.expect_refusal(self.methods[name], first, too_many)

    def post(self, port, path, body, headers):
        connection = http.client.HTTPConnection(network.LOOPBACK, port, timeout=PATIENCE_SECONDS)
        self.addCleanup(connection.close)
        connection.request("POST", path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")

    def test_the_gateways_refuse_too(self):
        as_json = {"Content-Type": "application/json"}
        symbols = field(4, b"") * 9_000_000
        packed = varint(len(symbols)) + struct.pack("<BI", 63 << 2, len(symbols) - 1) + symbols
        own_port = self.cluster.nodes.client_ports[0]
        for port, path, body, headers in (
                (own_port, "/api/v1/write", packed, remote_write.HEADERS),
                (own_port, "/v1/metrics", field(1, b"") * 8_000_000,
                 {"Content-Type": "application/x-protobuf"}),
                (own_port, "/v1/metrics", '{"resourceMetrics":[%s{}]}' % ("{}," * 1_100_000),
                 as_json),
                (self.etcd_port, "/v3/kv/txn", json.dumps(dict(success=[{}] * 600_001)), as_json)):
            with self.subTest(path):
                status, text = self.within_memory(lambda: self.post(port, path, body, headers))
                self.assertEqual(status, 400, text)
                self.assertTrue(any(refusal in text for refusal in REFUSALS), text)

    def test_the_largest_documented_requests_are_served(self):
        def expect_served(name, request):
            self.assertEqual(self.send(self.methods[name], request), ("OK", ""))

        commit = "rasputin.txn.v1.TxnService.Commit"
        append = self.methods[commit].input_type.fields_by_name["appends"]
        records = append.message_type.fields_by_name["records"]
        headers = field(records.message_type.fields_by_name["headers"].number, b"") * 8
        expect_served(commit, nest([append], field(1, b"log") + field(2, b"stream") + nest(
            [records], headers)) * 65_536)
        expect_served("rasputin.log.v1.LogService.Append", field(1, b"log") + field(2, b"stream")
                      + nest([records], headers * 60) * 1024)
        labels = {f"l{number}": "v" for number in range(63)}
        self.cluster.call("TimeseriesService/Record", collection="metrics", cells=[
            dict(metric="m", labels=dict(labels, last=str(number)), values=[1] * 100)
            for number in range(1024)])
        sample = field(2, b"\x10" + varint(int(time.time() * 1000)))
        series = field(1, field(1, field(1, b"__name__") + field(2, b"up")) + sample)
        expect_served("prometheus.RemoteStorage.Write", series + field(3, b"\x08\x01") * 1_200_000)


if __name__ == "__main__":
    network.main()
