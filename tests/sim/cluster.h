// A simulated cluster: machines, the network between them and their clients, and the checkers.
//
// Builds everything from options and a seed; leaves faults to nemesis.h and load to workload.h. Not
// thread-safe.

#ifndef RASPUTIN_TESTS_SIM_CLUSTER_H_
#define RASPUTIN_TESTS_SIM_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "range/types/formats.h"
#include "tests/sim/bit_flips.h"
#include "tests/sim/checkers.h"
#include "tests/sim/coverage.h"
#include "tests/sim/network.h"
#include "tests/sim/node.h"
#include "tests/sim/peer_streams.h"
#include "tests/sim/random.h"
#include "tests/sim/scheduler.h"

namespace rasputin::sim {

inline constexpr uint64_t kClusterId = 7;

struct ClusterOptions {
  uint64_t seed = 1;
  int stores = 3;
  int spares = 0;        // Of these stores, those that hold nothing at first: the last ones.
  int replacements = 0;  // Stores that may come later (AddStore), at most.
  int replicas = 3;      // Of the data range; the meta range has one on each store but the spares.
  int clients = 4;       // Endpoints of the network behind the stores.
  int idle_ranges = 0;   // They follow the data range, and hold no key that a workload uses.
  // For each store, the first store of its machine. The stores that are no spares must be first
  // ones. If this is empty, each store is a machine without an address.
  std::vector<int> machines;
  range::StoreOptions store;
  std::optional<kv::BlobOptions> blob;  // See NodeOptions.
  std::vector<ClockErrors> clocks;      // By node; missing ones are exact.
  MachineSpeed speed;
  uint32_t cold_one_in = 0;   // See NodeOptions.
  double leave_chance = 0;    // See Cluster::DrawPatience.
  bool hashes_bytes = false;  // See NodeOptions.
  LinkBehaviour link;
  bool encode = false;                 // Messages travel encoded, as between real stores.
  double flip_chance = 0;              // See BitFlips. It needs `encode`.
  bool wrong_rows = false;             // See WrongRows.
  bool split_frames = false;           // Each message of a turn travels by itself.
  bool front_ends = false;             // Each process has one.
  bool permissions = false;            // Rights are changed and used; see permissions_load.h.
  server::AutopilotOptions autopilot;  // Of the front ends.
  server::FairOptions fair;            // Of the front ends.
  bool placement = false;              // Front ends move replicas and leaderships by themselves.
  range::PlacementRules placement_rules;
  std::function<server::SettingsOptions(int node)> settings;  // It may be null.
  consensus::Duration stores_period{};                        // See server::FrontOptions.
  uint64_t zones = 0;                // Named by the stores' labels, in turn; 0: no labels.
  bool prefers_zones = false;        // See ZonePreferences.
  server::FrontOptions front;        // The fields above replace their namesakes in it.
  bool patient_connections = false;  // See NodeOptions.
  RealTime sample_interval = 25 * kMillisecond;  // How often all stores are looked at.
  bool tells_clocks = false;  // Each lease message carries its sender's time, as in the server.
  uint32_t cluster_version = range::kNewestClusterVersion;  // The cluster is founded with it.
  bool trace = false;
};

// Sees the events of all stores, and each message between them before the network does.
class Interceptor {
 public:
  virtual ~Interceptor() = default;
  // Returns true if it has taken the message. It may pass it on with Cluster::SendLate.
  virtual bool Holds(int from, int to, const consensus::Message& message) = 0;
  virtual bool Loses(int from, int to, const consensus::lease::LeaseMessage& message) = 0;
  virtual void OnEvent(int node, const consensus::Event& event) = 0;
};

class Cluster : private NodeListener, private StoreView {
 public:
  explicit Cluster(const ClusterOptions& options);
  ~Cluster() override;

  // Gives all machines their manifests, and boots those that are not `absent`. Runs nothing yet.
  void Start(const std::set<int>& absent = {});

  Scheduler& scheduler() { return scheduler_; }
  Network& network() { return network_; }
  Checkers& checkers() { return checkers_; }
  const Checkers& checkers() const { return checkers_; }
  Coverage& coverage() { return coverage_; }
  Node& node(int number) { return *nodes_[static_cast<size_t>(number)]; }
  // All that there ever were.
  int stores() const { return static_cast<int>(nodes_.size()); }
  int ClientEndpoint(int client) const { return options_.stores + options_.replacements + client; }
  // Returns after how many turns a client leaves its call, or 0 if it waits for the answer.
  int DrawPatience();
  // A store that joins, with empty disks, on the machine of store `machine`; `id` is above all so
  // far. False: there is no room.
  bool AddStore(uint64_t id, int machine);
  bool AddStore(const storage::v1::StoreManifest& manifest, int machine);
  // Returns the first store of the store's machine, also if that one is retired.
  int MachineOf(int node) const override;
  // Returns all stores that the store's machine ever had, with itself.
  std::vector<int> StoresBeside(int node) const;
  // Returns the address and the labels for the store with this number, from 1, of a machine.
  type::v1::StoreDescriptor DescribeStore(int machine, uint32_t number) const;
  const ClusterOptions& options() const { return options_; }
  const std::vector<range::RangeDescriptor>& first_ranges() const { return first_ranges_; }

  void RunFor(RealTime length) { scheduler_.RunUntil(scheduler_.now() + length); }

  // The store that serves `range` at this instant; -1: none.
  int ServingNode(range::RangeId range);
  // The store whose replica says it leads, with or without a lease; -1: none.
  int LeadingNode(range::RangeId range);
  // Of all stores, the highest generation of each range that a live store knows.
  std::map<range::RangeId, range::RangeDescriptor> KnownRanges();

  // Ends the streams from one living store to another, as a firewall may. New ones are rejected
  // until the link is healed.
  void ResetConnections(int from, int to);

  void set_interceptor(Interceptor* interceptor) { interceptor_ = interceptor; }  // May be null.
  void SendLate(int from, int to, const consensus::Message& held) { SendFrame(from, to, {held}); }

  // Called for each descriptor that a store's observer reports.
  using DescriptorListener =
      std::function<void(int node, const range::RangeDescriptor&, bool leads)>;
  void AddDescriptorListener(DescriptorListener listener) {
    descriptor_listeners_.push_back(std::move(listener));
  }
  // Called for each event of a store, within its turn.
  using EventListener = std::function<void(int node, const consensus::Event&)>;
  void set_event_listener(EventListener listener) { event_listener_ = std::move(listener); }
  // Called for each command that a store applies, within its turn.
  using AppliedListener =
      std::function<void(int node, range::RangeId, consensus::Index, const absl::Cord& command)>;
  void set_applied_listener(AppliedListener listener) { applied_listener_ = std::move(listener); }
  // Called for each request between front ends. It returns how long the request is held back.
  using ForwardListener = std::function<RealTime(int from, const server::ForwardRequest&)>;
  void set_forward_listener(ForwardListener listener) { forward_listener_ = std::move(listener); }
  // A store whose process ends for a fault that was made is started again after this long. Any
  // other end of a process by itself, or 0: it is a violation.
  void set_restart_after_failure(RealTime delay) { restart_after_failure_ = delay; }
  uint64_t process_failures() const { return process_failures_; }
  uint64_t replays_given_up() const { return replays_given_up_; }
  // Called instead of a restart when a process ended because it met damage that was made.
  using DataLossListener = std::function<void(int node)>;
  void set_data_loss_listener(DataLossListener listener) {
    data_loss_listener_ = std::move(listener);
  }
  // This store was put back to an older copy, which counts as such damage; -1: none.
  void set_rolled_back(int node) { rolled_back_ = node; }
  // Called before each start of a process.
  void set_start_listener(std::function<void(int node)> listener) {
    start_listener_ = std::move(listener);
  }

 private:
  void SendGroupMessages(int from, int to, std::vector<consensus::Message> messages) override;
  void SendLeaseMessage(int from, int to, const consensus::lease::LeaseMessage& message) override;
  void SendForward(int from, int to, server::ForwardRequest request) override;
  void SendForwardReply(int from, int to, server::ForwardReply reply) override;
  bool IsHeldBack(int from, int to, uint64_t id) override;
  void OnEvent(int node, const consensus::Event& event) override;
  void OnDescriptor(int node, const range::RangeDescriptor& descriptor, bool leads) override;
  void OnApplied(int node, range::RangeId range, consensus::Index index, consensus::Term term,
                 const absl::Cord& command) override;
  void OnInstalled(int node, range::RangeId range, consensus::LogPosition position) override;
  void OnRemoved(int node, range::RangeId range) override;
  void OnHalt(int node, const range::Halt& halt) override;
  void OnCompared(int node, range::RangeId range,
                  const type::v1::RangeComparison& verdict) override;
  void OnDecision(int node, const type::v1::Decision& decision) override;
  void OnFrontEndRan(uint64_t refused, bool held_back, uint64_t empty_pages) override;
  void OnDirectGets(uint64_t gets) override { coverage_.Hit(Situation::kDirectGet, gets); }
  void OnClientLeft() override { coverage_.Hit(Situation::kClientLeft); }
  void OnProcessFailed(int node, const absl::Status& status, bool made) override;
  void OnProcessStarted(int node) override;
  void OnProcessEnded(int node, bool closes_sockets) override;

  int StoreCount() const override { return stores(); }
  range::Store* StoreAt(int node) override { return nodes_[static_cast<size_t>(node)]->store(); }
  std::vector<range::ReplicaStatus> ReplicasAt(int node) const override {
    return nodes_[static_cast<size_t>(node)]->ListReplicas();
  }

  storage::v1::BootstrapRecord MakeBootstrapRecord();
  void AddNode(const ClockErrors& clock, int machine);
  void SendFrame(int from, int to, std::vector<consensus::Message> messages);
  void SampleRegularly();

  ClusterOptions options_;
  Random random_;
  Scheduler scheduler_;
  Network network_;
  // It is null unless the links have a bandwidth.
  std::unique_ptr<PeerStreams> streams_;
  Checkers checkers_;
  Coverage coverage_;
  Random patience_ = Random(options_.seed).Fork(58);
  BitFlips flips_{options_.flip_chance, Random(options_.seed).Fork(41)};
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<int> machines_;  // See MachineOf.
  std::vector<range::RangeDescriptor> first_ranges_;
  std::vector<DescriptorListener> descriptor_listeners_;
  Interceptor* interceptor_ = nullptr;
  EventListener event_listener_;
  AppliedListener applied_listener_;
  ForwardListener forward_listener_;
  RealTime restart_after_failure_ = 0;
  uint64_t process_failures_ = 0;
  uint64_t replays_given_up_ = 0;
  DataLossListener data_loss_listener_;
  int rolled_back_ = -1;
  std::function<void(int node)> start_listener_;
  uint64_t samples_ = 0;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_CLUSTER_H_
