// A few real stores in one thread, over a perfect network and disks in memory, in virtual time.
//
// It serves tests that need whole stores; random faults belong to tests/sim. Time moves in steps of
// one millisecond. A message and a log write each take one step, and a job one or two.

#ifndef RASPUTIN_RANGE_TESTING_TEST_CLUSTER_H_
#define RASPUTIN_RANGE_TESTING_TEST_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "consensus/log/testing/memory_directory.h"
#include "kv/engine/testing/memory_engine.h"
#include "range/store.h"

namespace rasputin::range {

struct TestClusterOptions {
  int members = 3;  // Stores 1..members hold ranges 1 and 2.
  int stores = 0;   // The total number of stores. At least `members` are made.
  StoreOptions store;
  // If true, an engine's flush completes within a millisecond. Otherwise the test completes it.
  bool complete_flushes = false;
  // If set, it makes the engine that a starting store uses, on top of the one that holds its rows.
  std::function<std::unique_ptr<kv::Engine>(int id, kv::Engine* rows)> wrap_engine;
  // If set, it returns the port for the jobs of a store, which must outlive the cluster.
  std::function<Readers*(int id)> readers;
  // If set, it may add to the ports of a store that starts.
  std::function<void(int id, Ports* ports)> add_ports;
  uint64_t seed = 1;  // It decides the delays of jobs.
};

class TestCluster {
 public:
  // Makes stores 1 to n, which all hold ranges 1 and 2.
  explicit TestCluster(int n);
  explicit TestCluster(const TestClusterOptions& options);
  ~TestCluster();

  ClockReading Now() const;
  // Returns the time with the wall clock of that store's machine.
  ClockReading NowAt(int id) const;
  // Sets the offset of a store's wall clock from that of Now().
  void SetWallError(int id, int64_t milliseconds) { wall_error_ms_[id] = milliseconds; }
  void RunFor(int milliseconds);
  // Runs until `done`, at most `milliseconds`; returns whether it was reached.
  bool RunUntil(const std::function<bool()>& done, int milliseconds = 20000);

  // Returns the id of the store that serves `range`, or 0.
  int Leader(uint64_t range) const;
  Store& store(int id);
  kv::MemoryEngine& engine(int id);
  consensus::log::MemoryDirectory& directory(int id);

  // Submits to a store and runs until it is answered.
  Response Call(int store, Request request);
  // Calls the leader of the range with its own descriptor, and retries after kNotLeader.
  Response CallLeader(uint64_t range, kv::Operation operation, const std::string& key,
                      const std::string& body);
  std::optional<RangeDescriptor> Descriptor(int store, uint64_t range) const;
  // What the store's observer was told of the range last.
  struct Reported {
    uint64_t generation = 0;  // This is 0 if nothing was reported.
    bool leads = false;
  };
  Reported LastReported(int store, uint64_t range) const;

  // Asks the leader for a change of members until it is made. Returns false after half a minute.
  bool Change(uint64_t range, const ReplicaChange& change);
  // Adds a replica on `store`, lets it catch up and makes it a voter.
  bool AddVoter(uint64_t range, int store);
  bool SetVoters(uint64_t range, const std::vector<int>& stores);
  bool AddLearner(uint64_t range, int store);
  bool RemoveLearner(uint64_t range, int store);
  // Runs until all members hold the same rows of the range. Returns false after half a minute.
  bool Converges(uint64_t range);

  // Unsynced data and unflushed state are lost.
  void Crash(int id);
  void Restart(int id);
  absl::Status TryRestart(int id);
  // Until undone, no flush of this engine is complete by itself.
  void HoldFlushes(int id, bool held) { flushes_held_[id] = held; }
  // Until undone, no write of this log is begun.
  void StallLog(int id, bool stalled) { logs_stalled_[id] = stalled; }
  // Sets the lease duration D of stores that start from now on.
  void SetLeaseDuration(consensus::Duration duration) { lease_duration_ = duration; }
  // Until undone, nothing goes from or to the store.
  void Isolate(int id, bool isolated) { isolated_[id] = isolated; }
  // All machines sleep: the boot clock counts on, the raw one does not.
  void Suspend(int milliseconds);
  // A store that reads its clock within an iteration finds that so much time has passed.
  int iteration_ms = 0;
  // Called in each turn of each store, when its inputs are in and before anything is done.
  std::function<void(int id)> before_turn;
  // Is called for each group message. The message is lost if it returns true.
  std::function<bool(const consensus::Message& message)> drop;
  // No lease message reaches this store.
  int deaf_to_leases = 0;
  // Is called when a store stops with an error. Without it such a stop fails the test.
  std::function<void(int id, const absl::Status& status)> on_failure;
  // Is called for each read permit that any store grants.
  std::function<void(const std::shared_ptr<const ReadPermit>& permit)> on_permit;

  const std::vector<consensus::Event>& events() const { return events_; }
  // Counts the group messages of all stores.
  uint64_t messages_sent() const { return messages_sent_; }

 private:
  struct Node;
  struct Delivery {
    int to = 0;
    int from = 0;
    int64_t sent_wall_us = 0;
    std::vector<consensus::Message> messages;
    std::vector<consensus::lease::LeaseMessage> leases;
  };

  void StepNode(Node* node);
  void CarryLeases(Node* node);
  void WriteLog(Node* node);
  void Post(int from, int to, std::vector<consensus::Message> messages,
            std::vector<consensus::lease::LeaseMessage> leases);

  uint64_t HashOf(int store, const RangeDescriptor& descriptor) const;

  const TestClusterOptions options_;
  consensus::Duration lease_duration_ = options_.store.lease_duration;
  int64_t now_ms_ = 1000;
  int64_t suspended_ms_ = 0;
  std::map<int, std::unique_ptr<Node>> nodes_;
  std::map<int, bool> isolated_;
  std::map<int, bool> flushes_held_;
  std::map<int, bool> logs_stalled_;
  std::map<int, int64_t> wall_error_ms_;
  std::vector<Delivery> in_flight_;
  std::vector<consensus::Event> events_;
  uint64_t messages_sent_ = 0;
};

// Encoded messages for tests.
std::string SetBody(const std::string& key, const std::string& value);
std::string GetBody(const std::string& key);
std::string SplitBody(const std::string& full_key, uint64_t child, uint64_t collection);
// Returns the value in an encoded GetResponse, or nullopt if the key was not found.
std::optional<std::string> ValueOf(const Response& response);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_TEST_CLUSTER_H_
