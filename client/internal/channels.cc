// See channels.h.

#include "client/internal/channels.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/client_interceptor.h>

#include <climits>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/route/hosts/shared_aliases.h"
#include "client/internal/address_book.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/tls/grpc_channel.h"
#include "client/limits.h"

namespace rasputin::client {
namespace {

constexpr int kReconnectMinMs = 100;  // This is the lowest value that gRPC accepts.
constexpr int kReconnectMaxMs = 1000;
// Despite its name, GRPC_ARG_MIN_RECONNECT_BACKOFF_MS is the timeout for making a connection, which
// takes two round trips. Its default of 20 s is too long: the kernel resends SYN less and less
// often, so a machine that comes back would be noticed late.
constexpr int kConnectTimeMs = 5000;
// gRPC cannot end a call, even a cancelled one, while its bytes wait for a full socket. So the
// kernel must close a connection whose node takes no bytes for this long. gRPC sets that option,
// TCP_USER_TIMEOUT, only together with keepalive pings, which are therefore on but rare.
constexpr int kStalledSendMs = 5000;
constexpr int kPingIntervalMs = 24 * 3600 * 1000;

using InterceptorFactory = grpc::experimental::ClientInterceptorFactoryInterface;

// A channel must own its factories, but all channels of a client use the same ones.
class SharedFactory : public InterceptorFactory {
 public:
  explicit SharedFactory(std::shared_ptr<InterceptorFactory> shared) : shared_(std::move(shared)) {}

  grpc::experimental::Interceptor* CreateClientInterceptor(
      grpc::experimental::ClientRpcInfo* call) override {
    return shared_->CreateClientInterceptor(call);
  }

 private:
  const std::shared_ptr<InterceptorFactory> shared_;
};

class TagHeaders final : public InterceptorFactory {
 public:
  explicit TagHeaders(std::string tag) : tag_(std::move(tag)) {}

  const std::string& tag() const { return tag_; }
  // A call keeps its channel alive, and so this factory.
  grpc::experimental::Interceptor* CreateClientInterceptor(
      grpc::experimental::ClientRpcInfo*) override {
    return new Adder(&tag_);
  }

 private:
  class Adder final : public grpc::experimental::Interceptor {
   public:
    explicit Adder(const std::string* tag) : tag_(tag) {}

    void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
      using Point = grpc::experimental::InterceptionHookPoints;
      if (batch->QueryInterceptionHookPoint(Point::PRE_SEND_INITIAL_METADATA))
        batch->GetSendInitialMetadata()->emplace("rasputin-tag", *tag_);
      batch->Proceed();
    }

   private:
    const std::string* const tag_;
  };

  const std::string tag_;
};

// Returns no value if gRPC can resolve the address itself.
std::optional<NamedAddress> NameAndTarget(const std::string& address) {
  const std::string name(absl::StripPrefix(address, "dns:///"));
  if (const auto target = api::TargetDespiteSharedAlias(name)) return NamedAddress{name, *target};
  return SplitNamedAddress(address);
}

}  // namespace

ClientOptions WithTagHeader(ClientOptions options) {
  if (!options.tag.empty() && CheckTag(options.tag).ok())
    options.interceptors.push_back(std::make_shared<TagHeaders>(options.tag));
  return options;
}

std::string IdentityOf(const ClientInterceptors& interceptors) {
  std::string identity;
  for (const auto& factory : interceptors) {
    if (const auto* tagged = dynamic_cast<const TagHeaders*>(factory.get())) {
      absl::StrAppend(&identity, " tag=", tagged->tag());
    } else {
      absl::StrAppend(&identity, " ", absl::Hex(factory.get()));
    }
  }
  return identity;
}

std::shared_ptr<grpc::Channel> NewChannel(const std::string& address) {
  return NewChannelWith(Credentials(), address);
}

std::shared_ptr<grpc::Channel> NewChannelWith(const Credentials& credentials,
                                              const std::string& address,
                                              const ClientInterceptors& interceptors) {
  return NewGuardedChannel(credentials, address, nullptr, interceptors);
}

std::shared_ptr<grpc::Channel> NewGuardedChannel(const Credentials& credentials,
                                                 const std::string& address,
                                                 grpc_call_credentials* each_call,
                                                 const ClientInterceptors& interceptors) {
  NoteUseOfGrpc();
  const BlockedSignals blocked;  // The first channel starts the threads of gRPC.
  std::vector<std::unique_ptr<InterceptorFactory>> factories;
  for (const auto& shared : interceptors)
    factories.push_back(std::make_unique<SharedFactory>(shared));
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectMinMs);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectTimeMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectMaxMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kPingIntervalMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kStalledSendMs);
  // Newer versions of gRPC would close a connection after 30 minutes without a call.
  arguments.SetInt(GRPC_ARG_CLIENT_IDLE_TIMEOUT_MS, INT_MAX);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, kReconnectMaxMs);
  const std::optional<NamedAddress> named = NameAndTarget(address);
  // gRPC checks the node's certificate against the authority.
  if (named.has_value()) arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, named->name);
  const std::string& target = named.has_value() ? named->target : address;
  if (!credentials.uses_tls() && each_call == nullptr) {
    return grpc::experimental::CreateCustomChannelWithInterceptors(
        target, grpc::InsecureChannelCredentials(), arguments, std::move(factories));
  }
  const grpc_channel_args plain = arguments.c_channel_args();
  if (credentials.uses_tls()) {
    return grpc::CreateChannelInternal("", NewTlsChannel(target, credentials, &plain, each_call),
                                       std::move(factories));
  }
  // Only gRPC's C interface combines plaintext with credentials for calls.
  grpc_channel_credentials* insecure = grpc_insecure_credentials_create();
  grpc_channel_credentials* both =
      grpc_composite_channel_credentials_create(insecure, each_call, nullptr);
  grpc_channel* channel = grpc_channel_create(target.c_str(), both, &plain);
  grpc_channel_credentials_release(both);
  grpc_channel_credentials_release(insecure);
  return grpc::CreateChannelInternal("", channel, std::move(factories));
}

}  // namespace rasputin::client
