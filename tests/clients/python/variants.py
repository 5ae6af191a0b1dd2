"""Wrong variants of the blocking library, which show that the suite can fail.

Each function patches one plausible mistake into the library. As a program, this lists each variant
with a scenario that must catch it.
"""

import contextlib
import dataclasses
import threading
from collections.abc import Callable
from typing import NamedTuple

import rasputin
from rasputin import (
    _arguments,
    _attempts,
    _backlog,
    _channels,
    _deliveries,
    _endpoints,
    _forks,
    _kv_messages,
    _protocol,
    _request_ids,
    _unread,
)
from rasputin.blocking import (
    _caller,
    _changes,
    _commits,
    _download,
    _feed,
    _key_calls,
    _run_reads,
    _runs,
    cursor,
    lease,
    scan,
    subscription,
)


class Variant(NamedTuple):
    apply: Callable
    scenario: str


VARIANTS = {}


def caught_by(scenario):
    def register(apply):
        VARIANTS[apply.__name__.replace("_", "-")] = Variant(apply, scenario)

    return register


def replace(owner, name):
    """Replaces a function with one that gets the original as its first argument."""

    def patch(wrong):
        right = getattr(owner, name)
        setattr(owner, name, lambda *args, **options: wrong(right, *args, **options))

    return patch


@caught_by("a_lost_answer_takes_effect_once")
def new_id_for_each_attempt():
    @replace(_caller.Caller, "write")
    def _(right, caller, method, request, timeout, attempt_timeout=None, **options):
        def attempt(link, seconds):
            caller.ids.end(caller.ids.begin(request.request_id, 1))
            return link.connection.call(method.path, request.SerializeToString(), seconds)

        return method.response.FromString(caller.run(caller.attempts(timeout, write=True), attempt))


@caught_by("a_used_client_loses_no_write_after_a_fork")
def keeps_its_id_after_a_fork():
    @replace(_caller.Caller, "start_afresh")
    def _(right, caller):
        ids = caller._ids
        right(caller)
        caller._ids = ids


@caught_by("a_fork_without_hooks_shares_no_id")
def relies_on_the_hooks_of_a_fork():
    _forks.mark = bytearray([1])
    replace(_request_ids.RequestIds, "__init__")(
        lambda right, ids: right(ids) or ids.end(ids.begin(_protocol.SET.request().request_id, 1))
    )


@caught_by("a_pipeline_keeps_the_order_of_each_key")
def pipeline_ignores_the_order():
    replace(_backlog.Backlog, "__init__")(lambda right, *args: right(*args[:2], True))


@caught_by("a_pipeline_keeps_the_order_of_each_key")
def pipeline_takes_default_for_another_collection():
    @replace(_backlog.Operation, "__init__")
    def _(right, operation, *args):
        right(operation, *args)
        if getattr(operation.request, "collection", ""):
            operation.place = operation.request.collection, operation.request.key


@caught_by("a_failed_write_fails_what_waits_behind_it")
def pipeline_goes_on_behind_a_failed_write():
    @replace(_backlog.Backlog, "_give_up_place")
    def _(right, backlog, holders, operation, outcome):
        operation.write = False
        right(backlog, holders, operation, outcome)


@caught_by("closing_a_pipeline_reports_an_error_that_nobody_has_read")
def pipeline_hides_unread_errors():
    replace(_unread.UnreadErrors, "add")(lambda *_: None)


@caught_by("a_scan_shows_one_moment_also_after_a_break")
def scan_resumes_at_the_newest_state():
    replace(scan.Pages, "_pin")(lambda *_: None)


@caught_by("a_scan_shows_one_moment_also_after_a_break")
def scan_reads_each_page_at_its_own_moment():
    @replace(scan.Pages, "__init__")
    def _(right, pages, caller, request, *args, **options):
        request.each_page = not (request.at or request.snapshot or request.staleness_max_ms)
        right(pages, caller, request, *args, **options)


@caught_by("a_subscription_has_begun_when_its_call_returns")
def subscription_begins_with_its_first_read():
    replace(cursor.LiveCursor, "_begin")(lambda *_: None)


@caught_by("a_delivery_whose_commit_has_failed_comes_again")
def member_marks_a_delivery_whose_commit_has_failed():
    replace(_deliveries, "note_given")(lambda *_: None)


@caught_by("a_broken_scan_goes_on_behind_its_last_key")
def scan_repeats_its_last_key():
    seen = set()

    @replace(_arguments, "key_after")
    def _(right, key):
        start = right(key) if key in seen else key
        seen.add(key)
        return start


@caught_by("a_later_refusal_leaves_the_outcome_unknown")
def forgets_an_unknown_outcome():
    @replace(_attempts.Attempts, "note")
    def _(right, attempts, *args):
        attempts.unknown = False
        right(attempts, *args)


@caught_by("a_broken_subscription_misses_and_repeats_nothing")
def subscription_resumes_from_now():
    @replace(_feed.Feed, "_judge")
    def _(right, feed, *args):
        feed.request.position = ""
        right(feed, *args)


@caught_by("a_subscription_delivers_whole_transactions")
def subscription_delivers_partial_responses():
    @replace(_feed.Feed, "read")
    def _(right, feed):
        response, is_first = right(feed)
        response.partial = False
        return response, is_first


@caught_by("a_foreign_or_malformed_position_is_refused")
def takes_an_empty_position_for_now():
    replace(_arguments, "position")(lambda right, given: given and right(given))


@caught_by("a_batch_comes_again_until_the_program_acknowledges_it")
def asking_for_a_batch_marks_the_former_one():
    @replace(subscription._Progress, "next")
    def _(right, progress):
        for batch in getattr(progress, "in_hand", ()):
            progress.mark(batch)
        progress.in_hand = right(progress)
        return progress.in_hand


@caught_by("a_program_that_reads_ahead_acknowledges_an_earlier_batch")
def acknowledges_the_newest_batch():
    given = []

    @replace(subscription._Progress, "_issue")
    def _(right, progress, batch):
        given.append(right(progress, batch))
        return given[-1]

    replace(subscription.Subscription, "acknowledge")(lambda right, own, _: right(own, given[-1]))


@caught_by("an_empty_batch_is_marked_only_if_all_earlier_changes_are")
def marks_each_empty_batch():
    @replace(subscription._Progress, "_issue")
    def _(right, progress, batch):
        progress._changed = 0
        return right(progress, batch)


@caught_by("a_broken_subscription_keeps_its_name")
def subscription_resumes_without_its_name():
    @replace(_feed.Feed, "_judge")
    def _(right, feed, *args):
        feed.request.name = ""
        right(feed, *args)


@caught_by("a_refused_acknowledgement_ends_the_subscription")
def hides_a_refused_acknowledgement():
    @replace(subscription._Progress, "offer_mark")
    def _(right, progress):
        with contextlib.suppress(rasputin.RasputinError):
            right(progress)


@caught_by("a_deletion_refuses_an_empty_prefix_or_end_beside_another_bound")
def deletion_takes_an_empty_prefix_for_none():
    @replace(_key_calls.KeyCalls, "delete_interval")
    def _(right, client, prefix=None, **options):
        return right(client, prefix=prefix or None, **options)


@caught_by("a_broken_count_goes_on_at_its_resume_key")
def broken_count_begins_again():
    replace(scan.Pages, "_go_to")(lambda *_: None)


@caught_by("a_failed_deletion_says_whether_keys_may_be_gone")
def first_step_of_a_deletion_has_an_unknown_outcome():
    @replace(_key_calls.KeyCalls, "_delete_step")
    def _(right, client, request, timeout):
        return client._caller.write(_protocol.DELETE_INTERVAL, request, timeout)


@caught_by("gets_that_wait_share_the_next_call")
def each_waiting_get_makes_its_own_call():
    one_at_a_time = threading.Lock()

    @replace(_run_reads.CheckedReads, "get")
    def _(right, reads, *args):
        with one_at_a_time:
            return right(reads, *args)


@caught_by("a_reverse_scan_of_a_run_protects_the_keys_from_its_last_row_upwards")
def limited_reverse_scan_protects_nothing_above_its_last_row():
    @replace(_run_reads.CheckedReads, "protect")
    def _(right, reads, name, start, end, seen):
        right(reads, name, start, _arguments.key_after(start), seen[:1])


@caught_by("a_broken_pipeline_takes_effect_once")
def pipeline_resends_with_new_ids():
    @replace(_backlog.Backlog, "take_failure")
    def _(right, backlog, *args, **options):
        right(backlog, *args, **options)
        backlog._numbering = type(backlog._numbering)()
        backlog.home.unnumbered.extendleft(reversed(backlog.home.ready))
        backlog.home.ready.clear()


@caught_by("a_broken_download_stays_with_its_version")
def download_does_not_pin_its_version():
    replace(_download.Download, "_pin")(lambda *_: None)


@caught_by("an_omitted_value_is_not_empty")
def omitted_value_shows_as_empty():
    @replace(_kv_messages, "cas_result")
    def _(right, response):
        return dataclasses.replace(right(response), value=response.value)

    @replace(_kv_messages, "delete_result")
    def _(right, response):
        return dataclasses.replace(right(response), previous_value=response.previous_value)


@caught_by("a_transaction_of_unknown_outcome_does_not_run_again")
def transaction_runs_again_after_an_unknown_outcome():
    @replace(_commits.RunCommits, "commit")
    def _(right, commits, **fields):
        try:
            return right(commits, **fields)
        except rasputin.OutcomeUnknownError:
            return _protocol.COMMIT.response()


@caught_by("a_new_key_in_a_scanned_interval_is_a_conflict")
def transaction_does_not_protect_its_scans():
    replace(_run_reads.CheckedReads, "protect")(lambda *_: None)


@caught_by("a_run_never_gets_half_of_a_commit")
def further_reads_are_not_checked():
    @replace(_commits.RunCommits, "read")
    def _(right, commits, comparisons, **fields):
        return right(commits, **fields)


@caught_by("a_first_scan_is_checked_unless_its_one_response_covers_all")
def trusts_any_single_response():
    replace(_run_reads, "_includes")(lambda *_: True)


@caught_by("a_swallowed_conflict_still_ends_the_run")
def run_goes_on_after_a_swallowed_conflict():
    @replace(_run_reads.CheckedReads, "check_running")
    def _(right, reads):
        try:
            right(reads)
        finally:
            reads._commits.conflict = None


@caught_by("concurrent_reads_of_a_run_show_one_state")
def reads_of_a_run_overlap():
    _run_reads.runtime.Mutex = contextlib.nullcontext


@caught_by("a_summary_stands_for_earlier_reads_until_it_fails")
def takes_a_failed_summary_for_a_conflict():
    @replace(_commits.RunCommits, "read")
    def _(right, commits, **fields):
        response = right(commits, **fields)
        response.failed_comparison = len(fields["comparisons"])
        return response


@caught_by("reads_carry_the_turn_and_a_reader_hands_it_on")
def reads_without_the_turn():
    @replace(_caller.Caller, "call")
    def _(right, caller, method, request, *args, **options):
        if getattr(request, "within_run", False):
            request.turn = b""
        return right(caller, method, request, *args, **options)


@caught_by("a_read_only_transaction_reads_a_snapshot_once")
def read_only_transaction_takes_no_snapshot():
    replace(_run_reads.SnapshotReads, "hold")(lambda *_: None)


@caught_by("a_transaction_notices_a_twin_that_commits_first")
def never_asks_for_its_idempotency_key():
    replace(_runs.Runs, "_refuse_used_key")(lambda *_: None)


@caught_by("deleting_an_object_of_version_zero_is_refused")
def takes_version_zero_for_none():
    replace(_arguments, "version")(lambda right, name, given: right(name, given or None))


@caught_by("calls_that_fail_together_move_on_once")
def each_failed_call_moves_on():
    replace(_endpoints.Rotation, "move_on")(lambda right, self, _: right(self, self.present[1]))


@caught_by("obeys_advice")
def ignores_advice():
    replace(_attempts, "next_wait")(lambda right, waits, _, left: right(waits, 0, left))


@caught_by("waiting_from_now_misses_no_change_during_a_failure")
def wait_begins_again_from_now():
    @replace(_changes.Wait, "_ask")
    def _(right, wait, *args):
        if wait._request.after == 1:
            wait._request.after = 0
        return right(wait, *args)


@caught_by("a_lease_counts_as_lost_before_its_keys_go")
def trusts_a_lease_for_too_long():
    lease._TRUSTED_PART = 3


@caught_by("a_turn_is_awaited_and_used_once")
def transaction_does_not_hand_its_turn_on():
    replace(_commits.RunCommits, "__init__")(lambda right, *args: right(*args[:3], b"", args[4]))


@caught_by("a_leader_gets_the_clusters_id_and_its_refusal_leads_to_the_endpoint")
def tells_no_leader_its_cluster():
    replace(_channels, "metadata")(lambda right, credentials, _: right(credentials, 0))


@caught_by("each_call_and_field_is_reachable_or_excused")
def drops_the_expiry_of_an_add():
    replace(_kv_messages, "add_fields")(lambda right, key, amount, _: right(key, amount, None))


if __name__ == "__main__":
    for name, variant in VARIANTS.items():
        print(name, variant.scenario)
