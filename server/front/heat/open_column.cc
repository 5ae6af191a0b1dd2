// See open_column.h.

#include "server/front/heat/open_column.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"

namespace rasputin::server::heat_map {
namespace {

// Looking one range up takes about as long as visiting this many in key order.
constexpr size_t kVisitsPerLookup = 8;

bool IsEmpty(const range::RangeTally& tally) { return tally.reads == 0 && tally.writes == 0; }

Counts CountsOf(const range::RangeTally& tally) {
  return {static_cast<double>(tally.reads), static_cast<double>(tally.writes),
          static_cast<double>(tally.read_bytes), static_cast<double>(tally.written_bytes)};
}

}  // namespace

void OpenColumn::OnBoundsEnd(const range::RangeDescriptor& before) {
  unsettled_.push_back(
      {RangeId(before.range_id()), ShortKey(before.start_key()), ShortKey(before.end_key())});
}

void OpenColumn::Settle() {
  std::vector<Former> unsettled = std::exchange(unsettled_, {});
  std::vector<range::RangeTally>* tallies = store_->Tallies();
  if (unsettled.empty() || tallies == nullptr) return;
  // If a range has changed several times, its load came before the first change.
  std::stable_sort(unsettled.begin(), unsettled.end(),
                   [](const Former& a, const Former& b) { return a.range < b.range; });
  for (range::RangeTally& tally : *tallies) {
    const auto former =
        std::partition_point(unsettled.begin(), unsettled.end(),
                             [&tally](const Former& one) { return one.range < tally.range; });
    if (former == unsettled.end() || former->range != tally.range || IsEmpty(tally)) continue;
    settled_.push_back(*former);
    settled_.back().counts = CountsOf(tally);
    tally = {tally.range};
  }
}

size_t OpenColumn::size() const {
  const std::vector<range::RangeTally>* tallies = store_->Tallies();
  return settled_.size() + (tallies == nullptr ? 0 : tallies->size());
}

std::vector<Span> OpenColumn::Parts(const ClockReading& now, SpareKeys* spare) const {
  if (size() == 0) return {};
  const std::vector<range::RangeTally>& tallies = *store_->Tallies();
  std::vector<Span> spans;
  spans.reserve(size());
  const auto add = [&](absl::string_view start, absl::string_view end, const Counts& counts) {
    spans.push_back(SpanOfRange(start, end, spare));
    spans.back().counts = counts;
    spans.back().ranges = 1;
  };
  std::vector<bool> added(tallies.size());
  if (tallies.size() * kVisitsPerLookup > router_->RangeCount()) {
    absl::flat_hash_map<uint64_t, size_t> index_of(tallies.size());
    for (size_t i = 0; i < tallies.size(); ++i) {
      if (!IsEmpty(tallies[i])) index_of.emplace(tallies[i].range.value(), i);
    }
    router_->VisitRanges([&](const range::RangeDescriptor& range) {
      const auto found = index_of.find(range.range_id());
      if (found == index_of.end()) return;
      add(range.start_key(), range.end_key(), CountsOf(tallies[found->second]));
      added[found->second] = true;
    });
  }
  const auto sorted = static_cast<ptrdiff_t>(spans.size());
  for (size_t i = 0; i < tallies.size(); ++i) {
    if (added[i] || IsEmpty(tallies[i])) continue;
    if (const auto* range = router_->Find(tallies[i].range.value()); range != nullptr) {
      add(range->start_key(), range->end_key(), CountsOf(tallies[i]));
    } else if (const auto replica = store_->FindReplica(now, tallies[i].range)) {
      add(spare->emplace_front(replica->descriptor.start_key()),
          spare->emplace_front(replica->descriptor.end_key()), CountsOf(tallies[i]));
    }
  }
  for (const Former& former : settled_) add(former.start.view(), former.end.view(), former.counts);
  std::stable_sort(spans.begin() + sorted, spans.end(), StartsBefore);
  std::inplace_merge(spans.begin(), spans.begin() + sorted, spans.end(), StartsBefore);
  return Condense(spans, *router_);
}

void OpenColumn::Clear() {
  settled_ = std::vector<Former>();
  if (auto* tallies = store_->Tallies(); tallies != nullptr) tallies->clear();
}

}  // namespace rasputin::server::heat_map
