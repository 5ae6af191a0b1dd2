// Answers the reads of streams from the rows of one range, with bounded work.
//
// storage/v1/log.proto describes their kinds. The contract is that of CollectionType::Read.

#ifndef RASPUTIN_KV_LOG_LOG_READS_H_
#define RASPUTIN_KV_LOG_LOG_READS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ReadLog(const RangeScope& scope, const storage::v1::LogRead& read,
                                const Engine& engine);

// A search between two offsets goes to the range of this one.
constexpr uint64_t LogProbeOffset(uint64_t low, uint64_t high) { return low + (high - low) / 2; }

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_READS_H_
