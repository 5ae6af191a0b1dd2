// Says which records of a partition a collection's retentions keep, and which they will soon trim.
//
// Both questions are one search [C-12]. This is a plain value, and trims nothing.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RETENTION_LIMITS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RETENTION_LIMITS_H_

#include <cstdint>
#include <optional>

#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/services/logs/log_ranges.h"

namespace rasputin::server {

// A limit of 0 is none.
struct RetentionLimits {
  static RetentionLimits OfTrims(const type::v1::CollectionOptions& options, uint64_t now_ms);
  // These are reached at 80% of each retention.
  static RetentionLimits OfWarnings(const type::v1::CollectionOptions& options, uint64_t now_ms);

  // Returns the search for the first batch within the limits, or nullopt if that is the oldest.
  std::optional<storage::v1::LogRead> SearchIn(const LogPartition& partition,
                                               const storage::v1::LogHead& head) const;

  uint64_t time_ms = 0;  // Earlier records lie beyond the limit.
  uint64_t size_bytes = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RETENTION_LIMITS_H_
