// See server_cluster.h.

#include "tests/harness/cluster/server_cluster.h"

#include <glog/logging.h>
#include <grpcpp/client_context.h>
#include <grpcpp/create_channel.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <utility>

#include "client/internal/endpoints.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "tests/harness/cluster/free_port.h"

namespace rasputin::process {
namespace {

using std::chrono::system_clock;

std::string Local(int port) { return "127.0.0.1:" + std::to_string(port); }

}  // namespace

ServerCluster::ServerCluster(ServerClusterOptions options)
    : options_(std::move(options)), processes_(options_.nodes) {
  home_ = options_.directory + "/cluster-XXXXXX";
  PCHECK(mkdtemp(home_.data()) != nullptr) << home_;
  for (int node = 0; node < options_.nodes; ++node) {
    ports_.push_back({FreePort(), FreePort(), FreePort()});
    PCHECK(mkdir(Home(node).c_str(), 0755) == 0);
  }
}

std::string ServerCluster::ClientAddress(int node) const {
  return Local(ports_.at(static_cast<size_t>(node)).client);
}

std::string ServerCluster::PeerAddress(int node) const {
  return Local(ports_.at(static_cast<size_t>(node)).peer);
}

std::vector<std::string> ServerCluster::ClientAddresses() const {
  std::vector<std::string> addresses;
  for (int node = 0; node < options_.nodes; ++node) addresses.push_back(ClientAddress(node));
  return addresses;
}

std::string ServerCluster::LogFile(int node) const { return Home(node) + "/log"; }

std::string ServerCluster::Home(int node) const { return home_ + "/" + std::to_string(node); }

void ServerCluster::Start(int node, const std::vector<std::string>& more) {
  CHECK(!Running(node)) << "node " << node << " runs";
  const Ports& ports = ports_.at(static_cast<size_t>(node));
  std::string seeds;
  const size_t count = options_.seeds == 0 ? ports_.size() : static_cast<size_t>(options_.seeds);
  for (size_t i = 0; i < count; ++i) seeds += (i == 0 ? "" : ",") + Local(ports_[i].peer);
  const std::string home = Home(node);
  std::vector<std::string> arguments = {options_.binary,
                                        "--peer-port=" + std::to_string(ports.peer),
                                        "--cli-port=" + std::to_string(ports.client),
                                        "--http-port=" + std::to_string(ports.http),
                                        "--seed-peers=" + seeds,
                                        "--storage-dir=" + home + "/data",
                                        "--logfile=" + LogFile(node),
                                        "--advertise-host=127.0.0.1"};
  if (!options_.placement) arguments.push_back("--placement=false");
  arguments.insert(arguments.end(), options_.flags.begin(), options_.flags.end());
  arguments.insert(arguments.end(), more.begin(), more.end());
  processes_.at(node).Start(std::move(arguments), home + "/output");
}

void ServerCluster::Signal(int node, int signal) { processes_.at(node).Send(signal); }

void ServerCluster::Kill(int node) {
  if (Running(node)) processes_.at(node).Kill(SIGKILL);
}

bool ServerCluster::ExitedByItself(int node) { return processes_.at(node).HasExited(); }

int ServerCluster::Stop(int node) { return processes_.at(node).Kill(SIGTERM); }

int ServerCluster::AwaitExit(int node) { return processes_.at(node).AwaitExit(); }

void ServerCluster::Init() {
  auto stub = admin::v1::ClusterService::NewStub(client::NewChannel(ClientAddress(0)));
  const auto deadline = system_clock::now() + std::chrono::seconds(30);
  grpc::Status status;
  while (system_clock::now() < deadline) {
    grpc::ClientContext context;
    context.set_deadline(deadline);
    context.set_wait_for_ready(true);
    admin::v1::InitResponse response;
    status = stub->Init(&context, admin::v1::InitRequest(), &response);
    if (status.ok()) return;
  }
  LOG(FATAL) << "the cluster did not initialise: " << status.error_message();
}

int ServerCluster::Leader(const std::string& key) const {
  for (int node = 0; node < options_.nodes; ++node) {
    if (!Running(node)) continue;
    auto stub = admin::v1::DirectoryService::NewStub(client::NewChannel(ClientAddress(node)));
    grpc::ClientContext context;
    context.set_deadline(system_clock::now() + std::chrono::seconds(2));
    admin::v1::LookupRangeRequest request;
    request.set_key(key);
    admin::v1::LookupRangeResponse response;
    if (!stub->LookupRange(&context, request, &response).ok()) continue;
    for (const auto& store : response.stores()) {
      if (store.store_id() != response.route().leader_store_id()) continue;
      for (int i = 0; i < options_.nodes; ++i) {
        if (store.client_address() == ClientAddress(i)) return i;
      }
    }
  }
  return -1;
}

}  // namespace rasputin::process
