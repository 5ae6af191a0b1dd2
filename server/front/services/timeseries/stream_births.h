// Notices the streams that begin while a node watches their sender [C-21].
//
// Many SDKs give each stream the start of the process, so a status code that first occurs after a
// day looks a day old. Its first total is new all the same if the export has every stream that its
// metric had a few minutes earlier. A missing one may be the same stream with other labels. In
// an SDK's first hour, it is enough that an earlier export of the same resource lacked the stream.
// In doubt nothing is new, since a lost export does less harm than a past that counts twice. The
// class is deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_BIRTHS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_BIRTHS_H_

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "absl/types/span.h"
#include "server/front/ports/ports.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class StreamBirths {
 public:
  // Clears `may_be_counted` in the cells of streams that have just begun, and sets `born_after_ms`
  // in their totals. Each `target` has series of its own.
  void Judge(Instant now, uint64_t target, CellPortion* portion);

 private:
  // Both times are 0 if the stream may be older.
  struct Birth {
    uint64_t after_ms = 0;  // The last export without the stream had ended by then.
    uint64_t first_point_ms = 0;
  };

  // The newest export of a family.
  struct Family {
    std::unordered_map<uint64_t, Birth> births;  // By their streams.
    uint64_t time_ms = 0;
    Instant seen_at;
  };

  struct Resource {
    uint64_t first_ms = 0;  // The time of its earliest export.
    Instant seen_at;
  };

  // Returns what the exports of its resource say about a stream that its family has not had.
  Birth BirthInResource(const StartedPoint& point, uint64_t time_ms) const;
  void JudgeFamily(Instant now, absl::Span<const StartedPoint> points, CellPortion* portion);
  void ForgetSilent(Instant now);

  std::unordered_map<uint64_t, Family> families_;
  std::unordered_map<uint64_t, Resource> resources_;
  size_t streams_ = 0;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_BIRTHS_H_
