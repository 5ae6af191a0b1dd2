# Generated from aio/_scope.py by client/python/generate.sh. Do not edit.
"""The lifetime of a client, pipeline, iterator, lease or upload, with all that runs for it [L-2].

Ending a scope ends its streams, its pauses and the scopes within it. Its workers then end by
themselves. Anybody may end a scope at any time.
"""

from collections.abc import Callable

from rasputin import _exit, _forks
from rasputin.blocking import _runtime as runtime


class Scope:
    """Something that can be ended from outside."""

    def __init__(self, parent: "Scope | None" = None) -> None:
        self.ended = False
        self._inherited = False
        self._parent = parent
        self._changed = runtime.Condition()
        self._children: set[Scope] = set()
        self._at_end: set[Callable[[], None]] = set()
        self._workers: set[runtime.Worker] = set()
        self._sweep_at = 0
        if parent is not None:
            parent._children.add(self)
            if parent.ended:
                self.end()

    @property
    def inherited(self) -> bool:
        """Whether the scope was made before a fork, and this is the child. It has then ended."""
        _forks.notice()
        return self._inherited

    def is_own_worker(self) -> bool:
        """Tells whether the caller is one of the scope's workers."""
        return runtime.current_worker() in self._workers

    def at_end(self, action: Callable[[], None]) -> None:
        """Runs the action when the scope ends, or now if it has ended. It may run twice."""
        self._at_end.add(action)
        if self.ended:
            action()

    def forget(self, action: Callable[[], None]) -> None:
        """Takes back an action of `at_end`."""
        self._at_end.discard(action)

    def start(self, function: Callable[[], None], name: str) -> runtime.Worker:
        """Starts a worker, for which this scope and those around it wait when they are closed."""
        worker = runtime.start(function, f"rasputin-{name}")
        scope: Scope | None = self
        while scope is not None:
            # A look at all workers for each new one would make a burst quadratic.
            if len(scope._workers) >= scope._sweep_at:
                ended = [other for other in list(scope._workers) if not runtime.is_running(other)]
                scope._workers.difference_update(ended)
                scope._sweep_at = 2 * len(scope._workers)
            scope._workers.add(worker)
            scope = scope._parent
        return worker

    def pause(self, seconds: float) -> None:
        """Waits for so long, or until the scope ends."""
        if not self.ended:
            with self._changed:
                self._changed.wait_for(lambda: self.ended, seconds)

    def patience(self, kind: type[BaseException] | None) -> float | None:
        """Returns the seconds that a block may wait after this error, or None for no limit [L-28].

        A cancellation that reaches the workers too is the end of the event loop.
        """
        if kind is None or issubclass(kind, Exception):
            return None
        loop_ends = any(map(runtime.is_cancelled, list(self._workers)))
        return _exit.SECONDS if loop_ends or issubclass(kind, SystemExit | GeneratorExit) else 0

    def end(self) -> None:
        """Ends the scope without waiting."""
        if self.inherited:
            return
        with self._changed:
            self.ended = True
            self._changed.notify_all()
        for child in list(self._children):
            child.end()
        for action in list(self._at_end):
            action()
        self._at_end.clear()
        if self._parent is not None:
            self._parent._children.discard(self)

    def close(self) -> None:
        """Ends the scope, and waits for its workers."""
        self.end()
        if not self.inherited:
            for worker in list(self._workers):
                runtime.join(worker)

    def disown(self) -> None:
        """Ends the scope in the child of a fork, without touching a lock or a stream [L-4]."""
        self.ended = self._inherited = True
        _forks.heirlooms.append(self)
        for child in self._children:
            child.disown()
