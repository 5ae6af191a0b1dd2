// See missed_rows.h.

#include "range/offline/missed_rows.h"

#include <algorithm>
#include <string>

#include "api/restores/closed_name.h"
#include "google/protobuf/util/message_differencer.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using storage::v1::SurvivorReport;
using type::v1::Collection;

std::map<uint64_t, type::v1::StoreDescriptor> FindMissedStores(const Survivors& survivors) {
  std::map<uint64_t, type::v1::StoreDescriptor> stores;
  for (const SurvivorReport& report : survivors.reports()) {
    for (const type::v1::StoreDescriptor& store : report.listed_stores()) {
      if (store.store_id() < survivors.directory().next_store_id()) continue;
      if (store.store_id() == report.store_id() || !stores.contains(store.store_id()))
        stores[store.store_id()] = store;
    }
  }
  return stores;
}

// Each row is judged by itself, because the end of the directory's log may never have been
// committed. Its change numbers then stand for other changes than in the lists.
bool IsKnownTo(const SurvivorReport& list, const storage::v1::DirectoryReport& directory,
               const Collection& row) {
  const auto change = directory.collection_changes().find(row.id());
  return change != directory.collection_changes().end() && list.listed_change() != 0 &&
         change->second <= list.listed_change();
}

std::map<uint64_t, Collection> FindAmended(const storage::v1::DirectoryReport& directory,
                                           const SurvivorReport& list,
                                           const std::map<uint64_t, Collection>& newest,
                                           const RangeVerdicts& verdicts) {
  // The other collections go on from the same moment as the meta range, and may be half filled.
  std::set<uint64_t> may_be_newer;
  for (const auto& [id, verdict] : verdicts) {
    if (verdict.fate == RangeVerdict::Fate::kKeepsMajority ||
        (verdict.fate == RangeVerdict::Fate::kRevived &&
         verdict.survivor != verdicts.at(kMetaRangeId).survivor)) {
      may_be_newer.insert(verdict.outcome.range().collection_id());
    }
  }
  std::map<uint64_t, Collection> amended;
  for (const Collection& row : directory.collections()) {
    const auto found = newest.find(row.id());
    if (found == newest.end() || row.dropping() || !IsKnownTo(list, directory, row)) continue;
    const Collection& seen = found->second;
    // If it stayed closed, a repeat of its restore would delete what clients have written.
    const bool has_opened = !row.ready() || row.closed_by() != seen.closed_by();
    Collection changed = has_opened && !may_be_newer.contains(row.id()) ? row : seen;
    // Both sides of a swap take their new names, so that each name has one owner.
    changed.set_name(seen.name());
    changed.set_fence(std::max(row.fence(), seen.fence()));
    // Whatever else it keeps, it must not take the clients of another keyspace.
    if (const uint32_t slot = seen.options().keyspace().slot_number(); slot != 0)
      changed.mutable_options()->mutable_keyspace()->set_slot_number(slot);
    if (!google::protobuf::util::MessageDifferencer::Equivalent(changed, row))
      amended[row.id()] = changed;
  }
  return amended;
}

// Returns the name that a row of the directory has once the missed rows are entered.
std::string NameAfterwards(const Collection& row, const MissedRows& missed) {
  if (missed.amended.contains(row.id())) return missed.amended.at(row.id()).name();
  for (const auto* entered : {&missed.amended, &missed.collections}) {
    for (const auto& [id, other] : *entered) {
      if (other.fence() != 0 && other.name() == row.name()) return api::RecoveredName(row.id());
    }
  }
  return row.name();
}

}  // namespace

MissedRows FindMissedRows(const Survivors& survivors, const RangeVerdicts& verdicts) {
  MissedRows missed;
  const storage::v1::DirectoryReport& directory = survivors.directory();
  const auto meta = verdicts.find(kMetaRangeId);
  if (meta == verdicts.end() || meta->second.fate != RangeVerdict::Fate::kRevived ||
      directory.next_store_id() == 0) {
    return missed;
  }
  const SurvivorReport& newest =
      *std::ranges::max_element(survivors.reports(), {}, &SurvivorReport::listed_change);
  std::map<uint64_t, Collection> newest_rows;
  // A lower id that the directory lacks was removed.
  missed.stores = FindMissedStores(survivors);
  for (const SurvivorReport& report : survivors.reports()) {
    if (&report != &newest && report.listed_change() != 0) continue;
    for (const Collection& collection : report.listed_collections()) {
      if (&report == &newest) newest_rows[collection.id()] = collection;
      if (collection.id() < directory.next_collection_id()) continue;
      if (&report == &newest || !missed.collections.contains(collection.id()))
        missed.collections[collection.id()] = collection;
    }
  }
  std::set<uint64_t> emptied;
  for (const auto& [id, verdict] : verdicts) {
    if (verdict.fate == RangeVerdict::Fate::kSuperseded) continue;
    const RangeDescriptor& range = verdict.outcome.range();
    if (range.dropped() && !range.vacant()) emptied.insert(range.collection_id());
    if (range.dropped() || range.collection_id() < directory.next_collection_id() ||
        missed.collections.contains(range.collection_id())) {
      continue;
    }
    // Only keys can be read without the options.
    if (range.collection_type() != 0) {
      missed.without_rows.insert(range.collection_id());
      continue;
    }
    Collection& nameless = missed.collections[range.collection_id()];
    nameless.set_id(range.collection_id());
    nameless.set_name(api::RecoveredName(range.collection_id()));
    nameless.set_type(type::v1::COLLECTION_TYPE_KV);
    nameless.set_ready(true);
  }
  const KeptRanges kept = ListKeptRanges(verdicts);
  // Returns whether a range has the collection's first key without serving the collection.
  const auto has_successor = [&kept](uint64_t id) {
    const RangeVerdict* keeper = FindKeeper(kept, CollectionPrefix(id));
    return keeper != nullptr &&
           (keeper->outcome.range().collection_id() != id || keeper->outcome.range().dropped());
  };
  std::erase_if(missed.collections, [&](const auto& one) {
    if (!has_successor(one.first)) return false;
    missed.without_ranges.insert(one);
    return true;
  });
  missed.amended = FindAmended(directory, newest, newest_rows, verdicts);
  for (const Collection& row : directory.collections()) {
    if (!row.ready() || row.dropping() || row.id() <= kMetaCollectionId) continue;
    const bool is_unlisted = IsKnownTo(newest, directory, row) && !newest_rows.contains(row.id());
    if (is_unlisted || emptied.contains(row.id()) || has_successor(row.id()))
      missed.seemingly_dropped.insert(NameAfterwards(row, missed));
  }
  // Such a name now means the successor.
  for (const auto& [id, row] : missed.collections) {
    if (missed.seemingly_dropped.erase(row.name()) > 0) missed.replaced.insert(row.name());
  }
  return missed;
}

}  // namespace rasputin::range
