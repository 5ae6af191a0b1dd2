// Checks one call from its headers to its end.
//
// It only decides; server/net/rpc acts on the decisions. It belongs to the thread of its
// authenticator. Times are in seconds since 1970-01-01 UTC.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_CALL_CHECK_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_CALL_CHECK_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/principal.h"
#include "server/front/access/request_check.h"
#include "server/front/access/rules.h"
#include "server/front/ports/rpc.h"

namespace rasputin::server {

class CallCheck {
 public:
  // The authenticator, and what `credentials` points to, must outlive this object.
  CallCheck(Authenticator* authenticator, const CallCredentials& credentials, Rpc rpc, Rule rule)
      : authenticator_(authenticator), credentials_(credentials), rpc_(rpc), rule_(rule) {}

  const Rule& rule() const { return rule_; }
  const CallCredentials& credentials() const { return credentials_; }
  // Returns null until Review has succeeded once.
  const std::shared_ptr<const Principal>& principal() const { return principal_; }

  // Returns why the call must not begin or go on. It costs almost nothing while the permissions and
  // the second stay the same.
  absl::Status Review(int64_t now_seconds, Denials* denials);
  // Reviews the call and checks its next message; see CheckRequest and RefuseStaleReads.
  absl::Status Check(int64_t now_seconds, absl::Cord* request, absl::Cord* results,
                     Denials* denials);
  // Makes Review check the only request of the call again whenever the permissions have changed,
  // and while they are too old.
  void KeepRequest(const absl::Cord& request) {
    if (rule_.demand != Demand::kNothing) request_ = request;
  }
  void ForgetRequest() { request_.reset(); }

 private:
  absl::Status StillAllows(const Principal& changed, Denials* denials);
  absl::Status CheckAge(const Principal& principal, int64_t now_seconds, absl::Cord* request,
                        absl::Cord* results) const;

  Authenticator* const authenticator_;
  const CallCredentials credentials_;
  const Rpc rpc_;
  const Rule rule_;
  std::shared_ptr<const Principal> principal_;
  // These two tell when the last review succeeded.
  uint64_t generation_ = 0;
  int64_t reviewed_at_seconds_ = 0;
  std::optional<absl::Cord> request_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_CALL_CHECK_H_
