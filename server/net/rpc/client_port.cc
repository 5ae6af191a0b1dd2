// Implements client_port.h by giving each stream of a ServerPort the handler for its method.

#include "server/net/rpc/client_port.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "server/front/rpc_table.h"
#include "server/net/gateway/gateway_route.h"
#include "server/net/gateway/metrics_route.h"
#include "server/net/rpc/call_handlers.h"
#include "server/net/rpc/client_rates.h"
#include "server/net/rpc/relayed_call.h"
#include "server/net/rpc/scrape_handler.h"
#include "server/net/rpc/server_port.h"
#include "server/net/rpc/stream_guard.h"
#include "server/net/rpc/user_limits.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/server_connection.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/metrics/keyspace_meter.h"

namespace rasputin::server {
namespace {

// etcd reads a message that exceeds its limit by up to so much, and then says that it is too large.
constexpr size_t kEtcdOverheadBytes = 512 << 10;

bool IsServedAt(const MethodTraits& method, const Remote& remote) {
  if (remote.etcd_port == nullptr) return !method.of_etcd;
  return method.of_etcd || absl::StartsWith(method.path, "/grpc.health.");
}

// [L-18] The libraries of 0.5.0 add this suffix to a method's name when they name a cluster.
absl::string_view PathOfMethod(const RequestHeaders& headers) {
  if (headers.cluster_id == 0) return headers.path;
  return absl::StripSuffix(headers.path, "InCluster");
}

// `method` is null if there is none with that path.
absl::string_view WhyNotServed(absl::string_view path, const MethodTraits* method) {
  if (method == nullptr) {
    return absl::StartsWith(path, "/opentelemetry.") ? kOnlyMetrics : "no such method on this port";
  }
  if (!method->of_etcd) return "this port serves etcd's API; send Rasputin's calls to --cli-port";
  return "this is the port of Rasputin's own API; send etcd's calls to the port of a keyspace "
         "(--etcd-ports)";
}

class Port final : public ClientPort, public ServerPort::Service {
 public:
  Port(const PortOptions& options, const Methods& methods, CallSink* sink, size_t executors,
       const DirectServerFactory& make_direct, const std::optional<GuardOptions>& guard)
      : is_sick_(options.is_sick),
        calls_(sink),
        user_limits_(guard.has_value() ? std::make_unique<UserLimits>(guard->registry) : nullptr),
        rates_(executors),
        port_(options, /*between_nodes=*/false, executors, {}, this) {
    for (const std::string& path : methods.frequent) methods_[path].frequent = true;
    for (const auto& [path, shape] : methods.others) methods_[path].shape = shape;
    for (const std::string& path : methods.endless) methods_.at(path).endless = true;
    for (const std::string& path : methods.of_etcd) methods_.at(path).of_etcd = true;
    for (auto& [path, method] : methods_) {  // Any order will do.
      method.path = path;
      method.rpc = FindRpc(path);
      method.entries = EntryLimit(path);
      method.watched = WatchedMethod::Of(path, method.endless, options.troubles);
      CHECK(method.rpc.has_value() || !(guard.has_value() || method.of_etcd))
          << path << " has no rule";
    }
    for (size_t lane = 0; lane < executors; ++lane) {
      guards_.push_back(guard.has_value()
                            ? std::make_unique<ExecutorGuard>(*guard, user_limits_.get())
                            : nullptr);
      DirectServer* direct = direct_.emplace_back(make_direct ? make_direct() : nullptr).get();
      if (direct == nullptr) continue;
      port_.queue(lane)->SetRoundHooks([direct] { direct->BeginRound(); },
                                       [direct] { direct->EndRound(); });
    }
  }

  absl::Status Start() { return port_.Listen(); }

  std::vector<EventQueue*> queues() override {
    std::vector<EventQueue*> all;
    for (size_t lane = 0; lane < direct_.size(); ++lane) all.push_back(port_.queue(lane));
    return all;
  }
  void Serve() override { port_.Serve(); }
  absl::Status OpenKeyspace(const KeyspaceSlot& slot, int port) override {
    return port_.OpenEtcdPort(slot.keyspace, slot.name, port,
                              slot.request_bytes_max + kEtcdOverheadBytes);
  }
  void CloseKeyspace(uint64_t keyspace) override { port_.CloseEtcdPort(keyspace); }
  std::vector<ClientTally::Group> ListClients(consensus::Duration wait) override {
    return port_.ListClients(wait);
  }
  void BeginShutdown(consensus::Duration grace) override { port_.BeginShutdown(grace); }
  bool AwaitShutdown(consensus::Duration wait) override { return port_.AwaitShutdown(wait); }
  size_t CutOff() override { return calls_.CutOff(); }

  std::vector<ClientTally::Group> ListRates(size_t lane) override {
    return rates_[lane].List(Now());
  }
  std::unique_ptr<StreamHandler> Open(size_t lane, ServerStream* stream) override {
    const RequestHeaders& headers = stream->headers();
    if (headers.is_grpc) return OpenCall(lane, stream, PathOfMethod(headers), guards_[lane].get());
    if (IsScrape(*stream)) {
      ExecutorGuard* const guard = guards_[lane].get();
      return MakeScrapeHandler(stream, guard == nullptr || guard->MayScrape(*stream));
    }
    const bool of_keyspace = stream->remote().etcd_port != nullptr;
    if (!of_keyspace && methods_.contains(headers.path)) {
      stream->RefuseHeaders(headers.Check());
      return nullptr;
    }
    GatewayRoute route =
        of_keyspace ? RouteThroughGateway(headers, headers.is_get && is_sick_ && is_sick_())
                    : RouteToMetrics(headers);
    stream->Translate(std::move(route.translation));
    if (route.path.empty()) {
      stream->Finish(absl::OkStatus());
      return nullptr;
    }
    if (!route.is_probe) return OpenCall(lane, stream, route.path, guards_[lane].get());
    stream->MarkAsProbe(/*message_bytes_max=*/0);
    return OpenCall(lane, stream, route.path, /*guard=*/nullptr);
  }

 private:
  std::unique_ptr<StreamHandler> OpenCall(size_t lane, ServerStream* stream, absl::string_view path,
                                          ExecutorGuard* guard) {
    const auto method = methods_.find(path);
    if (method != methods_.end() && IsServedAt(method->second, stream->remote())) {
      const EtcdPort* etcd_port = stream->remote().etcd_port.get();
      if (method->second.of_etcd && etcd_port->meter != nullptr && !stream->is_probe()) {
        stream->CountIn(etcd_port->meter->Begin(*method->second.rpc));
      }
      return MakeCallHandler(stream, method->second,
                             {&calls_, &rates_[lane], direct_[lane].get(), guard});
    }
    stream->Finish(absl::UnimplementedError(
        WhyNotServed(path, method == methods_.end() ? nullptr : &method->second)));
    std::make_shared<RelayedCall>(&calls_, stream->queue(), "unknown", CallShape::kUnary)
        ->ReportRefusal(absl::StatusCode::kUnimplemented);
    return nullptr;
  }

  const std::function<bool()> is_sick_;
  absl::flat_hash_map<std::string, MethodTraits> methods_;
  OpenCalls calls_;
  const std::unique_ptr<UserLimits> user_limits_;       // It is null without a guard.
  std::vector<ClientRates> rates_;                      // One for each executor.
  std::vector<std::unique_ptr<DirectServer>> direct_;   // One for each executor, or null.
  std::vector<std::unique_ptr<ExecutorGuard>> guards_;  // Likewise.
  ServerPort port_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ClientPort>> ClientPort::Listen(
    const PortOptions& options, const Methods& methods, CallSink* sink, size_t executors,
    const DirectServerFactory& make_direct, const std::optional<GuardOptions>& guard) {
  auto port = std::make_unique<Port>(options, methods, sink, executors, make_direct, guard);
  const absl::Status status = port->Start();
  if (!status.ok()) return status;
  return std::unique_ptr<ClientPort>(std::move(port));
}

}  // namespace rasputin::server
