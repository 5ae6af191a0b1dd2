// See missed_rows.h.

#include "range/offline/missed_rows.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

// With 0 there is no limit.
uint64_t WiderLimit(uint64_t a, uint64_t b) { return a == 0 || b == 0 ? 0 : std::max(a, b); }

// Raises the options that delete data. Returns whether any has changed.
bool Lengthen(const type::v1::CollectionOptions& seen, type::v1::CollectionOptions* own) {
  const std::string before = own->ShortDebugString();
  own->set_retention_ms(WiderLimit(own->retention_ms(), seen.retention_ms()));
  own->set_retention_bytes(WiderLimit(own->retention_bytes(), seen.retention_bytes()));
  own->set_history_retention_ms(std::max(own->history_retention_ms(), seen.history_retention_ms()));
  own->set_keep_ms(std::max(own->keep_ms(), seen.keep_ms()));
  for (int i = 0; i < std::min(own->levels_size(), seen.levels_size()); ++i) {
    type::v1::Level* level = own->mutable_levels(i);
    level->set_keep_ms(WiderLimit(level->keep_ms(), seen.levels(i).keep_ms()));
  }
  return own->ShortDebugString() != before;
}

std::map<uint64_t, type::v1::Collection> FindAmended(
    const Survivors& survivors, const RangeVerdicts& verdicts,
    const std::map<uint64_t, type::v1::Collection>& missed) {
  // The other collections go on from the same moment as the meta range, and so as it lists them.
  std::set<uint64_t> may_be_newer;
  for (const auto& [id, verdict] : verdicts) {
    if (verdict.fate == RangeVerdict::Fate::kKeepsMajority ||
        (verdict.fate == RangeVerdict::Fate::kRevived &&
         verdict.survivor != verdicts.at(kMetaRangeId).survivor)) {
      may_be_newer.insert(verdict.outcome.range().collection_id());
    }
  }
  std::map<uint64_t, type::v1::Collection> rows = missed;
  for (const auto& row : survivors.directory().collections()) rows.emplace(row.id(), row);
  std::map<uint64_t, type::v1::Collection> amended;
  for (const storage::v1::SurvivorReport& report : survivors.reports()) {
    for (const type::v1::Collection& seen : report.listed_collections()) {
      const auto found = rows.find(seen.id());
      // A restore lifts the limits of its collection while that is closed.
      if (found == rows.end() || found->second.dropping() || seen.closed_by() != 0) continue;
      type::v1::Collection& row = found->second;
      // No collection closes again. A repeat of its restore would delete what clients have written.
      const bool has_opened = row.closed_by() != 0 || !row.ready();
      if (has_opened && !may_be_newer.contains(row.id())) continue;
      if (has_opened) row = seen;
      if (has_opened || Lengthen(seen.options(), row.mutable_options())) amended[row.id()] = row;
    }
  }
  return amended;
}

std::set<std::string> FindDisputedPorts(const Survivors& survivors) {
  std::map<uint64_t, uint32_t> slots;
  for (const type::v1::Collection& row : survivors.directory().collections()) {
    if (!row.dropping()) slots[row.id()] = row.options().keyspace().slot_number();
  }
  std::set<std::string> names;
  for (const storage::v1::SurvivorReport& report : survivors.reports()) {
    for (const type::v1::Collection& seen : report.listed_collections()) {
      const auto slot = slots.find(seen.id());
      if (slot != slots.end() && slot->second != seen.options().keyspace().slot_number())
        names.insert(seen.name());
    }
  }
  return names;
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
    if (range.dropped() || range.collection_id() < directory.next_collection_id() ||
        missed.collections.contains(range.collection_id())) {
      continue;
    }
    // Only keys can be read without the options.
    if (range.collection_type() != 0) {
      missed.without_rows.insert(range.collection_id());
      continue;
    }
    type::v1::Collection& nameless = missed.collections[range.collection_id()];
    nameless.set_id(range.collection_id());
    nameless.set_name(absl::StrCat("recovered-", range.collection_id()));
    nameless.set_type(type::v1::COLLECTION_TYPE_KV);
    nameless.set_ready(true);
  }
  // Returns the range that has the collection's first key without serving the collection, or null.
  const auto find_successor = [&kept](uint64_t id) -> const RangeVerdict* {
    const std::string first = CollectionPrefix(id);
    const RangeVerdict* before = std::prev(kept.upper_bound(first))->second;
    const bool is_gap = !before->end_key.empty() && before->end_key <= first;
    const RangeDescriptor& range = before->outcome.range();
    return is_gap || (range.collection_id() == id && !range.dropped()) ? nullptr : before;
  };
  std::erase_if(missed.collections, [&](const auto& one) {
    if (find_successor(one.first) == nullptr) return false;
    missed.without_ranges.insert(one);
    return true;
  });
  missed.amended = FindAmended(survivors, verdicts, missed.collections);
  std::set<uint64_t> emptied;
  for (const auto& [start, verdict] : kept) {
    const RangeDescriptor& range = verdict->outcome.range();
    if (range.dropped() && !range.vacant()) emptied.insert(range.collection_id());
  }
  for (const type::v1::Collection& row : directory.collections()) {
    if (!row.ready() || row.dropping() || row.id() <= kMetaCollectionId) continue;
    if (emptied.contains(row.id()) || find_successor(row.id()) != nullptr)
      missed.seemingly_dropped.insert(row.name());
  }
  missed.with_disputed_ports = FindDisputedPorts(survivors);
  return missed;
}

}  // namespace rasputin::range
