// See lost_ranges.h, and "Ranges without any replica" in range/README.md.

#include "range/offline/lost_ranges.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/format/key.h"
#include "kv/log/log_keys.h"
#include "kv/types/table.h"
#include "range/offline/recovery_plan.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::range {
namespace {

using storage::v1::DirectoryReport;
using storage::v1::ReplicaReport;
using storage::v1::SurvivorReport;
using type::v1::Collection;

constexpr char kMetaIsLost[] =
    "the meta range has lost all replicas, and with them the names and options of all collections: "
    "bring back one of its stores, or restore a backup into a new cluster";

// Full keys. An empty end is that of the key space.
struct Gap {
  std::string start;
  std::string end;
};

// Returns the partition and the offset, if the bound lies behind a partition's first offset.
std::optional<kv::LogKeyParts> WithinPartition(const RangeDescriptor& range) {
  if (range.collection_type() != type::v1::COLLECTION_TYPE_LOG) return std::nullopt;
  std::optional<kv::LogKeyParts> start = kv::ParseLogKey(UserKey(range.start_key()));
  if (!start.has_value() || start->row != kv::LogRow::kBatches || start->offset == 0) {
    return std::nullopt;
  }
  return start;
}

void PutRow(const std::string& user_key, const std::string& payload, NewRange* made) {
  const std::string key = kv::FullKey(made->lost.range().collection_id(), user_key);
  if (!Contains(made->lost.range(), key)) return;
  made->rows[kv::DataKeyOfFull(key)] =
      kv::EncodeRowHeader({made->lost.version()}, payload.size()) + payload;
}

class LossPlanner {
 public:
  LossPlanner(const std::vector<SurvivorReport>& reports,
              const std::vector<consensus::StoreId>& lost,
              const std::vector<RangeVerdict>& verdicts, uint32_t cluster_version)
      : reports_(reports), raises_terms_(cluster_version >= kKeyspaceUsersClusterVersion) {
    for (const consensus::StoreId store : lost) lost_.insert(store.value());
    for (const RangeVerdict& verdict : verdicts) verdicts_[verdict.range.value()] = verdict;
    std::vector<uint64_t> clocks;
    for (const SurvivorReport& report : reports) {
      Gather(report);
      clocks.push_back(report.taken_at_ms());
    }
    // One clock that is ahead must not put the new ranges into the future [T-1].
    std::sort(clocks.begin(), clocks.end());
    version_ = kv::VersionAfter(0, clocks[(clocks.size() - 1) / 2]);
    for (const RangeDescriptor& range : directory_->ranges()) {
      listed_[range.start_key()] = &range;
      Note(range);
    }
    for (const Collection& one : directory_->collections()) collections_[one.id()] = &one;
  }

  LossPlan Plan() {
    LossPlan plan;
    const std::string missing = MissingReports();
    const std::vector<Gap> gaps = FindGaps();
    if (verdicts_.count(kMetaRangeId) == 0) {
      if (missing.empty()) plan.obstacle = kMetaIsLost;
      return plan;
    }
    if (!missing.empty()) {
      plan.ranges = Suspects(gaps);
      if (!plan.ranges.empty()) plan.obstacle = missing;
      return plan;
    }
    for (const Gap& gap : gaps) Divide(gap, &plan.ranges);
    for (NewRange& made : plan.ranges) {
      Complete(&made);
      if (made.lost.range().range_id() != 0) continue;
      plan.obstacle =
          "the directory lacks a range and has no id left for it: start the survivors, split any "
          "range, and begin again";
    }
    return plan;
  }

 private:
  void Note(const RangeDescriptor& range) {
    known_ids_.insert(range.range_id());
    generation_max_ = std::max(generation_max_, range.generation());
  }

  void Gather(const SurvivorReport& report) {
    reported_.insert(report.store_id());
    known_ids_.insert(report.other_range_ids().begin(), report.other_range_ids().end());
    known_ids_.insert(report.absorbed_range_ids().begin(), report.absorbed_range_ids().end());
    absorbed_.insert(report.absorbed_range_ids().begin(), report.absorbed_range_ids().end());
    for (const ReplicaReport& replica : report.replicas()) {
      const RangeDescriptor& range = replica.range();
      Note(range);
      const RangeVerdict& verdict = verdicts_.at(range.range_id());
      if (verdict.keeps_majority || verdict.survivor.value() == report.store_id()) {
        kept_.emplace(range.start_key(), &range);
      }
      const std::pair position(replica.last_term(), replica.last_index());
      if (range.range_id() == kMetaRangeId && position >= meta_position_) {
        meta_position_ = position;
        directory_ = &report.directory();
      }
    }
  }

  // Returns "" if every store is lost or has a complete report.
  std::string MissingReports() const {
    std::set<uint64_t> stores(directory_->store_ids().begin(), directory_->store_ids().end());
    std::set<uint64_t> missing;
    for (const SurvivorReport& report : reports_) {
      if (report.taken_at_ms() == 0) missing.insert(report.store_id());
      // A node's own list may be old. It only adds what a lagging directory has not heard of.
      const auto& listed = report.listed_store_ids();
      const uint64_t newest =
          directory_->store_ids().empty() ? 0 : *directory_->store_ids().rbegin();
      for (const uint64_t store : listed) {
        if (store > newest) stores.insert(store);
      }
    }
    for (const uint64_t store : stores) {
      if (lost_.count(store) == 0 && reported_.count(store) == 0) missing.insert(store);
    }
    if (missing.empty()) return "";
    return absl::StrCat("ranges seem to have lost all replicas, but the stores ",
                        absl::StrJoin(missing, ","),
                        " may hold some: stop and inspect them with this program, and pass their "
                        "reports, or call them lost if they are");
  }

  // Stale replicas may overlap others.
  std::vector<Gap> FindGaps() const {
    std::vector<Gap> gaps;
    std::string covered = CollectionPrefix(kMetaCollectionId);
    for (const auto& [start, range] : kept_) {
      if (start > covered) gaps.push_back({covered, start});
      if (range->end_key().empty()) return gaps;
      covered = std::max(covered, range->end_key());
    }
    gaps.push_back({covered, ""});
    return gaps;
  }

  // Returns the ranges that begin in a gap, and that the directory lists only on lost stores.
  std::vector<NewRange> Suspects(const std::vector<Gap>& gaps) const {
    std::vector<NewRange> suspects;
    const auto is_lost = [this](const auto& member) { return lost_.count(member.store_id()) > 0; };
    for (const Gap& gap : gaps) {
      const auto end = gap.end.empty() ? listed_.end() : listed_.lower_bound(gap.end);
      for (auto it = listed_.lower_bound(gap.start); it != end; ++it) {
        const RangeDescriptor& range = *it->second;
        if (!std::all_of(range.replicas().begin(), range.replicas().end(), is_lost)) continue;
        NewRange& suspect = suspects.emplace_back();
        *suspect.lost.mutable_range() = range;
        const auto collection = collections_.find(range.collection_id());
        if (collection != collections_.end())
          suspect.lost.set_collection(collection->second->name());
      }
    }
    return suspects;
  }

  // A range begins where the directory lists one, and where a collection begins.
  void Divide(const Gap& gap, std::vector<NewRange>* ranges) const {
    RangeDescriptor whole;
    whole.set_start_key(gap.start);
    whole.set_end_key(gap.end);
    std::set<std::string> starts = {gap.start};
    for (auto it = listed_.lower_bound(gap.start);
         it != listed_.end() && Contains(whole, it->first); ++it) {
      // Records can be restored only into the range of their partition's head.
      if (!WithinPartition(*it->second).has_value()) starts.insert(it->first);
    }
    for (const auto& [id, collection] : collections_) {
      if (collection->ready() && Contains(whole, CollectionPrefix(id))) {
        starts.insert(CollectionPrefix(id));
      }
    }
    for (auto it = starts.begin(); it != starts.end();) {
      RangeDescriptor* range = ranges->emplace_back().lost.mutable_range();
      range->set_start_key(*it);
      range->set_end_key(++it == starts.end() ? gap.end : *it);
    }
  }

  // A range with an id above the allocator's would block all splits once it is absorbed. So this
  // takes one that was handed out, and that no survivor has heard of. Returns 0 if there is none.
  uint64_t TakeUnknownId() {
    uint64_t id = kMetaRangeId;
    while (!known_ids_.insert(id).second) ++id;
    const uint64_t skipped = verdicts_.at(kMetaRangeId).keeps_majority ? 0 : kIdsSkipped;
    return id < directory_->next_range_id() + skipped ? id : 0;
  }

  void Complete(NewRange* made) {
    RangeDescriptor* range = made->lost.mutable_range();
    const auto found = listed_.find(range->start_key());
    const RangeDescriptor old = found == listed_.end() ? RangeDescriptor() : *found->second;
    CHECK_EQ(verdicts_.count(old.range_id()), 0u) << "a replica has another start than its range";
    const bool keeps_id = old.range_id() != 0 && absorbed_.count(old.range_id()) == 0;
    range->set_range_id(keeps_id ? old.range_id() : TakeUnknownId());
    range->set_generation(generation_max_ + kIdsSkipped);
    // Generations count every change of members, so no replica id has ever been that high.
    const uint64_t replica = std::max(old.next_replica_id() + kIdsSkipped, range->generation());
    consensus::Configuration lone;
    lone.voters = {{consensus::ReplicaId(replica), consensus::StoreId(*reported_.begin())}};
    SetMembers(lone, range);
    range->set_collection_id(kv::ReadFixed64(range->start_key()));
    made->lost.set_version(version_);
    ThawNeighbour(range);
    const auto known = collections_.find(range->collection_id());
    range->set_dropped(old.dropped() || known == collections_.end());
    // Only a vacant range can still become the first one of its collection.
    if (old.vacant()) SetVacant(known == collections_.end() || !known->second->ready(), range);
    if (range->dropped()) return;
    const Collection& collection = *known->second;
    made->lost.set_collection(collection.name());
    if (kv::HasItems(collection.type())) range->set_collection_type(collection.type());
    if (collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES) EndLeases(made);
    if (const kv::TypeEntry* entry = kv::FindType(collection.type())) {
      entry->get().ListRowsAfterLoss(version_, raises_terms_,
                                     [made](const std::string& key, const std::string& payload) {
                                       PutRow(key, payload, made);
                                     });
    }
    ContinuePartition(made);
  }

  // Only the note of an abandoned merge makes a leader thaw its neighbour.
  void ThawNeighbour(RangeDescriptor* range) const {
    const auto [first, end] = kept_.equal_range(range->end_key());
    for (auto it = first; it != end; ++it) {
      const RangeDescriptor& right = *it->second;
      if (!right.has_frozen_by()) continue;
      range->mutable_merge()->set_right_range_id(right.range_id());
      range->mutable_merge()->set_right_generation(right.generation() - 1);
      range->mutable_merge()->set_abandoned(true);
    }
  }

  // Without its row a lease never ends, and a lock that is attached to it would stay for ever.
  void EndLeases(NewRange* made) const {
    storage::v1::ClientLease ended;
    ended.set_ended(true);
    for (const SurvivorReport& report : reports_) {
      made->lacks_leased_keys |= !report.lists_leased_keys();
      for (const storage::v1::LeasedKey& leased : report.leased_keys()) {
        PutRow(kv::ClientLeaseKey(leased.lease_id()), ended.SerializeAsString(), made);
        PutRow(kv::AttachmentKey(leased.lease_id(), leased.key()), "", made);
      }
    }
  }

  // Without a head the partition would begin at offset 0 again, whose key lies in another range.
  void ContinuePartition(NewRange* made) const {
    const std::optional<kv::LogKeyParts> start = WithinPartition(made->lost.range());
    if (!start.has_value()) return;
    const std::string partition = kv::LogPartitionKey(start->stream, start->partition);
    const std::string full_key = kv::FullKey(made->lost.range().collection_id(), partition);
    storage::v1::LogHead head;
    for (const SurvivorReport& report : reports_) {
      for (const storage::v1::LogEdge& edge : report.log_edges()) {
        if (edge.partition() != full_key || edge.end().offset() > start->offset) continue;
        if (!head.has_oldest() || edge.first().offset() < head.oldest().offset()) {
          *head.mutable_oldest() = edge.first();
        }
        if (edge.end().offset() > head.end().offset()) *head.mutable_end() = edge.end();
      }
    }
    head.mutable_end()->set_offset(start->offset);
    if (!head.has_oldest()) *head.mutable_oldest() = head.end();
    head.set_unpacked_from(start->offset);
    PutRow(kv::LogHeadKey(partition), head.SerializeAsString(), made);
  }

  const std::vector<SurvivorReport>& reports_;
  const bool raises_terms_;
  std::set<uint64_t> lost_;
  std::set<uint64_t> reported_;
  std::map<uint64_t, RangeVerdict> verdicts_;
  // The replicas that the recovery keeps, by start key.
  std::multimap<std::string, const RangeDescriptor*> kept_;
  std::set<uint64_t> known_ids_;
  std::set<uint64_t> absorbed_;
  uint64_t generation_max_ = 0;
  uint64_t version_ = 0;
  // The directory is that of the meta range's longest log, which ends at this term and index.
  std::pair<uint64_t, uint64_t> meta_position_;
  const DirectoryReport* directory_ = &DirectoryReport::default_instance();
  std::map<std::string, const RangeDescriptor*> listed_;  // By start key.
  std::map<uint64_t, const Collection*> collections_;
};

}  // namespace

std::vector<storage::v1::StoreReport> StoreReportsOf(const std::vector<SurvivorReport>& reports) {
  std::vector<storage::v1::StoreReport> plain;
  for (const SurvivorReport& report : reports) {
    storage::v1::StoreReport& one = plain.emplace_back();
    one.set_cluster_id(report.cluster_id());
    one.set_store_id(report.store_id());
    *one.mutable_replicas() = report.replicas();
  }
  return plain;
}

absl::StatusOr<LossPlan> PlanLostRanges(const std::vector<SurvivorReport>& reports,
                                        const std::vector<consensus::StoreId>& lost,
                                        uint32_t cluster_version) {
  const absl::StatusOr<std::vector<RangeVerdict>> verdicts =
      PlanRecovery(StoreReportsOf(reports), lost);
  if (!verdicts.ok()) return verdicts.status();
  return LossPlanner(reports, lost, *verdicts, cluster_version).Plan();
}

}  // namespace rasputin::range
