// See heat_history.h.

#include "server/front/heat/heat_history.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "api/route/full_key.h"

namespace rasputin::server::heat_map {
namespace {

constexpr size_t kKeysAfterThinning = KeyTable::kKeysMax * 3 / 4;

// Says for each key by its id where it goes. A key that stays goes to itself.
struct KeyMoves {
  std::vector<KeyTable::Id> down = std::vector<KeyTable::Id>(KeyTable::kKeysMax);
  std::vector<KeyTable::Id> up = down;
  std::vector<KeyTable::Id> rank = down;  // The place in the order of the keys.
};

KeyMoves MovesTo(const std::vector<bool>& kept, const std::vector<KeyTable::Id>& in_order) {
  KeyMoves moves;
  KeyTable::Id nearest = in_order.front();
  for (size_t rank = 0; rank < in_order.size(); ++rank) {
    const KeyTable::Id id = in_order[rank];
    if (kept[id]) nearest = id;
    moves.down[id] = nearest;
    moves.rank[id] = static_cast<KeyTable::Id>(rank);
  }
  for (auto id = in_order.rbegin(); id != in_order.rend(); ++id) {
    if (kept[*id]) nearest = *id;
    moves.up[*id] = nearest;
  }
  return moves;
}

// Load grows outwards into the gaps, and parts that come to the same key become one.
void MoveKeys(const KeyMoves& moves, std::vector<StoredPart>* column) {
  std::vector<StoredPart>& parts = *column;
  size_t size = 0;
  for (StoredPart part : parts) {
    part.key = part.ranges == 0 ? moves.up[part.key] : moves.down[part.key];
    const auto reaches_last = [&] {
      return size > 0 && moves.rank[part.key] <= moves.rank[parts[size - 1].key];
    };
    while (reaches_last() && parts[size - 1].ranges == 0) --size;
    if (reaches_last()) {
      Span both = parts[--size].Load();
      both.AddLoad(part.Load());
      part = StoredPart::Of(part.key, both);
    }
    parts[size++] = part;
  }
  parts.resize(size);
}

}  // namespace

StoredPart StoredPart::Of(KeyTable::Id key, const Span& load) {
  StoredPart part{};
  part.key = key;
  part.ranges = Ranges::Encode(load.ranges);
  part.reads = Requests::Encode(load.counts[0]);
  part.writes = Requests::Encode(load.counts[1]);
  part.read_bytes = Bytes::Encode(load.counts[2]);
  part.written_bytes = Bytes::Encode(load.counts[3]);
  return part;
}

HeatHistory::HeatHistory(const api::Router* router, int64_t now_ms, int64_t offset_ms)
    : router_(router) {
  for (size_t resolution = 0; resolution < tiers_.size(); ++resolution) {
    tiers_[resolution].known_since_ms = tiers_[resolution].due_ms = now_ms;
    Reopen(resolution, now_ms, offset_ms);
  }
}

void HeatHistory::Close(int64_t now_ms, int64_t offset_ms, const std::vector<Span>& parts) {
  CHECK_GE(now_ms, due_ms());
  if (keys_.room() < parts.size()) ThinOutKeys(now_ms);
  Append(0, due_ms(), parts);
  Reopen(0, now_ms, offset_ms);
  for (size_t resolution = 1; resolution < tiers_.size(); ++resolution) {
    const int64_t complete_ms = tiers_[resolution - 1].open_since_ms;
    if (complete_ms < tiers_[resolution].due_ms) break;
    RollUp(resolution);
    Reopen(resolution, complete_ms, offset_ms);
  }
}

void HeatHistory::Reopen(size_t resolution, int64_t now_ms, int64_t offset_ms) {
  Tier& tier = tiers_[resolution];
  const int64_t step_ms = kResolutions[resolution].step_ms;
  const int64_t round_ms = RoundDown(now_ms + offset_ms, step_ms) - offset_ms;
  // After a step of the wall clock, the column begins at a time that is not round.
  tier.open_since_ms = now_ms - tier.due_ms < step_ms ? tier.due_ms : round_ms;
  tier.due_ms = round_ms + step_ms;
}

void HeatHistory::RollUp(size_t resolution) {
  Tier& tier = tiers_[resolution];
  const std::deque<StoredColumn>& finer = tiers_[resolution - 1].columns;
  std::vector<Span> spans;
  for (auto column = finer.rbegin();
       column != finer.rend() && column->start_ms >= tier.open_since_ms; ++column) {
    tier.due_ms = std::max(tier.due_ms, column->end_ms);
    for (size_t i = 0; i + 1 < column->parts.size(); ++i) {
      if (column->parts[i].ranges == 0) continue;
      spans.push_back(column->parts[i].Load());
      spans.back().start = keys_.Get(column->parts[i].key);
      spans.back().end = keys_.Get(column->parts[i + 1].key);
    }
  }
  std::stable_sort(spans.begin(), spans.end(), StartsBefore);
  Append(resolution, tier.due_ms, Condense(spans, *router_));
}

void HeatHistory::Append(size_t resolution, int64_t end_ms, const std::vector<Span>& parts) {
  if (parts.empty()) return;
  Tier& tier = tiers_[resolution];
  StoredColumn column{tier.open_since_ms, end_ms, {}};
  column.parts.reserve(parts.size());
  for (const Span& part : parts) {
    column.parts.push_back(StoredPart::Of(keys_.Add(part.start), part));
  }
  if (static_cast<int64_t>(tier.columns.size()) == kResolutions[resolution].columns) {
    tier.known_since_ms = tier.columns.front().end_ms;
    tier.columns.pop_front();
  }
  tier.columns.push_back(std::move(column));
}

std::vector<const StoredColumn*> HeatHistory::Columns(size_t resolution, int64_t since_ms) const {
  std::vector<const StoredColumn*> columns;
  for (size_t finer = resolution + 1; finer-- > 0;) {
    const std::deque<StoredColumn>& all = tiers_[finer].columns;
    auto column = std::partition_point(all.begin(), all.end(), [since_ms](const StoredColumn& one) {
      return one.end_ms <= since_ms;
    });
    for (; column != all.end(); ++column) columns.push_back(&*column);
    since_ms = std::max(since_ms, tiers_[finer].open_since_ms);
  }
  return columns;
}

// A key is worth the load of the busiest range that it ever bounded. That fades with age, or the
// peaks of last week would leave no keys for today.
std::vector<double> HeatHistory::WorthOfKeys(int64_t now_ms) const {
  constexpr double kHalvedAfterMs = 600'000;
  constexpr double kBytesPerRequest = 4096;
  std::vector<double> worth(KeyTable::kKeysMax);
  for (const Tier& tier : tiers_) {
    for (const StoredColumn& column : tier.columns) {
      const double scale = 1 / (1 + static_cast<double>(now_ms - column.end_ms) / kHalvedAfterMs) /
                           static_cast<double>(column.end_ms - column.start_ms);
      double before = 0;
      for (const StoredPart part : column.parts) {
        const Span load = part.Load();
        const Counts& counts = load.counts;
        const double own = (counts[0] + counts[1] + (counts[2] + counts[3]) / kBytesPerRequest) *
                           scale / std::max(1.0, load.ranges);
        worth[part.key] = std::max({worth[part.key], own, before});
        before = own;
      }
    }
  }
  return worth;
}

void HeatHistory::ThinOutKeys(int64_t now_ms) {
  std::vector<double> worth = WorthOfKeys(now_ms);
  std::vector<KeyTable::Id> used;
  for (const KeyTable::Id id : keys_.in_order()) {
    if (worth[id] > 0) used.push_back(id);
  }
  // With the first and the last key of each collection, no load moves into another collection.
  for (size_t i = 1; i < used.size(); ++i) {
    if (api::CollectionOf(keys_.Get(used[i - 1])) != api::CollectionOf(keys_.Get(used[i]))) {
      worth[used[i - 1]] = worth[used[i]] = std::numeric_limits<double>::max();
    }
  }
  std::vector<bool> kept(KeyTable::kKeysMax);
  kept[keys_.in_order().front()] = kept[keys_.in_order().back()] = true;
  std::stable_sort(used.begin(), used.end(),
                   [&worth](KeyTable::Id a, KeyTable::Id b) { return worth[a] > worth[b]; });
  used.resize(std::min(used.size(), kKeysAfterThinning - 2));
  for (const KeyTable::Id id : used) kept[id] = true;
  const KeyMoves moves = MovesTo(kept, keys_.in_order());
  for (Tier& tier : tiers_) {
    for (StoredColumn& column : tier.columns) MoveKeys(moves, &column.parts);
  }
  keys_.Retain(kept);
}

}  // namespace rasputin::server::heat_map
