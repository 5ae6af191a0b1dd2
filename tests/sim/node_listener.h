// The port through which a simulated machine reaches its cluster.
//
// Machines are named by their numbers, from 0.

#ifndef RASPUTIN_TESTS_SIM_NODE_LISTENER_H_
#define RASPUTIN_TESTS_SIM_NODE_LISTENER_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/lease/message.h"
#include "range/types/ports.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::sim {

// Where a node's effects go; implemented by the cluster.
class NodeListener {
 public:
  virtual ~NodeListener() = default;
  virtual void SendGroupMessages(int from, int to, std::vector<consensus::Message> messages) = 0;
  virtual void SendLeaseMessage(int from, int to,
                                const consensus::lease::LeaseMessage& message) = 0;
  virtual void SendForward(int from, int to, server::ForwardRequest request) = 0;
  virtual void SendForwardReply(int from, int to, server::ForwardReply reply) = 0;
  // See server::PeerPort.
  virtual bool IsHeldBack(int from, int to, uint64_t id) = 0;
  virtual void OnEvent(int node, const consensus::Event& event) = 0;
  virtual void OnDescriptor(int node, const range::RangeDescriptor& descriptor, bool leads) = 0;
  virtual void OnApplied(int node, range::RangeId range, consensus::Index index,
                         consensus::Term term, const absl::Cord& command) = 0;
  virtual void OnInstalled(int node, range::RangeId range, consensus::LogPosition position) = 0;
  virtual void OnRemoved(int node, range::RangeId range) = 0;
  virtual void OnHalt(int node, const range::Halt& halt) = 0;
  virtual void OnCompared(int node, range::RangeId range,
                          const type::v1::RangeComparison& verdict) = 0;
  // The front end decided something by itself.
  virtual void OnDecision(int node, const type::v1::Decision& decision) = 0;
  // After a turn in which the front end refused that many requests; `held_back`: it left some for
  // the next turn; `empty_pages`: see server::FrontCounters.
  virtual void OnFrontEndRan(uint64_t refused, bool held_back, uint64_t empty_pages) = 0;
  virtual void OnDirectGets(uint64_t gets) = 0;
  virtual void OnClientLeft() = 0;
  // The process ended by itself [H-18], or could not start: an error of the store or its log;
  // `made`: it met a fault of its disk or engine that was made.
  virtual void OnProcessFailed(int node, const absl::Status& status, bool made) = 0;
  // A new process begins; nothing of the last one is reported any more.
  virtual void OnProcessStarted(int node) = 0;
  // The process was killed: its connections break.
  virtual void OnProcessEnded(int node, bool closes_sockets) = 0;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_NODE_LISTENER_H_
