// Intervals of shortened keys with their load, and how many of them become the few parts of a
// column.
//
// A shortened key is the first 72 bytes of a full key: the collection's id and 64 bytes. Only the
// end of an interval that would otherwise be empty has a 73rd byte, which is zero. The functions
// are pure.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_SPANS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_SPANS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/route/router.h"

namespace rasputin::server::heat_map {

inline constexpr size_t kShortKeyBytes = 72;
inline constexpr size_t kPartsMax = 128;

// These are reads, writes, bytes read and bytes written.
using Counts = std::array<double, 4>;

// It does not own its keys.
struct Span {
  absl::string_view start;
  absl::string_view end;
  Counts counts{};
  double ranges = 0;  // About this many ranges had this load. It is 0 if there was no load.

  void AddLoad(const Span& other);
};

// Owns the keys that spans need and that exist nowhere else.
using SpareKeys = std::forward_list<std::string>;

inline absl::string_view Shorten(absl::string_view key) { return key.substr(0, kShortKeyBytes); }
// Returns the least key beyond a collection.
std::string EndOfCollection(uint64_t collection_id);
// Returns the span of a range with these bounds, without load. It lies within the collection of
// `start`, and is not empty.
Span SpanOfRange(absl::string_view start, absl::string_view end, SpareKeys* spare);

inline bool StartsBefore(const Span& a, const Span& b) { return a.start < b.start; }

// Turns spans with load, which are sorted by their starts and may overlap, into at most kPartsMax
// parts. Each part ends where the next begins, and the last one only marks the end. The sums of the
// counts stay the same. A span that others divide is shared out by the number of ranges.
std::vector<Span> Condense(const std::vector<Span>& spans, const api::Router& router);

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_SPANS_H_
