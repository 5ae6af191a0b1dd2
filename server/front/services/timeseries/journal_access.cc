// See journal_access.h.

#include "server/front/services/timeseries/journal_access.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "kv/timeseries/journal_rows.h"
#include "server/front/calls/items.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using storage::v1::JournalPage;

constexpr Duration kHandoverPoll = std::chrono::milliseconds(10);
constexpr Duration kHandoverPollMax = std::chrono::milliseconds(200);

void JoinPages(JournalPage* next, JournalPage* all) {
  all->mutable_lanes()->MergeFrom(next->lanes());
  if (!next->resume_key().empty()) all->set_resume_key(next->resume_key());
  auto& pieces = *all->mutable_pieces();
  const int before = pieces.size();
  for (storage::v1::SamplePiece& piece : *next->mutable_pieces()) pieces.Add()->Swap(&piece);
  std::inplace_merge(pieces.pointer_begin(), pieces.pointer_begin() + before, pieces.pointer_end(),
                     [](const auto* a, const auto* b) { return a->key() < b->key(); });
  const std::string& end = all->resume_key();
  while (!end.empty() && !pieces.empty() && pieces.rbegin()->key() >= end) pieces.RemoveLast();
}

bool HasAwaitedRun(const JournalPage& page, uint64_t last_run) {
  for (const storage::v1::JournalLane& lane : page.lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (IsAwaited(run, last_run)) return true;
    }
  }
  return false;
}

}  // namespace

bool IsAwaited(const storage::v1::JournalRun& run, uint64_t last_run) {
  return run.sealed() && run.handed_over() == 0 && run.id() <= last_run;
}

DrainedRuns DrainedUpTo(const JournalPage& page, uint64_t last_run) {
  DrainedRuns drained;
  for (const storage::v1::JournalLane& lane : page.lanes()) {
    storage::v1::LaneRun& last = drained.runs.emplace_back();
    last.set_lane(lane.number());
    last.set_run(lane.last_run());
    for (const storage::v1::JournalRun& run : lane.runs()) {
      drained.version = std::max(drained.version, run.handed_over());
      if (run.handed_over() == 0 && !IsAwaited(run, last_run))
        last.set_run(std::min(last.run(), run.id() - 1));
    }
  }
  return drained;
}

Task<AnswerOr<JournalPage>> JournalAccess::ReadRange(storage::v1::JournalRead request,
                                                     Instant deadline) {
  request.set_bytes_max(options_->timeseries.journal_page_bytes);
  const absl::Cord body(request.SerializeAsString());
  while (true) {
    RangeCall call = ItemRead(kv::Operation::kJournalRead, collection_,
                              kv::LaneKey(request.first_lane()), body, deadline);
    call.patient_until = patient_until_;
    auto page = co_await dispatcher_->Ask<JournalPage>(std::move(call));
    if (!page.ok() || !page->catches_up()) co_return std::move(page);
    co_await scheduler_->Sleep(Duration(1));
  }
}

Task<AnswerOr<JournalPage>> JournalAccess::ReadAll(const storage::v1::TimeseriesRead* read,
                                                   Instant deadline) {
  storage::v1::JournalRead request;
  if (read != nullptr) *request.mutable_read() = *read;
  JournalPage all;
  while (request.first_lane() < kv::kLanesMax) {
    auto page = co_await ReadRange(request, deadline);
    if (!page.ok()) co_return std::move(page);
    if (!page->resume_key().empty()) request.mutable_read()->set_end(page->resume_key());
    if (request.first_lane() == 0) {
      all.Swap(&*page);
    } else {
      JoinPages(&*page, &all);
    }
    const std::optional<std::string> next = KeyAfterRange(page.descriptor, "");
    request.set_first_lane(next.has_value() ? kv::FirstLaneFrom(*next) : kv::kLanesMax);
  }
  co_return std::move(all);
}

Task<AnswerOr<storage::v1::JournalLane>> JournalAccess::Send(storage::v1::JournalUpkeep command,
                                                             Instant deadline) {
  RangeCall call =
      ItemWrite(kv::Operation::kJournalUpkeep, collection_, kv::LaneKey(command.lane()),
                absl::Cord(command.SerializeAsString()), std::nullopt, deadline);
  call.repeatable = true;
  return dispatcher_->Ask<storage::v1::JournalLane>(std::move(call));
}

Task<AnswerOr<bool>> JournalAccess::HasChanged(uint64_t after, Instant deadline) {
  const auto page = co_await ReadAll(nullptr, deadline);
  if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (std::max(run.last_version(), run.handed_over()) > after) co_return true;
    }
  }
  co_return false;
}

Task<AnswerOr<JournalPage>> JournalAccess::ReadEntries(storage::v1::EntriesRead read,
                                                       Instant deadline) {
  storage::v1::JournalRead request;
  request.set_first_lane(read.from().lane());
  *request.mutable_entries() = std::move(read);
  auto page = co_await ReadRange(std::move(request), deadline);
  if (!page.ok() || page->has_next_entry()) co_return std::move(page);
  const std::optional<std::string> next = KeyAfterRange(page.descriptor, "");
  if (next.has_value() && kv::FirstLaneFrom(*next) < kv::kLanesMax)
    page->mutable_next_entry()->set_lane(kv::FirstLaneFrom(*next));
  co_return std::move(page);
}

Task<AnswerOr<uint64_t>> JournalAccess::SealFor(storage::v1::TimeseriesRead read,
                                                Instant deadline) {
  uint64_t highest = 0;
  while (true) {
    const auto page = co_await ReadAll(&read, deadline);
    if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
    if (!page->pieces().empty()) break;
    if (page->resume_key().empty()) co_return highest;
    read.set_start(page->resume_key());
  }
  const auto page = co_await ReadAll(nullptr, deadline);
  if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    highest = std::max(highest, lane.last_run());
    if (lane.runs().empty() || lane.runs().rbegin()->sealed()) continue;
    storage::v1::JournalUpkeep seal;
    seal.set_lane(lane.number());
    seal.set_seal(lane.last_run());
    const auto sealed = co_await Send(seal, deadline);
    if (!sealed.ok()) co_return static_cast<const RangeAnswer&>(sealed);
  }
  co_return highest;
}

Task<AnswerOr<std::optional<DrainedRuns>>> JournalAccess::AwaitHandover(uint64_t run, Instant until,
                                                                        Instant deadline) {
  Backoff backoff(scheduler_, kHandoverPoll, kHandoverPollMax);
  while (true) {
    const auto page = co_await ReadAll(nullptr, deadline);
    if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
    if (!HasAwaitedRun(*page, run)) co_return std::optional(DrainedUpTo(*page, run));
    if (!co_await backoff.Wait(until)) co_return std::optional<DrainedRuns>();
  }
}

}  // namespace rasputin::server
