// See bench.h.

#include "client/cli/bench/bench.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/cli/bench/clusters.h"
#include "client/cli/bench/grpc_link.h"
#include "client/cli/bench/http2_link.h"
#include "client/cli/bench/load.h"
#include "client/cli/bench/protocol.h"
#include "client/cli/bench/tcp_socket.h"

namespace rasputin::client {
namespace {

using Line = std::function<void(const std::string&)>;

// These limit what is under way while the keys are loaded.
constexpr size_t kLoadCalls = 256;
constexpr size_t kLoadPipelined = 1600;
constexpr size_t kLoadBytes = 16 << 20;

bool IsStopped(const BenchOptions& options) {
  return options.stop != nullptr && options.stop->load() != 0;
}

struct System {
  std::string name;
  Credentials credentials;
  std::unique_ptr<ClusterControl> cluster;
  std::unique_ptr<Protocol> protocol;
  std::unique_ptr<Load> load;
  std::vector<ServerProcess> processes;
};

// Adds a node with the processes that it supervises. Each process counts once.
void AddNodeProcesses(const ServerProcess& node, std::vector<ServerProcess>* processes) {
  const auto add = [processes](const std::string& name, int pid) {
    const auto is_it = [pid](const ServerProcess& known) { return known.pid == pid; };
    if (std::none_of(processes->begin(), processes->end(), is_it))
      processes->push_back({name, pid});
  };
  add(node.name, node.pid);
  for (const ServerProcess& child : ListSupervised(node.pid)) {
    add(absl::StrCat(node.name, "/", child.name), child.pid);
  }
}

std::vector<ServerProcess> ProcessesOf(const BenchOptions& options, const System& system) {
  std::vector<ServerProcess> processes;
  const bool is_etcd = system.name == "etcd";
  for (const ServerProcess& process : options.processes) {
    if (absl::StartsWith(process.name, "etcd") == is_etcd) AddNodeProcesses(process, &processes);
  }
  if (!options.processes.empty()) return processes;
  for (const std::string& address : system.load->addresses()) {
    const std::optional<int> pid = FindListener(address);
    if (pid.has_value()) AddNodeProcesses({address, MainProcessOf(*pid)}, &processes);
  }
  return processes;
}

std::vector<double> CpuOf(const std::vector<ServerProcess>& processes) {
  std::vector<double> seconds;
  for (const ServerProcess& process : processes) {
    seconds.push_back(ProcessCpuSeconds(process.pid).value_or(0));
  }
  return seconds;
}

// CPU of everybody at one moment.
struct CpuSample {
  double machine = 0;
  double own = 0;
  std::vector<double> servers;
  std::map<std::string, double> threads;
};

CpuSample TakeSample(const System& system) {
  CpuSample sample = {MachineBusySeconds(), OwnCpuSeconds(), CpuOf(system.processes), {}};
  for (const ServerProcess& process : system.processes) {
    for (const auto& [name, time] : ThreadCpuSeconds(process.pid)) sample.threads[name] += time;
  }
  return sample;
}

void SetCpu(const System& system, const CpuSample& from, const CpuSample& to,
            Measurement* measurement) {
  measurement->client_cpu_seconds = to.own - from.own;
  double others = to.machine - from.machine - measurement->client_cpu_seconds;
  for (size_t i = 0; i < system.processes.size(); ++i) {
    const double seconds = std::max(0.0, to.servers[i] - from.servers[i]);
    measurement->server_cpu_seconds.emplace_back(system.processes[i].name, seconds);
    others -= seconds;
  }
  for (const auto& [name, seconds] : to.threads) {
    const auto before = from.threads.find(name);
    measurement->thread_cpu_seconds[name] =
        std::max(0.0, seconds - (before == from.threads.end() ? 0 : before->second));
  }
  const double available =
      measurement->loop.seconds * static_cast<double>(std::max(sysconf(_SC_NPROCESSORS_ONLN), 1L));
  measurement->others_share = std::clamp(others / available, 0.0, 1.0);
}

double SecondsSince(std::chrono::steady_clock::time_point begin) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
}

// Returns a text such as ", 4100/s, 45%". `share` goes from 0 to 1.
std::string PaceText(uint64_t operations, double seconds, double share) {
  return absl::StrFormat(", %.0f/s, %d%%", static_cast<double>(operations) / seconds,
                         static_cast<int>(100 * std::min(share, 1.0)));
}

absl::StatusOr<Measurement> Measure(const BenchOptions& options, System* system,
                                    const BenchRow& row, const std::string& label,
                                    const Line& live) {
  LoopOptions loop;
  loop.mix = row.operation;
  loop.outstanding = row.outstanding;
  loop.operations_per_second = options.operations_per_second;
  loop.splits = options.splits;
  loop.subscribers = options.subscribers;
  loop.warmup = options.warmup;
  loop.duration = options.duration;
  loop.stop = options.stop;
  CpuSample from;
  CpuSample to;
  LoopEvents events;
  events.counting_begins = [&] { from = TakeSample(*system); };
  events.counting_ends = [&] { to = TakeSample(*system); };
  const auto begin = std::chrono::steady_clock::now();
  const std::chrono::duration<double> length = options.warmup + options.duration;
  events.progress = [&](uint64_t operations) {
    if (!live) return;
    const double seconds = SecondsSince(begin);
    live(absl::StrCat(label, ": ", operations, " done",
                      PaceText(operations, seconds, seconds / length.count())));
  };
  absl::StatusOr<LoopResult> result = system->load->Run(loop, events);
  if (!result.ok()) return result.status();
  Measurement measurement;
  measurement.loop = *std::move(result);
  SetCpu(*system, from, to, &measurement);
  return measurement;
}

// Writes every key once, so that gets find something and cas knows what to expect.
absl::Status FillKeys(const BenchOptions& options, System* system, const Line& live) {
  LoopOptions loop;
  const uint64_t keys = options.workload.keys;
  loop.outstanding = static_cast<uint32_t>(
      std::clamp<size_t>(kLoadBytes / (options.workload.value_bytes + 1), 1,
                         options.load.pipeline ? kLoadPipelined : kLoadCalls));
  loop.every_key_once = true;
  loop.stop = options.stop;
  LoopEvents events;
  const auto begin = std::chrono::steady_clock::now();
  events.progress = [&](uint64_t operations) {
    if (!live) return;
    const double share = static_cast<double>(operations) / static_cast<double>(keys);
    live(absl::StrCat("loading ", system->name, ": ", operations, " of ", keys, " keys",
                      PaceText(operations, SecondsSince(begin), share)));
  };
  const absl::StatusOr<LoopResult> result = system->load->Run(loop, events);
  if (!result.ok() || result->operations == keys || IsStopped(options)) return result.status();
  return absl::UnavailableError(absl::StrCat("loading ", system->name, " failed for ",
                                             keys - result->operations, " of ", keys,
                                             " keys: ", result->first_error));
}

absl::StatusOr<std::vector<System>> Prepare(const BenchOptions& options, const Line& live) {
  AllowManySockets();
  std::vector<System> systems;
  if (!options.rasputin.empty()) {
    systems.emplace_back();
    systems.back().name = "rasputin";
    systems.back().protocol = RasputinProtocol(options.workload);
    systems.back().cluster =
        RasputinCluster(options.workload, options.rasputin, options.rasputin_credentials);
    systems.back().credentials = options.rasputin_credentials;
  }
  if (!options.etcd.empty()) {
    systems.emplace_back();
    systems.back().name = "etcd";
    systems.back().protocol = EtcdProtocol(options.workload);
    systems.back().cluster = EtcdCluster(options.workload, options.etcd, options.etcd_credentials);
    systems.back().credentials = options.etcd_credentials;
  }
  for (System& system : systems) {
    const auto new_link = options.lean_client ? NewHttp2Link : NewGrpcLink;
    system.load = std::make_unique<Load>(
        options.load, options.workload, system.cluster.get(), system.protocol.get(),
        [new_link, credentials = system.credentials, tag = options.workload.tag] {
          std::unique_ptr<Link> link = new_link(credentials);
          link->SetTag(tag);
          return link;
        });
    if (live && options.ranges > 1) live(absl::StrCat("making ", options.ranges, " ranges"));
    absl::Status status =
        SplitEvenly(system.cluster.get(), options.workload.keys, options.ranges, options.stop);
    if (status.ok()) status = system.load->Resolve();
    if (status.ok()) status = CheckHandshakes(system.load->addresses(), system.credentials);
    if (status.ok() && !options.skip_load) status = FillKeys(options, &system, live);
    if (status.ok() && IsStopped(options)) status = absl::CancelledError("interrupted");
    if (!status.ok()) return status;
    system.processes = ProcessesOf(options, system);
  }
  return systems;
}

}  // namespace

absl::StatusOr<std::vector<BenchRow>> RunBench(const BenchOptions& options, const Line& live,
                                               const Line& done) {
  absl::StatusOr<std::vector<System>> systems = Prepare(options, live);
  if (!systems.ok()) return systems.status();
  for (const System& system : *systems) {
    if (!done || system.load->passed_over().empty()) continue;
    done(absl::StrCat(
        "note: calls for the leader at ", system.load->passed_over(),
        " go to an endpoint, because no node of this cluster has identified itself there"));
  }
  std::vector<BenchRow> rows;
  for (const Mix& operation : options.operations) {
    for (const uint32_t outstanding : options.outstanding) {
      for (const System& system : *systems) {
        rows.push_back({system.name, operation, outstanding, {}});
      }
    }
  }
  const size_t loops = rows.size() * options.rounds;
  size_t finished = 0;
  for (uint32_t round = 1; round <= options.rounds; ++round) {
    for (size_t i = 0; i < rows.size(); ++i) {
      BenchRow& row = rows[i];
      const std::string label =
          absl::StrFormat("[%d/%d] %s %s, %d outstanding, round %d", ++finished, loops, row.system,
                          row.operation.name, row.outstanding, round);
      auto measured = Measure(options, &(*systems)[i % systems->size()], row, label, live);
      if (!measured.ok()) return measured.status();
      row.rounds.push_back(*std::move(measured));
      if (IsStopped(options)) return absl::CancelledError("interrupted");
      const LoopResult& loop = row.rounds.back().loop;
      if (done) {
        done(absl::StrFormat(
            "%s: %.0f/s, p50 %.2f ms, %d errors%s", label,
            static_cast<double>(loop.operations) / loop.seconds,
            static_cast<double>(loop.latency.Percentile(0.5)) / 1e6, loop.errors,
            loop.first_error.empty() ? "" : absl::StrCat(" (", loop.first_error, ")")));
      }
    }
  }
  return rows;
}

}  // namespace rasputin::client
