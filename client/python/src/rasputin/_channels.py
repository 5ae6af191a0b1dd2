"""Opens gRPC channels in the same way for the blocking client and for that of asyncio."""

from typing import Any

import grpc

from rasputin._credentials import Credentials
from rasputin._endpoints import Address

_OPTIONS = (
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
    ("grpc.service_config_disable_resolution", 1),
    # A new channel must not inherit the connection or the backoff of a failed one.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
)
# A handshake may wait so long in a node's line, and would lose its place if it began anew.
_CONNECT_MS = 10_000
# A client's sole address may be a balancer's. Only a new connection leads past a frozen node there.
_CONNECT_SOLE_MS = 5000


def metadata(credentials: Credentials, cluster: int | str) -> tuple[tuple[str, str], ...] | None:
    """Returns the headers of each call. A node of another cluster refuses it [L-18]."""
    headers = credentials.metadata or ()
    if credentials.tag:
        headers += (("rasputin-tag", credentials.tag),)
    if cluster:
        headers += (("rasputin-cluster", str(cluster)),)
    return headers or None


def open_channel(
    module: Any, address: Address, credentials: Credentials, sole: bool = False, **more: Any
) -> Any:
    """Returns a channel of `grpc` or `grpc.aio`, which connects at its first call."""
    # Without a scheme, gRPC would take a host named "unix" for one.
    target = f"dns:///{address.target}"
    # Despite its name, this is the time for making a connection.
    limit = ("grpc.min_reconnect_backoff_ms", _CONNECT_SOLE_MS if sole else _CONNECT_MS)
    # gRPC checks the node's certificate against the authority.
    authority = [("grpc.default_authority", address.endpoint)] if address.ip else []
    options = [*_OPTIONS, limit, *authority]
    if not credentials.authority:
        return module.insecure_channel(target, options, **more)
    tls = grpc.ssl_channel_credentials(
        credentials.authority, credentials.key or None, credentials.certificate or None
    )
    return module.secure_channel(target, tls, options, **more)
