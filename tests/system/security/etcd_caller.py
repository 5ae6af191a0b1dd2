"""Makes the calls of etcd's API at the port of a keyspace."""

import queue
import subprocess

import grpc

from tests.harness.callers import PATIENCE_SECONDS, Answer
from tests.harness.protos import Protos


def read_etcd_protos(folder):
    """Compiles the protos into `folder`."""
    descriptors = folder / "etcd.set"
    subprocess.run(["protoc", "-Ithird_party", "--include_imports", f"-o{descriptors}",
                    "third_party/etcd/rpc.proto"], check=True)
    return Protos(descriptors)


class Etcd:
    """One connection of the stock gRPC client. It uses TLS if it has a folder."""

    def __init__(self, protos, endpoint, folder=None, **metadata):
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
        if folder is None:
            self.channel = grpc.insecure_channel(endpoint, options)
        else:
            files = [folder / name for name in ("ca.crt", "tls.key", "tls.crt")]
            self.channel = grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(
                *(file.read_bytes() for file in files if file.exists())), options)
        self._protos = protos
        self._options = dict(timeout=PATIENCE_SECONDS, metadata=list(metadata.items()))

    def show_token(self, token):
        self._options["metadata"] = [("token", token)]

    def _method(self, rpc):
        service, method = rpc.split("/")
        return self._protos.methods("etcdserverpb." + service, self.channel)[method]

    def call(self, rpc, **fields):
        stub, request = self._method(rpc)
        try:
            return Answer("OK", [stub(request(**fields), **self._options)])
        except grpc.RpcError as error:
            return Answer(error.code().name, [], error.details())

    def ok(self, rpc, **fields):
        """Returns the response of a call that must succeed."""
        answer = self.call(rpc, **fields)
        assert answer.code == "OK", f"{rpc}: {answer}"
        return answer.responses[0]

    def begin_watch(self, key):
        """Returns a stream that asks for a watch, and that the client leaves open."""
        stub, request = self._method("Watch/Watch")
        requests = queue.SimpleQueue()
        requests.put(request(create_request=dict(key=key)))
        stream = stub(iter(requests.get, None), **self._options)
        stream.add_callback(lambda: requests.put(None))
        return stream

    def watch(self, key):
        """Returns such a stream once its watch has been created."""
        stream = self.begin_watch(key)
        first = next(stream)
        assert first.created and not first.canceled, first
        return stream
