"""The judges, as pure functions that yield complaints. The loads judge their own answers."""

import collections
import itertools
import signal
from typing import Any, Container, Iterable, Iterator, Mapping, Sequence

from tests.swarm.plan import Plan, Shape
from tests.swarm.record import META, PULSE, Exit, Finding, Range, Record, Sample, Step

SUFFERING_SECONDS = 30
HANDOVER_SECONDS = 15
SAMPLE_SECONDS = 3
_SLOW_SECONDS_MIN = 0.15
_STALLED_SECONDS = 2
# These problems make no call fail, so `doctor` counts as clean with them.
_HARMLESS = frozenset((
    "versions-differ", "upgrade-not-finished", "placement-paused", "store-quarantined",
    "messages-damaged", "range-badly-spread", "log-group-behind", "requirement-unmet",
    "collection-near-quota", "certificate-expires", "range-short-of-replicas", "restore-unfinished",
    "preference-unmet", "backup-overdue", "backup-failing", "async-writes-lost",
    "log-stream-lopsided", "subscriber-behind"))
# The keys are exit codes. SIGTERM kills a process that has not set up its handlers yet.
_CAUSES = {0: {"stopped", "removed"}, 1: {"misread", "removed"}, -signal.SIGTERM: {"stopped"},
           -signal.SIGKILL: {"killed"}}

Span = tuple[float, float]


def has_quorum(one: Range, sound_stores: Container[int]) -> bool:
    """In a joint configuration, both the old and the new voters need a sound majority."""
    sides = ([store for store, role in one.roles.items() if role in ("voter", side)]
             for side in ("incoming", "outgoing"))
    return all(2 * sum(store in sound_stores for store in side) > len(side) for side in sides)


def _bad_spans(steps: Sequence[Step], slow_seconds: float) -> list[Span]:
    """A client suffers during a slow step, and from a failed one until it tries again."""
    return [(step.begin, following.begin if step.error and following else step.end)
            for step, following in itertools.zip_longest(steps, steps[1:])
            if step.error or step.end - step.begin > slow_seconds]


def _share(spans: Iterable[Span], begin: float, end: float) -> float:
    return sum(max(0, min(end, last) - max(begin, first)) for first, last in spans) / (end - begin)


def _sufferings(spans: Sequence[Span], seconds: int, share: float) -> Iterator[Span]:
    """Yields the windows in which the spans cover this share of each half and end."""
    for begin in range(int(spans[0][0]), int(spans[-1][1]) - seconds + 1) if spans else ():
        middle, end = begin + seconds / 2, begin + seconds
        parts = ((begin, begin + 3), (begin, middle), (middle, end), (end - 3, end))
        if all(_share(spans, *part) >= share for part in parts):
            yield begin, end


def _samples_in(record: Record, begin: float, end: float) -> list[Sample]:
    return [one for one in record.samples if begin <= one.at <= end]


def _describe(steps: Sequence[Step], begin: float, end: float) -> str:
    inside = [one for one in steps if one.end > begin and one.begin < end]
    errors = [one.error for one in inside if one.error]
    times = sorted(one.end - one.begin for one in inside) or [0]
    return (f"from {begin} to {end} s, {len(errors)} of {len(inside)} steps failed, the median "
            f"took {times[len(times) // 2]:.3f} s and the longest {times[-1]:.3f} s" +
            "".join(f": {one}" for one in errors[-1:]))


def _slow_seconds(record: Record, steps: Sequence[Step]) -> float:
    """Returns five times the 90th percentile without faults, so that a busy machine passes."""
    calm = [(one.at, following.at) for one, following in itertools.pairwise(record.samples)
            if not one.faults and not following.faults]
    times = sorted(one.end - one.begin for one in steps
                   if not one.error and any(begin <= one.begin < end for begin, end in calm))
    return max(_SLOW_SECONDS_MIN, 5 * times[len(times) * 9 // 10] if times else 0)


def service(record: Record) -> Iterator[str]:
    """With a sound quorum, calls work again, and the pulse is quick, while the faults last."""
    for stream, steps in record.steps.items():
        rules = [(_bad_spans(steps, float("inf")), 0.9, False)]
        if stream.service == PULSE:
            rules.append((_bad_spans(steps, _slow_seconds(record, steps)), 0.2, True))
        for begin, end, needs_fault in ((*window, needs) for spans, share, needs in rules
                                        for window in _sufferings(spans, SUFFERING_SECONDS, share)):
            samples = _samples_in(record, begin - HANDOVER_SECONDS - SAMPLE_SECONDS, end)
            if samples and all(stream.service in one.owed and one.faults <= samples[0].faults and
                               (one.faults or not needs_fault) for one in samples):
                yield (f"{stream.name} had a sound quorum under the faults "
                       f"{sorted(samples[0].faults)}, but {_describe(steps, begin, end)}")
                break


def doctor(record: Record) -> Iterator[str]:
    """No client suffers for 30 s, and the time of two samples, while `doctor` is clean."""
    for stream, steps in record.steps.items():
        spans = _bad_spans(steps, _STALLED_SECONDS if stream.service == PULSE else float("inf"))
        for begin, end in _sufferings(spans, SUFFERING_SECONDS + 2 * SAMPLE_SECONDS, 0.9):
            samples = _samples_in(record, begin, end)
            if samples and samples[-1].at >= begin + SUFFERING_SECONDS and all(
                    one.problems is not None and one.problems <= _HARMLESS for one in samples):
                yield (f"doctor was clean under the faults {sorted(samples[0].faults)}, while "
                       f"{stream.name} suffered: {_describe(steps, begin, end)}")
                break


def healing(problems: Iterable[Mapping[str, Any]], plan: Plan) -> Iterator[str]:
    """`doctor` is clean after healing.

    By design, it tells of damaged messages for ten minutes, of lost early writes for an hour, and
    of too few nodes for the replicas.
    """
    stays = {"async-writes-lost": True,
             "messages-damaged": any(one.kind == "flip_messages" for one in plan.faults),
             "range-short-of-replicas": plan.shape.nodes < 3}
    for problem in problems:
        if not stays.get(problem["id"]):
            yield f"{problem['id']}: {problem['text']}"


def crashes(exits: Iterable[Exit]) -> Iterator[str]:
    """A node ends only for a cause that it was given, and never by a failed check."""
    for one in exits:
        causes = _CAUSES.get(one.code, set())
        if one.is_damaged and causes and one.code != -signal.SIGKILL:
            causes = {"damaged"}
        if not causes & one.excuses:
            yield (f"node {one.node} has ended with {one.code}"
                   f"{' and calls its store damaged' if one.is_damaged else ''}: {one.last_words}")


def processes(exits: Iterable[Exit]) -> Iterator[str]:
    for one in exits:
        if one.left_behind:
            yield f"node {one.node} has ended, and left {', '.join(one.left_behind)} behind"


def memory(peak_bytes: Mapping[int, int], shape: Shape) -> Iterator[str]:
    for node, peak in sorted(peak_bytes.items()):
        if peak > shape.memory_mib << 20:
            yield f"node {node} took {peak >> 20} MiB of its {shape.memory_mib} MiB for each store"


def replicas(verified: Iterable[Mapping[str, Any]], logs: Iterable[str]) -> Iterator[str]:
    """Takes the output of `range verify`. A replica that was repaired has differed too."""
    for one in verified:
        if one["outcome"] not in ("equal", "alone"):
            yield f"the comparison of range {one['range_id']} says {one['outcome']}"
    for log in logs:
        yield from [line for line in log.splitlines() if "event=replica-halted" in line][:1]


def misplaced(one: Range, options: Mapping[str, str], shape: Shape,
              nodes: Mapping[int, int]) -> Iterator[str]:
    """Holds from a collection's first write on. `nodes` has the node of each store."""
    if len(one.voters) // 2 < (min(int(options["replicas"]), shape.nodes) - 1) // 2:
        yield (f"range {one.id} of {one.collection} has the voters {one.voters}, and should have "
               f"{options['replicas']}")
    label, _, value = options.get("require", "none").partition("=")
    if value and any(shape.labels_of(nodes[store])[label] != value
                     for store in one.roles if store in nodes):
        yield f"range {one.id} of {one.collection} is on {sorted(one.roles)}, against --require"


def placement(ranges: Iterable[Range], options: Mapping[str, Mapping[str, str]], shape: Shape,
              nodes: Mapping[int, int]) -> Iterator[str]:
    """Holds in a healed cluster: it can lose the nodes, the host and the zone that it should."""
    wanted = dict(options)
    wanted[META] = {"replicas": max(one["replicas"] for one in options.values())}
    for one in ranges:
        if len({nodes[store] for store in one.voters}) < len(one.voters):
            yield f"range {one.id} has two voters on one node: {one.voters}"
        if one.collection not in wanted:
            continue
        yield from misplaced(one, wanted[one.collection], shape, nodes)
        label, _, value = wanted[one.collection].get("prefer-leaders", "none").partition("=")
        if value and (not one.leader or shape.labels_of(nodes[one.leader])[label] != value):
            yield f"range {one.id} is led by store {one.leader}, against --prefer-leaders"
        if len(one.voters) < 3 or wanted[one.collection].get("require", "none") != "none":
            continue
        for domain, count in (("host", shape.hosts), ("zone", shape.zones)):
            minority = (len(one.voters) - 1) // 2
            room, used = (collections.Counter(shape.host_of(node) % count for node in some)
                          for some in (range(shape.nodes), (nodes[store] for store in one.voters)))
            if (sum(min(minority, size) for size in room.values()) >= len(one.voters) and
                    max(used.values()) > minority):
                yield f"range {one.id} has its majority in one {domain}: {one.voters}"


def verdict(plan: Plan, record: Record) -> list[Finding]:
    """Returns what was found on the way, and what the whole record shows."""
    complaints = {"crash": crashes(record.exits), "processes": processes(record.exits),
                  "memory": memory(record.peak_bytes, plan.shape)}
    if plan.is_timed:
        complaints |= {"service": service(record), "doctor": doctor(record)}
    return [Finding(judge, text) for judge, texts in complaints.items()
            for text in itertools.islice(texts, 3)] + record.findings
