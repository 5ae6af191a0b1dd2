// Interprets the golden scripts in consensus/core/testdata. Each line drives a few cores, and the
// interpreter prints the effects.
//
// A script is deterministic, because only its verbs advance the time.
// consensus/core/testdata/README.md lists the verbs. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_SCRIPT_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_SCRIPT_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/core/core.h"
#include "consensus/core/testing/core_invariants.h"
#include "consensus/core/testing/core_trace.h"
#include "consensus/core/testing/lone_core.h"
#include "consensus/core/testing/vector_log.h"

namespace rasputin::consensus {

class CoreScript {
 public:
  // The script begins and feeds `trace`, if there is one. The caller ends it. The checker rejects a
  // script that forges a state to which no steps lead, with `log` or by stranding a bound replica.
  explicit CoreScript(CoreTrace* trace = nullptr) : trace_(trace) {}

  // Runs one line of words separated by spaces. Returns one line for each effect.
  std::vector<std::string> Run(const std::string& line);
  const std::vector<std::string>& violations() const { return violations_; }

 private:
  struct Node {
    std::unique_ptr<ManualLeases> leases;
    std::unique_ptr<VectorLog> log;
    std::vector<Entry> durable_entries;
    HardState durable;
    // The start of the log, the configuration at that point, and the last applied configuration.
    LogPosition start;
    Configuration start_configuration;
    Configuration configuration;
    std::unique_ptr<Core> core;
    std::unique_ptr<CoreInvariants> invariants;
    Index apply_until = Index(~uint64_t{0});
    bool hold = false;
    std::vector<Ready> held;  // The writes that are not durable yet.
  };
  using Words = std::vector<std::string>;

  Node& At(const std::string& word);
  void Create(uint64_t id);
  void Start(uint64_t id);
  void Crash(uint64_t id);
  void Step(const Message& message);
  void Settle(uint64_t id);
  void Persist(uint64_t id, const Ready& ready);
  void Queue(const std::vector<Message>& messages);
  void Print(const std::string& line) { out_.push_back(line); }

  void Cluster(const Words& words);
  void SetLog(const Words& words);
  void Strand(const Words& words);
  void Withdraw(const Words& words);
  void Read(const Words& words);
  void ReadIndex(const Words& words);
  void Wait(const Words& words);
  void Campaign(const Words& words);
  void Deliver(const Words& words, bool drop);
  void DeliverLast();
  void SetSupport(const Words& words);
  void Change(const Words& words);
  void CutLog(const Words& words);
  void SendSnapshot(const Words& words);
  void Apply(uint64_t id, const std::vector<Entry>& entries);
  void Status();

  CoreTrace* const trace_;
  uint64_t replicas_ = 0;
  std::map<uint64_t, Node> nodes_;
  ClockReading now_;
  std::vector<Message> network_;
  std::vector<std::string> out_;
  std::vector<std::string> violations_;
};

// Formats a message as one line. The golden files depend on this format.
std::string ToString(const Message& message);

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_SCRIPT_H_
