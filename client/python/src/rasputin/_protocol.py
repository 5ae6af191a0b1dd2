"""The messages and methods of the API, made from the descriptor file `api.binpb`.

Generated code would tie the library to few versions of protobuf. The pool is private, so a program
can load its own stubs of the same protos.
"""

from importlib import resources
from typing import Any, NamedTuple

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

Message = Any


def _load() -> Any:
    pool = descriptor_pool.DescriptorPool()
    content = resources.files("rasputin").joinpath("api.binpb").read_bytes()
    for file in descriptor_pb2.FileDescriptorSet.FromString(content).file:
        pool.AddSerializedFile(file.SerializeToString())
    return pool


_POOL = _load()
_factory: Any = message_factory
# GetMessageClass came with protobuf 4.22, and GetPrototype went with 6.30.
_class_of = (
    getattr(_factory, "GetMessageClass", None) or _factory.MessageFactory(_POOL).GetPrototype
)


class Method(NamedTuple):
    """A call of the API, with the classes of its messages."""

    path: str
    request: Any
    response: Any


def _method(package: str, service: str, name: str) -> Method:
    full_name = f"rasputin.{package}.v1.{service}Service"
    method = _POOL.FindServiceByName(full_name).methods_by_name[name]
    return Method(
        f"/{full_name}/{name}", _class_of(method.input_type), _class_of(method.output_type)
    )


def _enum(name: str, prefix: str) -> dict[int, str]:
    values = _POOL.FindEnumTypeByName(name).values
    return {value.number: value.name.removeprefix(prefix) for value in values if value.number}


Status = _class_of(_POOL.FindMessageTypeByName("google.rpc.Status"))
ErrorDetail = _class_of(_POOL.FindMessageTypeByName("rasputin.v1.ErrorDetail"))
LogRecord = _class_of(_POOL.FindMessageTypeByName("rasputin.log.v1.Record"))
REFUSAL_REASONS = _enum("rasputin.timeseries.v1.RefusalReason", "REFUSAL_REASON_")
COLLECTION_TYPE_NAMES = _enum("rasputin.type.v1.CollectionType", "COLLECTION_TYPE_")
COLLECTION_TYPES = {"kv": 1, "log": 3, "object": 4, "timeseries": 5, "etcd": 6}
CONSISTENCY_READ_INDEX = 2
DURABILITY_QUORUM = 1
DURABILITY_ASYNC = 2
HEALTH_CHECK_PATH = "/grpc.health.v1.Health/Check"
WHO_AM_I_PATH = "/rasputin.auth.v1.AuthService/WhoAmI"

GET = _method("kv", "Kv", "Get")
SET = _method("kv", "Kv", "Set")
CAS = _method("kv", "Kv", "Cas")
DELETE = _method("kv", "Kv", "Delete")
SCAN = _method("kv", "Kv", "Scan")
DELETE_INTERVAL = _method("kv", "Kv", "DeleteInterval")
BATCH = _method("kv", "Kv", "Batch")
PIPELINE = _method("kv", "Kv", "Pipeline")

COMMIT = _method("txn", "Txn", "Commit")
AWAIT_TURN = _method("txn", "Txn", "AwaitTurn")
SNAPSHOT = _method("txn", "Txn", "Snapshot")
SUBSCRIBE = _method("change", "Change", "Subscribe")
WATCH = _method("change", "Change", "Watch")
ACKNOWLEDGE = _method("change", "Change", "Acknowledge")
SUBSCRIBER_CREATE = _method("change", "Change", "CreateSubscriber")
SUBSCRIBER_LIST = _method("change", "Change", "ListSubscribers")
SUBSCRIBER_REMOVE = _method("change", "Change", "RemoveSubscriber")

LEASE_GRANT = _method("lease", "Lease", "Grant")
LEASE_KEEP_ALIVE = _method("lease", "Lease", "KeepAlive")
LEASE_REVOKE = _method("lease", "Lease", "Revoke")
LEASE_GET = _method("lease", "Lease", "Get")
LEASE_LIST = _method("lease", "Lease", "List")
LOCK_ACQUIRE = _method("lock", "Lock", "Acquire")

LOOKUP_RANGE = _method("admin", "Directory", "LookupRange")
COLLECTION_CREATE = _method("admin", "Collection", "CreateCollection")
COLLECTION_GET = _method("admin", "Collection", "GetCollection")
COLLECTION_LIST = _method("admin", "Collection", "ListCollections")
COLLECTION_UPDATE = _method("admin", "Collection", "UpdateCollection")
COLLECTION_DROP = _method("admin", "Collection", "DropCollection")

LOG_APPEND = _method("log", "Log", "Append")
LOG_PRODUCE = _method("log", "Log", "Produce")
LOG_POLL = _method("log", "Log", "Poll")
LOG_READ = _method("log", "Log", "Read")
LOG_TRIM = _method("log", "Log", "Trim")
LOG_DESCRIBE = _method("log", "Log", "Describe")
LOG_LIST = _method("log", "Log", "List")
LOG_SET_POSITION = _method("log", "Log", "SetPosition")
LOG_JOIN = _method("log", "Log", "Join")
LOG_CLAIM = _method("log", "Log", "Claim")
LOG_RELEASE = _method("log", "Log", "Release")

OBJECT_PUT = _method("object", "Object", "Put")
OBJECT_GET = _method("object", "Object", "Get")
OBJECT_STAT = _method("object", "Object", "Stat")
OBJECT_DELETE = _method("object", "Object", "Delete")
OBJECT_LIST = _method("object", "Object", "List")
UPLOAD_BEGIN = _method("object", "Object", "BeginUpload")
UPLOAD_PIECE = _method("object", "Object", "PutPiece")
UPLOAD_PROLONG = _method("object", "Object", "ProlongUpload")
UPLOAD_PUBLISH = _method("object", "Object", "Publish")
UPLOAD_ABORT = _method("object", "Object", "AbortUpload")

TIMESERIES_RECORD = _method("timeseries", "Timeseries", "Record")
TIMESERIES_QUERY = _method("timeseries", "Timeseries", "Query")
TIMESERIES_SCAN = _method("timeseries", "Timeseries", "Scan")
TIMESERIES_DELETE = _method("timeseries", "Timeseries", "DeleteSeries")
TIMESERIES_METRICS = _method("timeseries", "Timeseries", "ListMetrics")
