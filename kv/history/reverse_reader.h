// Reads users' rows in descending order, although the engine iterates only forwards.
//
// It cuts small parts off the end of an interval, and reads each with ScanRowsAt. The cuts decide
// only the cost. The engine must not change during a call. Keys are user keys.

#ifndef RASPUTIN_KV_HISTORY_REVERSE_READER_H_
#define RASPUTIN_KV_HISTORY_REVERSE_READER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/history/row_reader.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Works like ScanRowsAt from the other end. `resume_key` is the end of the rest, and lies above
// `scan.start`. `visit` must take the first row.
absl::StatusOr<RowScanEnd> ScanRowsInReverse(const RangeScope& scope, const RowScan& scan,
                                             const Engine& engine, RowVisitor visit);

// Returns the lock that such a scan would meet first, or null.
const Lock* LastLockOfScan(const LockTable& locks, const RowScan& scan, uint64_t floor);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_REVERSE_READER_H_
