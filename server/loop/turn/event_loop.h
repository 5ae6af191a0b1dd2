// An event loop: the store's replicas, the front end before them and the links to other stores,
// entered by one thread at a time.
//
// The thread that is inside feeds inputs and runs a turn; whoever finds the event loop occupied
// leaves work in the inbox, which the one inside takes before it leaves (turnstile.h). "Inside
// only" methods are called by the thread that entered; the others by any. Not responsible for
// threads, nor for store leases (lease_thread.h). Without a store (not initialised) only posted
// functions are run.

#ifndef RASPUTIN_SERVER_LOOP_TURN_EVENT_LOOP_H_
#define RASPUTIN_SERVER_LOOP_TURN_EVENT_LOOP_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "consensus/lease/store_leases.h"
#include "consensus/log/shared_log.h"
#include "consensus/wire/piece_joiner.h"
#include "range/store.h"
#include "range/types/ports.h"
#include "server/front/front_end.h"
#include "server/front/ports/ports.h"
#include "server/front/ports/range_store_port.h"
#include "server/loop/direct/permit_exchange.h"
#include "server/loop/turn/arrival.h"
#include "server/loop/turn/greeting.h"
#include "server/loop/turn/health_watch.h"
#include "server/loop/turn/replicate_link.h"
#include "server/loop/turn/turnstile.h"
#include "server/loop/turn/write_gate.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/rpc/server_call.h"
#include "server/telemetry/logging/event_recorder.h"
#include "server/telemetry/logging/range_digest.h"
#include "server/telemetry/metrics/front_metrics.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class EventLoop final : public range::Transport,
                        public range::Observer,
                        public range::Clock,
                        public PeerPort,
                        public StoresPort,
                        public DecisionsPort,
                        public FrameSink {
 public:
  // Reports an error that must end the process [H-18].
  using Fatal = std::function<void(const absl::Status&)>;

  EventLoop(MetricsRegistry* registry, EventRecorder* recorder, Fatal fatal);
  ~EventLoop() override;

  // Connects the event loop to the executors, before any thread enters. `before_turn` runs inside
  // and feeds what they have posted. `after_leaving` runs outside, on the thread that has just
  // left.
  void SetExecutorHooks(std::function<void()> before_turn, std::function<void()> after_leaving);

  // ---- Any thread.
  // Enters, runs `feed` and a turn, leaves. Waits for whoever is inside.
  void Run(const std::function<void()>& feed);
  // The same, if nobody is inside within `wait`; otherwise false, and nothing was done.
  bool RunWithin(consensus::Duration wait, const std::function<void()>& feed);
  // Runs a turn for what was posted, unless somebody is inside, who then does. True: it ran here.
  bool RunIfFree();
  // Returns whether a thread is inside or waits to enter.
  bool IsTaken() const { return turnstile_.IsTaken(); }
  // Everything up to `durable` is synced. Followed by RunIfFree or a wake-up of the executor.
  void PostDurable(consensus::log::Lsn durable);
  // The wall clock of a store, in microseconds, and when that arrived; taken by the next turn.
  void PostPeerClock(StoreId peer, consensus::Instant received, uint64_t wall_us);
  void PostLeaseUpdates(std::vector<consensus::lease::LeaseUpdate> updates);
  // When the executor must run a turn at the latest; Instant::min(): at once.
  consensus::Instant due() const { return consensus::Instant(consensus::Duration(due_ns_.load())); }

  // Since when the thread inside has been in its present turn, or in what feeds it; nullopt: nobody
  // is inside. Any thread, waits for nobody: a turn may hang [S-7].
  std::optional<consensus::Instant> BusySince() const;
  const HealthWatch& health_watch() const { return health_watch_; }

  // What the event loop tells its node; all are called inside.
  struct Hooks {
    VersionPort* versions = nullptr;        // May be null.
    std::function<void()> wake_log_writer;  // Something was appended.
    // Store leases are to be with other stores than before.
    std::function<void(const std::vector<StoreId>& peers)> lease_peers;
    // See StoresPort.
    std::function<void(const std::vector<type::v1::StoreDescriptor>& stores,
                       const range::RangeDescriptor& meta_range)>
        stores;
    // A known store, or one that shares a range with this one, opened a stream, and says that it
    // is reached at this address.
    std::function<void(StoreId store, const std::string& peer_address)> greeted;
    PermissionsPort* permissions = nullptr;  // It may be null.
    WorkerPort* workers = nullptr;           // It may be null.
  };

  // ---- Inside only.
  // Begins to serve. `links` are to the other stores that are known.
  void Attach(std::unique_ptr<range::Store> store, const FrontOptions& front_options,
              std::map<StoreId, std::unique_ptr<ReplicateLink>> links, Hooks hooks);
  // Opens a link to a store, instead of the one there is, and listens to it.
  void SetLink(StoreId store, std::unique_ptr<ReplicateLink> link);
  // Ends the link to a store and listens to it no more.
  void DropLink(StoreId store);
  bool attached() const { return store_ != nullptr; }
  const GreetingCheck& greetings() const { return greetings_; }
  // The other stores that this one has links to.
  std::vector<PeerContact> Contacts() const;
  // Returns whether the newest stream from that store is open.
  bool IsReachedBy(StoreId store) const;
  range::Store* store() { return store_.get(); }
  FrontEnd* front() { return front_.get(); }
  // Each loss comes less than kEarlyLossShown after the one before.
  struct LeaderOnlyLosses {
    uint64_t lost = 0;
    uint64_t unknown = 0;
    Instant shown_until = Instant::min();
  };
  static constexpr std::chrono::hours kEarlyLossShown{1};
  const LeaderOnlyLosses& early_losses() const { return early_losses_; }
  PermitExchange* permits() { return &permits_; }
  // The front end starts it in the next turn, after the messages of peers. A write may wait for
  // a later turn; see write_gate.h.
  void StartCall(ServerCall* call, Rpc method);
  void ResumeCall(ServerCall* call);
  void CancelCall(ServerCall* call);
  // A link's stream ended; see FrontEnd::OnPeerBroken.
  void OnPeerBroken(StoreId peer, const std::vector<uint64_t>& not_sent);
  // These begin the two steps of Store::BeginShutdown; see hands_over().
  void BeginShutdown();
  void RefuseRequests();
  // Closes store and front end; calls that wait are dropped.
  void Detach();
  // As of the last turn; any thread.
  bool hands_over() const { return hands_over_.load(); }

  // ---- Ports of the store and the front end.
  void Send(StoreId to, std::vector<consensus::Message> messages) override;
  void OnEvent(const consensus::Event& event) override;
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) override;
  void OnLeader(RangeId range, StoreId leader) override;
  void OnRemoved(RangeId range) override;
  void OnInstalled(RangeId range, consensus::LogPosition position) override;
  void OnLeaderOnlyLoss(const range::LeaderOnlyLoss& loss) override;
  void OnHalt(const range::Halt& halt) override;
  void OnHealth(const range::Health& health) override { health_watch_.OnHealth(health); }
  void OnCompared(RangeId range, const type::v1::RangeComparison& verdict) override;
  void OnReadPermit(const std::shared_ptr<const range::ReadPermit>& permit) override;
  ClockReading Now() override;
  bool Forward(StoreId to, ForwardRequest request) override;
  void Reply(StoreId to, ForwardReply reply) override;
  bool IsHeldBack(StoreId to, uint64_t id) const override;
  void OnDecision(const type::v1::Decision& decision) override;
  void OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                const range::RangeDescriptor& meta_range) override;
  absl::Status OnFrame(uint64_t stream, bool first, const absl::Cord& frame) override;
  void OnEnd(uint64_t stream) override;

 private:
  static constexpr uint64_t kNoCall = ~uint64_t{0};

  void Turn();
  void NoteBegin();
  void RunTurnsAndLeave();
  void DrainInbox(const ClockReading& now);
  consensus::Instant CallsStartAt() const;
  void StartCalls(const ClockReading& now);
  absl::Status Greet(uint64_t stream, const consensus::wire::Hello& hello);
  consensus::Instant NextDeadline() const;
  // Null: no such store is known; the list of stores is then looked at.
  ReplicateLink* LinkTo(StoreId store);

  EventRecorder* const recorder_;
  const Fatal fatal_;
  Histogram* const turn_seconds_;
  Counter* const turns_;
  Counter* const disk_waits_;
  Counter* const snapshots_;
  Counter* const comparisons_;
  Counter* const halts_;
  LeaderOnlyLosses early_losses_;
  HealthWatch health_watch_;
  MetricsRegistry* const registry_;
  FrontMetrics front_metrics_;

  std::function<void()> before_turn_ = [] {};
  std::function<void()> after_leaving_ = [] {};
  Turnstile turnstile_;
  std::atomic<int64_t> due_ns_{0};
  std::atomic<int64_t> turn_began_ns_{0};  // 0: nobody is inside.
  std::atomic<bool> hands_over_{false};

  struct PeerClock {
    consensus::Instant received;
    uint64_t wall_us = 0;
  };

  std::mutex inbox_mutex_;  // Guards the next three.
  std::map<StoreId, PeerClock> peer_clocks_;
  consensus::log::Lsn durable_;
  std::vector<consensus::lease::LeaseUpdate> lease_updates_;

  // From here on: inside only.
  consensus::Duration turn_cpu_began_{};  // Of the thread inside, when its turn began.
  bool shutting_down_ = false;
  std::unique_ptr<range::Store> store_;
  std::unique_ptr<RangeStorePort> store_port_;
  std::unique_ptr<FrontEnd> front_;
  PermitExchange permits_;
  Hooks hooks_;
  std::map<StoreId, std::unique_ptr<ReplicateLink>> links_;
  std::vector<std::unique_ptr<ReplicateLink>> ending_links_;  // Until their streams have ended.
  bool look_for_stores_ = false;
  GreetingCheck greetings_;
  struct Inbound {
    StoreId store;
    uint32_t known_version = 0;  // The store has named it in its greeting.
    consensus::wire::PieceJoiner joiner{};
  };
  std::map<uint64_t, Inbound> inbound_;         // The key is the stream.
  std::map<StoreId, uint64_t> newest_inbound_;  // Store to its newest stream.
  std::vector<consensus::Message> messages_;
  std::vector<std::pair<ServerCall*, Rpc>> calls_;
  WriteGate write_gate_;
  RangeDigest digest_;
  // What the store reported while it was opened, before there was a front end.
  std::vector<range::RangeDescriptor> early_descriptors_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_EVENT_LOOP_H_
