// Applies the checks of server/front/access to the streams of the client port.
//
// It gives them the time and the credentials, and reports to the access log and the metrics. Both
// classes belong to the socket side of one executor's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_
#define RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/call_check.h"
#include "server/front/access/request_check.h"
#include "server/front/rpc_table.h"
#include "server/net/rpc/guard_options.h"
#include "server/net/rpc/relayed_call.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/server_connection.h"
#include "server/telemetry/audit/audit.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// What the streams of one executor share.
class ExecutorGuard {
 public:
  explicit ExecutorGuard(const GuardOptions& options);

  // Returns OK if `password` is a valid token of this user. The errors are those of Authenticator.
  absl::Status LogIn(const Remote& remote, const std::string& user, const std::string& password);

 private:
  friend class StreamGuard;

  // Passes the use of a token on, at most once a second.
  void NoteToken(absl::string_view id, int64_t now_seconds);

  Authenticator authenticator_;
  Audit* const audit_;
  Counter* const unauthenticated_;
  Counter* const denied_;
  Counter* const unavailable_;
  TokenUses* const token_uses_;
  int64_t noted_at_seconds_ = 0;
  absl::flat_hash_set<std::string> noted_tokens_;  // These were used in that second.
};

class StreamGuard {
 public:
  StreamGuard(ExecutorGuard* executor, ServerStream* stream, Rpc rpc);

  Effect effect() const { return check_.rule().effect; }
  const CallCredentials& credentials() const { return check_.credentials(); }
  // See CallCheck. Neither may be called again after an error.
  absl::Status Review();
  absl::Status Check(absl::Cord* request, absl::Cord* results);
  // Judges one key for the caller of a request that has passed Check.
  bool MayRead(absl::string_view collection, absl::string_view key) const {
    return check_.principal()->grants().CoversKey(type::v1::ACTION_READ, collection, key);
  }
  // Tells a call who makes it, before it starts with a request that has passed Check.
  void Prepare(const absl::Cord& request, RelayedCall* call);
  // Reports that the front end has denied the call, which it does for the keys of a keyspace.
  void OnDenied();
  // Releases the request of a call that has ended.
  void OnEnded() { check_.ForgetRequest(); }

 private:
  AuditedCall Describe() const;
  void Report(const absl::Status& status, const Denials& denials);
  void ReportPlaintext(int64_t now_seconds);

  ExecutorGuard* const executor_;
  ServerStream* const stream_;
  const Rpc rpc_;
  CallCheck check_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_STREAM_GUARD_H_
