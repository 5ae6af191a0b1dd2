// See meddler.h.

#include "tests/sim/transactions/meddler.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/transactions/replica_rows.h"

namespace rasputin::sim::transactions {

namespace {

void Ignore(const Reply&) {}

}  // namespace

void Meddler::Start() {
  Repeat(plan_.operator_interval_mean, [this] { ChangeSomeRange(); });
  if (plan_.wall_steps) {
    Repeat(stage_->load.clock_step_interval_mean,
           [this] { stage_->clocks.Step(stage_->SomeNode()); });
  }
  if (stage_->load.ends_holds && !stage_->load.retention) {
    Repeat(400 * kMillisecond, [this] { EndHolds(); });
  }
  if (!stage_->load.retention) return;
  const auto change = [this] {
    SetRetention(random_.Chance(0.2) ? 0 : (10 * kMillisecond) << random_.Below(9), Ignore);
  };
  change();
  Repeat(600 * kMillisecond, change);
}

void Meddler::Repeat(RealTime interval_mean, const Then& action) {
  stage_->After(random_.ExponentialNs(interval_mean), [this, interval_mean, action] {
    if (stage_->ending) return;
    action();
    Repeat(interval_mean, action);
  });
}

void Meddler::OnPrepared(range::RangeId range, int coordinator) {
  const bool drops = stage_->dropped_collection_id != 0 && random_.Chance(0.3);
  if (!drops && !random_.Chance(stage_->load.aimed)) return;
  stage_->After(random_.ExponentialNs(300 * kMicrosecond), [this, range, coordinator, drops] {
    if (stage_->ending) return;
    if (drops) return Drop(range);
    if (random_.Chance(0.6)) Strike(coordinator);
    Change(range);
  });
}

void Meddler::Strike(int number) {
  Node* node = &stage_->cluster.node(number);
  const RealTime length = 1 + random_.ExponentialNs(plan_.length_mean);
  if (random_.Chance(0.5)) return node->HangLoop(length);
  node->Kill(KillKind::kProcess);
  stage_->After(length, [node] {
    if (!node->alive()) node->Start();
  });
}

void Meddler::ChangeSomeRange() {
  const auto& ranges = stage_->cluster.checkers().ranges();
  Change(std::next(ranges.begin(), random_.Between(1, ranges.size() - 1))->first);
}

void Meddler::Change(range::RangeId id) {
  const auto& ranges = stage_->cluster.checkers().ranges();
  if (ranges.count(id) == 0) return;
  const range::RangeDescriptor& range = ranges.at(id);
  const uint64_t choice = random_.Below(7);
  if (choice < 2 && plan_.splits) {
    std::vector<std::string> inside;
    for (const std::string& key : stage_->keys) {
      if (api::KeyInBounds(api::FullKey(stage_->collection_id, key), range.start_key(),
                           range.end_key()))
        inside.push_back(key);
    }
    if (!inside.empty()) Split(inside[random_.Below(inside.size())], Ignore);
  } else if (choice < 4 && plan_.merges) {
    Merge(range);
  } else if (choice == 4 && plan_.changes && !stage_->cluster.options().placement) {
    stage_->Move(range);
  } else if (const int leader = stage_->cluster.LeadingNode(id); leader >= 0 && plan_.transfers) {
    const auto& target = range.replicas(static_cast<int>(random_.Below(range.replicas_size())));
    stage_->cluster.node(leader).TransferLease(id, range::StoreId(target.store_id()));
  }
}

void Meddler::Split(const std::string& key, Stage::Replied replied) {
  admin::v1::SplitRangeRequest request;
  request.set_collection(stage_->collection);
  request.set_split_key(key);
  stage_->Call(Rpc::kClusterSplitRange, request, std::move(replied), 2 * kSecond);
}

void Meddler::Merge(const range::RangeDescriptor& range) {
  admin::v1::MergeRangesRequest request;
  request.set_range_id(range.range_id());
  for (const auto& [id, left] : stage_->cluster.checkers().ranges()) {
    const bool is_left =
        left.end_key() == range.start_key() && left.collection_id() == range.collection_id();
    if (is_left && random_.Chance(0.7)) request.set_range_id(id.value());
  }
  promises_->OnMergeAsked(request.range_id());
  stage_->Call(Rpc::kClusterMergeRanges, request, Ignore, 2 * kSecond);
}

void Meddler::Drop(range::RangeId locked) {
  const auto& ranges = stage_->cluster.checkers().ranges();
  const auto found = ranges.find(locked);
  if (found == ranges.end() || found->second.collection_id() != stage_->dropped_collection_id)
    return;
  const auto locks = LocksIn(stage_->cluster.node(stage_->SomeNode()).engine(), found->second);
  if (locks.empty()) return;
  if (random_.Chance(0.5)) Strike(static_cast<int>(locks[0].attempt().coordinator_store()) - 1);
  admin::v1::DropCollectionRequest request;
  request.set_name(kDroppedCollection);
  stage_->Call(
      Rpc::kCollectionDropCollection, request,
      [this](const Reply& reply) {
        if (!reply.ok()) return;
        stage_->Hit(Situation::kDropUnderALock);
        stage_->dropped_collection_id = 0;
      },
      2 * kSecond);
}

// [T-63] No version that was held before can be held afterwards.
void Meddler::EndHolds() {
  admin::v1::EndHoldsRequest request;
  request.set_name(stage_->collection);
  promises_->OnEndAsked();
  const auto ended = [this](const Reply& reply) {
    if (!reply.ok()) return;
    promises_->OnEnded();
    const auto response = Parse<admin::v1::EndHoldsResponse>(reply.body);
    if (response.holds().empty() || response.holds(0).age_ms() == 0) return;
    txn::v1::SnapshotRequest prolong;
    prolong.add_intervals()->set_collection(stage_->collection);
    prolong.set_at(response.holds(0).from_version());
    stage_->Call(Rpc::kTxnSnapshot, prolong, [this](const Reply& held) {
      if (held.ok()) stage_->Violate("Kept History", "a hold has outlasted its end");
    });
  };
  stage_->Call(Rpc::kCollectionEndHolds, request, ended, 2 * kSecond);
}

void Meddler::SetRetention(RealTime retention, const Stage::Replied& replied) {
  admin::v1::UpdateCollectionRequest request;
  request.set_name(stage_->collection);
  request.mutable_options()->set_history_retention_ms(retention / kMillisecond);
  request.mutable_options()->set_real_time_order(stage_->load.real_time_order);
  promises_->SetRetention(0);
  const bool alone = ++open_updates_ == 1;
  stage_->Call(
      Rpc::kCollectionUpdateCollection, request,
      [this, retention, alone, replied](const Reply& reply) {
        // After a failure or an overlap, nobody knows which retention is the last.
        if (reply.ok() && alone && --open_updates_ == 0) {
          if (retention_ != 0 && retention > retention_) stage_->Hit(Situation::kRetentionGrew);
          retention_ = retention;
          promises_->SetRetention(retention);
        }
        replied(reply);
      },
      2 * kSecond);
}

}  // namespace rasputin::sim::transactions
