// The thread of store leases: nothing that clients do can hold it up.
//
// It waits in its own queue, which has the lease streams, new connections of peers and their unary
// calls. After each event, and every hundredth of a lease (at most 20 ms), it drives the lease side
// of the store, sends, and passes updates to the event loop. The lease side is guarded by one mutex
// that is shared with the log writer alone.

#ifndef RASPUTIN_SERVER_LOOP_TURN_LEASE_THREAD_H_
#define RASPUTIN_SERVER_LOOP_TURN_LEASE_THREAD_H_

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "consensus/wire/frame.h"
#include "range/store.h"
#include "server/loop/turn/greeting.h"
#include "server/loop/turn/lease_rules.h"
#include "server/net/peer/outbound_stream.h"
#include "server/net/peer/peer_listener.h"
#include "server/telemetry/logging/event_recorder.h"
#include "server/telemetry/metrics/peer_meters.h"

namespace rasputin::server {

class EventQueue;
class Handshaker;

class LeaseThread final : public FrameSink {
 public:
  struct Ports {
    EventRecorder* recorder = nullptr;
    // Updates for the event loop, in order.
    std::function<void(std::vector<consensus::lease::LeaseUpdate>)> updates;
    // The wall clock of a store, in microseconds, and when that arrived.
    std::function<void(consensus::StoreId, consensus::Instant, uint64_t)> peer_clock;
    // Something may have been appended to the log.
    std::function<void()> wake_log_writer;
    // Since when the event loop has made no progress although it ought to, as of an instant [S-7];
    // must not wait. May be empty.
    std::function<std::optional<consensus::Instant>(consensus::Instant)> loop_busy_since{};
    // Called once in every period, whether there is a store or not; must not wait. May be empty.
    std::function<void()> every_period{};
  };
  struct Peer {
    consensus::wire::Hello hello;
    std::string address;
    Handshaker* handshaker = nullptr;  // With null, the stream is in plaintext.
  };

  // `rules`: as those of the store that is attached later.
  LeaseThread(Ports ports, const LeaseRules& rules);
  ~LeaseThread() override;  // Stop()s.

  // Starts the thread, which polls `queue`.
  void Start(EventQueue* queue);
  // Begins to drive the store's lease side, which it must not outlive. Any thread.
  void Attach(range::Store* store, const std::vector<Peer>& peers,
              const VersionPort* versions = nullptr);
  // See range::Store::SetLeasePeers. Any thread.
  void SetLeasePeers(const std::vector<consensus::StoreId>& peers);
  // Opens a stream to a store, instead of the one there is, and listens to it. Any thread.
  void SetPeer(const Peer& peer);
  // Ends the stream to a store and listens to it no more. Any thread.
  void DropPeer(consensus::StoreId store);
  // Reports that the other stream to a store has broken. For a while, leases then pass only if
  // large packets do, as with the padded hellos of IS-IS. Any thread.
  void DoubtPath(consensus::StoreId store);
  // See range::Store::LeaseWithdraw. nullopt: there is no store yet. Any thread.
  std::optional<range::Store::LeaseWithdrawal> Withdraw(consensus::StoreId dead);
  // See range::Store::DescribeRollback. Any thread.
  std::string DescribeRollback();
  // Returns who has just looked for a store here, while there was none. Any thread.
  std::optional<consensus::wire::Hello> LastGreetingWithoutStore();
  // The log writer's report; see range::Store::LeaseLogDurable. Any thread.
  void OnLogDurable(const consensus::DualInstant& started, consensus::log::Lsn durable);
  // Ends the thread; the store is not touched any more.
  void Stop();
  // Any thread may use it.
  PeerMeters* meters() { return &meters_; }

  absl::Status OnFrame(uint64_t stream, bool first, const absl::Cord& frame) override;
  void OnEnd(uint64_t stream) override;

 private:
  // What waits to be sent to one store; the newest messages only.
  class Link final : public FrameSource {
   public:
    explicit Link(const consensus::wire::Hello& hello) : hello_(hello) {}
    void Send(const consensus::lease::LeaseMessage& message);
    absl::Cord NextFrame(bool first) override;
    void OnUp() override { is_down_ = false; }
    void OnDown(const std::string&) override;
    void Doubt();
    // The last stream has ended, or could not be opened.
    bool is_down() const { return is_down_; }

    std::unique_ptr<OutboundStream> stream;

   private:
    const consensus::wire::Hello hello_;
    std::deque<consensus::lease::LeaseMessage> messages_;
    consensus::Instant doubted_until_{};
    consensus::Instant pads_at_{};
    consensus::Instant tells_clock_at_{};
    bool is_down_ = false;
  };

  void Run();
  void ChangeLinks();
  void DriveLeases();
  void ReportConnections(const consensus::ClockReading& now);
  void TickLinks();
  absl::Status Greet(uint64_t stream, const consensus::wire::LeaseFrame& frame);
  bool Knows(consensus::StoreId store);

  const Ports ports_;
  const LeaseRules rules_;
  const consensus::Duration period_;
  EventQueue* queue_ = nullptr;
  std::atomic<bool> stopping_{false};
  PeerMeters meters_;

  std::mutex mutex_;  // Guards everything down to `output_pending_`, and the store's lease side.
  range::Store* store_ = nullptr;
  const VersionPort* versions_ = nullptr;
  std::vector<Peer> new_peers_;
  std::vector<consensus::StoreId> dropped_peers_;
  std::set<consensus::StoreId> doubted_peers_;
  std::optional<std::pair<consensus::Instant, consensus::wire::Hello>> storeless_greeting_;
  std::set<consensus::StoreId> known_;  // Stores that may speak.
  bool output_pending_ = false;         // The log writer's report may have left something to take.

  // The thread's own.
  std::map<consensus::StoreId, std::unique_ptr<Link>> links_;
  std::vector<std::unique_ptr<Link>> ending_;  // Until their streams have ended.
  GreetingCheck greetings_;
  std::map<uint64_t, consensus::StoreId> inbound_;
  // The newest stream from each store, while it is open. An older one may be dead unnoticed.
  std::map<consensus::StoreId, uint64_t> newest_inbound_;
  std::set<consensus::StoreId> connected_;  // This is what the store was told last [S-16].
  // When a refusal for other rules was last logged; a refused store asks again and again.
  std::map<consensus::StoreId, consensus::Instant> refusals_logged_;
  std::set<consensus::StoreId> silent_;  // The log says that these do not answer.
  consensus::Instant leases_due_ = consensus::Instant::max();  // At the latest, a promise's end.
  consensus::Instant links_due_{};                             // When a stream is to be tended.
  std::vector<consensus::lease::LeaseMessage> received_;
  std::string logged_rollback_;
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_LEASE_THREAD_H_
