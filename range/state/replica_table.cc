// See replica_table.h.

#include "range/state/replica_table.h"

#include <glog/logging.h>

#include <algorithm>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

bool IsLeader(const Replica& replica) {
  return replica.started() && replica.group().core().role() == consensus::Role::kLeader;
}

}  // namespace

ReplicaTable::ReplicaTable(ReplicaContext context) : context_(std::move(context)) {
  context_.find = [this](RangeId range) {
    Replica* replica = Find(range);
    return replica == nullptr ? nullptr : &replica->state();
  };
  context_.damaged = &damaged_;
  context_.integrity = &integrity_;
}

Replica* ReplicaTable::FindByKey(const std::string& key) const {
  auto it = by_start_.upper_bound(key);
  if (it == by_start_.begin()) return nullptr;
  Replica* replica = Find((--it)->second);
  return Contains(replica->descriptor(), key) ? replica : nullptr;
}

std::vector<Replica*> ReplicaTable::HeldUpBy(Replica* replica) const {
  std::vector<Replica*> chain = {replica};
  const bool stands = replica->applier().Is(ApplyState::kBlocked) || replica->halt() != nullptr;
  for (size_t i = 0; stands && i < chain.size(); ++i) {
    for (const auto& [range, left] : replicas_) {
      const AwaitedRange* awaited = left->applier().awaited();
      if (awaited != nullptr && awaited->right == chain[i]->range()) {
        chain.push_back(left.get());
      }
    }
  }
  return chain;
}

bool ReplicaTable::Leads(RangeId range) const {
  const Replica* replica = Find(range);
  return replica != nullptr && IsLeader(*replica);
}

bool ReplicaTable::LeadsAny() const {
  return std::any_of(replicas_.begin(), replicas_.end(),
                     [](const auto& entry) { return IsLeader(*entry.second); });
}

Response ReplicaTable::Mismatch(const Request& request) const {
  Response response;
  response.outcome = Outcome::kRangeMismatch;
  response.message = "the request was routed by an old description of the range";
  if (const Replica* replica = Find(request.range); replica != nullptr) {
    response.descriptors.push_back(replica->descriptor());
  }
  auto it = by_start_.upper_bound(request.first_key);
  if (it != by_start_.begin()) --it;
  for (; it != by_start_.end(); ++it) {
    const RangeDescriptor& descriptor = Find(it->second)->descriptor();
    if (descriptor.start_key() > request.last_key && descriptor.start_key() > request.first_key) {
      break;
    }
    if (it->second != request.range) response.descriptors.push_back(descriptor);
    if (response.descriptors.size() >= 16) break;
  }
  return response;
}

Replica* ReplicaTable::Add(RangeDescriptor descriptor, const kv::AppliedState& applied) {
  const RangeId range(descriptor.range_id());
  by_start_[descriptor.start_key()] = range;
  auto replica = std::make_unique<Replica>(&context_, std::move(descriptor), applied);
  Replica* raw = replica.get();
  CHECK(replicas_.emplace(range, std::move(replica)).second) << "range " << range << " exists";
  by_id_[range] = raw;
  return raw;
}

void ReplicaTable::Drop(RangeId range, std::vector<Answer>* answers) {
  Replica* replica = Find(range);
  CHECK(replica != nullptr);
  replica->Stop(answers);
  for (const auto& forget : on_drop_) forget(replica);
  EraseReplica(replica, &awake_);
  const auto start = by_start_.find(replica->descriptor().start_key());
  if (start != by_start_.end() && start->second == range) by_start_.erase(start);
  integrity_.Forget(range);
  by_id_.erase(range);
  replicas_.erase(range);
}

void EraseReplica(const Replica* replica, std::vector<Replica*>* list) {
  list->erase(std::remove(list->begin(), list->end(), replica), list->end());
}

}  // namespace rasputin::range
