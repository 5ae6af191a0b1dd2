// Takes snapshots [T-18], and keeps the history that this node's clients need [T-6].
//
// All clients of a collection share one hold in each of its ranges, which this class renews.
// README.md gives the rules. Callbacks are never called from within the function that takes them.
// The class reads no rows, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_HOLDS_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_HOLDS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/history/collection_interval.h"
#include "server/front/ports/history_name.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::storage::v1 {
class HoldRequest;
}  // namespace rasputin::storage::v1

namespace rasputin::server {

class RangeCloser;

using HoldId = uint64_t;  // No hold has the id 0. Unknown ids are ignored.

enum class HoldFor : uint8_t { kSnapshot, kScan, kSubscription };

class Holds {
 public:
  // `version` is valid if the outcome is kOk.
  using Done = std::function<void(const ClockReading& now, RangeAnswer answer, uint64_t version)>;

  // All pointers must outlive the object.
  Holds(const FrontOptions* options, StorePort* store, ClusterVersion* cluster_version,
        Dispatcher* dispatcher, RangeCloser* closer);
  ~Holds();

  // Keeps the intervals readable at `from` and above, until `lasts` after Release or after the
  // death of this node. With `from` 0 it takes a snapshot and holds that. `done` gets the version
  // that is held. Among the failures are kHistoryGone and that of ClusterVersion::Require. A hold
  // that has failed needs no Release.
  HoldId Take(const ClockReading& now, HoldFor reader, std::vector<CollectionInterval> intervals,
              uint64_t from, Duration lasts, Instant deadline, Done done);
  // Moves the hold up to `from`, and sends nothing. The former position stays readable for `lasts`,
  // because the client may never receive what was sent to it.
  void Advance(HoldId id, uint64_t from);
  // Reports whether the client takes nothing at present. A hold is not renewed while that has
  // lasted for HistoryOptions::subscription_hold.
  void SetStalled(const ClockReading& now, HoldId id, bool stalled);
  // Ends the renewals. If Take has not answered yet, its `done` is not called.
  void Release(HoldId id);
  // Tells the ranges of the readers that have finished [T-62]. Call it in each turn.
  void Run(const ClockReading& now);

  // Closes all ranges of the interval at `at` or above [T-3]. Concurrent calls share log entries.
  // It needs cluster version 3, which a successful Take proves.
  void Close(const ClockReading& now, CollectionInterval interval, uint64_t at, Instant deadline,
             Dispatcher::Done done);

  // Returns how far `version` lies behind the store's clock, or zero.
  Duration AgeOf(const ClockReading& now, uint64_t version) const;
  // Refuses a client's version that lies far ahead of the store's clock. That clock may be wrong,
  // so the code is UNAVAILABLE. It is INVALID_ARGUMENT only if no clock shows such a time.
  absl::Status CheckNotAhead(const ClockReading& now, uint64_t version) const;
  // Answers kInvalidArgument if the position `after` lies far ahead of the store's clock and of all
  // ranges of the interval. It needs cluster version 3, and may call `done` at once.
  void CheckPosition(const ClockReading& now, const CollectionInterval& interval, uint64_t after,
                     Instant deadline, Dispatcher::Done done);
  // Returns the name of a collection's present history [T-41].
  HistoryName NameOf(uint64_t collection) const;
  // Returns whether clients may get such names. Older programs refuse a request that has one.
  bool GivesNames() const;
  // Answers kHistoryGone if neither a hold nor the retention may keep `version` for `lasts`.
  RangeAnswer CheckProlonging(const ClockReading& now, uint64_t version, Duration lasts,
                              uint64_t retention_ms) const;
  // If the outcome is kHistoryGone, tells the user why `version` was not kept. `id` may be 0.
  void Explain(const ClockReading& now, HoldId id, uint64_t version, RangeAnswer* answer) const;

 private:
  struct Hold;
  struct Book;

  Hold* Find(HoldId id) const;
  Book& BookOf(uint64_t collection);
  // A hold is in use for this long after a renewal, which is time enough for the next.
  Duration UseDuration() const { return options_.renewal_period * 3 / 2; }
  bool IsTooOld(const ClockReading& now, uint64_t version) const;
  // These are the steps of Take.
  void Begin(const ClockReading& now, HoldId id, Instant deadline);
  void OnClosed(const ClockReading& now, HoldId id, uint64_t floor, uint64_t horizon,
                bool floors_differ);
  // Fails after the ranges have got the hold, and takes it back.
  void Refuse(const ClockReading& now, HoldId id, RangeAnswer answer);
  void Fail(const ClockReading& now, HoldId id, RangeAnswer answer);
  void SetRunning(Hold* hold, bool running);
  // [T-63] Takes back what an operator has ended. The key is the collection id. Returns whether any
  // of it was news.
  bool LearnEnds(const ClockReading& now, const std::map<uint64_t, uint64_t>& ended_before);
  void SetWished(Hold* hold, bool wished);
  void Promise(const ClockReading& now, const Hold& hold);
  // Returns the one hold that covers all wishes and promises for the collection.
  storage::v1::HoldRequest JointHold(const ClockReading& now, uint64_t collection);
  // Brings the joint holds to the ranges of the intervals, without waiting for them.
  void Send(const ClockReading& now, const std::vector<CollectionInterval>& intervals, uint64_t at);
  void WatchRenewals(const ClockReading& now);
  void Renew(const ClockReading& now);

  const HistoryOptions options_;
  const uint64_t holder_;  // Stands for this process in the windows.
  StorePort* const store_;
  ClusterVersion* const cluster_version_;
  Dispatcher* const dispatcher_;
  RangeCloser* const closer_;
  HoldId next_id_ = 1;
  uint64_t next_sequence_ = 1;
  std::map<HoldId, std::unique_ptr<Hold>> holds_;
  std::map<uint64_t, std::unique_ptr<Book>> books_;  // The key is the collection id.
  std::set<std::pair<Instant, HoldId>> renewals_;
  std::vector<CollectionInterval> released_;  // Their ranges still count a reader that has gone.
  Instant next_release_ = Instant::min();
  Instant timer_at_ = Instant::max();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_HOLDS_H_
