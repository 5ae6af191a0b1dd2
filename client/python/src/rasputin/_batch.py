"""Keeps the outcome of each operation of a batch over its attempts [L-6].

This module sends nothing.
"""

from rasputin import _failure, _kv_messages
from rasputin._failure import Failure, Repeat
from rasputin._protocol import Message
from rasputin.errors import Code, RasputinError
from rasputin.results import OperationResult


class BatchOutcomes:
    """The first success or the last failure of each operation."""

    def __init__(self, request: Message) -> None:
        self._operations = request.operations
        self._kinds = [operation.WhichOneof("operation") for operation in request.operations]
        self._successes: dict[int, OperationResult] = {}
        self._failures: dict[int, Failure] = {}
        self._unknown: set[int] = set()
        self.writes = any(kind != "get" for kind in self._kinds)
        self.answered = False

    def take_failure(self, failure: Failure) -> None:
        """Notes an attempt that failed as a whole."""
        if failure.verdict.unknown:
            for index in range(len(self._kinds)):
                self._fail(index, failure)

    def take_response(self, response: Message) -> Failure | None:
        """Notes an answer. Returns the failure by which the batch is repeated, if there is one."""
        if len(response.results) != len(self._kinds):
            raise Failure(Code.INTERNAL, "the answer has not one result for each operation")
        self.answered = True
        for index, (kind, result) in enumerate(zip(self._kinds, response.results, strict=True)):
            if index in self._successes:
                continue
            if result.HasField(kind):
                request = getattr(self._operations[index], kind)
                self._successes[index] = _kv_messages.operation_result(kind, request, result)
                self._failures.pop(index, None)
            else:
                self._fail(index, _failure.of_operation(result.error))
        repeatable = [one for one in self._failures.values() if one.verdict.repeat is not Repeat.NO]
        return max(repeatable, key=lambda one: (one.retry_after, one.verdict.move_on), default=None)

    def _fail(self, index: int, failure: Failure) -> None:
        if index not in self._successes:
            self._failures[index] = failure
            if failure.verdict.unknown and self._kinds[index] != "get":
                self._unknown.add(index)

    def results(self) -> list[OperationResult | RasputinError]:
        """Returns what the user sees, once there was an answer."""
        return [
            self._successes[index]
            if index in self._successes
            else self._failures[index].error(unknown=index in self._unknown)
            for index in range(len(self._kinds))
        ]
