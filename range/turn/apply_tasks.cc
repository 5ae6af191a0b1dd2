// See apply_tasks.h.

#include "range/turn/apply_tasks.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/engine/workers.h"

namespace rasputin::range {

bool ApplyTasks::Plan(std::vector<Replica*>* replicas) {
  members_.clear();
  if (context_->task_cost_min == 0 || replicas->size() < 2) return false;
  others_.clear();
  cost_ = 0;
  for (Replica* replica : *replicas) {
    const uint64_t cost = replica->in_task ? 0 : replica->PrepareTask();
    if (cost == 0) {
      others_.push_back(replica);
      continue;
    }
    replica->in_task = true;
    members_.push_back({replica, cost});
    cost_ += cost;
  }
  for (const Member& member : members_) member.replica->in_task = false;
  CutMembers();
  if (cuts_.size() < 2) {
    members_.clear();
    return false;
  }
  replicas->swap(others_);
  return true;
}

void ApplyTasks::CutMembers() {
  const uint64_t wanted = std::max(context_->task_cost_min, (cost_ + kTasksMax - 1) / kTasksMax);
  cuts_.assign(1, {});
  uint64_t rest = cost_;
  for (const Member& member : members_) {
    if (cuts_.back().cost >= wanted && rest >= context_->task_cost_min) {
      cuts_.push_back({cuts_.back().end, cuts_.back().end, 0});
    }
    ++cuts_.back().end;
    cuts_.back().cost += member.cost;
    rest -= member.cost;
  }
  CHECK_LE(cuts_.size(), kTasksMax);
}

absl::Status ApplyTasks::Run(uint64_t bytes_max, kv::IndexedBatch* batch, ApplyResults* results) {
  CHECK(batch->Empty()) << "a task cannot see the pending edits of the store's batch";
  kv::Workers* const workers = context_->ports->workers;
  const auto share = [&](const Cut& cut) { return 1 + bytes_max * cut.cost / cost_; };
  if (workers->threads() == 1) {
    for (const Cut& cut : cuts_) {
      absl::Status status = Apply(cut, batch->SizeBytes() + share(cut), batch, results);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }
  while (outputs_.size() < cuts_.size()) {
    outputs_.push_back(std::make_unique<Output>(context_->ports->engine));
  }
  workers->ForEach(cuts_.size(), [&](size_t task) {
    Output& output = *outputs_[task];
    output.status = Apply(cuts_[task], share(cuts_[task]), &output.batch, &output.results);
  });
  for (size_t task = 0; task < cuts_.size(); ++task) {
    absl::Status status = Join(outputs_[task].get(), batch, results);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status ApplyTasks::Apply(const Cut& cut, uint64_t bytes_max, kv::IndexedBatch* batch,
                               ApplyResults* results) {
  for (size_t i = cut.first; i < cut.end && batch->SizeBytes() < bytes_max; ++i) {
    Member& member = members_[i];
    const absl::StatusOr<bool> applied = member.replica->ApplyCommitted(batch, results, bytes_max);
    if (!applied.ok()) return applied.status();
    member.reached = true;
    member.applied = *applied;
  }
  return absl::OkStatus();
}

absl::Status ApplyTasks::Join(Output* output, kv::IndexedBatch* batch, ApplyResults* results) {
  if (!output->status.ok()) return output->status;
  CHECK(output->results.effects.empty()) << "a task has changed a descriptor";
  Replica::DeliverReports(&output->reports, &output->batch);
  batch->AddPart(&output->batch, context_->ports->workers);
  std::vector<Answer>& answers = output->results.answers;
  std::move(answers.begin(), answers.end(), std::back_inserter(results->answers));
  answers.clear();
  return absl::OkStatus();
}

}  // namespace rasputin::range
