// See sweeper.h.

#include "range/garbage/sweeper.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/engine/value_watch.h"
#include "kv/history/window.h"
#include "kv/range_state/range_scope.h"
#include "range/replica/replica.h"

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

}  // namespace

Sweeper::Sweeper(const StoreOptions* options, const kv::Engine* engine, ReplicaTable* replicas,
                 RequestIntake* intake, const ClockReading& now)
    : options_(options),
      engine_(engine),
      replicas_(replicas),
      intake_(intake),
      looked_at_(now.boot),
      sliced_at_(now.boot) {}

absl::Status Sweeper::Run(const ClockReading& now) {
  if (now.boot >= looked_at_ + options_->sweep_interval) Look(now);
  if (now.boot < NextDeadline()) return absl::OkStatus();
  absl::Status status = RunSlice(now);
  sliced_at_ = now.boot;
  BeginSweeps(now);
  return status;
}

Instant Sweeper::NextDeadline() const {
  const bool has_work =
      (!due_.empty() && sweeps_.size() < kSweepsMax) ||
      std::any_of(sweeps_.begin(), sweeps_.end(), [](const Sweep& sweep) { return !sweep.waits; });
  return has_work ? sliced_at_ + kSliceInterval : Instant::max();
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
    if (kv::IsSweepDue(scope, clock) && known_.insert(range).second) due_.push_back(range);
  }
  steps_written_per_ms_ =
      steps_written / static_cast<uint64_t>((now.boot - looked_at_) / milliseconds(1) + 1);
  looked_at_ = now.boot;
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
    Close(now, absl::Cord(), &sweep);
  }
}

absl::Status Sweeper::RunSlice(const ClockReading& now) {
  for (auto sweep = sweeps_.begin(); sweep != sweeps_.end();) {
    if (sweep->waits) {
      ++sweep;
      continue;
    }
    Replica* const replica = replicas_->Find(sweep->range);
    if (!sweep->failed && replicas_->Leads(sweep->range) &&
        replica->descriptor().generation() == sweep->generation.value()) {
      kv::ValueWatch watch;  // A pass that meets a damaged value is begun again later.
      absl::StatusOr<kv::GarbagePass::Slice> slice =
          sweep->pass.Next(replica->scope(), *engine_, SliceSteps(now));
      if (!slice.ok() && watch.failure().ok()) return slice.status();
      if (watch.failure().ok() && !sweep->pass.done()) {
        rows_swept_ += slice->rows;
        if (!slice->command.empty()) Close(now, std::move(slice->command), &*sweep);
        sweeps_.splice(sweeps_.end(), sweeps_, sweep);
        break;
      }
    }
    known_.erase(sweep->range);
    sweep = sweeps_.erase(sweep);
  }
  return absl::OkStatus();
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
