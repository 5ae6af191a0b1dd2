"""Decides how long a node may take to give a connection before it is passed over [L-1].

If all nodes seem silent, the cause is more likely a slow client or network, so the limit grows.
Threads share the count without a lock, because a lost update only delays that.
"""

from rasputin._endpoints import Rotation

CONNECT_SECONDS_MAX = 4.0
_LIMITS = (1.0, 2.0, CONNECT_SECONDS_MAX)


class ConnectLimit:
    """The limit for all links of a client."""

    def __init__(self, rotation: Rotation) -> None:
        self._rotation = rotation
        self._silences = 0

    def has_sole_address(self) -> bool:
        """Tells whether the client has no other address to turn to."""
        return len(self._rotation.addresses) == 1

    def seconds(self) -> float:
        """Returns the time of the next health check."""
        return _LIMITS[min(self._silences // len(self._rotation.addresses), len(_LIMITS) - 1)]

    def note(self, *, silent: bool) -> None:
        """Notes whether a health check has run out of time."""
        self._silences = self._silences + 1 if silent else 0
