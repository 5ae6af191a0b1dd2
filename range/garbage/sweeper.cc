// See sweeper.h.

#include "range/garbage/sweeper.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "kv/engine/value_watch.h"
#include "kv/history/close.h"
#include "kv/history/window.h"
#include "kv/range_state/range_scope.h"
#include "range/replica/disk_rules.h"
#include "range/replica/replica.h"
#include "range/types/readers.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using std::chrono::milliseconds;

// Several sweeps run at once, so that one can read while the others wait for their commands.
constexpr size_t kSweepsMax = 16;
// A slice of 1,000 rows takes less than a millisecond. The rest of this time belongs to clients.
constexpr consensus::Duration kSliceInterval = milliseconds(5);
// A pass reads up to four rows for each one that it deletes, and must be faster than the writers.
constexpr uint64_t kStepsPerStepWritten = 5;
constexpr uint64_t kSliceGrowthMax = 32;
// The queues of all ranges share this memory, which holds about 300,000 keys [T-123].
constexpr uint64_t kExpiryQueuesBytes = 32 << 20;
// An idle store takes two turns a second, each of which then looks.
constexpr consensus::Duration kExpiryInterval = milliseconds(400);

}  // namespace

// It needs no view: the command checks each row again, and the horizon only rises.
class Sweeper::SliceJob final : public Job {
 public:
  SliceJob(Sweeper* owner, kv::GarbagePass::Search search)
      : owner_(owner), engine_(owner->engine_), search_(std::move(search)) {}

  void Run() override {
    const kv::ValueWatch watch;
    status_ = search_.Run(*engine_);
    met_value_ = !watch.failure().ok();
  }

  absl::Status Finish(const ClockReading& /*now*/) override {
    // A pass that meets a damaged value is resumed later.
    owner_->slicing_->failed = met_value_;
    owner_->found_ = std::move(search_);
    return met_value_ ? absl::OkStatus() : status_;
  }

 private:
  Sweeper* const owner_;
  const kv::Engine* const engine_;
  kv::GarbagePass::Search search_;
  absl::Status status_;
  bool met_value_ = false;
};

Sweeper::Sweeper(const StoreOptions* options, const kv::Engine* engine, ReplicaTable* replicas,
                 RequestIntake* intake, const ClockReading& now)
    : options_(options),
      engine_(engine),
      replicas_(replicas),
      intake_(intake),
      looked_at_(now.boot),
      queues_looked_at_(now.boot),
      sliced_at_(now.boot) {}

void Sweeper::Run(const ClockReading& now) {
  if (found_.has_value()) EndSlice(now);
  if (now.boot >= queues_looked_at_ + std::min(kExpiryInterval, options_->sweep_interval))
    LookAtQueues(now);
  if (now.boot >= looked_at_ + options_->sweep_interval) Look(now);
  if (now.boot < NextDeadline()) return;
  BeginSlice(now);
  sliced_at_ = now.boot;
  BeginSweeps(now);
}

Instant Sweeper::NextDeadline() const {
  if (slicing_ != nullptr) return found_.has_value() ? Instant::min() : Instant::max();
  const bool has_work =
      (!due_.empty() && sweeps_.size() < kSweepsMax) ||
      std::any_of(sweeps_.begin(), sweeps_.end(), [](const Sweep& sweep) { return !sweep.waits; });
  return has_work ? sliced_at_ + kSliceInterval : Instant::max();
}

void Sweeper::LookAtQueues(const ClockReading& now) {
  clock_ = replicas_->context().versions->Now();
  const uint64_t bytes = kExpiryQueuesBytes / std::max<uint64_t>(std::exchange(queues_, 0), 1);
  for (const auto& [range, replica] : replicas_->all()) {
    const kv::RangeScope& scope = replica->scope();
    if (scope.window->empty()) continue;
    const bool leads = scope.window->Indexes(scope.floor) && replicas_->Leads(range);
    const bool is_full = leads && FindNeededFullStore(replicas_->context(), now,
                                                      replica->group().core().configuration());
    kv::NoteFullDisk(scope, is_full);
    const bool wanted = leads && !is_full && kv::WantsExpiryQueue(scope);
    if (!kv::SizeExpiryQueue(scope, wanted ? bytes : 0)) continue;
    ++queues_;
    if (kv::IsExpiryDue(scope, clock_) && known_.insert(range).second) due_.push_back(range);
  }
  queues_looked_at_ = now.boot;
}

void Sweeper::Look(const ClockReading& now) {
  const uint64_t clock = replicas_->context().versions->Now();
  uint64_t steps_written = 0;
  for (const auto& [range, replica] : replicas_->all()) {
    const kv::RangeScope& scope = replica->scope();
    if (scope.window->empty()) continue;
    const uint64_t steps = kv::TakeStepsWritten(scope);
    if (!replicas_->Leads(range)) continue;
    steps_written += steps;
    const bool is_due = kv::IsSweepDue(scope, clock) || !FirstClose(now, *replica).empty();
    if (is_due && known_.insert(range).second) due_.push_back(range);
  }
  steps_written_per_ms_ =
      steps_written / static_cast<uint64_t>((now.boot - looked_at_) / milliseconds(1) + 1);
  looked_at_ = now.boot;
}

absl::Cord Sweeper::FirstClose(const ClockReading& now, const Replica& replica) const {
  const ReplicaContext& context = replicas_->context();
  absl::Cord body = kv::CloseForReleasedHolds(replica.scope(), context.versions->Now());
  const bool ends_them =
      !body.empty() && (IsShortOfSpace(context) ||
                        FindNeededFullStore(context, now, replica.group().core().configuration()));
  return ends_them ? body : absl::Cord();
}

void Sweeper::BeginSweeps(const ClockReading& now) {
  for (; !due_.empty() && sweeps_.size() < kSweepsMax; due_.pop_front()) {
    if (!replicas_->Leads(due_.front())) {
      known_.erase(due_.front());
      continue;
    }
    Sweep& sweep = sweeps_.emplace_back();
    sweep.range = due_.front();
    sweep.generation = Generation(replicas_->Find(sweep.range)->descriptor().generation());
    Close(now, FirstClose(now, *replicas_->Find(sweep.range)), &sweep);
  }
}

Replica* Sweeper::ReplicaOf(const Sweep& sweep) const {
  if (sweep.failed || !replicas_->Leads(sweep.range)) return nullptr;
  Replica* const replica = replicas_->Find(sweep.range);
  return replica->descriptor().generation() == sweep.generation.value() ? replica : nullptr;
}

void Sweeper::BeginSlice(const ClockReading& now) {
  for (auto sweep = sweeps_.begin(); sweep != sweeps_.end();) {
    if (sweep->waits) {
      ++sweep;
      continue;
    }
    std::optional<kv::GarbagePass::Search> search;
    if (const Replica* replica = ReplicaOf(*sweep)) {
      search = sweep->pass.Begin(replica->scope(), SliceSteps(now), clock_);
    } else if (const Replica* former = replicas_->Find(sweep->range)) {
      kv::SizeExpiryQueue(former->scope(), 0);  // A failed command may have had keys of the queue.
    }
    if (search.has_value()) {
      sweep->waits = true;
      slicing_ = &*sweep;
      sweeps_.splice(sweeps_.end(), sweeps_, sweep);
      const uint64_t queue = search->collection_id;
      return replicas_->context().ports->readers->Start(
          queue, std::make_unique<SliceJob>(this, *std::move(search)));
    }
    known_.erase(sweep->range);
    sweep = sweeps_.erase(sweep);
  }
}

void Sweeper::EndSlice(const ClockReading& now) {
  Sweep* const sweep = std::exchange(slicing_, nullptr);
  kv::GarbagePass::Search search = *std::exchange(found_, std::nullopt);
  const Replica* const replica = ReplicaOf(*sweep);
  sweep->waits = false;
  sweep->failed = replica == nullptr;
  if (sweep->failed) return;
  kv::GarbagePass::Slice slice = sweep->pass.End(replica->scope(), std::move(search));
  rows_swept_ += slice.rows;
  if (!slice.command.empty()) Close(now, std::move(slice.command), sweep);
}

// Slices grow with the rate of writes, which they slow down if nothing else does.
uint64_t Sweeper::SliceSteps(const ClockReading& now) const {
  const auto elapsed_ms = static_cast<uint64_t>((now.boot - sliced_at_) / milliseconds(1));
  return std::clamp(kStepsPerStepWritten * steps_written_per_ms_ * elapsed_ms, options_->sweep_rows,
                    kSliceGrowthMax * options_->sweep_rows);
}

void Sweeper::Close(const ClockReading& now, absl::Cord body, Sweep* sweep) {
  Request request;
  request.range = sweep->range;
  request.generation = sweep->generation;
  request.operation = kv::Operation::kClose;
  request.first_key = replicas_->Find(sweep->range)->descriptor().start_key();
  request.body = std::move(body);
  request.completion = sweep;
  sweep->waits = true;
  intake_->Submit(now, std::move(request));
}

}  // namespace rasputin::range
