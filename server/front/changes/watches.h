// Serves the watches of a node [T-23].
//
// It asks the leaders of an interval again and again, until one reports a change or the time is
// over. It needs no history. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "server/front/changes/change_context.h"
#include "server/front/history/collection_interval.h"

namespace rasputin::server {

class Watches : public ChangeContext {
 public:
  explicit Watches(const ChangeContext& context) : ChangeContext(context) {}

  // With `after` 0, the watch counts from now on. With kOk, the body is an encoded WatchResponse.
  Task<RangeAnswer> Await(CallId id, CollectionInterval interval, uint64_t after, Instant deadline);
  // Answers a watch whose position belongs to another history [T-41]: all may have changed.
  Task<RangeAnswer> AnswerForeign(CollectionInterval interval, Instant deadline);
  void CountWaits(WaitTally* tally) const;

 private:
  struct Piece;
  struct Watch;

  // Asks for one piece until the time is over, or until it ends the whole watch.
  Task<> Poll(Watch* watch, size_t index);
  Promise<RangeAnswer> Send(const Watch& watch, size_t index) const;
  // These return the pause before the piece is asked again, or nullopt if it is not.
  std::optional<Duration> OnAnswer(Watch* watch, size_t index, RangeAnswer* answer);
  std::optional<Duration> OnFailure(Watch* watch, Piece* piece, RangeAnswer failure);
  // With `closes`, the ranges are closed at `version` first. If that fails, the answer has only the
  // version `unchanged_to`.
  Task<RangeAnswer> AnswerChanged(CollectionInterval interval, uint64_t version,
                                  uint64_t unchanged_to, bool closes, Instant deadline);
  RangeAnswer Encode(uint64_t collection, bool changed, uint64_t version) const;
  RangeAnswer RefuseAtLimit() const;

  std::map<CallId, uint64_t> waiting_;  // It has the collection of each watch that asks its ranges.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_WATCHES_H_
