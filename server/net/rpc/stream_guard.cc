// See stream_guard.h.

#include "server/net/rpc/stream_guard.h"

#include <ctime>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/identity/identity.h"
#include "etcd/rpc.pb.h"
#include "server/front/access/grants.h"
#include "server/front/access/principal.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/keyspace_token.h"
#include "server/net/rpc/etcd_refusals.h"
#include "server/net/rpc/port_memo.h"
#include "server/net/rpc/server_call.h"
#include "server/net/transport/remote.h"
#include "server/telemetry/troubles/token_uses.h"

namespace rasputin::server {
namespace {

constexpr size_t kLoginBytesMax = 4 << 10;
// An executor has at most this many logins in the event loop.
constexpr size_t kLoginsMax = 8;
// The other calls of its unauthenticated connections cost their bytes and a surcharge, and together
// at most this much.
constexpr size_t kUnauthenticatedCostMax = 4 << 20;
constexpr size_t kCostPerUnauthenticatedCall = 16 << 10;

Counter* AddRefusals(MetricsRegistry* registry, const char* reason) {
  return registry->AddCounter(
      "rasputin_access_refusals_total",
      "Calls, and operations of pipelines, that the check of permissions has refused.",
      absl::StrCat("reason=\"", reason, "\""));
}

// The token of an etcd user is the keyspace's business.
CallCredentials CredentialsToCheck(const ServerStream& stream, bool of_etcd_user, Rpc rpc) {
  return of_etcd_user || rpc == Rpc::kEtcdAuthenticate ? CredentialsOf(stream.remote())
                                                       : CredentialsOf(stream);
}

bool IsClusterToken(absl::string_view text) {
  CallCredentials credentials;
  credentials.authorization = text;
  credentials.scheme_optional = true;
  return !TokenIdOf(credentials).empty();
}

// The header is empty, because an unauthenticated connection learns nothing of the keyspace.
template <typename Response>
CallResult AnswerUnauthenticated(Response response) {
  response.mutable_header();
  return {absl::StatusCode::kOk, "", absl::Cord(response.SerializeAsString()), ""};
}

// An error without details, such as that of a call whose client has gone, promises nothing.
absl::StatusCode AuditedOutcome(const CallResult& result) {
  const bool known = result.code == absl::StatusCode::kOk || !result.details.empty();
  return known ? result.code : absl::StatusCode::kUnknown;
}

}  // namespace

ExecutorGuard::ExecutorGuard(const GuardOptions& options, UserLimits* user_limits)
    : admits_plaintext_(options.admits_plaintext),
      authenticator_({options.admits_plaintext, options.permissions_age_max_seconds},
                     options.permissions),
      audit_(options.audit),
      unauthenticated_(AddRefusals(options.registry, "unauthenticated")),
      denied_(AddRefusals(options.registry, "denied")),
      unavailable_(AddRefusals(options.registry, "unavailable")),
      token_uses_(options.token_uses),
      user_limits_(user_limits),
      logins_(kLoginsMax),
      waiting_logins_(kUnauthenticatedCostMax) {}

bool ExecutorGuard::MayScrape(const ServerStream& stream) {
  if (Trusts(stream.remote())) return true;
  const Authenticator::Result found =
      authenticator_.Authenticate(CredentialsOf(stream), std::time(nullptr));
  if (!found.ok() || (*found)->provisional()) return false;
  const Grants& grants = (*found)->grants();
  return grants.Has(type::v1::ACTION_INSPECT) || grants.Names(stream.remote().etcd_port->name);
}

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
                       PathOf(Rpc::kEtcdAuthenticate), remote.etcd_port->name},
                      status.code());
  }
  return status;
}

std::shared_ptr<GuardedEtcdUser> StreamGuard::FindEtcdUser(const ExecutorGuard& executor,
                                                           ServerStream* stream, Rpc rpc) {
  const Remote& remote = stream->remote();
  if (remote.etcd_port == nullptr || absl::StartsWith(PathOf(rpc), "/grpc.health.")) return nullptr;
  const bool trusted = executor.Trusts(remote);
  if (!trusted && !remote.encrypted) return nullptr;
  const bool logs_in = rpc == Rpc::kEtcdAuthenticate;
  if (!logs_in) {
    const CallCredentials credentials = CredentialsOf(*stream);
    const absl::string_view token = TokenTextOf(credentials);
    const bool visits =
        trusted ? !IsClusterToken(token) : absl::StartsWith(token, kKeyspaceTokenPrefix);
    if (!visits || credentials.authorization_repeated) return nullptr;
  }
  auto etcd_user = std::make_shared<GuardedEtcdUser>(stream);
  etcd_user->needs_user = !trusted;
  // Clients send their old token along when they ask for a new one.
  if (logs_in) etcd_user->token.clear();
  return etcd_user;
}

StreamGuard::StreamGuard(ExecutorGuard* executor, ServerStream* stream, Rpc rpc)
    : executor_(executor),
      stream_(stream),
      rpc_(rpc),
      etcd_user_(FindEtcdUser(*executor, stream, rpc)),
      check_(&executor->authenticator_, CredentialsToCheck(*stream, etcd_user_ != nullptr, rpc),
             rpc, RowOf(rpc).rule) {
  const bool logs_in = rpc == Rpc::kEtcdAuthenticate;
  if (logs_in || (rpc == Rpc::kEtcdAuthStatus && etcd_user_ == nullptr)) {
    checks_ = false;
    stream->MarkAsProbe(kLoginBytesMax);
    if (logs_in) login_queue_ = &executor->logins_;
    return;
  }
  if (etcd_user_ == nullptr) return;
  checks_ = check_.credentials().certificate != nullptr;
  if (checks_ || !stream->of_unauthenticated()) return;
  if (!etcd_user_->needs_user) {
    stream->SetUser(etcd_user_->ShownName());
    return;
  }
  stream->MarkAsProbe(stream->remote().etcd_port->message_bytes_max);
  login_queue_ = &executor->waiting_logins_;
}

absl::Status StreamGuard::Review() {
  const int64_t now_seconds = std::time(nullptr);
  if (!check_.credentials().encrypted && executor_->audit_ != nullptr) ReportPlaintext(now_seconds);
  if (!checks_) return absl::OkStatus();
  Denials denials;
  absl::Status status = check_.Review(now_seconds, &denials);
  // The event loop delays such a call until it knows the refused keys, unless an etcd user makes
  // it.
  if (status.ok() && etcd_user_ != nullptr && check_.principal()->provisional()) {
    status = NoCopyOfPermissions();
  }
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
  if (!checks_) return absl::OkStatus();
  if (etcd_user_ != nullptr) return Review();
  Denials denials;
  absl::Status status = check_.Check(std::time(nullptr), request, results, &denials);
  if (!status.ok() || denials.count > 0) Report(status, denials);
  return status;
}

bool StreamGuard::AwaitTurn(StreamHandler* handler) {
  if (login_queue_ == nullptr || login_queue_->HasRoom() || !stream_->input().HasMessage())
    return true;
  if (ticket_ != 0) return false;
  ticket_ = login_queue_->Wait(stream_->remote().address, [this, handler] {
    ticket_ = 0;
    if (!stream_->finished() && handler->Advance()) stream_->Resume();
  });
  return false;
}

std::optional<CallResult> StreamGuard::AnswerAtPort(const absl::Cord& request) {
  if (rpc_ == Rpc::kEtcdAuthStatus && etcd_user_ == nullptr) {
    etcdserverpb::AuthStatusResponse response;
    response.set_enabled(true);
    response.set_authrevision(1);
    return AnswerUnauthenticated(std::move(response));
  }
  if (rpc_ != Rpc::kEtcdAuthenticate) return std::nullopt;
  etcdserverpb::AuthenticateRequest login;
  if (!login.ParseFromString(std::string(request))) return EtcdMalformed("it does not parse");
  if (etcd_user_ == nullptr || IsClusterToken(login.password())) {
    return Authenticate(login.name(), login.password());
  }
  checks_ = check_.credentials().certificate != nullptr;
  const absl::Status status = Review();
  if (status.ok()) return std::nullopt;
  return absl::IsUnauthenticated(status) ? EtcdRefusal(EtcdError::kAuthFailed) : ToRefusal(status);
}

CallResult StreamGuard::Authenticate(const std::string& user, const std::string& password) {
  const absl::Status status = executor_->LogIn(stream_->remote(), user, password);
  if (absl::IsUnauthenticated(status) && stream_->remote().encrypted) {
    return EtcdRefusal(EtcdError::kAuthFailed);
  }
  if (!status.ok()) return ToRefusal(status);
  etcdserverpb::AuthenticateResponse response;
  response.set_token(password);
  return AnswerUnauthenticated(std::move(response));
}

void StreamGuard::Prepare(const absl::Cord& request, RelayedCall* call) {
  call->SetGuardedEtcdUser(etcd_user_.get());
  if (etcd_user_ == nullptr) {
    call->principal = check_.principal();
    if (call->principal->proof() != Principal::Proof::kNone)
      call->caller = &call->principal->caller();
    if (call->shape() != CallShape::kPipeline && call->shape() != CallShape::kDialogue) {
      check_.KeepRequest(request);
    }
  } else if (login_queue_ != nullptr) {
    etcd_user_->EnterQueue(login_queue_, login_queue_ == &executor_->logins_
                                             ? 1
                                             : kCostPerUnauthenticatedCall + request.size());
  }
  Audit* const audit = check_.rule().audited() ? executor_->audit_ : nullptr;
  if (audit == nullptr && login_queue_ == nullptr) return;
  // The call keeps its place as long as the event loop has it, so that cancelling is no way around
  // it.
  call->SetResultObserver([audit, etcd_user = etcd_user_, who = Describe(), request,
                           at_etcd_port = stream_->remote().etcd_port !=
                                          nullptr](const CallResult& result) mutable {
    if (etcd_user != nullptr) {
      etcd_user->EndTurn();
      if (etcd_user->recognized()) who.principal = etcd_user->ShownName();
      // Such a call has changed nothing, and its line could push those of changes out of the log.
      if (etcd_user->needs_user && !etcd_user->recognized()) return;
    }
    const bool refused = result.code == absl::StatusCode::kPermissionDenied || ProvesNoUser(result);
    if (audit == nullptr || (at_etcd_port && refused)) return;  // OnResult reports a refusal.
    audit->OnChange(who, request, AuditedOutcome(result), result.body);
  });
}

void StreamGuard::OnDenied() {
  Denials denials;
  denials.count = 1;
  Report(absl::PermissionDeniedError(""), denials);
}

void StreamGuard::OnResult(const CallResult& result) {
  OnEnded();
  if (stream_->remote().etcd_port == nullptr) return;
  if (result.code == absl::StatusCode::kPermissionDenied) return OnDenied();
  if (etcd_user_ == nullptr || !ProvesNoUser(result)) return;
  Report(absl::UnauthenticatedError(""), Denials());
  if (is_unauthenticated()) stream_->CountRefusal();
}

void StreamGuard::OnEnded() {
  check_.ForgetRequest();
  if (etcd_user_ != nullptr) etcd_user_->ForgetStream();
  if (ticket_ != 0) login_queue_->Forget(std::exchange(ticket_, 0));
}

AuditedCall StreamGuard::Describe() const {
  AuditedCall call;
  call.address = stream_->remote().address;
  call.path = PathOf(rpc_);
  if (stream_->remote().etcd_port != nullptr) call.collection = stream_->remote().etcd_port->name;
  const Principal* principal = check_.principal().get();
  if (principal != nullptr && principal->is_user()) {
    call.principal = principal->caller().user;
    call.credential_id = principal->caller().credential_id;
  } else if (const api::Identity* certificate = check_.credentials().certificate) {
    call.principal = certificate->is_node() ? "(node)" : certificate->user;
    call.credential_id = certificate->key_id;
  } else {
    call.credential_id = std::string(TokenIdOf(check_.credentials()));
  }
  if (etcd_user_ != nullptr && (etcd_user_->recognized() || call.principal.empty())) {
    call.principal = etcd_user_->ShownName();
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
  if (stream_->remote().etcd_port == nullptr) call.collection = denials.collection;
  executor_->audit_->OnRefusal(
      call, denials.count > 0 ? absl::StatusCode::kPermissionDenied : status.code());
}

void StreamGuard::ReportPlaintext(int64_t now_seconds) {
  int64_t& reported_at_seconds = PortMemo::Of(stream_)->plaintext_reported_at_seconds;
  if (std::exchange(reported_at_seconds, now_seconds) == now_seconds) return;
  executor_->audit_->OnPlaintext(stream_->remote().address, /*peer_port=*/false);
}

}  // namespace rasputin::server
