// See the header.

#include "tests/system/connections/flood.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <grpcpp/client_context.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <netinet/in.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "tests/harness/cluster/server_cluster.h"

extern char** environ;

namespace rasputin::connections {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kCallTime = std::chrono::seconds(10);
constexpr auto kWorkerPause = std::chrono::milliseconds(5);
constexpr auto kNewcomerPause = std::chrono::milliseconds(200);
constexpr auto kAfterwards = std::chrono::seconds(3);

double SecondsSince(Clock::time_point began) {
  return std::chrono::duration<double>(Clock::now() - began).count();
}

// Starts the servers under a soft limit that they inherit.
void StartUnder(uint64_t descriptors, process::ServerCluster* cluster) {
  rlimit before{};
  PCHECK(getrlimit(RLIMIT_NOFILE, &before) == 0);
  rlimit low = before;
  low.rlim_cur = std::min<rlim_t>(descriptors, before.rlim_max);
  PCHECK(setrlimit(RLIMIT_NOFILE, &low) == 0);
  for (int node = 0; node < cluster->nodes(); ++node) cluster->Start(node);
  PCHECK(setrlimit(RLIMIT_NOFILE, &before) == 0);
}

// A connection that no other client shares.
std::unique_ptr<kv::v1::KvService::Stub> NewClient(const std::string& address) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return kv::v1::KvService::NewStub(
      grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
}

grpc::Status Set(kv::v1::KvService::Stub* stub, const std::string& key, bool waits = false) {
  grpc::ClientContext context;
  context.set_wait_for_ready(waits);
  context.set_deadline(std::chrono::system_clock::now() + kCallTime);
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value("value");
  kv::v1::SetResponse response;
  return stub->Set(&context, request, &response);
}

// A program that holds idle connections until it is told to end.
class IdleClients {
 public:
  IdleClients(const std::string& program, int port, int count, const std::string& source) {
    int in[2];
    int out[2];
    PCHECK(pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, in[0], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
    std::vector<std::string> arguments = {program, absl::StrCat(port), absl::StrCat(count), source};
    std::vector<char*> argv;
    for (std::string& argument : arguments) argv.push_back(argument.data());
    argv.push_back(nullptr);
    CHECK_EQ(posix_spawn(&pid_, program.c_str(), &actions, nullptr, argv.data(), environ), 0);
    posix_spawn_file_actions_destroy(&actions);
    close(in[0]);
    close(out[1]);
    to_ = in[1];
    from_ = fdopen(out[0], "r");
  }
  // Waits until they are open; returns how many are.
  int AwaitOpen() { return ReadNumber("open %d"); }
  void End() { close(to_); }
  // Waits for the end; returns how many the server had ended by itself.
  int AwaitEnd() {
    const int ended = ReadNumber("ended %d");
    fclose(from_);
    waitpid(pid_, nullptr, 0);
    return ended;
  }

 private:
  int ReadNumber(const char* format) {
    char line[64] = {};
    int number = 0;
    CHECK(fgets(line, sizeof(line), from_) != nullptr) << "idle_clients has died";
    CHECK_EQ(sscanf(line, format, &number), 1) << line;
    return number;
  }

  pid_t pid_ = 0;
  int to_ = -1;
  FILE* from_ = nullptr;
};

// Clients with a connection of their own each, which call until they are joined.
class Workers {
 public:
  Workers(const std::vector<std::string>& addresses, int count) {
    for (int worker = 0; worker < count; ++worker) {
      const std::string& address = addresses[static_cast<size_t>(worker) % addresses.size()];
      threads_.emplace_back([this, worker, address] { Run(worker, address); });
    }
    while (calls_ < count) std::this_thread::sleep_for(kWorkerPause);
  }
  void Join(FloodReport* report) {
    stopping_ = true;
    for (std::thread& thread : threads_) thread.join();
    report->calls = calls_;
    report->calls_lost = lost_;
    report->first_loss = first_loss_;
    report->slowest_call_seconds = slowest_;
  }

 private:
  void Run(int worker, const std::string& address) {
    const auto client = NewClient(address);
    while (!stopping_) {
      const auto began = Clock::now();
      const grpc::Status status = Set(client.get(), absl::StrCat("worker-", worker));
      ++calls_;
      {
        const std::lock_guard<std::mutex> lock(mutex_);
        slowest_ = std::max(slowest_, SecondsSince(began));
        if (!status.ok() && lost_++ == 0) first_loss_ = status.error_message();
      }
      std::this_thread::sleep_for(kWorkerPause);
    }
  }

  std::atomic<bool> stopping_{false};
  std::atomic<int> calls_{0};
  std::mutex mutex_;  // Guards the next three.
  int lost_ = 0;
  std::string first_loss_;
  double slowest_ = 0;
  std::vector<std::thread> threads_;
};

// One client after another until `go_on` says no. Returns when the first was served, in seconds.
template <typename GoOn>
double Come(const std::string& address, GoOn go_on, Newcomers* newcomers) {
  const auto all_began = Clock::now();
  double first = -1;
  do {
    const auto began = Clock::now();
    const auto client = NewClient(address);
    // Its connection may be ended for the next one before the server has read its first call.
    // The channel then pauses before it connects again.
    const bool served =
        Set(client.get(), "newcomer").ok() || Set(client.get(), "newcomer", /*waits=*/true).ok();
    ++(served ? newcomers->served : newcomers->refused);
    newcomers->slowest_seconds = std::max(newcomers->slowest_seconds, SecondsSince(began));
    if (served && first < 0) first = SecondsSince(all_began);
    std::this_thread::sleep_for(kNewcomerPause);
  } while (go_on());
  return first;
}

std::string AskReady(int port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const timeval patience{3, 0};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const std::string request = "GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n";
  std::string answer;
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0 &&
      send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    char buffer[1024];
    for (ssize_t n; (n = recv(fd, buffer, sizeof(buffer), 0)) > 0;) answer.append(buffer, n);
  }
  close(fd);
  const size_t body = answer.find("\r\n\r\n");
  if (body == std::string::npos) return "no answer";
  std::string text = absl::StrCat(answer.substr(9, 3), " ", answer.substr(body + 4));
  while (!text.empty() && text.back() == '\n') text.pop_back();
  return text;
}

}  // namespace

bool FloodReport::Well() const {
  return servers_ended == 0 && calls_lost == 0 && after.refused == 0 && served_again_seconds >= 0 &&
         served_again_seconds < 1 && after.slowest_seconds < 1 && ready_after.rfind("200", 0) == 0;
}

FloodReport RunFlood(const FloodOptions& options) {
  FloodReport report;
  process::ServerClusterOptions servers;
  servers.binary = options.rasputind;
  servers.directory = options.directory;
  servers.flags = options.flags;
  servers.nodes = options.nodes;
  process::ServerCluster cluster(servers);
  StartUnder(options.descriptors_soft, &cluster);
  cluster.Init();
  Workers workers(cluster.ClientAddresses(), options.workers);

  const auto began = Clock::now();
  std::vector<std::unique_ptr<IdleClients>> idle;
  for (int i = 0; i < options.processes; ++i) {
    idle.push_back(std::make_unique<IdleClients>(options.idle_clients, cluster.ClientPort(0),
                                                 options.connections / options.processes,
                                                 absl::StrCat("127.0.1.", i + 1)));
  }
  std::atomic<bool> flooded{true};
  std::thread newcomers([&] {
    Come(
        cluster.ClientAddress(0), [&] { return flooded.load(); }, &report.during);
  });
  for (const auto& clients : idle) report.opened += clients->AwaitOpen();
  report.open_seconds = SecondsSince(began);
  std::this_thread::sleep_for(std::chrono::seconds(options.hold_seconds));
  report.ready_during = AskReady(cluster.HttpPort(0));
  flooded = false;
  newcomers.join();
  for (const auto& clients : idle) clients->End();
  for (const auto& clients : idle) report.ended += clients->AwaitEnd();

  const auto over = Clock::now();
  report.served_again_seconds = Come(
      cluster.ClientAddress(0), [&] { return Clock::now() - over < kAfterwards; }, &report.after);
  report.ready_after = AskReady(cluster.HttpPort(0));
  workers.Join(&report);
  for (int node = 0; node < cluster.nodes(); ++node) {
    report.servers_ended += cluster.ExitedByItself(node) ? 1 : 0;
  }
  return report;
}

std::string ToString(const FloodReport& report) {
  const auto describe = [](const Newcomers& newcomers) {
    return absl::StrFormat("%d served, %d refused, slowest %.3f s", newcomers.served,
                           newcomers.refused, newcomers.slowest_seconds);
  };
  return absl::StrFormat(
      "idle connections: %d opened in %.1f s, %d of them ended by the server\n"
      "workers: %d calls, %d lost%s, slowest %.3f s\n"
      "new clients meanwhile: %s; /readyz: %s\n"
      "new clients afterwards: %s, the first after %.3f s; /readyz: %s\n"
      "servers that ended: %d\n%s\n",
      report.opened, report.open_seconds, report.ended, report.calls, report.calls_lost,
      report.first_loss.empty() ? "" : absl::StrCat(" (", report.first_loss, ")"),
      report.slowest_call_seconds, describe(report.during), report.ready_during,
      describe(report.after), report.served_again_seconds, report.ready_after, report.servers_ended,
      report.Well() ? "as required" : "NOT as required");
}

}  // namespace rasputin::connections
