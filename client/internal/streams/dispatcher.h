// Takes the operations of a pipeline through their attempts: it routes, repeats and ends them.
//
// An operation goes to its leader if that node is connected, and otherwise to a configured
// endpoint, so it never waits for a lookup or an advertised address. AttemptJudge decides on
// failures, as it does for single calls. The class never waits for a node and is not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_DISPATCHER_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_DISPATCHER_H_

#include <grpcpp/completion_queue.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/internal/address_book.h"
#include "client/internal/leader_cache.h"
#include "client/internal/learned_channel.h"
#include "client/internal/roll_call.h"
#include "client/internal/streams/key_order.h"
#include "client/internal/streams/node_link.h"
#include "client/internal/streams/pending_operation.h"
#include "client/internal/streams/session_pool.h"
#include "client/internal/streams/window.h"
#include "client/internal/tls/credential_source.h"
#include "client/internal/tls/credentials.h"
#include "client/internal/tls/diagnosis.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

class Dispatcher : private NodeLink::Listener {
 public:
  // `queue` gets the events of all calls, and `window` the operations that have ended.
  // `cancellation` may be null.
  Dispatcher(const ClientOptions& options, grpc::CompletionQueue* queue, Window* window,
             const Cancellation* cancellation, bool unordered);

  // Takes all operations out of `added`, and does what is due. Returns how long the next step can
  // wait unless an event comes. There is no limit if no operation is open.
  std::optional<std::chrono::nanoseconds> Step(std::vector<OperationPtr>* added);
  // Handles an event of the completion queue. A step must follow.
  void OnEvent(void* tag, bool ok);
  // Cancels the streams. No operation may be open. Returns true once no event is outstanding.
  bool Close();

 private:
  using Clock = std::chrono::steady_clock;

  void OnResponse(const NodeLink& link, OperationPtr operation,
                  kv::v1::PipelineResult* result) override;
  void OnError(const NodeLink& link, OperationPtr operation, const CallError& answer) override;
  void OnNotSent(OperationPtr operation) override;

  // Ends all operations but single calls, which come back with their events.
  void CancelAll();
  // Retires the links that have former credentials, lead to a former address or have failed, and
  // removes the retired ones that are done.
  void RenewLinks();
  // Finds out whether the credentials are the reason why no endpoint is connected.
  Diagnosis::Finding Diagnose();
  void Start(OperationPtr operation);
  void Route(OperationPtr operation);
  void RouteUnconnected();
  NodeLink* LinkTo(absl::string_view address, const Referral* referral = nullptr);
  // Returns the link to an address that a node has named, or null if it must not be used [L-18].
  NodeLink* LinkToNamed(absl::string_view address, const PendingOperation& operation);
  // Returns a link to a configured endpoint, or null if the caller has to wait for one.
  NodeLink* AnyLink();
  // Returns whether the roll call lets operations go to this endpoint, and never waits [L-37].
  bool Admits(const NodeLink& link);
  // Does the same for a leader, which may be no endpoint.
  bool AdmitsLeader(const NodeLink& link);
  RollCall::Verdict CheckRoll(const NodeLink& link, Clock::time_point since, CallError* refusal);
  bool HasRollCall() const { return roll_ != nullptr && book_.size() > 1; }
  void MoveOnFrom(const NodeLink& link);
  void CheckRoute(const NodeLink& link, PendingOperation* operation);
  void Fail(OperationPtr operation, const absl::Status& last);
  void Finish(OperationPtr operation, const absl::StatusOr<kv::v1::PipelineResult*>& result);

  const ClientOptions options_;
  const std::string endpoints_text_;
  grpc::CompletionQueue* const queue_;
  Window* const window_;
  const Cancellation* const cancellation_;
  bool cancelled_ = false;
  const bool unordered_;
  KeyOrder order_;
  std::vector<OperationPtr> ready_;  // These have waited for their keys, and begin in a step.
  uint64_t seed_;
  SessionPool sessions_;
  LeaderCache leaders_;
  CredentialSource source_;
  absl::StatusOr<CredentialsPtr>
      credentials_;  // `links_` use these. Once set, there always are some.
  Diagnosis diagnosis_;
  std::map<std::string, NodeLink, std::less<>> links_;
  // These links finish their operations and get no new ones.
  std::multimap<std::string, NodeLink, std::less<>> retired_;
  std::set<std::string> failed_;  // The next step retires the links to these addresses.
  AddressBook book_;              // AnyLink follows it.
  std::optional<Clock::time_point> search_began_;  // AnyLink has preferred the first since then.
  const std::shared_ptr<RollCall> roll_;
  std::optional<Clock::time_point> verdict_awaited_;  // AnyLink has waited for one since then.
  // These hold for one step.
  const NodeLink* admitted_ = nullptr;
  std::optional<CallError> refusal_;
  const NodeLink* refuser_ = nullptr;  // It is null if the endpoints lead to different clusters.

  Clock::time_point now_;  // The time at which the current step or event began.
  Clock::time_point next_sweep_;
  size_t open_ = 0;                        // It counts the operations between Start and Finish.
  std::vector<OperationPtr> unconnected_;  // These wait for a connection.
  std::multimap<Clock::time_point, OperationPtr> waiting_;  // These wait for their next attempt.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_DISPATCHER_H_
