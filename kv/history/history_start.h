// Where the present history of a range begins, and why [T-40].
//
// A position below the start may stem from a history that the range does not have. Whoever begins
// a history cannot know how far the other one went, so the start is *pending* at first, and the
// range's next command gives it its version. It is a plain value, which Window keeps.

#ifndef RASPUTIN_KV_HISTORY_HISTORY_START_H_
#define RASPUTIN_KV_HISTORY_HISTORY_START_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"

namespace rasputin::kv {

struct HistoryStart {
  // The numbers are stored and never change.
  enum class Cause : uint8_t {
    kNone = 0,
    kNewCluster = 1,
    kRecovered = 2,  // The range went on from one survivor.
    kMadeAnew = 3,   // The range had lost all replicas.
    kRewound = 4,    // Its versions were taken back from the future [T-60].
    kSwapped = 5,    // Its collection has changed its name.
  };

  static HistoryStart Pending(Cause cause) { return {cause, 0}; }
  // Takes the fields of a message between stores.
  static HistoryStart Of(uint32_t cause, uint64_t version) {
    return {static_cast<Cause>(cause), version};
  }
  // Fails with DATA_LOSS or an error of the engine.
  static absl::StatusOr<HistoryStart> Read(uint64_t range_id, const Engine& engine);
  void Write(uint64_t range_id, IndexedBatch* batch) const;
  // Returns the value of the row, which is of the kind kHistoryStartRow.
  std::string Encode() const;

  bool pending() const { return cause != Cause::kNone && version == 0; }
  // Returns whether the position is older than this history. While that is pending, all are.
  bool Disowns(uint64_t position) const;
  // Returns kHistoryGone for such a position, with the cause.
  Outcome Refuse(uint64_t position, uint64_t horizon) const;

  Cause cause = Cause::kNone;
  uint64_t version = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_HISTORY_START_H_
