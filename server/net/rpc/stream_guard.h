// Applies the checks of server/front/access to the streams of the client port.
//
// It gives them the time and the credentials, and reports to the access log and the metrics. At the
// port of a keyspace, it also decides who goes on as an etcd user; see
// server/front/access/README.md. Both classes belong to the socket side of one executor's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_
#define RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/call_check.h"
#include "server/front/access/request_check.h"
#include "server/front/ports/ports.h"
#include "server/front/rpc_table.h"
#include "server/net/rpc/etcd_users.h"
#include "server/net/rpc/guard_options.h"
#include "server/net/rpc/login_queue.h"
#include "server/net/rpc/relayed_call.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/server_connection.h"
#include "server/telemetry/audit/audit.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class UserLimits;

// What the streams of one executor share.
class ExecutorGuard {
 public:
  // All executors share `user_limits`, which must outlive them.
  ExecutorGuard(const GuardOptions& options, UserLimits* user_limits);

  // Returns whether the caller at the port of a keyspace may read its page /metrics.
  bool MayScrape(const ServerStream& stream);

 private:
  friend class StreamGuard;

  // Returns whether the connection alone lets its caller into a keyspace without users.
  bool Trusts(const Remote& remote) const {
    return remote.encrypted ? remote.common_name.has_value() : admits_plaintext_;
  }
  // Returns OK if `password` is a valid token of this user. The errors are those of Authenticator.
  absl::Status LogIn(const Remote& remote, const std::string& user, const std::string& password);
  // Passes the use of a token on, at most once a second.
  void NoteToken(absl::string_view id, int64_t now_seconds);

  const bool admits_plaintext_;
  Authenticator authenticator_;
  Audit* const audit_;
  Counter* const unauthenticated_;
  Counter* const denied_;
  Counter* const unavailable_;
  TokenUses* const token_uses_;
  UserLimits* const user_limits_;
  int64_t noted_at_seconds_ = 0;
  absl::flat_hash_set<std::string> noted_tokens_;  // These were used in that second.
  // Passwords take long to check, so they must not delay the calls that have a token.
  LoginQueue logins_;
  LoginQueue waiting_logins_;
};

class StreamGuard {
 public:
  // It must be made while the stream is opened.
  StreamGuard(ExecutorGuard* executor, ServerStream* stream, Rpc rpc);
  StreamGuard(const StreamGuard&) = delete;
  ~StreamGuard() { OnEnded(); }

  Effect effect() const { return check_.rule().effect; }
  const CallCredentials& credentials() const { return check_.credentials(); }
  // See PermissionsHolder::generation.
  uint64_t permissions_generation() const { return executor_->authenticator_.generation(); }
  // See Authenticator::AwaitsPermissions.
  bool AwaitsPermissions() const {
    return executor_->authenticator_.AwaitsPermissions(credentials());
  }
  // Returns null unless the keyspace's own users are to judge the caller.
  std::shared_ptr<const EtcdUser> visitor() const { return etcd_user_; }
  // Returns the user of the cluster, the last etcd user of the connection, or nothing.
  absl::string_view user() const {
    if (etcd_user_ != nullptr) return stream_->client().user;
    return check_.principal() == nullptr ? absl::string_view() : check_.principal()->caller().user;
  }
  // Returns null unless the caller is a user of the cluster who had a limit at the last review.
  const type::v1::RateLimit* limit() const {
    const Principal* const principal = check_.principal().get();
    return etcd_user_ != nullptr || principal == nullptr ? nullptr : principal->limit();
  }
  UserLimits* user_limits() const { return executor_->user_limits_; }
  // Returns whether the call began before anybody knew its caller. Only the front end may serve it.
  bool is_unauthenticated() const { return login_queue_ != nullptr; }

  // See CallCheck. Neither may be called again after an error.
  absl::Status Review();
  absl::Status Check(absl::Cord* request, absl::Cord* results);
  // Returns whether the first request may be taken. Otherwise a posted task advances the handler
  // when it may.
  bool AwaitTurn(StreamHandler* handler);
  // Returns the result of an Authenticate or AuthStatus that does not concern the keyspace's users.
  std::optional<CallResult> AnswerAtPort(const absl::Cord& request);
  // Judges one key for the caller of a request that has passed Check. An etcd user has no grants.
  bool MayRead(absl::string_view collection, absl::string_view key) const {
    return etcd_user_ == nullptr &&
           check_.principal()->grants().CoversKey(type::v1::ACTION_READ, collection, key);
  }
  // Tells a call who makes it, before it starts with a request that has passed Check.
  void Prepare(const absl::Cord& request, RelayedCall* call);
  // Reports that the front end has denied the call, which it does for the keys of a keyspace.
  void OnDenied();
  // Takes the event loop's result for the only call of the stream, before the stream is finished.
  void OnResult(const CallResult& result);
  // Releases the request of a call that has ended, and its place in the queue.
  void OnEnded();

 private:
  static std::shared_ptr<GuardedEtcdUser> FindEtcdUser(const ExecutorGuard& executor,
                                                       ServerStream* stream, Rpc rpc);
  CallResult Authenticate(const std::string& user, const std::string& password);
  AuditedCall Describe() const;
  void Report(const absl::Status& status, const Denials& denials);
  void ReportPlaintext(int64_t now_seconds);

  ExecutorGuard* const executor_;
  ServerStream* const stream_;
  const Rpc rpc_;
  const std::shared_ptr<GuardedEtcdUser> etcd_user_;
  CallCheck
      check_;  // For an etcd user, it sees only a certificate of the cluster, if there is one.
  bool checks_ = true;                 // The call has credentials for `check_`, or needs some.
  LoginQueue* login_queue_ = nullptr;  // The call needs a place there.
  uint64_t ticket_ = 0;                // It is not 0 while the call waits for that.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_
