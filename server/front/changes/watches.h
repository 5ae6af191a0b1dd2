// Serves the watches of a node [T-23].
//
// It asks the leaders of an interval again and again, until one reports a change or the time is
// over. It needs cluster version 3 and no history. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/front/changes/change_context.h"
#include "server/front/history/collection_interval.h"

namespace rasputin::server {

class Watches {
 public:
  // With kOk, the body is an encoded WatchResponse.
  using Ended = std::function<void(CallId id, const RangeAnswer& answer)>;

  Watches(const ChangeContext* context, Ended ended)
      : context_(context), ended_(std::move(ended)) {}

  // With `after` 0, the watch counts from now on.
  void Start(const ClockReading& now, CallId id, CollectionInterval interval, uint64_t after,
             Instant deadline);
  // Answers a watch whose position belongs to another history [T-41]: all may have changed.
  void StartForeign(const ClockReading& now, CallId id, const CollectionInterval& interval,
                    Instant deadline);
  // Ignores an unknown id.
  void Cancel(CallId id);
  void CountWaits(WaitTally* tally) const;

 private:
  // The part of an interval that lies in one range.
  struct Piece {
    std::string start;
    std::string end;
    std::optional<uint64_t> unchanged_to;  // It is empty until "now" has a version.
    bool answered = false;
    std::optional<Instant> failing_since;
  };
  struct Watch {
    CollectionInterval interval;
    Instant waits_until;  // This leaves time for the last answers before `deadline`.
    Instant deadline;
    std::vector<Piece> pieces;
    size_t pieces_done = 0;
  };

  void Ask(const ClockReading& now, CallId id, size_t index);
  void OnAnswer(const ClockReading& now, CallId id, size_t index, const RangeAnswer& answer);
  void OnFailure(const ClockReading& now, CallId id, size_t index, RangeAnswer answer);
  void OnChanged(const ClockReading& now, CallId id, uint64_t version, bool needs_close);
  void CloseAndAnswer(const ClockReading& now, CallId id, const CollectionInterval& interval,
                      uint64_t version, uint64_t unchanged_to, Instant deadline);
  void OnPieceDone(const ClockReading& now, CallId id);
  static uint64_t UnchangedTo(const Watch& watch);
  void Answer(const ClockReading& now, CallId id, uint64_t collection, bool changed,
              uint64_t version);

  const ChangeContext* const context_;
  const Ended ended_;
  std::map<CallId, Watch> watches_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_
