// Serves the subscribers of a node [T-21], and keeps the history for them [T-22].
//
// A subscriber is a position. Those with the same interval share a *feed*, which is a reader with
// a log, while that log covers their positions. The class neither decodes requests nor talks to
// ranges (interval_reader.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "absl/strings/cord.h"
#include "server/front/changes/change_context.h"
#include "server/front/history/collection_interval.h"

namespace rasputin::server {

struct ChangeResponse;

class Subscriptions {
 public:
  // See rasputin.change.v1.SubscribeRequest.
  struct Request {
    CollectionInterval interval;
    uint64_t after = 0;
    bool by_key = false;
    bool keys_only = false;
    uint64_t retention_ms = 0;  // The collection keeps this much history anyway.
    std::string history;        // The first response has this name [T-41].
  };
  // These work like CallCompletion::Page and Done. A subscription only ends with a failure.
  using Page = std::function<bool(CallId id, absl::Cord response)>;
  using Ended = std::function<void(CallId id, const RangeAnswer& failure)>;

  Subscriptions(const ChangeContext* context, Page page, Ended ended);
  ~Subscriptions();

  // `deadline` limits only the time until the first response.
  void Start(const ClockReading& now, CallId id, Request request, Instant deadline);
  // These ignore unknown ids.
  void Resume(CallId id);
  void Cancel(CallId id);

  // Sends what can be sent, and reads on. Returns true if there was work.
  bool Run(const ClockReading& now);
  bool HasWork() const;
  void CountWaits(const ClockReading& now, WaitTally* tally) const;

 private:
  struct Feed;
  struct Subscriber;
  // The feeds of each collection, start, end and `keys_only`, by id.
  using Topics =
      std::map<std::tuple<uint64_t, std::string, std::string, bool>, std::map<uint64_t, Feed*>>;

  Subscriber* Find(CallId id);
  void OnHeld(const ClockReading& now, Subscriber* subscriber, uint64_t mark);
  void End(Subscriber* subscriber, const RangeAnswer& failure);
  void EndAfterFailure(const ClockReading& now, Subscriber* subscriber, RangeAnswer failure);

  // Moves the subscriber to the oldest feed that covers its position, or to a new one.
  void Attach(Subscriber* subscriber);
  void Detach(Subscriber* subscriber);
  // Moves what the reader has into the log.
  void Fill(Feed* feed);

  void Enqueue(Subscriber* subscriber);
  void Serve(const ClockReading& now, Subscriber* subscriber);
  void ServeByKey(const ClockReading& now, Subscriber* subscriber);
  uint64_t ResponseBytes() const;
  // Moves the subscriber on, and writes the response as soon as it may be shown [T-26].
  void Send(const ClockReading& now, Subscriber* subscriber, const ChangeResponse& response);
  void Write(Subscriber* subscriber, const absl::Cord& response);

  // Runs twice in a mark period while there are subscribers.
  void Tick(const ClockReading& now);
  void TickLater(const ClockReading& now);
  // Ends a subscriber that is too slow. Otherwise it moves the hold, and sends a mark if one is
  // due.
  void Review(const ClockReading& now, Subscriber* subscriber);

  const ChangeContext* const context_;
  const Page page_;
  const Ended ended_;
  std::map<CallId, std::unique_ptr<Subscriber>> subscribers_;
  std::deque<CallId> queue_;  // These may have something to receive.
  std::map<uint64_t, std::unique_ptr<Feed>> feeds_;
  std::set<uint64_t> active_feeds_;  // These have news or were used since the last Run.
  Topics topics_;
  uint64_t next_feed_ = 1;
  uint64_t unwritten_bytes_ = 0;  // The sum over all subscribers.
  bool ticking_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_
