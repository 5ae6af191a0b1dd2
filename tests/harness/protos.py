"""Makes messages and stubs from a descriptor set, as a generator would. Threads may share them."""

from typing import Any, Callable, Dict, List, Tuple

# Debian's packages; another Python of the user need not have them.
import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory


class Protos:
    """Messages and services of one version."""

    def __init__(self, path: str):
        files = descriptor_pb2.FileDescriptorSet()
        with open(path, "rb") as content:
            files.ParseFromString(content.read())
        self._pool = descriptor_pool.DescriptorPool()
        for file in files.file:
            self._pool.Add(file)
        self._factory = message_factory.MessageFactory(self._pool)
        self._services = {file.package + "." + service.name: service
                          for file in files.file for service in file.service}

    def message(self, name: str) -> Any:
        """The class of a message, by its full name."""
        return self._factory.GetPrototype(self._pool.FindMessageTypeByName(name))

    def services(self) -> List[str]:
        """Full names of all services."""
        return list(self._services)

    def methods(self, service: str, channel: grpc.Channel) -> Dict[str, Tuple[Callable, Any]]:
        """Per method what calls it, and the class of its request."""
        calls = {}
        for method in self._services[service].method:
            request = self.message(method.input_type.lstrip("."))
            answer = self.message(method.output_type.lstrip("."))
            shape = {(False, False): channel.unary_unary, (False, True): channel.unary_stream,
                     (True, False): channel.stream_unary,
                     (True, True): channel.stream_stream}[
                         (method.client_streaming, method.server_streaming)]
            calls[method.name] = (shape("/%s/%s" % (service, method.name),
                                        request_serializer=request.SerializeToString,
                                        response_deserializer=answer.FromString), request)
        return calls
