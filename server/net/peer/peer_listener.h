// The port for other nodes: streams of frames in, and the few unary calls of bootstrap and joining.
//
// Two queues, so that no client's load can cost a lease: streams of group frames end in the
// executor's queue, everything else in the port's own, which the lease thread polls. Has no thread.
// Sinks are called by whoever runs the deliveries of the queue concerned.

#ifndef RASPUTIN_SERVER_NET_PEER_PEER_LISTENER_H_
#define RASPUTIN_SERVER_NET_PEER_PEER_LISTENER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "api/identity/identity.h"
#include "server/front/ports/ports.h"
#include "server/telemetry/audit/audit.h"

namespace rasputin::server {

class EventQueue;
struct PortOptions;

// Receives the frames of all inbound streams of one method.
class FrameSink {
 public:
  virtual ~FrameSink() = default;
  // A frame of stream `stream`, the first of which carries the greeting. An error ends the stream
  // with that status.
  virtual absl::Status OnFrame(uint64_t stream, bool first, const absl::Cord& frame) = 0;
  // The stream, which had at least one good frame, has ended.
  virtual void OnEnd(uint64_t stream) = 0;
};

struct InboundStreamMethod {
  std::string path;
  FrameSink* sink = nullptr;
  EventQueue* queue = nullptr;  // nullptr: the port's own.
};

struct InboundCallMethod {
  std::string path;
  // Must call `done` exactly once, in any thread.
  std::function<void(absl::Cord request, std::function<void(CallResult)> done)> handle;
};

// Decides whether a node with this certificate may send the first message of a stream or call. Any
// thread may call it.
using ClaimCheck = std::function<absl::Status(const api::Identity& node, const std::string& path,
                                              const absl::Cord& message)>;

class PeerListener {
 public:
  // `audit` learns who calls in plaintext.
  static absl::StatusOr<std::unique_ptr<PeerListener>> Listen(
      const PortOptions& options, std::vector<InboundStreamMethod> streams,
      std::vector<InboundCallMethod> calls, ClaimCheck check_claim = nullptr,
      Audit* audit = nullptr);
  virtual ~PeerListener() = default;

  virtual EventQueue* queue() = 0;
  virtual void Serve() = 0;
  // Breaks everything off; blocks at most `wait`. The queues stay open and must be polled
  // meanwhile. False: a connection is still open.
  virtual bool Shutdown(consensus::Duration wait) = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_PEER_LISTENER_H_
