// Serves the subscribers of a node [T-21], and keeps the history for them [T-22].
//
// A subscriber is a position. Those with the same interval share a *feed*, which is a reader with
// a log, while that log covers their positions. The class neither decodes requests nor talks to
// ranges (interval_reader.h). It is not thread-safe.
//
// One task serves all subscribers in rounds, because waking a task for each would make a change
// with many subscribers too costly.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "absl/strings/cord.h"
#include "kv/changes/change.h"
#include "server/front/changes/change_context.h"
#include "server/front/history/collection_interval.h"
#include "server/front/history/positions.h"
#include "server/front/ports/feed_position.h"

namespace rasputin::server {

struct ChangeResponse;

class Subscriptions : public ChangeContext {
 public:
  // See rasputin.change.v1.SubscribeRequest.
  struct Request {
    CollectionInterval interval;
    FeedPosition from;  // Its version is 0 for "now", and its origin 0 for that version.
    bool by_key = false;
    kv::ChangeParts parts;
    uint64_t retention_ms = 0;  // The collection keeps this much history anyway.
    std::optional<CollectionInterval> also_held{};
    bool late_samples = false;
    bool hides_baselines = false;  // Only a log may have this.
  };
  // These work like CallCompletion::Page and Done. A subscription only ends with a failure.
  using Page = std::function<bool(CallId id, absl::Cord response)>;
  using Ended = std::function<void(CallId id, const RangeAnswer& failure)>;

  Subscriptions(const ChangeContext& context, Positions* positions, Page page, Ended ended);
  ~Subscriptions();

  // Adds a subscriber, protects its history by the deadline, and sends the first response. Whatever
  // becomes of the task, Remove must follow it.
  Task<RangeAnswer> Add(CallId id, Request request, Instant deadline);
  // Reports that the client can take another response. This and Remove ignore unknown ids.
  void OnReady(CallId id);
  void Remove(CallId id);

  void CountWaits(const ClockReading& now, WaitTally* tally) const;

 private:
  struct Feed;
  struct Subscriber;
  // The feeds of each collection, start, end, parts of changes and `hides_baselines`, by id.
  using Topics = std::map<std::tuple<uint64_t, std::string, std::string, kv::ChangeParts, bool>,
                          std::map<uint64_t, Feed*>>;

  Subscriber* Find(CallId id);
  void End(Subscriber* subscriber, const RangeAnswer& failure);
  void EndAfterFailure(Subscriber* subscriber, RangeAnswer failure);

  // Moves the subscriber to the oldest feed that covers its position, or to a new one.
  void Attach(Subscriber* subscriber);
  void Detach(Subscriber* subscriber);
  // Moves what the reader has into the log.
  void Fill(Feed* feed);
  // Trims the log, and asks the ranges for more if the fastest subscriber has had all of it.
  void ReadOn(Feed* feed);

  void Enqueue(Subscriber* subscriber);
  void FreeUnwritten(Subscriber* subscriber);
  bool MayServeNext() const;
  // Each round sends what can be sent, and reads on.
  Task<> KeepServing();
  void Serve(Subscriber* subscriber);
  void ServeByKey(Subscriber* subscriber);
  uint64_t ResponseBytes() const;
  // Moves the subscriber on, and writes the response as soon as it may be shown [T-26].
  void Send(Subscriber* subscriber, const ChangeResponse& response);
  Task<> WriteWhenPast(CallId id, uint64_t version, absl::Cord response);
  void Write(Subscriber* subscriber, const absl::Cord& response);

  // Ticks twice in a checkpoint period while there are subscribers.
  Task<> KeepTicking();
  // Ends a subscriber that is too slow. Else it moves the protection, and sends a due checkpoint.
  void Review(Subscriber* subscriber);

  Positions* const positions_;
  const Page page_;
  const Ended ended_;
  std::map<CallId, std::unique_ptr<Subscriber>> subscribers_;
  std::deque<CallId> queue_;  // These may have something to receive.
  std::map<uint64_t, std::unique_ptr<Feed>> feeds_;
  std::set<uint64_t> active_feeds_;  // These have news or were used since the last round.
  Topics topics_;
  uint64_t next_feed_ = 1;
  uint64_t unwritten_bytes_ = 0;  // The sum over all subscribers.
  bool ticking_ = false;
  Condition work_{scheduler_};  // There may be something to do for KeepServing.
  TaskGroup tasks_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_SUBSCRIPTIONS_H_
