// See session_sweeper.h.

#include "range/garbage/session_sweeper.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "kv/engine/indexed_batch.h"
#include "kv/range_state/session_rows.h"
#include "range/replica/replica.h"
#include "range/types/readers.h"

namespace rasputin::range {
namespace {

constexpr int kReplicasPerLook = 256;

}  // namespace

class SessionSweeper::QueueJob final : public Job {
 public:
  QueueJob(SessionSweeper* owner, kv::Engine* engine, std::vector<RangeId> ranges, uint64_t now_ms)
      : owner_(owner), engine_(engine), ranges_(std::move(ranges)), now_ms_(now_ms) {}

  void Run() override {
    const kv::IndexedBatch rows(engine_);
    for (const RangeId range : ranges_) {
      const absl::StatusOr<kv::SessionQueue> queue = kv::SessionQueue::Read(range.value(), rows);
      status_.Update(queue.status());
      if (queue.ok() && queue->IsDue(now_ms_)) due_.push_back(range);
    }
  }

  absl::Status Finish(const ClockReading& /*now*/) override {
    owner_->has_job_ = false;
    owner_->due_.insert(owner_->due_.end(), due_.begin(), due_.end());
    return status_;
  }

 private:
  SessionSweeper* const owner_;
  kv::Engine* const engine_;
  const std::vector<RangeId> ranges_;
  const uint64_t now_ms_;
  std::vector<RangeId> due_;
  absl::Status status_;
};

void SessionSweeper::Run(const ClockReading& now) {
  if (now.boot >= next_round_ && !looks_from_.has_value()) {
    next_round_ = now.boot + interval_;
    looks_from_.emplace();
  }
  if (looks_from_.has_value() && !has_job_ && due_.empty()) Look();
  for (Sweep& sweep : sweeps_) {
    if (!sweep.range.IsSet() && !due_.empty()) {
      sweep.range = due_.front();
      due_.pop_front();
    }
    if (sweep.range.IsSet() && !sweep.waits) Propose(now, &sweep);
  }
}

consensus::Instant SessionSweeper::NextDeadline() const {
  const bool has_work = (looks_from_.has_value() && !has_job_ && due_.empty()) ||
                        std::any_of(sweeps_.begin(), sweeps_.end(), [this](const Sweep& sweep) {
                          return !sweep.waits && (sweep.range.IsSet() || !due_.empty());
                        });
  return has_work ? consensus::Instant::min() : consensus::Instant::max();
}

void SessionSweeper::Look() {
  const ReplicaContext& context = replicas_->context();
  // A sweep raises the floor, so a clock in doubt could take an idle range to the future.
  const bool sweeps = context.versions->UnconfirmedJumpUs() == 0;
  std::vector<RangeId> led;
  const auto& all = replicas_->all();
  auto next = all.lower_bound(*looks_from_);
  for (int i = 0; i < kReplicasPerLook && next != all.end(); ++i, ++next) {
    next->second->state().data.sessions().Age();
    if (sweeps && replicas_->Leads(next->first)) led.push_back(next->first);
  }
  looks_from_ = next == all.end() ? std::nullopt : std::optional(next->first);
  if (led.empty()) return;
  has_job_ = true;
  context.ports->readers->Start(
      /*queue=*/0, std::make_unique<QueueJob>(this, context.ports->engine, std::move(led),
                                              context.versions->Now() >> 16));
}

void SessionSweeper::Propose(const ClockReading& now, Sweep* sweep) {
  if (!replicas_->Leads(sweep->range)) {
    sweep->range = RangeId();
    return;
  }
  const RangeDescriptor& descriptor = replicas_->Find(sweep->range)->descriptor();
  Request request;
  request.range = sweep->range;
  request.generation = Generation(descriptor.generation());
  request.operation = kv::Operation::kSessionSweep;
  request.first_key = descriptor.start_key();
  request.completion = sweep;
  sweep->waits = true;
  intake_->Submit(now, std::move(request));
}

}  // namespace rasputin::range
