// See positions.h.

#include "server/front/history/positions.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "api/base/random/splitmix64.h"
#include "range/types/formats.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {
namespace {

// An idle subscriber gets a position every two seconds, so no epoch is older than ten.
constexpr Duration kEpochRenewedAfter = std::chrono::seconds(7);
constexpr Duration kEpochAwaitedFor = std::chrono::milliseconds(500);

RangeAnswer RefuseForeign(std::string why) {
  RangeAnswer answer = RefusedAnswer(range::Outcome::kHistoryGone, std::move(why));
  answer.response.reason = api::Reason::kOtherHistory;
  return answer;
}

}  // namespace

Positions::Positions(PartList* parts, const FrontOptions* options, StorePort* store,
                     MetaClient* meta, ClusterVersion* version)
    : FrontPart(parts), store_(store), meta_(meta), version_(version) {
  epoch_.counter = api::SplitMix64(api::SplitMix64(~options->seed) ^ store->manifest().store_id());
}

Task<> Positions::Prepare() {
  RenewIfDue();
  while (now().boot < awaited_until_) co_await done_.Wait(awaited_until_);
}

HistoryName Positions::NameOf(uint64_t collection, uint64_t version) {
  RenewIfDue();
  HistoryName name{store_->manifest().cluster_id(), collection, version};
  if (epoch_.count != 0) name.epoch = epoch_;
  return name;
}

// An older node, at which the client may go on, would take an epoch in `history` for malformed.
void Positions::RenewIfDue() {
  if (now().boot < renew_at_ || version_->in_force() < range::kChangeIndexVersion) return;
  renew_at_ = now().boot + kEpochRenewedAfter;
  awaited_until_ = now().boot + kEpochAwaitedFor;
  tasks_.Spawn(Renew());
}

// After a failure, positions have the former epoch, which is true but says less.
Task<> Positions::Renew() {
  const HistoryName::Epoch none;
  co_await Raise(none, renew_at_);
  awaited_until_ = Instant::min();
  done_.NotifyAll();
}

Task<RangeAnswer> Positions::Raise(HistoryName::Epoch seen, Instant deadline) {
  const Instant began = now().boot;
  storage::v1::MetaCommand command;
  storage::v1::ExtendHistory& extend = *command.mutable_extend_history();
  extend.set_counter(epoch_.counter);
  extend.set_seen_counter(seen.counter);
  extend.set_seen_count(seen.count);
  const auto raised = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  if (!raised.ok()) co_return raised;
  reached_[epoch_.counter] = epoch_.count = std::max(epoch_.count, raised->number());
  renew_at_ = began + kEpochRenewedAfter;
  if (!IsReached(seen)) reached_[seen.counter] = seen.count;
  co_return RangeAnswer();
}

bool Positions::IsReached(const HistoryName::Epoch& epoch) const {
  const auto known = reached_.find(epoch.counter);
  return epoch.count <= (known == reached_.end() ? 0 : known->second);
}

RangeAnswer Positions::CheckCluster(const HistoryName& name) const {
  const uint64_t present = store_->manifest().cluster_id();
  if (name.cluster == 0 || name.cluster == present) return {};
  return RefuseForeign(OtherClusterText(name.cluster, present));
}

Task<RangeAnswer> Positions::Check(HistoryName name, std::string collection, uint64_t id,
                                   Instant deadline) {
  if (RangeAnswer cluster = CheckCluster(name); !cluster.ok() || name.cluster == 0)
    co_return cluster;
  if (name.collection != id) {
    const auto fresh = co_await meta_->ReadCollection(std::move(collection), deadline);
    if (!fresh.ok()) co_return fresh;
    if (fresh->id() != name.collection) co_return RefuseForeign(kOtherCollectionText);
    co_return RefusedAnswer(range::Outcome::kNotLeader,
                            "this node has just learnt of the collection: try again");
  }
  while (checking_ && !IsReached(name.epoch) && now().boot < deadline)
    co_await done_.Wait(deadline);
  if (IsReached(name.epoch)) co_return RangeAnswer();
  if (!checking_) {
    checking_ = true;
    const absl::Cleanup next = [this] {
      checking_ = false;
      done_.NotifyAll();
    };
    RangeAnswer raised = co_await Raise(name.epoch, deadline);
    if (raised.ok()) co_return raised;
    if (raised.outcome() == range::Outcome::kFailedPrecondition) {
      co_return RefuseForeign(
          "the history of this position is gone: the cluster was put back to older disks, is a "
          "copy of the one that gave it, or was recovered from a lost majority; discard what you "
          "have read, and begin with a new snapshot");
    }
  }
  co_return RefusedAnswer(range::Outcome::kNotLeader,
                          "the meta range does not answer, so the position cannot be checked: try "
                          "again, or run `rasputin doctor`");
}

}  // namespace rasputin::server
