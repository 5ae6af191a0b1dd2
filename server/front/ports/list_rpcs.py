#!/usr/bin/python3
"""Writes the header that lists all RPCs of a FileDescriptorSet.

Usage: list_rpcs.py DESCRIPTOR_SET... > rpc.h

protoc has parsed the protos, so their layout and comments cannot hide an RPC.
"""

import subprocess
import sys
from pathlib import Path

HEADER = """// Lists all RPCs of the client port. server/front/ports/list_rpcs.py wrote it.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_RPC_H_
#define RASPUTIN_SERVER_FRONT_PORTS_RPC_H_

namespace rasputin::server {

enum class Rpc {
%s  kPeerJoin,  // The front end also serves this call of the port for nodes. It stays the last.
};
inline constexpr int kRpcCount = static_cast<int>(Rpc::kPeerJoin) + 1;

// The paths of the client port. The index is the value of Rpc.
inline constexpr const char* kRpcPaths[] = {
%s};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_RPC_H_"""


def read_paths(descriptor_set: bytes) -> list[str]:
    """Returns "/package.Service/Method" for each RPC."""
    text = subprocess.run(
        ["protoc", "--decode=google.protobuf.FileDescriptorSet",
         "google/protobuf/descriptor.proto"],
        input=descriptor_set, stdout=subprocess.PIPE, check=True).stdout.decode()
    paths = []
    package = service = previous = ""
    for line in text.splitlines():
        value = line.partition(": ")[2].strip('"')
        if line.startswith("  package: "):
            package = value
        elif previous == "  service {":
            service = value
        elif previous == "    method {":
            paths.append(f"/{package}.{service}/{value}")
        previous = line
    return paths


def enumerator(path: str) -> str:
    """Turns "/rasputin.kv.v1.KvService/Get" into "kKvGet". Any version but v1 is appended.

    etcd's packages have no version, and its methods have unique names, as in "kEtcdRange".
    """
    _, full_service, method = path.split("/")
    if full_service.startswith(("etcdserverpb.", "v3lockpb.", "v3electionpb.")):
        return f"kEtcd{method}"
    version, service = full_service.split(".")[-2:]
    service = service.removesuffix("Service")
    suffix = "" if version == "v1" else version.capitalize()
    return f"k{service}{method.removeprefix(service)}{suffix}"


def main() -> None:
    paths = sorted(set(read_paths(b"".join(Path(name).read_bytes() for name in sys.argv[1:]))))
    print(HEADER % ("".join(f"  {enumerator(path)},\n" for path in paths),
                    "".join(f'    "{path}",\n' for path in paths)))


if __name__ == "__main__":
    main()
