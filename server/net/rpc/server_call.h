// A client's call as the rest of the server sees it, without gRPC.
//
// A call is made and owned by the port that took it (client_port.h). The sink answers it by
// CallCompletion: Page any number of times, then Done once; after OnGone, nothing more. Not
// thread-safe: everything happens inside the event loop that the port belongs to.

#ifndef RASPUTIN_SERVER_NET_RPC_SERVER_CALL_H_
#define RASPUTIN_SERVER_NET_RPC_SERVER_CALL_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/front/ports/call_timeline.h"
#include "server/front/ports/ports.h"
#include "server/net/transport/call_labels.h"

namespace rasputin::server {

class Principal;

// How many messages go each way.
enum class CallShape : uint8_t {
  kUnary = 1,
  kServerStream = 2,  // One request, many pages.
  kDialogue = 3,      // Many requests, a page for each; ends when the client says so.
  // Each request of the stream is a ServerCall of its own, and many may be under way. Its pages go
  // to the stream, where small ones that wait are concatenated. Done with an error ends the stream.
  kPipeline = 4,
  // Many messages, one response. The first message is the request, which the rights judge. The sink
  // fetches the others with TakeInput, so flow control makes the client wait for it.
  kClientStream = 5,
  // Both sides send at any time. The input is that of kClientStream. Page returns false while much
  // is unwritten. The call goes on after the client has ended its side, until the sink ends it.
  kDuplex = 6,
};

class ServerCall : public CallCompletion {
 public:
  // "/package.Service/Method".
  const std::string& path() const { return path_; }
  CallShape shape() const { return shape_; }
  consensus::Instant deadline() const { return deadline_; }
  consensus::Instant started() const { return started_; }
  size_t request_bytes() const { return request_.size(); }  // Until it is taken.
  absl::Cord TakeRequest() { return std::move(request_); }
  // Returns the user of the cluster, "keyspace:NAME" for an etcd user, or nothing.
  virtual std::string UserName() const { return caller == nullptr ? "" : caller->user; }

  // The port sets these two if it checks rights. `caller` is a part of `principal`, and stays null
  // for an anonymous one.
  std::shared_ptr<const Principal> principal;
  const Caller* caller = nullptr;
  uint64_t cluster_id = 0;  // Only this cluster may serve the call; 0: any.
  // These are set for the calls of etcd's API; see ClientCall.
  uint64_t keyspace = 0;
  bool needs_leader = false;
  std::shared_ptr<const EtcdUser> etcd_user;
  CallLabels labels;  // All calls of a pipeline have those of its stream.
  // The call has waited this long for the limit of its user, before `started`.
  consensus::Duration limited_for{};

  // For the sink's use.
  uint64_t tag = 0;
  int method = -1;
  bool at_front = false;     // The front end has it.
  uint64_t front_bytes = 0;  // Of its request, meanwhile.
  bool keeps_steps = false;
  std::unique_ptr<CallTimeline> timeline;  // It is null until the call has a step to keep.

  void OnStep(const CallStep& step) override {
    if (!keeps_steps) return;
    if (timeline == nullptr) timeline = std::make_unique<CallTimeline>(started_);
    timeline->Add(step);
  }

 protected:
  ~ServerCall() = default;

  std::string path_;
  CallShape shape_ = CallShape::kUnary;
  consensus::Instant deadline_ = consensus::Instant::max();
  consensus::Instant started_;
  absl::Cord request_;
};

class CallSink {
 public:
  virtual ~CallSink() = default;
  // A request has come (kDialogue: each of them).
  virtual void OnCall(ServerCall* call) = 0;
  // kServerStream, and kUnary in parts: the page was taken by the network; the next may follow.
  // kClientStream: the input that TakeInput has asked for is there.
  // kDuplex: either of these.
  virtual void OnPageWritten(ServerCall* call) = 0;
  // The client has gone or the deadline has passed: the call must be forgotten.
  virtual void OnGone(ServerCall* call) = 0;
  // The caller has lost his right. If nothing of the call has begun, it should end with `refusal`.
  virtual void OnWithdrawn(ServerCall* /*call*/, const CallResult& /*refusal*/) {}
  // See CallCompletion.
  virtual void OnRequestFreed(ServerCall* /*call*/) {}
  // The call was answered; `code` is gRPC's number. For metrics.
  virtual void OnFinished(ServerCall* call, int code) = 0;
};

// Answers requests on an executor's thread without entering the event loop. Each executor has its
// own.
class DirectServer {
 public:
  virtual ~DirectServer() = default;
  // Begins a round, in which the executor takes the requests that its connections have ready.
  virtual void BeginRound() = 0;
  // Returns the node's cluster, or 0. Requests that are bound to any other go to the sink [L-18].
  virtual uint64_t cluster_id() const { return 0; }
  // Is offered each kUnary and kPipeline request first, and each scan. Returns true if `response`
  // is the whole, successful answer. Otherwise `request` goes to the sink. A kPipeline request may
  // be answered in part: `response` is then a page unless it is empty, and `request` is replaced by
  // the rest.
  virtual bool Serve(absl::string_view path, absl::Cord* request, absl::Cord* response) = 0;
  // Does the same for a kUnary request at the port of a keyspace, whose keys nobody has judged yet.
  // The visitor is null exactly for a user of the cluster.
  using MayRead = absl::FunctionRef<bool(absl::string_view key)>;
  virtual bool ServeKeyspace(absl::string_view /*path*/, uint64_t /*keyspace*/, const EtcdUser*,
                             MayRead, absl::Cord* /*request*/, absl::Cord* /*response*/) {
    return false;
  }
  // Ends the round. The executor is outside the event loop.
  virtual void EndRound() = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_SERVER_CALL_H_
