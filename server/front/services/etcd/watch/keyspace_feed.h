// Serves all watches of one keyspace at this node from one reading of its changes.
//
// A watch has nothing but a position, and takes its next batch when its client is ready. The feed
// only wakes it, so a slow client costs no queue. The class sends no responses, and is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_KEYSPACE_FEED_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_KEYSPACE_FEED_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "range/changes/interval_map.h"
#include "server/front/services/etcd/watch/change_follower.h"
#include "server/front/services/etcd/watch/event_window.h"
#include "server/front/services/etcd/watch/large_revision.h"
#include "server/front/services/etcd/watch/leader_probe.h"
#include "server/front/services/etcd/watch/row_batches.h"
#include "server/front/services/etcd/watch/watch_batch.h"
#include "server/front/services/etcd/watch/watch_context.h"

namespace rasputin::server {

class KeyspaceFeed final : public WatchContext, private ChangeFollower::Sink {
  struct Interest;

 public:
  // The owner sets the first three members. The others belong to the feed.
  struct Watch {
    enum class State : uint8_t {
      kReady,    // The owner is to call Take.
      kParked,   // It has had all events up to the feed's position, even if `next` is lower.
      kLoading,  // It waits for rows.
    };

    WatchView view;
    uint64_t next = 0;           // All events below this revision were taken.
    std::function<void()> wake;  // It reports the change to kReady, and must not call the feed.

    State state = State::kReady;
    uint64_t serial = 0;
    Interest* interest = nullptr;
    size_t index =
        0;  // This is its place among the parked watches of its interval, or in `awake_`.
    // It is set while the revision `next` is taken in pieces; see KeyOfBatch.
    std::optional<uint64_t> piece;
    std::shared_ptr<const WatchBatch> loaded;  // It begins at `next`.
  };

  KeyspaceFeed(const ClockReading& now, const WatchContext& context);
  ~KeyspaceFeed();

  // Returns whether the node has memory for one more watch.
  bool HasRoom() const { return counters().etcd_watch_bytes < options_->etcd_watches_bytes_max; }
  // Adds a ready watch, which must stay in place until Remove. The probe must have had an answer.
  void Add(const storage::v1::KeyspaceInterval& keys, Watch* watch);
  void Remove(Watch* watch);
  static const storage::v1::KeyspaceInterval& KeysOf(const Watch& watch) {
    return watch.interest->keys;
  }
  // Moves a ready watch on, but not beyond the revision `until`, and returns the batch that it has
  // passed. Returns null if it has begun to wait instead. The work is taken from `*steps`.
  // A batch with `dropped_bytes` is followed by the pieces of its revision.
  std::shared_ptr<const WatchBatch> Take(Watch* watch, uint64_t until, int64_t* steps);
  // Calls `wake` once, when the position has moved or the next Tick comes.
  void AwaitAdvance(std::function<void()> wake) { awaiting_advance_.push_back(std::move(wake)); }
  // Returns how often that has happened.
  uint64_t advances() const { return advances_; }

  // Call this once a second. It asks the leader, frees memory, and reports the figures.
  void Tick();

  uint64_t position() const { return window_.position(); }
  const std::optional<CallResult>& failure() const { return follower_.failure(); }
  LeaderProbe& probe() { return probe_; }
  RowBatches& rows() { return rows_; }
  const RowBatches& rows() const { return rows_; }

 private:
  // The watches of one interval.
  struct Interest {
    uint64_t serial = 0;
    storage::v1::KeyspaceInterval keys;
    uint64_t watches = 0;
    uint64_t last_news = 0;  // No later revision up to the position has changed these keys.
    std::vector<Watch*> parked;
  };

  bool WantsPrevious() const override { return wanting_previous_ != 0; }
  uint64_t OnEvents(std::vector<WatchEvent> events, uint64_t through, bool with_previous) override;
  void OnLargeRevision(const std::vector<WatchEvent>& events, bool is_complete,
                       bool with_previous) override;
  void OnGap(uint64_t through) override;
  void OnRows(uint64_t serial, std::shared_ptr<const WatchBatch> batch);

  std::shared_ptr<const WatchBatch> BatchFromWindow(const Watch& watch, uint64_t until,
                                                    int64_t* steps);
  // Wakes the parked watches, whose keys have not changed below `revision`. Returns their number.
  uint64_t Unpark(Interest* interest, uint64_t revision);
  // Gives the parked watches of an interval their part of the large revision.
  void HandOut(const LargeRevision<Interest>::Share& share, bool with_previous);
  static void Enter(Watch* watch, std::vector<Watch*>* list);
  static void Leave(const Watch& watch, std::vector<Watch*>* list);
  void TrimWindow();
  void ForgetBatches();
  void ReportAdvance();

  EventWindow window_;
  LeaderProbe probe_;
  ChangeFollower follower_;
  RowBatches rows_;
  range::IntervalMap<Interest> interests_;
  // No work of a tick grows with the number of parked watches, so the others are listed here.
  std::vector<Watch*> awake_;
  std::map<uint64_t, Watch*> loading_;  // The key is the serial.
  uint64_t watches_ = 0;
  uint64_t next_serial_ = 1;
  uint64_t wanting_previous_ = 0;
  std::optional<LargeRevision<Interest>> large_;  // It is the one behind the position.
  // These were made from the window since it last moved.
  std::map<WatchBatchKey, std::shared_ptr<const WatchBatch>> batches_;
  uint64_t batch_bytes_ = 0;
  std::vector<std::function<void()>> awaiting_advance_;
  uint64_t advances_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_KEYSPACE_FEED_H_
