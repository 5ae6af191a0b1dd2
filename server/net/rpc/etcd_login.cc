// See etcd_login.h.

#include "server/net/rpc/etcd_login.h"

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "server/front/access/request_check.h"
#include "server/front/etcd/link/etcd_errors.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {
namespace {

constexpr size_t kLoginBytesMax = 4 << 10;

class LoginHandler final : public StreamHandler {
 public:
  LoginHandler(ServerStream* stream, Rpc rpc, ExecutorGuard* guard)
      : stream_(stream), rpc_(rpc), guard_(guard) {}

  bool Advance() override {
    const std::optional<absl::Cord> request = stream_->TakeOnlyRequest();
    if (!request.has_value()) return false;
    CallResult result = rpc_ == Rpc::kEtcdAuthStatus ? Describe() : Authenticate(*request);
    if (result.code == absl::StatusCode::kOk) {
      stream_->Answer(std::move(result.body));
    } else {
      stream_->Finish(absl::Status(result.code, result.message), std::move(result.details));
    }
    return false;
  }
  void OnGone() override {}

 private:
  // The header is empty, because a stranger learns nothing of the keyspace.
  template <typename Response>
  static CallResult Succeed(Response response) {
    response.mutable_header();
    return {absl::StatusCode::kOk, "", absl::Cord(response.SerializeAsString()), ""};
  }

  CallResult Describe() const {
    etcdserverpb::AuthStatusResponse response;
    response.set_enabled(guard_ != nullptr);
    response.set_authrevision(1);
    return Succeed(std::move(response));
  }

  CallResult Authenticate(const absl::Cord& bytes) const {
    if (guard_ == nullptr) return EtcdRefusal(EtcdError::kAuthNotEnabled);
    etcdserverpb::AuthenticateRequest request;
    if (!request.ParseFromString(std::string(bytes))) return EtcdMalformed("it does not parse");
    const absl::Status status =
        guard_->LogIn(stream_->remote(), request.name(), request.password());
    if (absl::IsUnauthenticated(status) && stream_->remote().encrypted) {
      return EtcdRefusal(EtcdError::kAuthFailed);
    }
    if (!status.ok()) return ToRefusal(status);
    etcdserverpb::AuthenticateResponse response;
    response.set_token(request.password());
    return Succeed(std::move(response));
  }

  ServerStream* const stream_;
  const Rpc rpc_;
  ExecutorGuard* const guard_;
};

}  // namespace

std::unique_ptr<StreamHandler> MakeLoginHandler(ServerStream* stream, Rpc rpc,
                                                ExecutorGuard* guard) {
  stream->MarkAsProbe(kLoginBytesMax);
  return std::make_unique<LoginHandler>(stream, rpc, guard);
}

}  // namespace rasputin::server
