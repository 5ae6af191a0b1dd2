// What a command means: applies committed commands of one range to the engine, and serves reads.
//
// Deterministic: the same commands in the same order give the same edits and the same outcomes on
// every replica. Knows no consensus, no clock, no descriptors beyond the collection id and bounds
// it is given. All ranges of a turn share one EngineBatch through a IndexedBatch (turn.h), which
// also lets a command see the edits of earlier commands of the turn. Not thread-safe.

#ifndef RASPUTIN_KV_PAIRS_STATE_MACHINE_H_
#define RASPUTIN_KV_PAIRS_STATE_MACHINE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/empty_spans.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"

namespace rasputin::kv {

// The part of a range that the state machine needs: where its keys and its own rows lie.
struct RangeScope {
  uint64_t range_id = 0;
  uint64_t collection_id = 0;
};

// Applies one operation of the kv type (Set, Cas, Delete, Batch; formats.md "Command"): consults
// and updates the session table [H-17], writes rows with `header.version`, adds edits to `turn`.
// The outcome holds the encoded response message of the operation, or the refusal; a body that is
// not a request is refused alike by every replica and changes nothing. An error status (engine
// failure, damaged data, an operation that is not of the kv type) stops the replica [H-18].
absl::StatusOr<Outcome> Apply(const RangeScope& space, const Command& command, IndexedBatch* turn);

// The results of a batch together hold at most about so many bytes of values: further gets answer
// RESOURCE_EXHAUSTED, further cas and delete `value_omitted`.
inline constexpr uint64_t kBatchResponseBytesMax = 16 << 20;

// Reads of the applied state. `request` is the encoded request message of the operation.
absl::StatusOr<Outcome> Get(const RangeScope& space, const absl::Cord& request,
                            const Engine& engine);
// A batch that only reads (RequestFields::mutates is false), without the log.
absl::StatusOr<Outcome> GetBatch(const RangeScope& space, const absl::Cord& request,
                                 const Engine& engine);

// A page of a scan: its defaults and upper limits. With the keys that say which part of the scan it
// is (three at most), the largest page is an answer of 4 MiB, which gRPC clients take.
inline constexpr uint64_t kPageRowsMax = 1000;
inline constexpr uint64_t kPageBytesDefault = 1 << 20;
inline constexpr uint64_t kPageBytesMax = (4 << 20) - (32 << 10);
// Deleted entries that a page may pass: as much work as a page of rows (0.3 us each, measured).
inline constexpr uint64_t kPagePassesMax = 2000;

// One page: as many rows, and as many encoded bytes of them, as the request's `limit`,
// `page_rows_max` and `page_bytes_max` allow, but always the first row. The response says whether
// there may be more and the key to resume at, which is `end` where the range ends before the
// request does. Bounded by [start, end) of the range (user keys; empty end: the end of the
// collection). A page that has passed more than `passes_max` deleted entries ends as well, perhaps
// with `more` and without a row; what was passed before the first row is noted in `empty`, and not
// passed again. Null: neither is done.
absl::StatusOr<Outcome> ScanPage(const RangeScope& space, absl::string_view start,
                                 absl::string_view end, const absl::Cord& request,
                                 const Engine& engine, uint64_t passes_max = kPagePassesMax,
                                 EmptySpans* empty = nullptr);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_STATE_MACHINE_H_
