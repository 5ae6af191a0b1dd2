// Tells a member of a group whether the program has given a delivery's position to a commit, or
// whether an outage may have kept it from that [L-16].
//
// A position is a plain value, and any client of the process may get it. So commits look for the
// delivery by its stream, group, partition and claim. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_POSITION_WATCH_H_
#define RASPUTIN_CLIENT_INTERNAL_POSITION_WATCH_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

// It lasts while a delivery is in hand.
class PositionWatch {
 public:
  explicit PositionWatch(const txn::v1::LogPosition& position);
  ~PositionWatch();
  PositionWatch(const PositionWatch&) = delete;
  PositionWatch& operator=(const PositionWatch&) = delete;

  static void NoteGiven(const txn::v1::LogPosition& position) { Note(position, false); }
  static void NoteCommitted(const txn::v1::LogPosition& position) { Note(position, true); }
  // After a failure that passes, the positions that were in hand at `began` count as given.
  static void NoteFailedTransaction(std::chrono::steady_clock::time_point began,
                                    const absl::Status& status);

  // Returns whether the position was given, but no commit is known to have set it to `offset`.
  // Setting it in another way would skip records whose effects may be missing.
  bool FallsShortOf(uint64_t offset) const { return given_ && committed_offset_ != offset; }

 private:
  using Key = std::tuple<uint64_t, uint32_t, std::string, std::string, std::string>;
  struct Registry;

  static Key KeyOf(const txn::v1::LogPosition& position);
  static void Note(const txn::v1::LogPosition& position, bool committed);

  const Key key_;
  const std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
  std::atomic<bool> given_{false};
  std::atomic<uint64_t> committed_offset_{0};
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_POSITION_WATCH_H_
