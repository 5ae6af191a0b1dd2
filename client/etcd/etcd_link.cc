// See etcd_link.h.

#include "client/etcd/etcd_link.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/identity/secret_file.h"
#include "client/route/host_port.h"
#include "client/route/hosts/shared_aliases.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client::etcd {
namespace {

constexpr int kEtcdResponseBytesMax = 128 << 20;

class GrpcEtcdLink final : public EtcdLink {
 public:
  GrpcEtcdLink(EtcdAccess access, const std::shared_ptr<grpc::Channel>& channel)
      : access_(std::move(access)), stub_(channel) {}

  absl::Status Call(const std::string& method, const Message& request, Message* response,
                    const std::function<bool()>& wants_more) override {
    if (access_.user.empty()) return Attempt(method, request, response, wants_more);
    if (!token_.empty()) {
      absl::Status status = Attempt(method, request, response, wants_more);
      if (!absl::IsUnauthenticated(status)) return status;
    }
    token_.clear();
    etcdserverpb::AuthenticateRequest login;
    login.set_name(access_.user);
    login.set_password(access_.password);
    etcdserverpb::AuthenticateResponse granted;
    absl::Status status = Attempt("Auth/Authenticate", login, &granted, nullptr);
    if (status.message() == "etcdserver: authentication is not enabled") {
      access_.user.clear();
    } else if (!status.ok()) {
      return status;
    }
    token_ = granted.token();
    return Attempt(method, request, response, wants_more);
  }

 private:
  absl::Status Attempt(const std::string& method, const Message& request, Message* response,
                       const std::function<bool()>& wants_more) {
    grpc::ClientContext context;
    if (!token_.empty()) context.AddMetadata("token", token_);
    grpc::CompletionQueue queue;
    absl::Status own;
    // Waits for the one operation that is under way.
    const auto succeeds = [&] {
      void* tag = nullptr;
      bool ok = false;
      if (queue.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + access_.timeout) ==
          grpc::CompletionQueue::TIMEOUT) {
        own = absl::DeadlineExceededError("no answer came within --timeout");
        context.TryCancel();
        queue.Next(&tag, &ok);
      }
      return ok;
    };
    const auto call = stub_.PrepareCall(&context, "/etcdserverpb." + method, &queue);
    const grpc::Slice bytes(request.SerializeAsString());
    const grpc::ByteBuffer sent(&bytes, 1);
    call->StartCall(this);
    bool open = succeeds();
    if (open) {
      call->Write(sent, wants_more ? grpc::WriteOptions() : grpc::WriteOptions().set_last_message(),
                  this);
      succeeds();
    }
    bool satisfied = false;
    while (open && !satisfied) {
      grpc::ByteBuffer received;
      call->Read(&received, this);
      open = succeeds();
      if (!open) break;
      grpc::Slice slice;
      const bool parsed = received.DumpToSingleSlice(&slice).ok() &&
                          response->ParseFromArray(slice.begin(), static_cast<int>(slice.size()));
      if (!parsed) own = absl::InternalError("the answer is not one of etcd");
      satisfied = !parsed || !wants_more || !wants_more();
    }
    if (satisfied && wants_more) context.TryCancel();
    grpc::Status ended;
    call->Finish(&ended, this);
    succeeds();
    queue.Shutdown();
    if (!own.ok() || satisfied) return own;
    if (ended.ok()) return absl::UnavailableError("the call has ended without an answer");
    return {static_cast<absl::StatusCode>(ended.error_code()), ended.error_message()};
  }

  EtcdAccess access_;
  grpc::GenericStub stub_;
  std::string token_;
};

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
    const absl::StatusOr<std::string> bytes = ReadPublicFile(*path);
    if (!bytes.ok()) return absl::InvalidArgumentError(bytes.status().message());
    if (bytes->find("-----BEGIN ") == std::string::npos) {
      return absl::InvalidArgumentError(absl::StrCat(*path, " is not in PEM; name another file"));
    }
    *pem = *bytes;
  }
  return grpc::SslCredentials(options);
}

}  // namespace

absl::StatusOr<std::unique_ptr<EtcdLink>> NewEtcdLink(const EtcdAccess& access) {
  absl::string_view address = absl::StripSuffix(access.url, "/");
  const bool has_files = !(access.cacert_path + access.cert_path + access.key_path).empty();
  const bool tls = absl::ConsumePrefix(&address, "https://") || has_files;
  if (absl::ConsumePrefix(&address, "http://") && tls) {
    return absl::InvalidArgumentError("--cacert, --cert and --key need https:// in --from");
  }
  if (address.find_first_of("/,@") != absl::string_view::npos || !SplitHostPort(address)) {
    return absl::InvalidArgumentError(
        "flag --from must name one member of etcd, like https://10.0.0.1:2379");
  }
  const auto credentials = tls ? TlsCredentialsOf(access) : grpc::InsecureChannelCredentials();
  if (!credentials.ok()) return credentials.status();
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kEtcdResponseBytesMax);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, std::string(address));
  const std::string target =
      TargetDespiteSharedAlias(address).value_or(absl::StrCat("dns:///", address));
  return std::make_unique<GrpcEtcdLink>(access,
                                        grpc::CreateCustomChannel(target, *credentials, arguments));
}

}  // namespace rasputin::client::etcd
