// Carries attempts of operations to one node, on a Pipeline stream or else as single calls.
//
// One message is written at a time, and what was queued meanwhile forms the next. A write gets its
// request id when it is first sent. The link repeats nothing that may have been executed: it hands
// every operation to its listener, which decides. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_NODE_LINK_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_NODE_LINK_H_

#include <grpcpp/channel.h>
#include <grpcpp/completion_queue.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/client_options.h"
#include "client/internal/learned_channel.h"
#include "client/internal/streams/pending_operation.h"
#include "client/internal/streams/session_pool.h"
#include "client/internal/tls/credentials.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

class NodeLink {
 public:
  using Clock = std::chrono::steady_clock;

  // Takes operations back. Its methods must not change the link.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void OnResponse(const NodeLink& link, OperationPtr operation,
                            kv::v1::PipelineResult* result) = 0;
    // `error` is what a single call would have got.
    virtual void OnError(const NodeLink& link, OperationPtr operation, const CallError& error) = 0;
    // This attempt was not made, because its time was over or the link could not carry it.
    // After Cancel, it may have been made.
    virtual void OnNotSent(OperationPtr operation) = 0;
  };

  // All links of a pipeline share these. The objects outlive the links.
  struct Shared {
    grpc::CompletionQueue* queue = nullptr;
    SessionPool* sessions = nullptr;
    Listener* listener = nullptr;
    std::chrono::nanoseconds attempt_time_max{0};  // 0 means no limit.
    uint64_t cluster_id = 0;                       // See ClientOptions.
    ClientInterceptors interceptors{};
  };

  // `referral` is null for an endpoint.
  NodeLink(const std::string& address, CredentialsPtr credentials, const Shared& shared,
           const Referral* referral);
  // Close must have returned true.
  ~NodeLink();

  // Returns whether the link can carry operations. It begins to connect if that is needed.
  bool IsReady(Clock::time_point now);
  // Returns whether the last attempt to connect has failed.
  bool IsFailing() const;
  // Returns whether the link holds no operation.
  bool IsIdle() const { return queued_.empty() && attempts_.empty() && single_calls_.empty(); }

  void Enqueue(OperationPtr operation);
  // Sends as much of the queue as the node can take now.
  void Send(Clock::time_point now);
  // Hands back the operations whose time is over, and gives up a stream that is silent.
  void Expire(Clock::time_point now);
  // Passes an event of the completion queue to the link that waits for it.
  static void OnEvent(void* tag, bool ok, Clock::time_point now);
  // Cancels all calls, and passes the operations of the queue and the stream to OnNotSent.
  void Cancel();
  // Cancels the stream of a link without operations. Returns true once no event is outstanding.
  bool Close();

  Clock::time_point made() const { return made_; }
  const std::string& address() const { return address_; }
  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }
  const CredentialsPtr& credentials() const { return credentials_; }
  // Returns null for an endpoint.
  const LearnedChannel* learned() const { return learned_.get(); }

 private:
  struct Tag;
  struct Stream;
  struct SingleCall;
  struct Attempt {
    OperationPtr operation;
    Clock::time_point sent;
    Clock::time_point ends;
  };

  Clock::time_point AttemptEnd(const PendingOperation& operation, Clock::time_point now) const;
  OperationPtr Dequeue();
  std::vector<OperationPtr> TakeBatch(Clock::time_point now);
  void IssueRequestIds(const std::vector<OperationPtr>& batch);
  void Write(std::vector<OperationPtr> batch, Clock::time_point now);
  void Call(OperationPtr operation, Clock::time_point now);
  void OnRead(bool ok, Clock::time_point now);
  void OnStreamEnded();
  void OnCallEnded(std::unique_ptr<SingleCall> call);
  void Deliver(OperationPtr operation, kv::v1::PipelineResult* result);
  // Removes the attempts that end by `time`, and returns them in the order in which they were sent.
  std::vector<Attempt> TakeAttempts(Clock::time_point time);
  void ReturnQueue();

  const Clock::time_point made_ = Clock::now();
  const std::string address_;
  const CredentialsPtr credentials_;
  const Shared shared_;
  const std::shared_ptr<LearnedChannel> learned_;
  const std::shared_ptr<grpc::Channel> channel_;
  kv::v1::KvService::Stub stub_;
  bool connected_ = false;
  Clock::time_point connected_as_of_;

  std::deque<OperationPtr> queued_;
  std::unique_ptr<Stream> stream_;
  // Holds what the stream has not answered. Each attempt has a new id, so a late result finds none.
  absl::flat_hash_map<uint64_t, Attempt> attempts_;
  Clock::time_point first_end_ = Clock::time_point::max();  // No attempt ends earlier.
  uint64_t next_id_ = 1;
  std::set<SingleCall*> single_calls_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_NODE_LINK_H_
