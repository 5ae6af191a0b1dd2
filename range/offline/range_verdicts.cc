// See range_verdicts.h.

#include "range/offline/range_verdicts.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/types/merge.h"

namespace rasputin::range {
namespace {

using Fate = RangeVerdict::Fate;

class KeyAllotter {
 public:
  KeyAllotter(const Survivors* survivors, std::string* obstacle)
      : survivors_(*survivors), obstacle_(obstacle) {
    for (const RangeDescriptor& range : survivors_.directory().ranges())
      listed_[range.start_key()] = &range;
    const uint64_t first_missed = survivors_.directory().next_collection_id();
    for (const storage::v1::SurvivorReport& report : survivors_.reports()) {
      for (const type::v1::Collection& collection : report.listed_collections()) {
        if (first_missed != 0 && collection.id() >= first_missed) missed_.insert(collection.id());
      }
    }
    for (const auto& [id, range] : survivors_.ranges()) {
      const RangeDescriptor& best = range.best().range();
      if (first_missed != 0 && best.collection_id() >= first_missed && !best.dropped())
        missed_.insert(best.collection_id());
    }
  }

  RangeVerdicts Run() {
    std::vector<const SurvivingRange*> order;
    for (const auto& [id, range] : survivors_.ranges()) order.push_back(&range);
    std::stable_sort(order.begin(), order.end(),
                     [](const auto* a, const auto* b) { return RankOf(*a) > RankOf(*b); });
    for (const SurvivingRange* range : order) Judge(*range);
    for (const uint64_t store : survivors_.reported()) SpareAwaited(consensus::StoreId(store));
    return std::move(verdicts_);
  }

 private:
  // The leftovers of a merge may have a quorum too, but they are frozen. Of two ranges with one
  // generation and common keys, one stems from a split that was never committed.
  static std::tuple<bool, uint64_t, bool, std::string> RankOf(const SurvivingRange& range) {
    const SurvivingReplica& best = range.best();
    return {range.keeps_majority && !IsFrozen(best.range()), best.range().generation(),
            best.applied != nullptr, best.range().start_key()};
  }

  void Judge(const SurvivingRange& range) {
    const SurvivingReplica& best = range.best();
    RangeVerdict& verdict = verdicts_[best.range().range_id()];
    verdict = {range.keeps_majority ? Fate::kKeepsMajority : Fate::kRevived,
               best.store,
               best.position,
               best.outcome,
               best.range().end_key(),
               0,
               {}};
    for (const auto& [store, replica] : range.replicas) {
      verdict.generation_max = std::max(verdict.generation_max, replica.range().generation());
    }
    CheckWasNotOverlooked(range);
    if (!range.keeps_majority) CheckNoMajorityWentBack(best);
    RangeDescriptor kept = best.range();
    const uint64_t rival = CutAtTaken(&kept);
    if (!range.keeps_majority) {
      CutAtNewerCollection(&kept);
      CheckIsWhole(range);
      for (const auto& merge : best.outcome.merges()) CheckMayBeCommitted(best, merge);
    }
    const bool is_superseded =
        survivors_.IsAbsorbed(verdict.id()) || kept.start_key() == kept.end_key();
    if (range.keeps_majority && rival != 0 && !(is_superseded && IsFrozen(kept))) {
      *obstacle_ = absl::StrCat("range ", verdict.id(), " has a majority, but range ", rival,
                                " holds some of its keys: call the stores of one of them lost too, "
                                "or restore a backup into a new cluster");
    }
    if (is_superseded) verdict.fate = Fate::kSuperseded;
    verdict.end_key = kept.end_key();
    Take(best.range());
  }

  // Keys that a range does not keep are taken too. They must be named as lost, and not fall to an
  // even older replica.
  void Take(RangeDescriptor span) {
    while (true) {
      const auto other = FindTaken(span);
      if (other == taken_.end()) break;
      const std::string& end = other->second.end_key();
      if (end.empty() || (!span.end_key().empty() && end > span.end_key())) span.set_end_key(end);
      if (other->first < span.start_key()) span.set_start_key(other->first);
      taken_.erase(other);
    }
    taken_[span.start_key()] = span;
  }

  std::map<std::string, RangeDescriptor>::const_iterator FindTaken(
      const RangeDescriptor& range) const {
    auto first = taken_.upper_bound(range.start_key());
    if (first != taken_.begin() && Overlaps(std::prev(first)->second, range)) --first;
    return first != taken_.end() && Overlaps(first->second, range) ? first : taken_.end();
  }

  // Returns the range that has taken the first of the keys, or 0.
  uint64_t CutAtTaken(RangeDescriptor* range) const {
    const auto rival = FindTaken(*range);
    if (rival == taken_.end()) return 0;
    range->set_end_key(std::max(rival->first, range->start_key()));
    return rival->second.range_id();
  }

  // A replica would call a collection dropped whose creation it has missed, and hide its loss.
  void CutAtNewerCollection(RangeDescriptor* range) const {
    for (auto it = listed_.lower_bound(range->start_key());
         it != listed_.end() && Contains(*range, it->first); ++it) {
      const RangeDescriptor& listed = *it->second;
      const bool is_other = range->vacant() || listed.collection_id() != range->collection_id();
      if (is_other && !listed.dropped() && listed.generation() > range->generation())
        range->set_end_key(it->first);
    }
    const auto missed = missed_.lower_bound(range->collection_id() + (range->vacant() ? 0 : 1));
    if (missed != missed_.end() && Contains(*range, CollectionPrefix(*missed)))
      range->set_end_key(CollectionPrefix(*missed));
  }

  // A survivor may have carried out an earlier plan, which had an outdated report of another store.
  void CheckWasNotOverlooked(const SurvivingRange& range) {
    const SurvivingReplica& best = range.best();
    for (const auto& [store, other] : range.replicas) {
      if (other.report->forgotten_store_ids_size() >= best.report->forgotten_store_ids_size() ||
          best.range().replicas_size() != 1 ||
          best.range().generation() < other.range().generation() + kIdsSkipped / 2)
        continue;
      const bool is_made_anew = best.replica_id >= other.replica_id + kIdsSkipped / 2;
      if (!is_made_anew && other.position.index < best.position.index) continue;
      *obstacle_ = absl::StrCat("range ", best.range().range_id(), " was recovered on store ",
                                best.store.value(), " already, but store ", store.value(),
                                " holds more of it: start neither, keep both directories, and call "
                                "one of the two lost too");
    }
  }

  // A quorum knows every split and merge of its keys that any replica has applied, unless its disks
  // are older copies. It would then take the keys of the newer replica, which would be deleted.
  void CheckNoMajorityWentBack(const SurvivingReplica& newer) {
    if (newer.applied == nullptr) return;
    for (const auto& [id, other] : survivors_.ranges()) {
      const RangeDescriptor& range = other.best().range();
      if (!other.keeps_majority || IsFrozen(range) || !Overlaps(range, *newer.applied) ||
          range.generation() >= newer.applied->generation())
        continue;
      *obstacle_ = absl::StrCat("range ", id, " has a majority, but store ", newer.store.value(),
                                " holds newer keys of it in range ", newer.range().range_id(),
                                ": the stores of that majority are older copies, so call them lost "
                                "too");
    }
  }

  void CheckIsWhole(const SurvivingRange& range) {
    const SurvivingReplica& best = range.best();
    for (const auto& [store, other] : range.replicas) {
      if (!best.LacksValuesOf(other)) continue;
      *obstacle_ = absl::StrCat("store ", best.store.value(), " has the newest log of range ",
                                best.range().range_id(),
                                ", but lacks bulk files whose values store ", store.value(),
                                " may have: put those files back, or call one of the two lost too");
    }
  }

  // If the right range went on after its freeze, the merge was given up. Committing it now would
  // put the frozen rows in the place of newer ones.
  void CheckMayBeCommitted(const SurvivingReplica& left, const storage::v1::LoggedMerge& merge) {
    for (const auto& [id, other] : survivors_.ranges()) {
      const RangeDescriptor& range = other.best().range();
      if (id == left.range().range_id() || !Overlaps(range, merge.right()) ||
          range.generation() <= merge.right().generation())
        continue;
      if (id != merge.right().range_id() && range.generation() > merge.generation()) continue;
      *obstacle_ = absl::StrCat(
          "the log of range ", left.range().range_id(), " on store ", left.store.value(),
          " ends in a merge that was given up, and would undo writes of range ", id,
          ": keep that store's directory, and call it lost too");
    }
  }

  // A replica that lags needs its frozen neighbour to apply their merge.
  void SpareAwaited(consensus::StoreId store) {
    std::map<std::string, const SurvivingReplica*> replicas;
    for (const auto& [id, range] : survivors_.ranges()) {
      const auto found = range.replicas.find(store);
      if (found == range.replicas.end() || found->second.applied == nullptr) continue;
      replicas[found->second.applied->start_key()] = &found->second;
    }
    std::string awaited;
    for (const auto& [start, replica] : replicas) {
      RangeVerdict& verdict = verdicts_.at(replica->range().range_id());
      const bool is_awaited =
          verdict.fate == Fate::kSuperseded && start == awaited && IsFrozen(replica->range());
      if (is_awaited) verdict.spared.insert(store);
      const bool lags = verdict.fate == Fate::kKeepsMajority &&
                        replica->applied->generation() < verdict.generation_max;
      if (is_awaited || lags) awaited = replica->applied->end_key();
    }
  }

  const Survivors& survivors_;
  std::string* const obstacle_;
  // The key of these two is the start key.
  std::map<std::string, const RangeDescriptor*> listed_;
  std::map<std::string, RangeDescriptor> taken_;
  std::set<uint64_t> missed_;  // The directory has missed the creation of these collections.
  RangeVerdicts verdicts_;
};

}  // namespace

KeptRanges ListKeptRanges(const RangeVerdicts& verdicts) {
  KeptRanges kept;
  for (const auto& [id, verdict] : verdicts) {
    if (verdict.fate != Fate::kSuperseded) kept[verdict.outcome.range().start_key()] = &verdict;
  }
  return kept;
}

const RangeVerdict* FindKeeper(const KeptRanges& kept, const std::string& key) {
  const auto next = kept.upper_bound(key);
  if (next == kept.begin()) return nullptr;
  const RangeVerdict* verdict = std::prev(next)->second;
  return verdict->end_key.empty() || key < verdict->end_key ? verdict : nullptr;
}

RangeVerdicts JudgeRanges(const Survivors& survivors, std::string* obstacle) {
  return KeyAllotter(&survivors, obstacle).Run();
}

}  // namespace rasputin::range
