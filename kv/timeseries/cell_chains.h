// Holds the chains of one cell while a command changes them [C-24].
//
// It decodes only the chains that are asked for, and keeps the cell within its limit. The class is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_CELL_CHAINS_H_
#define RASPUTIN_KV_TIMESERIES_CELL_CHAINS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/point_chain.h"

namespace rasputin::kv {

class CellChains {
 public:
  // A cell takes further points up to the first load, and copies of points up to the second.
  static constexpr size_t kOwnLoadMax = api::kPointsBytesMax - (64 << 10);
  static constexpr size_t kLoadMax = api::kPointsBytesMax - (16 << 10);

  // Once this is false, some points were malformed, and the contents are unspecified.
  bool ok() const { return ok_; }
  // It is exact after Encode. Put keeps it an upper bound, but Add does not.
  size_t load() const { return load_; }
  // Adds all points of a cell. Of two with one time, the earlier stays, unless it is a copy or the
  // later is void.
  void Add(absl::string_view points);
  // Returns null if the cell has no point of the stream. The chain is valid until it is changed.
  const PointChain* Find(uint64_t stream);
  // Returns whether the cell can take this much more load within the limit.
  bool HasRoom(size_t load, size_t load_max);
  // Adds the point in the same way. The load may rise this much.
  void Put(uint64_t stream, TotalPoint point, size_t load);
  // Makes a copy of the point of that time, because another cell has got it.
  void GiveAway(uint64_t stream, uint64_t time_ns);
  // Drops those points of OTLP's histograms that lie between two steps. Their growth stays the
  // same.
  void Thin();
  std::string Encode();

 private:
  struct Slot {
    std::string encoded;  // It is empty while the chain is decoded.
    size_t load = 0;      // That of `encoded`.
    PointChain chain;
  };

  PointChain& Decoded(Slot* slot);
  void Decode(const EncodedChain& encoded, PointChain* chain);

  std::map<uint64_t, Slot> slots_;
  size_t load_ = 0;
  bool is_full_ = false;
  bool ok_ = true;
};

// Adds the points of the first cells to `points`, as far as they fit when thinned. Returns how many
// cells these are, which is not 0 if `points` is empty, or nullopt if any points are malformed.
std::optional<size_t> RollUpPoints(absl::Span<const absl::string_view> cells, std::string* points);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_CELL_CHAINS_H_
