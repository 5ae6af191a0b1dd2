// Finds the garbage of a range [T-7], slice by slice, and puts it into close commands.
//
// A pass only reads the engine. The leader runs it and proposes the commands, so all replicas
// delete the same rows at the same place in the log. Other commands may come between the slices,
// but a pass must be given up when the range's bounds change or a command fails. The next pass
// then goes on where the commands of this one have ended. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_
#define RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/history/expiry_queue.h"
#include "kv/history/garbage_forecast.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {

// Returns whether a close at the version `clock`, followed by a pass, has enough to delete.
bool IsSweepDue(const RangeScope& scope, uint64_t clock);
// Returns how many steps the writes since the last call have added to later passes.
uint64_t TakeStepsWritten(const RangeScope& scope);

// [T-123] Returns whether the leader should know which rows of the range expire next.
bool WantsExpiryQueue(const RangeScope& scope);
// Gives the range such a queue of this size, or with 0 takes it away. Returns whether it has one
// now, and also rows that expire.
bool SizeExpiryQueue(const RangeScope& scope, uint64_t bytes_max);
// Returns whether that queue, which must exist, has an expired row or has run out.
bool IsExpiryDue(const RangeScope& scope, uint64_t clock);

// Logging an expiry writes its value again. So on full disks, passes wait for the horizon.
void NoteFullDisk(const RangeScope& scope, bool is_full);

class GarbagePass {
 public:
  struct Slice {
    absl::Cord command;  // The body of a kClose. It is empty if there is nothing to propose.
    uint64_t rows = 0;   // The command deletes at least this many rows, unless they were set again.
  };

  // The part of a slice that may wait for the disk. It shares nothing with the pass or the range.
  struct Search {
    // Any thread may call this, once. An error means an engine failure or damage [H-18].
    absl::Status Run(const Engine& engine);

    uint64_t collection_id = 0;
    uint64_t horizon = 0;       // For data rows, this may lie higher [T-123].
    uint64_t queues_below = 0;  // Rows that expire earlier are wanted for the queue.
    bool logs_expiries = false;
    uint64_t steps_max = 0;
    KeySpan left;
    std::vector<std::string> queued;  // If there are such user keys, it looks only at them.
    storage::v1::CloseCommand close;
    GarbageForecast forecast;  // It counts the rows that are no garbage yet.
    std::vector<ExpiryQueue::Row> expiring;
    bool met_damage = false;  // An expired row stays, because its value cannot be read.
  };

  // Reads about `steps_max` rows, and at least one. The command of the slice before must have been
  // applied. Rows of the queue that have expired by the version `clock` come first. An error means
  // an engine failure or damage [H-18].
  absl::StatusOr<Slice> Next(const RangeScope& scope, const Engine& engine, uint64_t steps_max,
                             uint64_t clock = 0);
  // These are the halves of Next, between which the search runs and commands may be applied. Begin
  // returns nullopt if the pass is done.
  std::optional<Search> Begin(const RangeScope& scope, uint64_t steps_max, uint64_t clock = 0);
  Slice End(const RangeScope& scope, Search search);
  bool done() const { return stage_ == Stage::kDone; }

 private:
  enum class Stage : uint8_t { kNew, kHistory, kData, kDone };

  // Completes the present stage, and begins the next one that is due.
  void Advance(const RangeScope& scope);
  void Enter(Stage stage, KeySpan rows, const std::string& next);

  Stage stage_ = Stage::kNew;
  KeySpan left_;                // The stage has yet to read these keys.
  uint64_t first_horizon_ = 0;  // The lowest horizon of the stage.
  bool is_whole_ = false;       // The stage began at its first row.
  bool met_damage_ = false;
  int silent_slices_ = 0;  // This many slices in a row have had no command.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_GARBAGE_PASS_H_
