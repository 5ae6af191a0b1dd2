// See heat_bench.h.

#include "server/front/heat/testing/heat_bench.h"

#include <glog/logging.h>

#include <chrono>
#include <cstdlib>

#include "api/route/full_key.h"

namespace rasputin::server {

struct HeatBench::Store final : StorePort {
  std::vector<range::RangeTally>* Tallies() override { return &tallies; }
  const storage::v1::StoreManifest& manifest() const override { return own_manifest; }
  std::optional<ReplicaSummary> FindReplica(const ClockReading&, RangeId) const override {
    return std::nullopt;
  }

  // A recorder must call none of the following, since most of them change what a store measures.
  [[noreturn]] static void Forbid() { std::abort(); }
  void Submit(const ClockReading&, range::Request) override { Forbid(); }
  absl::Status TransferLease(const ClockReading&, RangeId, StoreId) override { Forbid(); }
  void ChangeReplicas(const ClockReading&, RangeId, consensus::Generation,
                      const range::ReplicaChange&, range::Completion*) override {
    Forbid();
  }
  std::optional<storage::v1::AbsorbedRange> FindAbsorbed(RangeId) const override { Forbid(); }
  ReplicaCounts CountReplicas(const ClockReading&) const override { Forbid(); }
  std::vector<range::RangeReview> ReviewRanges(const ClockReading&, const range::ReviewOptions&,
                                               bool*) override {
    Forbid();
  }
  std::optional<range::RangeReview> DescribeLoad(const ClockReading&, RangeId, bool) override {
    Forbid();
  }
  void CarryLoad(const ClockReading&, const range::RangeDescriptor&,
                 const type::v1::RangeLoad&) override {
    Forbid();
  }
  std::vector<type::v1::RangeLoad> ListLoads(const ClockReading&, size_t) override { Forbid(); }
  type::v1::RangeLoad TotalLoad(const ClockReading&) override { Forbid(); }
  std::vector<LedRange> ListLed(const ClockReading&) const override { Forbid(); }
  std::vector<StoreId> ListSupporting(const ClockReading&) const override { Forbid(); }
  uint64_t ClockVersion(const ClockReading&) override { Forbid(); }
  std::vector<range::StaleLock> TakeStaleLocks(const ClockReading&) override { Forbid(); }
  Instant StaleLocksDue() const override { Forbid(); }

  storage::v1::StoreManifest own_manifest;
  std::vector<range::RangeTally> tallies;
  std::optional<HeatRecorder> recorder;
};

HeatBench::HeatBench(uint64_t stores) {
  for (uint64_t id = 1; id <= 2; ++id) {
    range::RangeDescriptor range;
    range.set_range_id(id);
    range.set_collection_id(id);
    range.set_start_key(api::KeyPrefix(id));
    if (id == 1) range.set_end_key(api::KeyPrefix(2));
    router_.Learn(range);
    router_.LearnLeader(id, 1);
  }
  for (uint64_t store = 1; store <= stores; ++store) Start(store);
}

HeatBench::~HeatBench() = default;

void HeatBench::Start(uint64_t store) {
  type::v1::StoreDescriptor descriptor;
  descriptor.set_store_id(store);
  router_.LearnStore(descriptor);
  Store& started = *(stores_[store] = std::make_unique<Store>());
  started.own_manifest.set_store_id(store);
  started.recorder.emplace(&started, &router_);
  started.recorder->Run(NowAt(store));
}

void HeatBench::Remove(uint64_t store) {
  stores_.erase(store);
  std::vector<type::v1::StoreDescriptor> others;
  for (const auto& [id, other] : stores_) others.push_back(*router_.FindStore(id));
  router_.ReplaceStores(others);
}

void HeatBench::Tell(const range::RangeDescriptor& descriptor, uint64_t leader) {
  for (const auto& [id, store] : stores_) store->recorder->OnDescriptor(descriptor, id == leader);
  CHECK(router_.Learn(descriptor));
}

uint64_t HeatBench::Split(const std::string& key, uint64_t collection_id) {
  const std::string full_key = api::FullKey(collection_id, key);
  range::RangeDescriptor left = *CHECK_NOTNULL(router_.Locate(full_key));
  CHECK(left.start_key() != full_key);
  left.set_generation(left.generation() + 1);
  range::RangeDescriptor right = left;
  left.set_end_key(full_key);
  right.set_start_key(full_key);
  right.set_range_id(next_range_++);
  right.set_collection_id(collection_id);
  const uint64_t leader = router_.Leader(left.range_id());
  Tell(left, leader);
  Tell(right, 0);
  Lead(right.range_id(), leader);
  return right.range_id();
}

std::string HeatBench::Key(size_t number) {
  return "k" + std::to_string(100'000 + number).substr(1);
}

std::vector<uint64_t> HeatBench::MakeRanges(size_t count, const std::string& prefix) {
  std::vector<uint64_t> ranges = {2};
  while (ranges.size() < count) ranges.push_back(Split(prefix + Key(ranges.size())));
  return ranges;
}

void HeatBench::Merge(uint64_t left) {
  range::RangeDescriptor merged = *CHECK_NOTNULL(router_.Find(left));
  range::RangeDescriptor right = *CHECK_NOTNULL(router_.Locate(merged.end_key()));
  right.set_generation(right.generation() + 1);
  right.mutable_frozen_by();
  Tell(right, router_.Leader(right.range_id()));
  Pass(0);
  merged.set_generation(merged.generation() + right.generation() + 1);
  merged.set_end_key(right.end_key());
  Tell(merged, router_.Leader(left));
  Pass(0);
}

void HeatBench::Drop(uint64_t range) {
  range::RangeDescriptor dropped = *CHECK_NOTNULL(router_.Find(range));
  dropped.set_generation(dropped.generation() + 1);
  dropped.set_dropped(true);
  Tell(dropped, router_.Leader(range));
}

void HeatBench::Lead(uint64_t range, uint64_t store) {
  router_.LearnLeader(range, store);
  for (const auto& [id, one] : stores_) one->recorder->OnLeader(RangeId(range), StoreId(store));
  Pass(0);
}

void HeatBench::Serve(uint64_t range, uint64_t reads, uint64_t writes) {
  Store& store = *stores_.at(router_.Leader(range));
  tally_index_.resize(next_range_);
  size_t& index = tally_index_[range];
  if (index >= store.tallies.size() || store.tallies[index].range != RangeId(range)) {
    index = store.tallies.size();
    store.tallies.push_back({RangeId(range)});
  }
  range::RangeTally& tally = store.tallies[index];
  tally.reads += reads;
  tally.writes += writes;
  tally.read_bytes += reads * kReadBytes;
  tally.written_bytes += writes * kWriteBytes;
}

void HeatBench::Pass(int64_t milliseconds) {
  passed_ms_ += milliseconds;
  for (const auto& [id, store] : stores_) store->recorder->Run(NowAt(id));
}

void HeatBench::ServeFor(int seconds, const std::map<uint64_t, uint64_t>& reads_by_range) {
  for (int second = 0; second < seconds; ++second) {
    for (const auto& [range, reads] : reads_by_range) Serve(range, reads);
    Pass(1000);
  }
}

// No two stores have the same boot clock.
ClockReading HeatBench::NowAt(uint64_t store) const {
  const auto error = wall_error_ms.find(store);
  const Instant boot(std::chrono::milliseconds(passed_ms_ + 7777 * static_cast<int64_t>(store)));
  return {boot, boot,
          1000 * (kStartMs + passed_ms_ + (error == wall_error_ms.end() ? 0 : error->second))};
}

HeatRecorder& HeatBench::recorder(uint64_t store) { return *stores_.at(store)->recorder; }

std::map<uint64_t, std::optional<heat::v1::HeatReport>> HeatBench::Reports(
    const admin::v1::GetHeatMapRequest& request) {
  std::map<uint64_t, std::optional<heat::v1::HeatReport>> reports;
  for (const auto& [id, store] : stores_) {
    std::optional<heat::v1::HeatReport>& report = reports[id];
    if (silent.count(id) == 0) report = store->recorder->Report(NowAt(id), request, now_ms());
  }
  return reports;
}

admin::v1::GetHeatMapResponse HeatBench::Map(const admin::v1::GetHeatMapRequest& request) {
  return MergeHeat(request, now_ms(), Reports(request), SampleDirectory(router_, request));
}

}  // namespace rasputin::server
