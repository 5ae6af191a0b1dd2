// See journal_job.h.

#include "server/front/services/timeseries/journal_job.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/timeseries/journal_commands.h"
#include "kv/timeseries/journal_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "server/front/services/timeseries/handover.h"
#include "server/front/services/timeseries/journal_access.h"

namespace rasputin::server {
namespace {

using storage::v1::JournalLane;
using storage::v1::JournalPage;
using storage::v1::JournalRun;

constexpr Duration kLaneCallDuration = std::chrono::seconds(10);
constexpr Duration kStuckHandoverShown = std::chrono::minutes(1);

bool IsWaiting(const JournalRun& run) { return run.sealed() && run.handed_over() == 0; }

}  // namespace

// Tends one range.
class JournalJob::Tending {
 public:
  Tending(JournalJob* job, uint64_t collection)
      : job_(job), journal_(job->sender_->JournalOf(collection)) {}

  uint64_t live_bytes() const { return live_bytes_; }

  const std::string& collection() const { return range_.collection.name(); }
  std::optional<Instant> failing_since() const { return failing_since_; }

  void Update(const UpkeepRange& range) {
    range_ = range;
    has_changed_ = true;
  }

  Task<> Run() {
    while (Leads()) {
      has_changed_ = false;
      storage::v1::JournalRead request;
      request.set_first_lane(kv::FirstLaneFrom(range_.start));
      if (request.first_lane() == kv::kLanesMax) co_return;
      const auto page = co_await journal_.ReadRange(std::move(request), Deadline());
      // A split may have given the lanes to another range.
      if (page.ok() && page.descriptor.range_id() != range_.descriptor.range_id() && !has_changed_)
        co_return;
      bool has_advanced = false;
      if (page.ok()) {
        if (!Measure(*page) && !has_changed_) co_return;
        co_await SealAndDelete(&*page);
        has_advanced = co_await HandOver(&*page);
      }
      if (!has_advanced) co_await job_->Sleep(job_->options_->upkeep_period);
    }
  }

 private:
  struct Notes {
    uint64_t run = 0;  // The newest run had this many batches since that instant.
    uint32_t batches = 0;
    Instant since;
    std::optional<Handover> handover;
  };

  Instant Deadline() const { return job_->now().boot + kLaneCallDuration; }

  bool Leads() const {
    const auto replica =
        job_->store_->FindReplica(job_->now(), RangeId(range_.descriptor.range_id()));
    return replica.has_value() && replica->leader_store == job_->self_ &&
           !replica->descriptor.dropped();
  }

  // Returns whether there is any run.
  bool Measure(const JournalPage& page) {
    bool has_runs = false;
    job_->counters_->timeseries.journal_bytes -= live_bytes_;
    live_bytes_ = largest_open_bytes_ = 0;
    has_waiting_ = false;
    for (const JournalLane& lane : page.lanes()) {
      for (const JournalRun& run : lane.runs()) {
        has_runs = true;
        has_waiting_ |= IsWaiting(run);
        if (run.handed_over() == 0) live_bytes_ += run.bytes();
        if (run.sealed()) continue;
        largest_open_bytes_ = std::max(largest_open_bytes_, run.bytes());
        Notes& notes = notes_[lane.number()];
        const bool is_same = notes.run == run.id() && notes.batches == run.batches();
        if (!is_same) notes.since = job_->now().boot;
        notes.run = run.id();
        notes.batches = run.batches();
      }
    }
    job_->counters_->timeseries.journal_bytes += live_bytes_;
    return has_runs;
  }

  // A query needs the views of all runs. If they would not fit, the store's largest run must go.
  bool MustMakeRoom(const JournalPage& page, const JournalRun& run) const {
    uint64_t bytes = 0;
    for (const auto& [id, other] : job_->tended_) {
      if (other->largest_open_bytes_ > run.bytes()) return false;
      if (!other->has_waiting_) bytes += other->live_bytes_;
    }
    return !has_waiting_ && bytes > page.view_bytes_max() / 4 * 3;
  }

  // Returns the command for the open run of a lane, which may do nothing.
  storage::v1::JournalUpkeep Judge(const JournalPage& page, const JournalLane& lane,
                                   const JournalRun& run) const {
    const TimeseriesOptions& options = job_->options_->timeseries;
    const uint64_t now_ms = job_->store_->ClockVersion(job_->now()) >> 16;
    const uint64_t opened_ms = run.id() >> 16;
    const auto age =
        std::chrono::milliseconds(std::max(now_ms, opened_ms) - std::min(now_ms, opened_ms));
    const bool is_old = age >= options.run_age_max;
    // The hash of the series spreads them evenly, so the first lane speaks for all.
    const uint32_t lanes = std::max(lane.lanes(), 1U);
    storage::v1::JournalUpkeep command;
    if (lane.number() == 0 && run.series() > options.lane_series_max && lanes < kv::kLanesMax) {
      command.set_lanes(2 * lanes);
    } else if (lane.number() == 0 && is_old && run.series() < options.lane_series_max / 4) {
      command.set_lanes(lanes / 2);
    }
    if (is_old || command.lanes() != 0 || page.is_bypassed() || MustMakeRoom(page, run) ||
        job_->now().boot - notes_.at(lane.number()).since >= options.run_idle) {
      command.set_seal(run.id());
    }
    return command;
  }

  Task<> SealAndDelete(const JournalPage* page) {
    for (const JournalLane& lane : page->lanes()) {
      storage::v1::JournalUpkeep command;
      if (!lane.runs().empty() && !lane.runs().rbegin()->sealed())
        command = Judge(*page, lane, *lane.runs().rbegin());
      command.set_lane(lane.number());
      if (command.seal() != 0 || HasGarbage(*page, lane))
        co_await journal_.Send(std::move(command), Deadline());
    }
  }

  bool HasGarbage(const JournalPage& page, const JournalLane& lane) const {
    return !lane.runs().empty() &&
           kv::IsGarbage(lane.runs(0), page.horizon(), job_->store_->ClockVersion(job_->now()));
  }

  // Works on the oldest waiting run, and returns whether that has gone well.
  Task<bool> HandOver(const JournalPage* page) {
    storage::v1::LaneRun oldest;
    for (const JournalLane& lane : page->lanes()) {
      const auto run = std::find_if(lane.runs().begin(), lane.runs().end(), IsWaiting);
      if (run == lane.runs().end() || (oldest.run() != 0 && oldest.run() <= run->id())) continue;
      oldest.set_lane(lane.number());
      oldest.set_run(run->id());
    }
    if (oldest.run() == 0) {
      failing_since_.reset();
      co_return false;
    }
    std::optional<Handover>& handover = notes_[oldest.lane()].handover;
    if (!handover.has_value() || handover->run() != oldest.run())
      handover.emplace(job_->options_, job_->counters_, job_->scheduler_, job_->sender_, oldest);
    const Semaphore::Permit permit = co_await job_->handovers_.Acquire();
    do {
      if (!Leads()) co_return false;
      if (!failing_since_.has_value()) failing_since_ = job_->now().boot;
      if (!co_await handover->Step(range_.collection)) co_return false;
      failing_since_.reset();
    } while (!handover->is_finished());
    handover.reset();
    co_return true;
  }

  JournalJob* const job_;
  JournalAccess journal_;
  UpkeepRange range_;
  bool has_changed_ = false;         // A visit has come since the lanes were read.
  std::map<uint32_t, Notes> notes_;  // By the number of the lane.
  // These describe the runs that are not handed over.
  uint64_t live_bytes_ = 0;
  uint64_t largest_open_bytes_ = 0;
  bool has_waiting_ = false;
  std::optional<Instant> failing_since_;  // No step of a handover has succeeded since then.
};

void JournalJob::Visit(const UpkeepRange& range) {
  if (!range.end.empty() && range.end <= kv::LaneStart(0)) return;
  std::shared_ptr<Tending>& tending = tended_[range.descriptor.range_id()];
  if (tending == nullptr) {
    tending = std::make_shared<Tending>(this, range.collection.id());
    tasks_.Spawn(Tend(range.descriptor.range_id()));
  }
  tending->Update(range);
}

void JournalJob::Report(Instant now, inspection::v1::StoreHealth* health) const {
  for (const auto& [range_id, tending] : tended_) {
    const Duration waited = now - tending->failing_since().value_or(now);
    if (waited < kStuckHandoverShown) continue;
    inspection::v1::SlowJournal* const journal = health->add_slow_journals();
    journal->set_collection(tending->collection());
    journal->set_waiting_seconds(waited / std::chrono::seconds(1));
  }
}

Task<> JournalJob::Tend(uint64_t range_id) {
  const std::shared_ptr<Tending> tending = tended_.at(range_id);
  co_await tending->Run();
  counters_->timeseries.journal_bytes -= tending->live_bytes();
  tended_.erase(range_id);
}

}  // namespace rasputin::server
