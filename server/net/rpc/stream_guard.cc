// See stream_guard.h.

#include "server/net/rpc/stream_guard.h"

#include <ctime>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/identity/identity.h"
#include "server/front/access/principal.h"
#include "server/front/ports/ports.h"
#include "server/net/rpc/server_call.h"
#include "server/net/transport/remote.h"
#include "server/telemetry/troubles/token_uses.h"

namespace rasputin::server {
namespace {

struct PlaintextMemo final : ConnectionMemo {
  int64_t reported_at_seconds = 0;
};

Counter* AddRefusals(MetricsRegistry* registry, const char* reason) {
  return registry->AddCounter(
      "rasputin_access_refusals_total",
      "Calls, and operations of pipelines, that the check of rights has refused.",
      absl::StrCat("reason=\"", reason, "\""));
}

CallCredentials CredentialsOf(const Remote& remote) {
  CallCredentials credentials;
  credentials.encrypted = remote.encrypted;
  if (remote.identity.has_value()) credentials.certificate = &*remote.identity;
  credentials.scheme_optional = remote.door != nullptr;
  return credentials;
}

CallCredentials CredentialsOf(const ServerStream& stream) {
  CallCredentials credentials = CredentialsOf(stream.remote());
  if (stream.remote().door != nullptr && !stream.headers().etcd_token.empty()) {
    credentials.authorization = stream.headers().etcd_token;
    return credentials;
  }
  credentials.authorization = stream.headers().authorization;
  credentials.authorization_repeated = stream.headers().authorization_repeated;
  return credentials;
}

}  // namespace

ExecutorGuard::ExecutorGuard(const GuardOptions& options)
    : authenticator_({options.admits_plaintext, options.rights_age_max_seconds}, options.rights),
      audit_(options.audit),
      unauthenticated_(AddRefusals(options.registry, "unauthenticated")),
      denied_(AddRefusals(options.registry, "denied")),
      unavailable_(AddRefusals(options.registry, "unavailable")),
      token_uses_(options.token_uses) {}

void ExecutorGuard::NoteToken(absl::string_view id, int64_t now_seconds) {
  if (token_uses_ == nullptr) return;
  if (std::exchange(noted_at_seconds_, now_seconds) != now_seconds) noted_tokens_.clear();
  if (noted_tokens_.emplace(id).second) token_uses_->Note(id, now_seconds);
}

absl::Status ExecutorGuard::LogIn(const Remote& remote, const std::string& user,
                                  const std::string& password) {
  CallCredentials credentials = CredentialsOf(remote);
  credentials.authorization = password;
  const Authenticator::Result found = authenticator_.Authenticate(credentials, std::time(nullptr));
  absl::Status status = found.status();
  if (status == TokenHasExpired()) NoteToken(TokenIdOf(credentials), std::time(nullptr));
  if (found.ok() && (*found)->caller().user != user) {
    status = absl::UnauthenticatedError("the token belongs to another user; give his name");
  }
  if (absl::IsUnavailable(status)) unavailable_->Increment();
  if (!absl::IsUnauthenticated(status)) return status;
  unauthenticated_->Increment();
  if (audit_ != nullptr) {
    audit_->OnRefusal({"", std::string(TokenIdOf(credentials)), remote.address,
                       PathOf(Rpc::kEtcdAuthenticate), remote.door->name},
                      status.code());
  }
  return status;
}

StreamGuard::StreamGuard(ExecutorGuard* executor, ServerStream* stream, Rpc rpc)
    : executor_(executor),
      stream_(stream),
      rpc_(rpc),
      check_(&executor->authenticator_, CredentialsOf(*stream), RowOf(rpc).rule) {}

absl::Status StreamGuard::Review() {
  const int64_t now_seconds = std::time(nullptr);
  if (!check_.credentials().encrypted && executor_->audit_ != nullptr) ReportPlaintext(now_seconds);
  Denials denials;
  absl::Status status = check_.Review(now_seconds, &denials);
  if (!status.ok()) {
    Report(status, denials);
  } else if (check_.principal()->is_user()) {
    const Principal& principal = *check_.principal();
    stream_->SetUser(principal.caller().user);
    if (principal.proof() == Principal::Proof::kToken) {
      executor_->NoteToken(principal.caller().credential_id, now_seconds);
    }
  }
  return status;
}

absl::Status StreamGuard::Check(absl::Cord* request, absl::Cord* results) {
  Denials denials;
  absl::Status status = check_.Check(std::time(nullptr), request, results, &denials);
  if (!status.ok() || denials.count > 0) Report(status, denials);
  return status;
}

void StreamGuard::Prepare(const absl::Cord& request, RelayedCall* call) {
  call->principal = check_.principal();
  if (call->principal->proof() != Principal::Proof::kNone)
    call->caller = &call->principal->caller();
  if (call->shape() != CallShape::kPipeline && call->shape() != CallShape::kDialogue) {
    check_.KeepRequest(request);
  }
  if (!check_.rule().audited() || executor_->audit_ == nullptr) return;
  call->SetWitness([audit = executor_->audit_, who = Describe(),
                    request](const CallResult& result) {
    // An error without details, such as that of a call whose client has gone, promises nothing.
    const bool known = result.code == absl::StatusCode::kOk || !result.details.empty();
    audit->OnChange(who, request, known ? result.code : absl::StatusCode::kUnknown, result.body);
  });
}

void StreamGuard::OnDenied() {
  Denials denials;
  denials.count = 1;
  Report(absl::PermissionDeniedError(""), denials);
}

AuditedCall StreamGuard::Describe() const {
  AuditedCall call;
  call.address = stream_->remote().address;
  call.path = PathOf(rpc_);
  const Principal* principal = check_.principal().get();
  if (principal != nullptr && principal->is_user()) {
    call.principal = principal->caller().user;
    call.credential_id = principal->caller().credential_id;
  } else if (const client::Identity* certificate = check_.credentials().certificate) {
    call.principal = certificate->is_node() ? "(node)" : certificate->user;
    call.credential_id = certificate->key_id;
  } else {
    call.credential_id = std::string(TokenIdOf(check_.credentials()));
  }
  return call;
}

void StreamGuard::Report(const absl::Status& status, const Denials& denials) {
  if (status == TokenHasExpired()) {
    executor_->NoteToken(TokenIdOf(check_.credentials()), std::time(nullptr));
  }
  if (absl::IsUnavailable(status)) executor_->unavailable_->Increment();
  if (absl::IsUnauthenticated(status)) executor_->unauthenticated_->Increment();
  executor_->denied_->Add(denials.count);
  if (executor_->audit_ == nullptr || (denials.count == 0 && !absl::IsUnauthenticated(status)))
    return;
  AuditedCall call = Describe();
  const KeyspaceDoor* door = stream_->remote().door.get();
  call.collection = door != nullptr ? door->name : denials.collection;
  executor_->audit_->OnRefusal(
      call, denials.count > 0 ? absl::StatusCode::kPermissionDenied : status.code());
}

void StreamGuard::ReportPlaintext(int64_t now_seconds) {
  std::unique_ptr<ConnectionMemo>& slot = stream_->connection_memo();
  if (slot == nullptr) slot = std::make_unique<PlaintextMemo>();
  auto* memo = static_cast<PlaintextMemo*>(slot.get());
  if (memo->reported_at_seconds == now_seconds) return;
  memo->reported_at_seconds = now_seconds;
  executor_->audit_->OnPlaintext(stream_->remote().address, /*peer_port=*/false);
}

}  // namespace rasputin::server
