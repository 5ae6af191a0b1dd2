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
#include "api/restores/skipped_ids.h"
#include "kv/format/key.h"
#include "kv/log/log_keys.h"
#include "kv/types/table.h"
#include "range/offline/lease_repairs.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using storage::v1::DirectoryReport;
using storage::v1::SurvivorReport;
using type::v1::Collection;

static_assert(kIdsSkipped == api::kCollectionIdsSkipped);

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
  LossPlanner(const Survivors& survivors, const RangeVerdicts& verdicts, const MissedRows& missed,
              std::string* obstacle)
      : survivors_(survivors), verdicts_(verdicts), obstacle_(obstacle) {
    for (const auto& [id, verdict] : verdicts) {
      known_ids_.insert(id);
      generation_max_ = std::max(generation_max_, verdict.generation_max);
    }
    std::vector<uint64_t> clocks;
    for (const SurvivorReport& report : reports_) {
      known_ids_.insert(report.other_range_ids().begin(), report.other_range_ids().end());
      known_ids_.insert(report.absorbed_range_ids().begin(), report.absorbed_range_ids().end());
      clocks.push_back(report.taken_at_ms());
    }
    // One clock that is ahead must not put the new ranges into the future [T-1].
    std::sort(clocks.begin(), clocks.end());
    version_ = kv::VersionAfter(0, clocks[(clocks.size() - 1) / 2]);
    for (const RangeDescriptor& range : directory_->ranges()) {
      listed_[range.start_key()] = &range;
      known_ids_.insert(range.range_id());
      generation_max_ = std::max(generation_max_, range.generation());
    }
    for (const Collection& one : directory_->collections()) collections_[one.id()] = &one;
    for (const auto& [id, one] : missed.amended) collections_[id] = &one;
    for (const auto& [id, one] : missed.collections) collections_[id] = &one;
  }

  std::vector<NewRange> Plan() {
    const std::vector<Gap> gaps = FindGaps();
    if (gaps.empty() || !survivors_.ListUnreported().empty()) return Suspects(gaps);
    if (!verdicts_.contains(kMetaRangeId)) {
      *obstacle_ = kMetaIsLost;
      return {};
    }
    for (const SurvivorReport& report : reports_) {
      if (report.taken_at_ms() != 0) continue;
      *obstacle_ =
          absl::StrCat("ranges have lost all replicas, but the report of store ", report.store_id(),
                       " is not complete: inspect it with this program, or call it lost too");
      return Suspects(gaps);
    }
    std::vector<NewRange> ranges;
    for (const Gap& gap : gaps) Divide(gap, &ranges);
    for (NewRange& made : ranges) {
      Complete(&made);
      if (made.lost.range().range_id() != 0) continue;
      *obstacle_ =
          "the directory lacks a range and has no id left for it: start the survivors, split any "
          "range, and begin again";
    }
    return ranges;
  }

 private:
  consensus::StoreId ChooseStore(const RangeDescriptor& made) {
    std::set<uint64_t> stores = survivors_.reported();
    for (const auto& [id, verdict] : verdicts_) {
      for (const auto& [store, replica] : survivors_.ranges().at(id).replicas) {
        const bool stays =
            verdict.fate == RangeVerdict::Fate::kKeepsMajority || verdict.spared.contains(store);
        if (stays && replica.applied != nullptr && Overlaps(*replica.applied, made))
          stores.erase(store.value());
      }
    }
    if (!stores.empty()) return consensus::StoreId(*stores.begin());
    *obstacle_ =
        "all survivors lag in ranges that have a majority: let them run for a minute, and begin "
        "again";
    return consensus::StoreId(*survivors_.reported().begin());
  }

  std::vector<Gap> FindGaps() const {
    std::vector<Gap> gaps;
    std::string covered = CollectionPrefix(kMetaCollectionId);
    for (const auto& [start, verdict] : kept_) {
      if (start > covered) gaps.push_back({covered, start});
      covered = verdict->end_key;
      if (covered.empty()) return gaps;
    }
    gaps.push_back({covered, ""});
    return gaps;
  }

  // Returns the ranges that begin in a gap, and that the directory lists only on lost stores.
  std::vector<NewRange> Suspects(const std::vector<Gap>& gaps) const {
    std::vector<NewRange> suspects;
    const auto is_lost = [this](const auto& member) {
      return survivors_.IsGone(member.store_id());
    };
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
    const uint64_t skipped =
        verdicts_.at(kMetaRangeId).fate == RangeVerdict::Fate::kRevived ? kIdsSkipped : 0;
    return id < directory_->next_range_id() + skipped ? id : 0;
  }

  void Complete(NewRange* made) {
    RangeDescriptor* range = made->lost.mutable_range();
    const auto found = listed_.find(range->start_key());
    const RangeDescriptor old = found == listed_.end() ? RangeDescriptor() : *found->second;
    const bool keeps_id = old.range_id() != 0 && !survivors_.IsAbsorbed(old.range_id());
    range->set_range_id(keeps_id ? old.range_id() : TakeUnknownId());
    range->set_generation(generation_max_ + kIdsSkipped);
    // Generations count every change of members, so no replica id has ever been that high.
    const uint64_t replica = std::max(old.next_replica_id() + kIdsSkipped, range->generation());
    consensus::Configuration lone;
    lone.voters = {{consensus::ReplicaId(replica), ChooseStore(*range)}};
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
    range->set_fence(collection.fence());
    // Leases end instead, and a collection that was never ready has had no rows.
    if (collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES) {
      EndLeases(made);
    } else if (collection.ready()) {
      range->set_lost_at(version_);
    }
    if (const kv::TypeEntry* entry = kv::FindType(collection.type())) {
      entry->get().ListRowsAfterLoss(version_,
                                     [made](const std::string& key, const std::string& payload) {
                                       PutRow(key, payload, made);
                                     });
    }
    ContinuePartition(made);
  }

  // Only the note of an abandoned merge makes a leader thaw its neighbour.
  void ThawNeighbour(RangeDescriptor* range) const {
    const auto next = kept_.find(range->end_key());
    if (next == kept_.end() || next->second->fate != RangeVerdict::Fate::kKeepsMajority) return;
    const RangeDescriptor& right = next->second->outcome.range();
    if (!right.has_frozen_by()) return;
    range->mutable_merge()->set_right_range_id(right.range_id());
    range->mutable_merge()->set_right_generation(right.generation() - 1);
    range->mutable_merge()->set_abandoned(true);
  }

  // Without its row a lease never ends, and a lock that is attached to it would stay for ever.
  void EndLeases(NewRange* made) const {
    for (const SurvivorReport& report : reports_) {
      made->lacks_leased_keys |= !report.lists_leased_keys();
      for (const storage::v1::LeasedKey& leased : report.leased_keys()) {
        for (const auto& [key, payload] : ListRowsThatEnd(leased)) PutRow(key, payload, made);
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

  const Survivors& survivors_;
  const std::vector<SurvivorReport>& reports_ = survivors_.reports();
  const DirectoryReport* const directory_ = &survivors_.directory();
  const RangeVerdicts& verdicts_;
  std::string* const obstacle_;
  const KeptRanges kept_ = ListKeptRanges(verdicts_);
  std::set<uint64_t> known_ids_;
  uint64_t generation_max_ = 0;
  uint64_t version_ = 0;
  std::map<std::string, const RangeDescriptor*> listed_;  // By start key.
  std::map<uint64_t, const Collection*> collections_;
};

}  // namespace

std::vector<NewRange> PlanLostRanges(const Survivors& survivors, const RangeVerdicts& verdicts,
                                     const MissedRows& missed, std::string* obstacle) {
  return LossPlanner(survivors, verdicts, missed, obstacle).Plan();
}

}  // namespace rasputin::range
