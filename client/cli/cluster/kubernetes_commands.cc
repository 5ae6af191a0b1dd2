// See kubernetes_commands.h.

#include "client/cli/cluster/kubernetes_commands.h"

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cli/context/exit_code.h"
#include "client/kubernetes/cluster_look.h"
#include "client/kubernetes/pod_stop.h"
#include "client/kubernetes/stateful_set.h"
#include "client/route/host_port.h"

namespace rasputin::client {
namespace {

std::string PodVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::Status HoldPod(const Context& context, kubernetes::StopPorts ports) {
  kubernetes::ApiServer server;
  server.host = WithoutBrackets(PodVariable("KUBERNETES_SERVICE_HOST"));
  server.account_dir = context.line.Text("account-dir");
  if (server.host.empty() ||
      !absl::SimpleAtoi(PodVariable("KUBERNETES_SERVICE_PORT"), &server.port)) {
    return absl::InvalidArgumentError(
        "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT do not name the API server; this "
        "command is for the preStop hook of a pod, and `rasputin store decommission` for people");
  }
  absl::StatusOr<kubernetes::Pod> pod = kubernetes::PodOfName(PodVariable("POD_NAME"));
  if (!pod.ok()) return pod.status();
  const absl::StatusOr<uint64_t> seeds = context.line.Number("seeds", 1, 1000);
  if (!seeds.ok()) return seeds.status();
  pod->seeds = static_cast<int64_t>(*seeds);
  kubernetes::ClusterLook cluster(context.options);
  ports.ask_for_fate = [&] { return kubernetes::AskForFate(server, *pod); };
  ports.mark_leaving = [&] { return kubernetes::MarkLeaving(context.line.Text("storage-dir")); };
  ports.look = [&] { return cluster.Look(); };
  ports.now = std::chrono::steady_clock::now;
  ports.pause = [] { std::this_thread::sleep_for(std::chrono::seconds(1)); };
  return kubernetes::AwaitStop(ports, context.options.deadline);
}

}  // namespace

int KubernetesStop(const Context& context) {
  // A log that cannot be written must not keep the store from leaving.
  std::ofstream log;
  if (context.line.Has("logfile")) log.open(context.line.Text("logfile"), std::ios::app);
  if (!log.good()) context.Note("--logfile cannot be opened, so messages appear only here");
  Json result;
  kubernetes::StopPorts ports;
  ports.say = [&](const std::string& sentence, const std::string& event) {
    const std::string line = absl::StrCat(sentence, " event=", event);
    result = {{"message", sentence}, {"event", event}};
    context.Note(line);
    log << (context.json ? result.dump(-1, ' ', false, Json::error_handler_t::replace)
                         : "rasputin: " + line) +
               "\n"
        << std::flush;
  };
  const absl::Status status = HoldPod(context, ports);
  if (status.ok()) {
    context.Write(result, "");
    return kDone;
  }
  // Kubernetes shows the output of a hook that fails in the event FailedPreStopHook.
  ports.say(absl::StrCat("This pod stops without removing its store: ", status.message(),
                         ". If it was scaled away, scale up again, and down once that is mended."),
            "pod-stop-failed");
  if (absl::IsInvalidArgument(status)) return kWrongUsage;
  return absl::IsUnavailable(status) ? kNotReached : kRefused;
}

}  // namespace rasputin::client
