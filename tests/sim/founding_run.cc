// See founding_run.h.

#include "tests/sim/founding_run.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim {
namespace {

ClusterOptions FoundingOptionsOf(uint64_t seed, bool trace) {
  Random random = Random(seed).Fork(30);
  ClusterOptions options;
  options.seed = seed;
  options.trace = trace;
  options.stores = static_cast<int>(random.Between(3, 6));
  options.spares = options.stores - 3;
  options.zones = 2;
  options.front_ends = options.patient_connections = options.placement = true;
  options.sample_interval = 500 * kMillisecond;
  options.store.lease_duration = std::chrono::milliseconds(400);
  options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
  options.placement_rules.store_suspect_after = std::chrono::seconds(2);
  options.placement_rules.move_pause = std::chrono::seconds(random.Between(1, 20));
  options.placement_rules.leftover_after = std::chrono::seconds(3);
  return options;
}

struct FoundedCollection {
  admin::v1::CreateCollectionRequest request;
  std::set<uint64_t> allowed;  // These stores have its labels.
  size_t disks = 0;            // Each write must reach so many.
  uint64_t id = 0;             // It is known once a creation has succeeded.
  bool dropping = false;
  bool dropped = false;
};

class FoundingRun {
 public:
  FoundingRun(uint64_t seed, bool trace)
      : stage_(FoundingOptionsOf(seed, trace), /*clock_offset_max=*/0),
        cluster_(stage_.cluster),
        random_(stage_.random),
        nemesis_(&cluster_, DrawFaults(), {}, cluster_.ClientEndpoint(0), random_.Fork(2)) {}

  FoundingReport Go(bool abandons) {
    cluster_.set_restart_after_failure(kSecond);
    cluster_.AddDescriptorListener([this](int, const range::RangeDescriptor& range, bool leads) {
      if (range.vacant()) vacant_.insert(range.range_id());
      if (!range.vacant() && leads) stage_.totals["claims"] += vacant_.erase(range.range_id());
    });
    cluster_.Start();
    nemesis_.Start();
    Act();
    if (abandons) Abandon(/*number=*/1);
    cluster_.RunFor(12 * kSecond);
    stage_.ending = true;
    nemesis_.StopAndHeal();
    stage_.Await([this] { return Unfinished(); });
    if (abandons) AwaitAbandoned();
    stage_.Await([this] { return Unsettled(); });
    CreateWithBareMajority();
    FoundingReport report{"", stage_.totals};
    if (const auto& violation = cluster_.checkers().violation()) {
      report.violation = absl::StrCat(violation->guarantee, ": ", violation->details);
    }
    return report;
  }

 private:
  // An operator who changes members by hand may leave a range with fewer than it should have.
  FaultPlan DrawFaults() {
    FaultPlan plan = DrawPlan(&random_);
    plan.changes = plan.splits = plan.merges = plan.wall_steps = false;
    plan.drains = plan.decommissions = plan.store_losses = false;
    plan.length_mean = kSecond;
    return plan;
  }

  const range::RangeDescriptor& RangeAt(uint64_t collection_id) const {
    const std::string key = range::CollectionPrefix(collection_id);
    for (const auto& [id, range] : cluster_.checkers().ranges()) {
      if (range::Contains(range, key)) return range;
    }
    LOG(FATAL) << "no range holds collection " << collection_id;
  }

  // With an even number of stores, the cluster leaves one out.
  uint32_t VotersFor(uint32_t factor) const {
    return std::min<uint32_t>(factor == 0 ? 3 : factor, (cluster_.stores() - 1) | 1);
  }

  void Act() {
    if (stage_.ending) return;
    stage_.After(random_.ExponentialNs(100 * kMillisecond), [this] { Act(); });
    if (collections_.empty() || random_.Chance(0.07)) return Create(Draw());
    FoundedCollection* const one = &collections_[random_.Below(collections_.size())];
    if (one->dropping) return Merge();
    if (one->id == 0) return CreateOnce(one, [](bool) {});
    if (random_.Chance(0.04)) return Drop(one);
    Write(one);
  }

  FoundedCollection* Draw() {
    constexpr uint32_t kFactors[] = {0, 1, 1, 3, 3, 5};
    FoundedCollection& one = collections_.emplace_back();
    one.request.set_name(absl::StrCat("c", collections_.size()));
    one.request.set_type(random_.Chance(0.3) ? type::v1::COLLECTION_TYPE_LOG
                                             : type::v1::COLLECTION_TYPE_KV);
    type::v1::CollectionOptions* options = one.request.mutable_options();
    options->set_replication_factor(kFactors[random_.Below(std::size(kFactors))]);
    std::optional<int> zone;
    if (random_.Chance(0.4)) {
      zone = static_cast<int>(random_.Below(2));
      (*options->mutable_placement()->mutable_required_labels())["zone"] = absl::StrCat("z", *zone);
    }
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (!zone.has_value() || node % 2 == *zone) one.allowed.insert(node + 1);
    }
    one.disks =
        std::min<size_t>(VotersFor(options->replication_factor()), one.allowed.size()) / 2 + 1;
    return &one;
  }

  void CreateOnce(FoundedCollection* one, const FrontStage::Tried& tried) {
    const auto replied = [this, one, tried](const Reply& reply) {
      ++stage_.totals[reply.ok() ? "creations" : "interrupted creations"];
      if (reply.ok() && one->id == 0) {
        one->id = Parse<admin::v1::CreateCollectionResponse>(reply.body).collection().id();
        Write(one);
      }
      tried(reply.ok());
    };
    stage_.Call(Rpc::kCollectionCreateCollection, one->request, replied);
  }

  void Create(FoundedCollection* one) {
    if (one->id != 0) return;
    CreateOnce(one, [this, one](bool) { stage_.After(kSecond, [this, one] { Create(one); }); });
  }

  // The call is made once, and its client has little patience.
  void Abandon(int number) {
    if (stage_.ending) return;
    stage_.After(random_.ExponentialNs(400 * kMillisecond), [=, this] { Abandon(number + 1); });
    admin::v1::CreateCollectionRequest request;
    request.set_name(absl::StrCat("abandoned", number));
    request.set_type(type::v1::COLLECTION_TYPE_KV);
    stage_.Call(
        Rpc::kCollectionCreateCollection, request, [](const Reply&) {},
        random_.Between(1, 100) * kMillisecond);
  }

  void AwaitAbandoned() {
    stage_.Insist("the rest of an abandoned creation", [this](const FrontStage::Tried& tried) {
      const auto replied = [this, tried](const Reply& reply) {
        if (!reply.ok()) return tried(false);
        const auto listed = Parse<admin::v1::ListCollectionsResponse>(reply.body);
        const bool all_ready =
            std::all_of(listed.collections().begin(), listed.collections().end(),
                        [](const auto& one) { return one.ready() || one.dropping(); });
        stage_.totals["half made"] += !all_ready;
        tried(all_ready);
      };
      stage_.Call(Rpc::kCollectionListCollections, admin::v1::ListCollectionsRequest(), replied);
    });
  }

  void Write(FoundedCollection* one) {
    const auto replied = [this, one](const Reply& reply) {
      if (one->dropping) return;
      if (reply.code == absl::StatusCode::kNotFound) stage_.Violate("Errors", reply.message);
      if (reply.ok()) CheckReplicas(*one);
    };
    if (one->request.type() == type::v1::COLLECTION_TYPE_LOG) {
      log::v1::AppendRequest append;
      append.set_collection(one->request.name());
      append.set_stream("s");
      append.add_records()->set_value("v");
      return stage_.Call(Rpc::kLogAppend, append, replied);
    }
    kv::v1::SetRequest set;
    set.set_collection(one->request.name());
    set.set_key("k");
    stage_.Call(Rpc::kKvSet, set, replied);
  }

  void CheckReplicas(const FoundedCollection& one) {
    ++stage_.totals["writes"];
    const range::RangeDescriptor& range = RangeAt(one.id);
    const std::string what = absl::StrCat("a write to ", api::MessageText(one.request));
    for (const uint64_t store : range::StoresOf(range)) {
      if (one.allowed.count(store) != 0) continue;
      stage_.Violate("Own Replicas", absl::StrCat(what, " goes to store ", store));
    }
    if (const size_t disks = range::CountFutureVoters(range) / 2 + 1; disks < one.disks) {
      stage_.Violate("Own Replicas", absl::StrCat(what, " is acknowledged from ", disks, " disks"));
    }
  }

  void Drop(FoundedCollection* one) {
    one->dropping = true;
    admin::v1::DropCollectionRequest request;
    request.set_name(one->request.name());
    stage_.Call(Rpc::kCollectionDropCollection, request, [this, one](const Reply& reply) {
      one->dropped = reply.ok() || reply.code == absl::StatusCode::kNotFound;
      if (!one->dropped) return stage_.After(kSecond, [this, one] { Drop(one); });
      ++stage_.totals["drops"];
    });
  }

  void Merge() {
    const auto& ranges = cluster_.checkers().ranges();
    admin::v1::MergeRangesRequest request;
    request.set_range_id(std::next(ranges.begin(), random_.Below(ranges.size()))->first.value());
    stage_.Call(Rpc::kClusterMergeRanges, request,
                [this](const Reply& reply) { stage_.totals["merges"] += reply.ok(); });
  }

  std::string Unfinished() const {
    for (const FoundedCollection& one : collections_) {
      if (one.id == 0) return "the creation of " + one.request.name() + " does not succeed";
      const range::RangeDescriptor& range = RangeAt(one.id);
      const bool has_range = range.collection_id() == one.id && !range.dropped();
      if (one.dropping && (!one.dropped || has_range))
        return one.request.name() + " is not emptied";
    }
    return "";
  }

  std::string Unsettled() const {
    uint32_t highest = 3;
    for (const FoundedCollection& one : collections_) {
      if (!one.dropping) highest = std::max(highest, one.request.options().replication_factor());
    }
    const range::RangeDescriptor& meta = RangeAt(range::kMetaCollectionId);
    const range::RangeDescriptor& last = RangeAt(range::kIdsSkipped);
    if (range::CountFutureVoters(meta) < VotersFor(highest)) {
      return "the meta range has fewer voters than a collection";
    }
    for (const range::RangeDescriptor* range : {&meta, &last}) {
      const auto& members = range->replicas();
      if (!std::all_of(members.begin(), members.end(), range::IsPlainVoter) || range->has_merge() ||
          range->has_frozen_by()) {
        return absl::StrCat("range ", range->range_id(), " does not come to rest");
      }
    }
    if (range::StoresOf(last) == range::StoresOf(meta)) return "";
    return "a new collection would depend on other stores than those of the meta range";
  }

  void CreateWithBareMajority() {
    if (stage_.Failed()) return;
    // No move may be under way when the stores die.
    cluster_.RunFor(5 * kSecond);
    stage_.Await([this] { return Unsettled(); });
    std::set<uint64_t> kept = range::StoresOf(RangeAt(range::kMetaCollectionId));
    for (size_t lost = (kept.size() - 1) / 2; lost > 0; --lost) {
      kept.erase(std::next(kept.begin(), random_.Below(kept.size())));
    }
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (kept.count(node + 1) == 0) cluster_.node(node).Kill(KillKind::kProcess);
    }
    admin::v1::CreateCollectionRequest request;
    request.set_name("last");
    request.set_type(type::v1::COLLECTION_TYPE_KV);
    stage_.Insist("a creation with a majority of the meta range",
                  [&](const FrontStage::Tried& tried) {
                    stage_.Call(Rpc::kCollectionCreateCollection, request,
                                [tried](const Reply& reply) { tried(reply.ok()); });
                  });
  }

  FrontStage stage_;
  Cluster& cluster_;
  Random& random_;
  Nemesis nemesis_;
  std::deque<FoundedCollection> collections_;
  std::set<uint64_t> vacant_;
};

}  // namespace

FoundingReport RunFoundings(uint64_t seed, bool trace) {
  return FoundingRun(seed, trace).Go(/*abandons=*/false);
}

FoundingReport RunAbandonedFoundings(uint64_t seed) {
  return FoundingRun(seed, /*trace=*/false).Go(/*abandons=*/true);
}

}  // namespace rasputin::sim
