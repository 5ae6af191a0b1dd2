// The bits of one entry of heat.v1.ReportedColumn.parts.
//
// HeatRecorder writes them, and MergeHeat reads them. They travel between stores, so they must not
// change.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_REPORTED_PART_H_
#define RASPUTIN_SERVER_FRONT_HEAT_REPORTED_PART_H_

#include <cstdint>

#include "server/front/heat/small_count.h"

namespace rasputin::server::heat_map {

struct ReportedPart {
  static constexpr uint32_t kKeysMax = 1 << 14;
  using Count = SmallCount<6, 12>;

  static ReportedPart Decode(uint32_t bits) {
    return {bits % kKeysMax, Count::Decode(bits / kKeysMax)};
  }
  uint32_t Encode() const { return Count::Encode(count) * kKeysMax + key; }

  uint32_t key = 0;
  double count = 0;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_REPORTED_PART_H_
