"""Tells a call that has failed, as calls may under faults, from an answer that is wrong."""


class Failed(Exception):
    """A call was refused or got no answer. If it was a write, its outcome is unknown."""


class Wrong(Exception):
    """The product has broken a promise."""


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Wrong(otherwise)
