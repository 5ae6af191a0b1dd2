// Finds the garbage of a range [T-7], slice by slice, and puts it into close commands.
//
// A pass only reads the engine. The leader runs it and proposes the commands, so all replicas
// delete the same rows at the same place in the log. Other commands may come between the slices,
// but a pass must be given up when the range's bounds change or a command fails. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_
#define RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Returns whether a close at the version `clock`, followed by a pass, has enough to delete.
bool IsSweepDue(const RangeScope& scope, uint64_t clock);
// Returns how many steps the writes since the last call have added to later passes.
uint64_t TakeStepsWritten(const RangeScope& scope);

class GarbagePass {
 public:
  struct Slice {
    absl::Cord command;  // The body of a kClose. It is empty if there is nothing to propose.
    uint64_t rows = 0;   // The command deletes at least this many rows, unless they were set again.
  };

  // Reads about `steps_max` rows, and at least one. The command of the slice before must have been
  // applied. An error means an engine failure or damage [H-18].
  absl::StatusOr<Slice> Next(const RangeScope& scope, const Engine& engine, uint64_t steps_max);
  bool done() const { return stage_ == Stage::kDone; }

 private:
  enum class Stage : uint8_t { kNew, kHistory, kData, kDone };

  // Completes the present stage, and begins the next one that is due.
  void Advance(const RangeScope& scope);

  Stage stage_ = Stage::kNew;
  KeySpan left_;                // The stage has yet to read these keys.
  uint64_t first_horizon_ = 0;  // The horizon when the stage began.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_
