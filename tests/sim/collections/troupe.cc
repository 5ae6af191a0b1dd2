// See troupe.h.

#include "tests/sim/collections/troupe.h"

#include <algorithm>
#include <cstddef>

#include "kv/format/key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::sim::collections {

namespace {

constexpr char kSplit[] = ": a range was split";
constexpr char kMerged[] = ": ranges were merged";
constexpr char kMoved[] = ": a range got a new member";

txn::v1::SnapshotRequest SnapshotOf(const std::string& collection, uint64_t hold_ms) {
  txn::v1::SnapshotRequest request;
  request.add_intervals()->set_collection(collection);
  request.set_hold_ms(hold_ms);
  return request;
}

}  // namespace

Troupe::Troupe(const WorkloadKind& kind, const FaultPlan& plan, Stage* stage)
    : name_(kind.name), plan_(plan), stage_(stage), random_(stage->random) {
  for (const std::string& situation : kind.situations) stage->situations[situation] = 0;
  stage->situations[name_ + kMoved] = 0;
  if (kind.has_splits) stage->situations[name_ + kSplit] = stage->situations[name_ + kMerged] = 0;
  const size_t before = stage->collections.size();
  workload_ = kind.make(stage);
  workload_->Prepare();
  collections_.assign(stage->collections.begin() + before, stage->collections.end());
}

bool Troupe::Owns(uint64_t collection_id) const {
  return std::any_of(collections_.begin(), collections_.end(),
                     [&](const Collection& own) { return own.id() == collection_id; });
}

void Troupe::OnRangeChanged(const range::RangeDescriptor& before,
                            const range::RangeDescriptor& after) {
  if (after.replicas_size() > before.replicas_size()) stage_->Hit(name_ + kMoved);
  if (after.end_key() == before.end_key()) return;
  const bool split =
      before.end_key().empty() || (!after.end_key().empty() && after.end_key() < before.end_key());
  stage_->Hit(name_ + (split ? kSplit : kMerged));
  ++stage_->totals[split ? "splits" : "merges"];
}

void Troupe::Start() {
  for (const Collection& collection : collections_) {
    if (!random_.Chance(stage_->load.subscribers)) continue;
    Subscriber* subscriber = &subscribers_.emplace_back(stage_, collection);
    stage_->After(random_.Chance(0.3) ? random_.Between(0, kSecond) : 0,
                  [subscriber] { subscriber->Start(); });
  }
  stage_->After(random_.Between(0, 30 * kMillisecond), [this] { Burst(); });
}

void Troupe::Burst() {
  if (stage_->ending) return;
  const LoadOptions& load = stage_->load;
  const auto soon = [this](const Then& then) {
    stage_->After(random_.ExponentialNs(2 * kMillisecond), [this, then] {
      if (!stage_->ending) then();
    });
  };
  for (int client = 0; client < load.clients; ++client) soon([this] { Act(stage_->load.actions); });
  if (random_.Chance(load.snapshots)) soon([this] { ReadSnapshot(); });
  if (random_.Chance(load.reshaped)) soon([this] { Reshape(); });
  if (random_.Chance(load.aimed)) soon([this] { Strike(); });
  stage_->After(random_.ExponentialNs(load.burst_interval_mean), [this] { Burst(); });
}

void Troupe::Act(int left) {
  if (left == 0 || stage_->ending) return;
  ++acting_;
  workload_->Act([this, left] {
    --acting_;
    stage_->After(0, [this, left] { Act(left - 1); });
  });
}

void Troupe::ReadSnapshot() {
  const uint64_t hold_ms = random_.Between(100, 1000);
  const Snapshot asked{SomeCollection().name(), 0, stage_->now(),
                       kv::VersionAfter(stage_->clocks.Lowest(), hold_ms)};
  stage_->Call(Rpc::kTxnSnapshot, SnapshotOf(asked.collection, hold_ms),
               [this, asked](const Reply& reply) {
                 if (!reply.ok()) return;
                 Snapshot snapshot = asked;
                 snapshot.answered = stage_->now();
                 snapshot.version = Parse<txn::v1::SnapshotResponse>(reply.body).version();
                 stage_->After(random_.ExponentialNs(200 * kMillisecond), [this, snapshot] {
                   if (stage_->ending) return;
                   ++acting_;
                   workload_->ReadAt(snapshot, [this] { --acting_; });
                 });
               });
}

void Troupe::Reshape() {
  const Collection& collection = SomeCollection();
  const std::vector<range::RangeDescriptor> ranges = stage_->Ranges(collection.id());
  const range::RangeDescriptor& range = ranges[random_.Below(ranges.size())];
  const range::RangeId id(range.range_id());
  const uint64_t choice = random_.Below(8);
  if (choice < 3 && plan_.merges && ranges.size() > 1) {
    admin::v1::MergeRangesRequest request;
    request.set_range_id(ranges[random_.Below(ranges.size() - 1)].range_id());
    stage_->Call(
        Rpc::kClusterMergeRanges, request, [](const Reply&) {}, 2 * kSecond);
  } else if (choice < 6) {
    const std::string key = workload_->SplitKey(collection.name());
    stage_->Split(collection.name(), key.empty() ? SomeRowKey(collection) : key);
  } else if (choice == 6 && plan_.changes && !stage_->cluster.options().placement) {
    // Without a free store, a move only removes a member.
    const int members = range.replicas_size();
    if (members < stage_->cluster.stores() || static_cast<size_t>(members) > plan_.voters_min)
      stage_->Move(range);
  } else if (const int leader = stage_->cluster.LeadingNode(id); leader >= 0 && plan_.transfers) {
    const auto& target = range.replicas(static_cast<int>(random_.Below(range.replicas_size())));
    stage_->cluster.node(leader).TransferLease(id, range::StoreId(target.store_id()));
  }
}

std::string Troupe::SomeRowKey(const Collection& collection) {
  const std::string begin = kv::DataKey(collection.id(), "");
  const auto rows = stage_->cluster.node(stage_->SomeNode())
                        .engine()
                        .NewIterator(begin, kv::DataEnd(collection.id()));
  std::string key;
  uint64_t seen = 0;
  for (rows->Seek(begin); rows->Valid(); rows->Next()) {
    if (random_.Below(++seen) == 0) key = std::string(kv::UserKeyOf(rows->key()));
  }
  return key;
}

void Troupe::Strike() {
  const std::vector<range::RangeDescriptor> ranges = stage_->Ranges(SomeCollection().id());
  int number =
      stage_->cluster.LeadingNode(range::RangeId(ranges[random_.Below(ranges.size())].range_id()));
  if (number < 0 || random_.Chance(0.4)) number = stage_->SomeNode();
  Node* node = &stage_->cluster.node(number);
  const RealTime length = 1 + random_.ExponentialNs(plan_.length_mean);
  if (random_.Chance(0.25)) return node->HangLoop(length);
  node->Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
  stage_->After(length, [node] {
    if (!node->alive()) node->Start();
  });
}

std::string Troupe::Unfinished() const {
  return acting_ == 0 ? "" : "a client of the workload " + name_ + " does not end";
}

void Troupe::AwaitFeeds() {
  for (Subscriber& subscriber : subscribers_) {
    const Reply reply = stage_->Demand(Rpc::kTxnSnapshot, SnapshotOf(subscriber.collection(), 1));
    const uint64_t end = Parse<txn::v1::SnapshotResponse>(reply.body).version();
    stage_->Await([&] {
      return subscriber.mark() >= end
                 ? ""
                 : "a subscriber of " + subscriber.collection() + " does not catch up";
    });
    subscriber.Stop(&feeds_);
  }
}

}  // namespace rasputin::sim::collections
