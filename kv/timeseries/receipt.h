// A *receipt* says what became of each cell of one Record request [C-13].
//
// It has four bits for each place, the low ones first. Missing bytes count as 0, so the bitwise OR
// of two ranges' receipts is the receipt of both. The functions are pure.

#ifndef RASPUTIN_KV_TIMESERIES_RECEIPT_H_
#define RASPUTIN_KV_TIMESERIES_RECEIPT_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

// The numbers are stored. Those up to 3 are those of timeseries.v1.RefusalReason.
enum class CellFate : uint8_t {
  kUnseen = 0,
  kTooOld = 1,
  kInFuture = 2,
  kTooManySeries = 3,
  kLeftOut = 4,  // A stored command without `keeps_points` calls such a cell recorded.
  kFallen = 5,   // With it, a total that has a start time would fall.
  kRecorded = 8,
};

inline CellFate FateAt(absl::string_view receipt, uint32_t place) {
  if (place / 2 >= receipt.size()) return CellFate::kUnseen;
  return static_cast<CellFate>(static_cast<uint8_t>(receipt[place / 2]) >> (place % 2 * 4) & 15);
}

// The cell must have been unseen.
inline void SetFate(uint32_t place, CellFate fate, std::string* receipt) {
  if (place / 2 >= receipt->size()) receipt->resize(place / 2 + 1);
  char& byte = (*receipt)[place / 2];
  byte = static_cast<char>(byte | static_cast<int>(fate) << (place % 2 * 4));
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_RECEIPT_H_
