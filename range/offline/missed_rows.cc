// See missed_rows.h.

#include "range/offline/missed_rows.h"

#include <iterator>
#include <string>

#include "range/types/descriptor.h"

namespace rasputin::range {

MissedRows FindMissedRows(const Survivors& survivors, const RangeVerdicts& verdicts) {
  MissedRows missed;
  const storage::v1::DirectoryReport& directory = survivors.directory();
  const auto meta = verdicts.find(kMetaRangeId);
  if (meta == verdicts.end() || meta->second.fate != RangeVerdict::Fate::kRevived ||
      directory.next_store_id() == 0) {
    return missed;
  }
  // A lower id that the directory lacks was removed.
  for (const storage::v1::SurvivorReport& report : survivors.reports()) {
    for (const type::v1::StoreDescriptor& store : report.listed_stores()) {
      if (store.store_id() < directory.next_store_id()) continue;
      if (store.store_id() == report.store_id() || !missed.stores.contains(store.store_id()))
        missed.stores[store.store_id()] = store;
    }
    for (const type::v1::Collection& collection : report.listed_collections()) {
      if (collection.id() < directory.next_collection_id()) continue;
      // Of two rows, the one whose restore has ended is newer.
      const auto [entry, is_new] = missed.collections.emplace(collection.id(), collection);
      if (!is_new && entry->second.closed_by() != 0) entry->second = collection;
    }
  }
  std::map<std::string, const RangeVerdict*> kept;  // By start key.
  for (const auto& [id, verdict] : verdicts) {
    if (verdict.fate == RangeVerdict::Fate::kSuperseded) continue;
    const RangeDescriptor& range = verdict.outcome.range();
    kept[range.start_key()] = &verdict;
    if (!range.dropped() && range.collection_id() >= directory.next_collection_id() &&
        !missed.collections.contains(range.collection_id())) {
      missed.without_rows.insert(range.collection_id());
    }
  }
  std::erase_if(missed.collections, [&](const auto& one) {
    const std::string first = CollectionPrefix(one.first);
    const RangeVerdict& before = *std::prev(kept.upper_bound(first))->second;
    const bool is_gap = !before.end_key.empty() && before.end_key <= first;
    const RangeDescriptor& range = before.outcome.range();
    if (is_gap || (range.collection_id() == one.first && !range.dropped())) return false;
    missed.without_ranges.insert(one);
    return true;
  });
  return missed;
}

}  // namespace rasputin::range
