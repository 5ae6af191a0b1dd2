// See permit_table.h.

#include "server/loop/direct/permit_table.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

#include "api/base/random/splitmix64.h"
#include "kv/format/key.h"

namespace rasputin::server {
namespace {

// A range gives at most this many samples of each kind between two calls of TakeLoads.
constexpr size_t kSamplesMax = 32;

absl::string_view PermitName(absl::string_view collection) {
  return collection.empty() ? "default" : collection;
}

// Removes from `total` the share of `reads` among `all` reads, and returns it.
template <typename Number>
Number TakeShare(uint64_t reads, uint64_t all, Number* total) {
  const auto part = static_cast<int64_t>(reads);
  const Number share = reads == all ? *total : *total / static_cast<int64_t>(all) * part;
  *total -= share;
  return share;
}

}  // namespace

void PermitTable::Add(const std::shared_ptr<const range::ReadPermit>& permit) {
  auto entry = std::make_shared<Entry>();
  entry->permit = permit;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (permit->keyspace.has_value()) {
    by_keyspace_[permit->collection_id] = std::move(entry);
    return;
  }
  ByStart& entries = by_collection_[PermitName(permit->collection)];
  entries.erase(entries.lower_bound(permit->start),
                permit->end.empty() ? entries.end() : entries.lower_bound(permit->end));
  entries.emplace(permit->start, std::move(entry));
}

void PermitTable::RemoveEnded(const consensus::ClockReading& now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto has_ended = [&now](const auto& one) { return !one.second->permit->Holds(now); };
  for (auto& [name, entries] : by_collection_) absl::erase_if(entries, has_ended);
  absl::erase_if(by_keyspace_, has_ended);
  absl::erase_if(by_collection_, [](const auto& one) { return one.second.empty(); });
}

void PermitTable::Clear() {
  const std::lock_guard<std::mutex> lock(mutex_);
  by_collection_.clear();
  by_keyspace_.clear();
}

std::shared_ptr<PermitTable::Entry> PermitTable::Find(absl::string_view collection,
                                                      absl::string_view key) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto named = by_collection_.find(PermitName(collection));
  if (named == by_collection_.end()) return nullptr;
  const auto behind = named->second.upper_bound(key);
  if (behind == named->second.begin()) return nullptr;
  const std::shared_ptr<Entry>& entry = std::prev(behind)->second;
  const absl::string_view end = entry->permit->end;
  return end.empty() || key < end ? entry : nullptr;
}

std::shared_ptr<PermitTable::Entry> PermitTable::FindKeyspace(uint64_t collection_id) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = by_keyspace_.find(collection_id);
  return found == by_keyspace_.end() ? nullptr : found->second;
}

void PermitTable::Count(const std::shared_ptr<Entry>& entry, absl::string_view key,
                        uint64_t answer_bytes, consensus::Duration time,
                        std::optional<absl::string_view> end) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (entry->gets.reads == 0 && entry->scans.reads == 0) counted_.push_back(entry);
  Tally& tally = end.has_value() ? entry->scans : entry->gets;
  // The gaps between samples grow, so that a busy range pays for few of them. Sample i is drawn
  // from the 2i + 1 reads that follow the first i * i. At fixed places, they would meet the same
  // keys in each message of a pipeline, which would then look hot.
  if (tally.samples.size() < kSamplesMax && tally.reads >= tally.next_sample) {
    const uint64_t next = tally.samples.size() + 1;
    tally.next_sample = next * next + api::NextSplitMix64(&random_) % (2 * next + 1);
    const uint64_t collection = entry->permit->collection_id;
    range::DirectReadLoad& sample = tally.samples.emplace_back();
    sample.range = entry->permit->range;
    sample.full_key = kv::FullKey(collection, key);
    if (end.has_value()) sample.end_key = kv::FullKey(collection + (end->empty() ? 1 : 0), *end);
  }
  ++tally.reads;
  tally.answer_bytes += answer_bytes;
  tally.time += time;
}

void PermitTable::TakeLoads(std::vector<range::DirectReadLoad>* loads) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const std::shared_ptr<Entry>& entry : counted_) {
    for (Tally* tally : {&entry->gets, &entry->scans}) {
      // A sample stands for the reads that it was drawn from, and the last one for the rest.
      const uint64_t count = tally->samples.size();
      const uint64_t scale = std::max<uint64_t>(1, tally->reads / (kSamplesMax * kSamplesMax));
      for (uint64_t i = 0; i < count; ++i) {
        range::DirectReadLoad& sample = tally->samples[i];
        sample.reads = i + 1 == count ? tally->reads : (2 * i + 1) * scale;
        sample.answer_bytes = TakeShare(sample.reads, tally->reads, &tally->answer_bytes);
        sample.time = TakeShare(sample.reads, tally->reads, &tally->time);
        tally->reads -= sample.reads;
        loads->push_back(std::move(sample));
      }
      tally->next_sample = 0;
      tally->samples.clear();
    }
  }
  counted_.clear();
}

}  // namespace rasputin::server
