// The state machine of key-value collections: it applies committed commands and serves reads.
//
// It is deterministic: the same commands in the same order give the same edits and outcomes on
// every replica. It knows nothing of consensus, clocks or descriptors. Commands write to an
// IndexedBatch, through which they also see the pending edits of earlier commands. Not thread-safe.

#ifndef RASPUTIN_KV_PAIRS_STATE_MACHINE_H_
#define RASPUTIN_KV_PAIRS_STATE_MACHINE_H_

#include <algorithm>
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
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Applies a Set, Cas, Delete or Batch command (see "Formats" in kv/README.md). It consults and
// updates the session table [H-17], and adds rows with `command.version` to `edits`. The outcome
// holds the encoded response or a refusal. Every replica refuses a malformed body in the same way
// and changes nothing. An error status means an engine failure, damaged data or an operation of
// another type, and it stops the replica [H-18]. If any operation meets a lock, the outcome is
// kLocked and the whole command changes nothing [T-14]. See interval_step.h for kIntervalStep.
absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command, IndexedBatch* edits);

// The results of a batch hold at most about this many bytes of values. Beyond that, a get answers
// RESOURCE_EXHAUSTED, and a cas or delete sets `value_omitted`.
inline constexpr uint64_t kBatchResponseBytesMax = 16 << 20;

// Answers an encoded GetRequest from the applied state. All reads may be refused with kLocked,
// kNotClosed or kHistoryGone (see ReadRowAt). The caller judges `staleness_max_ms`; with it, a read
// ignores `scope.clock`.
absl::StatusOr<Outcome> Get(const RangeScope& scope, const absl::Cord& request,
                            const Engine& engine);

// Answers a BatchRequest with `at`. If one get is refused like that, the whole batch is. The values
// keep to kBatchAnswerBytesMax, or to the batch's share [T-115].
absl::StatusOr<Outcome> ReadBatch(const RangeScope& scope, const absl::Cord& request,
                                  const Engine& engine);

// These are the defaults and limits for a page of a scan. kPageBytesMax leaves room for three keys
// that describe the page, so that the response fits the 4 MiB that gRPC clients accept by default.
inline constexpr uint64_t kPageRowsMax = 1000;
inline constexpr uint64_t kPageBytesDefault = 1 << 20;
inline constexpr uint64_t kPageBytesMax = (4 << 20) - (32 << 10);
// These turn the fields of a request into the limits of its pages.
constexpr uint64_t PageRowsMax(uint64_t asked) {
  return asked == 0 ? kPageRowsMax : std::min(asked, kPageRowsMax);
}
constexpr uint64_t PageBytesMax(uint64_t asked) {
  return asked == 0 ? kPageBytesDefault : std::min(asked, kPageBytesMax);
}
// A page may step over this many deleted entries. At a measured 0.3 us each, that is as much work
// as a full page of rows.
inline constexpr uint64_t kPagePassesMax = 2000;
// [T-126] A page of a count has this many rows for each entry that it may step over, so it takes
// about a millisecond. A large slice has more of both by this factor.
inline constexpr uint64_t kCountedRowsPerPass = 2;
inline constexpr uint64_t kLargeSliceFactor = 16;

// Reads one page of a scan within the range's user keys [start, end). An empty `end` is the end of
// the collection. The request's `limit`, `page_rows_max` and `page_bytes_max` bound the page, but
// the first row always fits. The response says whether more rows may follow and where to resume. If
// the range ends before the scan does, the scan resumes at `end`, or in reverse at `start`.
//
// A page also ends before a locked key, and after `passes_max` deleted, expired or later entries,
// so it may have `more` set and no rows. If `empty` is not null, the deleted span before the first
// row is recorded there, and later scans skip it. With `count_only`, the page has the number of its
// rows instead, and the limits of the request do not apply.
absl::StatusOr<Outcome> ScanPage(const RangeScope& scope, absl::string_view start,
                                 absl::string_view end, const absl::Cord& request,
                                 const Engine& engine, uint64_t passes_max = kPagePassesMax,
                                 EmptySpans* empty = nullptr);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_STATE_MACHINE_H_
