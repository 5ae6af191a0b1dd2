// See etcd_link.h.

#include "client/cli/etcd/etcd_link.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "api/identity/secret_file.h"
#include "api/route/host_port.h"
#include "api/route/hosts/shared_aliases.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client::etcd {
namespace {

// An event has room for two of the largest values that a keyspace takes.
constexpr int kEtcdResponseBytesMax = 160 << 20;
// etcd sends a stream at most this far ahead of its reader.
constexpr int kEtcdWindowBytes = 8 << 20;
constexpr int kEtcdReconnectMsMax = 1000;

class GrpcEtcdStream final : public EtcdStream {
 public:
  GrpcEtcdStream(const std::string& token, std::chrono::milliseconds timeout) : timeout_(timeout) {
    if (!token.empty()) context_.AddMetadata("token", token);
  }

  ~GrpcEtcdStream() override {
    if (!finished_) {
      context_.TryCancel();
      if (reading_) Succeeds();
      Finish().IgnoreError();
    }
    queue_.Shutdown();
  }

  void DemandLeader() { context_.AddMetadata("hasleader", "true"); }

  void Start(grpc::GenericStub* stub, const std::string& method, const EtcdLink::Message& request,
             bool leaves_open) {
    call_ = stub->PrepareCall(&context_, "/etcdserverpb." + method, &queue_);
    call_->StartCall(this);
    open_ = Succeeds();
    if (!open_) return;
    const grpc::Slice bytes(request.SerializeAsString());
    const grpc::ByteBuffer sent(&bytes, 1);
    call_->Write(sent, leaves_open ? grpc::WriteOptions() : grpc::WriteOptions().set_last_message(),
                 this);
    Succeeds();
  }

  absl::StatusOr<Arrival> Next(EtcdLink::Message* response,
                               std::chrono::milliseconds wait) override {
    if (open_) {
      if (!std::exchange(reading_, true)) call_->Read(&received_, this);
      if (!Await(wait, &open_)) return Arrival::kNothingYet;
      reading_ = false;
    }
    if (!open_) {
      if (absl::Status status = Finish(); !status.ok()) return status;
      return Arrival::kEnd;
    }
    grpc::Slice slice;
    const bool joined = received_.DumpToSingleSlice(&slice).ok();
    received_.Clear();
    if (joined && response->ParseFromArray(slice.begin(), static_cast<int>(slice.size()))) {
      return Arrival::kResponse;
    }
    return absl::InvalidArgumentError("the answer is not one of etcd");
  }

  // Waits for the end of the call. No read may be under way.
  absl::Status Finish() {
    finished_ = true;
    grpc::Status ended;
    call_->Finish(&ended, this);
    Succeeds();
    if (timed_out_) return EtcdTimeoutError();
    // Older versions of etcd give some refusals no code.
    if (ended.error_code() == grpc::StatusCode::UNKNOWN &&
        absl::StartsWith(ended.error_message(), "auth: ")) {
      return absl::PermissionDeniedError(ended.error_message());
    }
    return {static_cast<absl::StatusCode>(ended.error_code()), ended.error_message()};
  }

 private:
  // These two wait for the one operation that is under way.
  bool Await(std::chrono::milliseconds wait, bool* ok) {
    void* tag = nullptr;
    return queue_.AsyncNext(&tag, ok, std::chrono::system_clock::now() + wait) !=
           grpc::CompletionQueue::TIMEOUT;
  }

  bool Succeeds() {
    bool ok = false;
    if (Await(timeout_, &ok)) return ok;
    timed_out_ = true;
    context_.TryCancel();
    void* tag = nullptr;
    queue_.Next(&tag, &ok);
    return false;
  }

  const std::chrono::milliseconds timeout_;
  grpc::CompletionQueue queue_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
  grpc::ByteBuffer received_;
  bool open_ = false;
  bool reading_ = false;
  bool timed_out_ = false;
  bool finished_ = false;
};

// etcd refuses a token that it has forgotten, or that is older than a change of its users. It
// misses one if authentication has been enabled meanwhile.
bool AsksForLogin(const absl::Status& status) {
  return absl::IsUnauthenticated(status) ||
         status.message() == "etcdserver: revision of auth store is old" ||
         status.message() == "etcdserver: user name is empty";
}

absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> TlsCredentialsOf(
    const EtcdAccess& access) {
  if (access.cert_path.empty() != access.key_path.empty()) {
    return absl::InvalidArgumentError("give both --cert and --key, or neither");
  }
  grpc::SslCredentialsOptions options;
  for (const auto& [path, pem] : {std::pair(&access.cacert_path, &options.pem_root_certs),
                                  std::pair(&access.cert_path, &options.pem_cert_chain),
                                  std::pair(&access.key_path, &options.pem_private_key)}) {
    if (path->empty()) continue;
    // These files are etcd's, which makes no demands on their permissions.
    const absl::StatusOr<std::string> bytes = api::ReadPublicFile(*path);
    if (!bytes.ok()) return absl::InvalidArgumentError(bytes.status().message());
    if (bytes->find("-----BEGIN ") == std::string::npos) {
      return absl::InvalidArgumentError(absl::StrCat(*path, " is not in PEM; name another file"));
    }
    *pem = *bytes;
  }
  return grpc::SslCredentials(options);
}

absl::StatusOr<std::shared_ptr<grpc::Channel>> ChannelToMember(const EtcdAccess& access,
                                                               absl::string_view url) {
  absl::string_view address = absl::StripSuffix(url, "/");
  const bool has_files = !(access.cacert_path + access.cert_path + access.key_path).empty();
  const bool tls = absl::ConsumePrefix(&address, "https://") || has_files;
  if (absl::ConsumePrefix(&address, "http://") && tls) {
    return absl::InvalidArgumentError("--cacert, --cert and --key need https:// in --from");
  }
  if (address.find_first_of("/@") != absl::string_view::npos || !api::SplitHostPort(address)) {
    return absl::InvalidArgumentError(
        "flag --from must name members of etcd, like https://10.0.0.1:2379; for a snapshot, give "
        "its FILE behind NAME instead");
  }
  const auto credentials = tls ? TlsCredentialsOf(access) : grpc::InsecureChannelCredentials();
  if (!credentials.ok()) return credentials.status();
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kEtcdResponseBytesMax);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kEtcdWindowBytes);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kEtcdReconnectMsMax);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Otherwise a new channel would take over the connection of the one before.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, std::string(address));
  const std::string target =
      api::TargetDespiteSharedAlias(address).value_or(absl::StrCat("dns:///", address));
  return grpc::CreateCustomChannel(target, *credentials, arguments);
}

class GrpcEtcdLink final : public EtcdLink {
 public:
  GrpcEtcdLink(EtcdAccess access, std::vector<grpc::GenericStub> members)
      : access_(std::move(access)), members_(std::move(members)) {}

  absl::Status Call(const std::string& method, const Message& request, Message* response) override {
    absl::Status status;
    for (size_t tried = 0; tried < members_.size(); ++tried) {
      status = CallAsUser(method, request, response);
      if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status)) break;
      MoveOn();
    }
    return status;
  }

  std::unique_ptr<EtcdStream> Open(const std::string& method, const Message& request,
                                   bool leaves_open) override {
    auto stream = std::make_unique<GrpcEtcdStream>(token_, access_.timeout);
    stream->DemandLeader();
    stream->Start(&members_[member_], method, request, leaves_open);
    return stream;
  }

  // The connection may be dead although it is open. Pings would show that too, but etcd limits
  // them.
  void MoveOn() override {
    const std::vector<absl::string_view> urls = absl::StrSplit(access_.urls, ',');
    if (const auto channel = ChannelToMember(access_, urls[member_]); channel.ok())
      members_[member_] = grpc::GenericStub(*channel);
    member_ = ++connection_ % members_.size();
  }
  size_t connection() const override { return connection_; }
  std::chrono::milliseconds timeout() const override { return access_.timeout; }

 private:
  absl::Status CallAsUser(const std::string& method, const Message& request, Message* response) {
    if (access_.user.empty()) return Attempt(method, request, response);
    if (logged_in_) {
      absl::Status status = Attempt(method, request, response);
      if (!AsksForLogin(status)) return status;
    }
    token_.clear();
    etcdserverpb::AuthenticateRequest login;
    login.set_name(access_.user);
    login.set_password(access_.password);
    etcdserverpb::AuthenticateResponse granted;
    absl::Status status = Attempt("Auth/Authenticate", login, &granted);
    logged_in_ = status.ok() || NeedsNoLogin(status);
    if (!logged_in_) return status;
    token_ = granted.token();
    return Attempt(method, request, response);
  }

  absl::Status Attempt(const std::string& method, const Message& request, Message* response) {
    GrpcEtcdStream stream(token_, access_.timeout);
    stream.Start(&members_[member_], method, request, /*leaves_open=*/false);
    const absl::StatusOr<EtcdStream::Arrival> arrival = stream.Next(response, access_.timeout);
    // A member that is stopping cancels its calls.
    if (absl::IsCancelled(arrival.status())) {
      return absl::UnavailableError(arrival.status().message());
    }
    if (!arrival.ok()) return arrival.status();
    if (*arrival == EtcdStream::Arrival::kNothingYet) return EtcdTimeoutError();
    if (*arrival == EtcdStream::Arrival::kEnd) {
      return absl::UnavailableError("the call has ended without an answer");
    }
    stream.Finish().IgnoreError();
    return absl::OkStatus();
  }

  const EtcdAccess access_;
  std::vector<grpc::GenericStub> members_;
  size_t member_ = 0;
  size_t connection_ = 0;
  bool logged_in_ = false;
  std::string token_;  // It is empty while etcd has no authentication.
};

}  // namespace

bool NeedsNoLogin(const absl::Status& status) {
  return status.message() == "etcdserver: authentication is not enabled";
}

absl::Status EtcdTimeoutError() {
  return absl::DeadlineExceededError("no answer came within --timeout");
}

absl::StatusOr<std::unique_ptr<EtcdLink>> NewEtcdLink(const EtcdAccess& access) {
  std::vector<grpc::GenericStub> members;
  for (const absl::string_view url : absl::StrSplit(access.urls, ',')) {
    const auto channel = ChannelToMember(access, url);
    if (!channel.ok()) return channel.status();
    members.emplace_back(*channel);
  }
  return std::make_unique<GrpcEtcdLink>(access, std::move(members));
}

}  // namespace rasputin::client::etcd
