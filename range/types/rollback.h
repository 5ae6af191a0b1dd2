// The words by which all layers recognise the verdict that a store was rolled back [S-10].
//
// The verdict is text, because it outlives the process in the file DAMAGED.

#ifndef RASPUTIN_RANGE_TYPES_ROLLBACK_H_
#define RASPUTIN_RANGE_TYPES_ROLLBACK_H_

#include <string>

namespace rasputin::range {

inline constexpr char kWentBack[] = "went back in time";
// The store had a quorum without those who know better, so it may have served its old state.
inline constexpr char kMayHaveServed[] = "it may have writes that no other store has";

inline bool TellsOfRollback(const std::string& text) {
  return text.find(kWentBack) != std::string::npos;
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_ROLLBACK_H_
