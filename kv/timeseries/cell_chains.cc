// See cell_chains.h.

#include "kv/timeseries/cell_chains.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/running_total.h"

namespace rasputin::kv {
namespace {

// A cell with less room counts as full, so that it is not measured anew for each point.
constexpr size_t kSpareLoadMin = 16 << 10;

void InsertPoint(TotalPoint point, PointChain* chain) {
  const auto place = std::partition_point(chain->begin(), chain->end(), [&](const TotalPoint& one) {
    return one.time_ns < point.time_ns;
  });
  if (place == chain->end() || place->time_ns != point.time_ns) {
    chain->insert(place, std::move(point));
  } else if (place->role == PointRole::kCopy || point.is_void()) {
    *place = std::move(point);
  }
}

// A copy is needed only right before a point that counts.
void DropNeedlessCopies(PointChain* chain) {
  size_t kept = 0;
  for (size_t i = 0; i < chain->size(); ++i) {
    if ((*chain)[i].role == PointRole::kCopy &&
        (i + 1 == chain->size() || !(*chain)[i + 1].counts()))
      continue;
    if (kept != i) (*chain)[kept] = std::move((*chain)[i]);
    ++kept;
  }
  chain->resize(kept);
}

bool LeadsEvenlyTo(const TotalPoint& before, const TotalPoint& point) {
  return before.counts() && point.counts() &&
         (point.follows_thinned || point.time_ms() - before.time_ms() <= kStreamPauseMs) &&
         IsStep(before.total, point.total);
}

}  // namespace

void CellChains::Add(absl::string_view points) {
  ok_ &= ForEachChain(points, [this](const EncodedChain& encoded) {
    load_ += encoded.Load();
    const auto [slot, is_new] = slots_.try_emplace(encoded.stream);
    if (is_new) {
      slot->second = {std::string(encoded.bytes), encoded.Load(), {}};
    } else {
      Decode(encoded, &Decoded(&slot->second));
    }
    return true;
  });
}

void CellChains::Decode(const EncodedChain& encoded, PointChain* chain) {
  ChainReader reader(encoded);
  while (reader.Next()) InsertPoint(reader.point(), chain);
  ok_ &= reader.ok();
}

PointChain& CellChains::Decoded(Slot* slot) {
  ForEachChain(std::exchange(slot->encoded, {}), [&](const EncodedChain& encoded) {
    Decode(encoded, &slot->chain);
    return true;
  });
  return slot->chain;
}

const PointChain* CellChains::Find(uint64_t stream) {
  const auto slot = slots_.find(stream);
  return slot == slots_.end() ? nullptr : &Decoded(&slot->second);
}

bool CellChains::HasRoom(size_t load, size_t load_max) {
  if (load_ + load > load_max && !is_full_) {
    Encode();
    is_full_ = load_ + load + kSpareLoadMin > load_max;
  }
  return load_ + load <= load_max;
}

void CellChains::Put(uint64_t stream, TotalPoint point, size_t load) {
  InsertPoint(std::move(point), &Decoded(&slots_[stream]));
  load_ += load;
}

void CellChains::GiveAway(uint64_t stream, uint64_t time_ns) {
  for (TotalPoint& point : Decoded(&slots_[stream])) {
    if (point.time_ns == time_ns) point.role = PointRole::kCopy;
  }
}

void CellChains::Thin() {
  for (auto& [stream, slot] : slots_) {
    PointChain& chain = Decoded(&slot);
    DropNeedlessCopies(&chain);
    PointChain kept;
    for (TotalPoint& point : chain) {
      const bool thins = kept.size() >= 2 && point.total.native().empty() &&
                         KindOf(point.total) == api::MetricKind::kHistogram &&
                         LeadsEvenlyTo(kept[kept.size() - 2], kept.back()) &&
                         LeadsEvenlyTo(kept.back(), point);
      if (thins) kept.pop_back();
      point.follows_thinned |= thins;
      kept.push_back(std::move(point));
    }
    chain = std::move(kept);
  }
}

std::string CellChains::Encode() {
  std::string points;
  load_ = 0;
  for (auto& [stream, slot] : slots_) {
    DropNeedlessCopies(&slot.chain);
    if (!slot.chain.empty()) {
      load_ += AppendChain(stream, slot.chain, &points);
    } else if (!slot.encoded.empty()) {
      load_ += slot.load;
      points += slot.encoded;
    }
  }
  return points;
}

// Only the result says what fits, so the cells are added in portions that bound the memory.
std::optional<size_t> RollUpPoints(absl::Span<const absl::string_view> cells, std::string* points) {
  size_t moved = 0;
  for (size_t portion_max = cells.size(); moved < cells.size() && portion_max > 0;) {
    CellChains chains;
    chains.Add(*points);
    size_t portion = 0;
    while (portion < portion_max && moved + portion < cells.size() &&
           chains.load() <= api::kPointsBytesMax) {
      chains.Add(cells[moved + portion++]);
    }
    chains.Thin();
    std::string joined = chains.Encode();
    if (!chains.ok()) return std::nullopt;
    if (chains.load() <= CellChains::kOwnLoadMax) {
      *points = std::move(joined);
      moved += portion;
    } else if (points->empty() && portion == 1) {
      *points = std::string(cells[moved++]);
    } else {
      portion_max = portion / 2;
    }
  }
  return moved;
}

}  // namespace rasputin::kv
