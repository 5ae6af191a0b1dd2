// See backup_calls.h.

#include "server/front/services/backups/backup_calls.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/base/random/splitmix64.h"
#include "api/text/reason.h"
#include "kv/history/history_start.h"
#include "kv/log/log_keys.h"
#include "kv/timeseries/journal_rows.h"
#include "rasputin/change/v1/change.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/version_time.h"
#include "server/front/services/timeseries/journal_access.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr int kCursorsMax = 256;
constexpr uint64_t kCountersPerStart = 256;
constexpr uint64_t kPollHoldMsMax = 600'000;
constexpr uint32_t kPolledRangesMax = 8;
constexpr uint64_t kPollBudgetBytes = 3 << 20;
// A leader refuses a close that is far ahead of its clock [T-2], and snapshots that share the
// command would fail with it. So a poll waits until its version is this near.
constexpr Duration kPollAheadMax = std::chrono::milliseconds(500);

absl::Status CheckPoll(const backup::v1::ReadChangesRequest& request) {
  if ((request.cursors().empty() && request.history().empty()) ||
      request.cursors_size() > kCursorsMax) {
    return absl::InvalidArgumentError(absl::StrCat("the request has ", request.cursors_size(),
                                                   " cursors: give 1 to ", kCursorsMax));
  }
  if (request.hold_ms() > kPollHoldMsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("hold_ms is ", request.hold_ms(), "; at most ", kPollHoldMsMax,
                     " are allowed: repeat the call to hold the history for longer"));
  }
  for (const backup::v1::Cursor& cursor : request.cursors()) {
    if (cursor.collection_id() != 0) continue;
    return absl::InvalidArgumentError(
        "a cursor has no collection_id: take it from ListCollections");
  }
  return absl::OkStatus();
}

backup::v1::CursorResult FailedCursor(const RangeAnswer& failure, const api::Router& router) {
  const google::rpc::Status status = ToRpcStatus(failure, router);
  backup::v1::CursorResult result;
  const bool passes = IsNotExecuted(failure.outcome());
  result.set_code(passes ? static_cast<int>(absl::StatusCode::kUnavailable) : status.code());
  result.set_message(status.message());
  result.set_disowned(failure.outcome() == range::Outcome::kHistoryGone &&
                      failure.response.reason == api::Reason::kOtherHistory);
  return result;
}

bool IsOfBaseline(const change::v1::Change& change) {
  return kv::ParseLogPosition(change.position()).row == kv::LogRow::kBaseline;
}

}  // namespace

Task<CallResult> BackupCalls::ReadChanges(OpenCall call, backup::v1::ReadChangesRequest request) {
  absl::Status valid = CheckPoll(request);
  valid.Update(protections_->CheckNotAhead(now(), request.until()));
  if (!valid.ok()) co_return RefuseChecked(valid);

  const uint64_t clock = store_->ClockVersion(now());
  if (const Duration ahead = TimeBetween(clock, request.until()); ahead > kPollAheadMax) {
    if (now().boot + ahead >= call.deadline) {
      co_return RefuseChecked(absl::UnavailableError(
          absl::StrCat("`until` lies ", WholeMs(ahead), " ms ahead of the clock of store ",
                       dispatcher_->self().value(),
                       ": try again, and set the clock that is wrong; not executed")));
    }
    co_await Sleep(ahead - kPollAheadMax);
  }
  uint64_t wait_ms = WholeMs(options_->call_duration_max);
  if (request.wait_ms() != 0) wait_ms = std::min(wait_ms, request.wait_ms());
  Round round;
  round.until = request.until() == 0 ? clock : request.until();
  round.lasts = request.hold_ms() == 0 ? options_->history.subscription_hold
                                       : std::chrono::milliseconds(request.hold_ms());
  round.deadline =
      std::min<Instant>(call.deadline, now().boot + std::chrono::milliseconds(wait_ms));
  round.budget_bytes = kPollBudgetBytes;

  backup::v1::ReadChangesResponse response;
  response.set_until(round.until);
  response.set_hold_ms(WholeMs(round.lasts));
  std::vector<Task<RangeAnswer>> cursors;
  for (const backup::v1::Cursor& cursor : request.cursors()) {
    cursors.push_back(Serve(cursor, &round, response.add_results()));
  }
  const std::vector<RangeAnswer> answers = co_await WhenAll(scheduler_, std::move(cursors));
  for (int i = 0; i < response.results_size(); ++i) {
    if (!answers[i].ok()) *response.mutable_results(i) = FailedCursor(answers[i], *router_);
  }
  // This comes last, so that a copy of the disks which has the count also has the closes.
  const RefusalOr<std::string> history = co_await ExtendHistory(request.history(), call.deadline);
  if (!history.ok()) co_return history.refusal;
  response.set_history(*history);
  co_return OkResult(response);
}

// Each start of a node has counters of its own, so a cluster on older disks never raises those that
// a backup has seen. Backups take different ones, because a machine may be put back with its
// memory.
Task<RefusalOr<std::string>> BackupCalls::ExtendHistory(std::string seen, Instant deadline) {
  uint64_t counter = 0;
  uint64_t count = 0;
  const std::pair<std::string, std::string> parts = absl::StrSplit(seen, absl::MaxSplits('/', 1));
  if (seen.empty()) {
    counter = ++backups_begun_;
  } else if (!absl::SimpleAtoi(parts.first, &counter) || !absl::SimpleAtoi(parts.second, &count)) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("`history` is malformed: pass that of a response, or none"));
  }

  storage::v1::MetaCommand command;
  storage::v1::ExtendHistory& extend = *command.mutable_extend_history();
  extend.set_seen_counter(counter);
  extend.set_seen_count(count);
  extend.set_counter(
      api::SplitMix64(api::SplitMix64(options_->seed) ^ dispatcher_->self().value()) *
          kCountersPerStart +
      counter % kCountersPerStart);
  auto extended = co_await meta_->Command(command, /*repeatable=*/true, deadline);
  if (extended.ok()) co_return absl::StrCat(extend.counter(), "/", extended->number());
  if (extended.outcome() == range::Outcome::kFailedPrecondition)
    co_return RefuseOtherHistory(extended.response.message);
  if (extended.outcome() == range::Outcome::kOutcomeUnknown)
    Restate(range::Outcome::kNotLeader, "", &extended.response);
  co_return ToCallResult(extended, *router_);
}

Task<RangeAnswer> BackupCalls::Serve(backup::v1::Cursor cursor, Round* round,
                                     backup::v1::CursorResult* result) {
  const uint64_t id = cursor.collection_id();
  const uint64_t after = cursor.after();
  const CollectionInterval all_keys = {id, "", ""};
  const auto kind = co_await CheckCollection(cursor.collection(), id, round->deadline);
  if (!kind.ok()) co_return kind;
  const RangeAnswer checked =
      co_await protections_->CheckPosition(all_keys, after, round->deadline);
  if (!checked.ok()) co_return checked;
  // A protection that is refused must be taken back from the ranges, even if the client has gone.
  const auto closed = co_await Shield(
      &tasks_, protections_->Poll(id, after, round->until, round->lasts, round->deadline));
  if (!closed.ok()) co_return closed;
  result->set_floor(closed->floor);
  result->set_ranges(closed->ranges);
  result->set_complete(after >= round->until);

  if (after != 0 && *kind == type::v1::COLLECTION_TYPE_TIMESERIES) {
    JournalAccess journal(options_, scheduler_, dispatcher_, id);
    const AnswerOr<bool> has_changed = co_await journal.HasChanged(after, round->deadline);
    if (!has_changed.ok()) co_return has_changed;
    result->set_journal_changed(*has_changed);
  }

  const bool wants_changes = after != 0 && after < round->until && !cursor.without_changes();
  if (wants_changes && closed->ranges <= kPolledRangesMax) {
    const PollReader::Request wanted = {id, after, round->until, round->deadline};
    auto changes = co_await reader_.Read(wanted, &round->budget_bytes);
    protections_->Explain(now(), nullptr, after, &changes);
    if (!changes.ok()) co_return changes;
    change::v1::SubscribeResponse parsed;
    result->set_complete(changes->has_value() && parsed.ParseFromString(**changes));
    // [C-61] The backup then subscribes, and so says whether it knows baselines.
    if (*kind == type::v1::COLLECTION_TYPE_LOG &&
        std::any_of(parsed.changes().begin(), parsed.changes().end(), IsOfBaseline)) {
      result->set_complete(false);
    }
    if (result->complete()) result->mutable_changes()->Swap(parsed.mutable_changes());
  }
  if (order_->AppliesTo(id)) co_await order_->WhenPast(closed->floor);
  co_return RangeAnswer();
}

Task<CallResult> BackupCalls::ReadJournal(OpenCall call, backup::v1::ReadJournalRequest request) {
  storage::v1::EntriesRead read;
  read.set_after(request.after());
  read.set_until(request.until());
  read.set_with_series(request.with_series());
  absl::Status valid = protections_->CheckNotAhead(now(), request.until());
  if (request.after() == 0 || request.until() < request.after()) {
    valid = absl::InvalidArgumentError(
        "`after` is 0 or lies above `until`: give two versions that ReadChanges has closed");
  } else if (!read.mutable_from()->ParseFromString(request.page_token()) ||
             read.from().lane() >= kv::kLanesMax) {
    valid = absl::InvalidArgumentError("the page_token is not one that this call has given");
  }
  if (!valid.ok()) co_return RefuseChecked(valid);
  const auto kind =
      co_await CheckCollection(request.collection(), request.collection_id(), call.deadline);
  if (!kind.ok()) co_return ToCallResult(kind, *router_);
  if (*kind != type::v1::COLLECTION_TYPE_TIMESERIES) {
    co_return RefuseChecked(absl::InvalidArgumentError(
        "only a collection of time series has a journal: leave this one out"));
  }
  JournalAccess journal(options_, scheduler_, dispatcher_, request.collection_id());
  auto page = co_await journal.ReadEntries(std::move(read), call.deadline);
  protections_->Explain(now(), nullptr, request.after(), &page);
  if (!page.ok()) co_return ToCallResult(page, *router_);
  backup::v1::ReadJournalResponse response;
  response.mutable_entries()->Swap(page->mutable_entries());
  response.set_next_page_token(page->next_entry().SerializeAsString());
  co_return OkResult(response);
}

Task<AnswerOr<type::v1::CollectionType>> BackupCalls::CheckCollection(std::string name, uint64_t id,
                                                                      Instant deadline) {
  using range::Outcome;
  const type::v1::Collection* known = router_->FindCollection(name);
  if (known != nullptr && known->id() == id && IsOfUsers(known->type())) {
    co_return known->type();
  }
  auto found = co_await meta_->ReadCollection(name, deadline);
  if (found->id() == 0) co_return static_cast<const RangeAnswer&>(found);
  if (found->id() != id) {
    co_return RefusedAnswer(
        Outcome::kNotFound,
        absl::StrCat("the collection '", found->name(), "' with the id ", id,
                     " is gone, and another one has its name: list the collections again"));
  }
  if (!IsOfUsers(found->type())) {
    co_return RefusedAnswer(Outcome::kInvalidArgument,
                            "this collection belongs to the cluster: leave it out");
  }
  // A collection that is being created will be ready soon.
  if (found.outcome() == Outcome::kFailedPrecondition) found.response.outcome = Outcome::kNotLeader;
  if (!found.ok()) co_return static_cast<const RangeAnswer&>(found);
  co_return found->type();
}

}  // namespace rasputin::server
