// The commands `kubernetes start` and `stop`, a pod's init container and its preStop hook.
//
// They take the pod's name and the API server's address from the environment. client/cli/kubernetes
// has the logic, and docs/operate/kubernetes.md describes the whole.

#include <netdb.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "api/route/host_port.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/kubernetes/cluster_look.h"
#include "client/cli/kubernetes/pod_secret.h"
#include "client/cli/kubernetes/pod_start.h"
#include "client/cli/kubernetes/pod_stop.h"
#include "client/cli/kubernetes/stateful_set.h"
#include "client/cli/kubernetes/stop_lock.h"

namespace rasputin::client {
namespace {

std::string PodVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::StatusOr<kubernetes::ApiServer> ApiServerOfPod(const Context& context) {
  kubernetes::ApiServer server;
  server.host = api::WithoutBrackets(PodVariable("KUBERNETES_SERVICE_HOST"));
  server.account_dir = context.line.Text("account-dir");
  if (server.host.empty() ||
      !absl::SimpleAtoi(PodVariable("KUBERNETES_SERVICE_PORT"), &server.port)) {
    return absl::InvalidArgumentError(
        "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT do not name the API server; this "
        "command is for pods, and people use `rasputin cluster init` or `store decommission`");
  }
  return server;
}

kubernetes::AskForRecord RecordOfPod(const kubernetes::ApiServer& server, const std::string& name,
                                     const std::string& kind = "configmaps") {
  return [server, object = kind + "/" + name](const std::string& patch) {
    return kubernetes::AskForObject(server, "api/v1", object, patch);
  };
}

bool IsPeerServiceGone() {
  if (PodVariable("PEERS").empty() || PodVariable("NAMESPACE").empty()) return false;
  const std::string name =
      absl::StrCat(PodVariable("PEERS"), ".", PodVariable("NAMESPACE"), ".svc");
  addrinfo* found = nullptr;
  const int error = getaddrinfo(name.c_str(), nullptr, nullptr, &found);
  if (error == 0) freeaddrinfo(found);
  return error == EAI_NONAME;  // A name server that fails proves nothing.
}

// Whoever deletes the whole cluster also deletes the account with which its pods could learn that.
// A refusal alone proves nothing, because an API server that is in trouble refuses too.
absl::StatusOr<kubernetes::Fate> FateOfPod(const kubernetes::ApiServer& server,
                                           const kubernetes::Pod& pod) {
  absl::StatusOr<kubernetes::Fate> fate = kubernetes::AskForFate(server, pod);
  if (absl::IsPermissionDenied(fate.status()) && IsPeerServiceGone()) {
    return kubernetes::Fate::kSetStops;
  }
  return fate;
}

// Returns a sentence about the node's secret, or "" if it has none.
absl::StatusOr<std::string> PrepareSecretOfPod(const Context& context,
                                               const kubernetes::ApiServer& server) {
  const std::string tls = context.line.Text("tls");
  if (tls != "required" && tls != "optional" && tls != "off") {
    return absl::InvalidArgumentError(
        absl::StrCat("flag --tls must be required, optional or off, not '", tls, "'"));
  }
  const std::string name = context.line.Text("secret-name");
  const std::string copy_path = context.line.Text("secret-copy");
  // A copy would later pass for the proof that the other nodes speak TLS.
  if (tls == "off") unlink(copy_path.c_str());
  if (tls == "off" || name.empty()) return "";
  return kubernetes::PrepareSecret({name, RecordOfPod(server, name, "secrets"),
                                    RecordOfPod(server, context.line.Text("config-map")),
                                    context.line.Text("storage-dir"), copy_path,
                                    tls == "optional"});
}

absl::StatusOr<std::string> PreparePod(const Context& context) {
  const absl::StatusOr<kubernetes::ApiServer> server = ApiServerOfPod(context);
  if (!server.ok()) return server.status();
  const absl::StatusOr<kubernetes::Pod> pod = kubernetes::PodOfName(PodVariable("POD_NAME"));
  if (!pod.ok()) return pod.status();
  const kubernetes::AskForRecord ask = RecordOfPod(*server, context.line.Text("config-map"));
  // The lock soon ends by itself, so a failure only delays the next pod.
  kubernetes::StopLock(PodVariable("POD_NAME"), ask).Release().IgnoreError();
  // The secret comes first, because a founder without one means that the cluster is open.
  const absl::StatusOr<std::string> secret = PrepareSecretOfPod(context, *server);
  if (!secret.ok()) return secret.status();
  const absl::StatusOr<std::string> start =
      kubernetes::PrepareStart(pod->ordinal, context.line.Text("storage-dir"), ask);
  if (!start.ok()) return start.status();
  const absl::StatusOr<std::string> claim = kubernetes::ClaimBackupVolume(*server, *pod);
  // A node must start without it, also while the API server is away.
  if (!claim.ok()) {
    context.Note(
        absl::StrCat("the backups may have no volume: ", claim.status().message(),
                     "; if `kubectl get pvc` shows none, remove the cause and run "
                     "`rasputin kubernetes start` in a pod, or create the claim yourself"));
  }
  std::string text = *start;
  for (const std::string& more : {*secret, claim.value_or("")})
    absl::StrAppend(&text, more.empty() ? "" : " ", more);
  return text;
}

int ExitCodeOfPod(const absl::Status& error) {
  if (absl::IsInvalidArgument(error)) return kWrongUsage;
  return absl::IsUnavailable(error) ? kNotReached : kRefused;
}

absl::Status HoldPod(const Context& context, kubernetes::StopPorts ports) {
  const absl::StatusOr<kubernetes::ApiServer> server = ApiServerOfPod(context);
  if (!server.ok()) return server.status();
  absl::StatusOr<kubernetes::Pod> pod = kubernetes::PodOfName(PodVariable("POD_NAME"));
  if (!pod.ok()) return pod.status();
  const absl::StatusOr<uint64_t> seeds = context.line.Number("seeds", 1, 1000);
  if (!seeds.ok()) return seeds.status();
  pod->seeds = static_cast<int64_t>(*seeds);
  kubernetes::ClusterLook cluster(context.options, context.line.Text("storage-dir"));
  kubernetes::StopLock lock(PodVariable("POD_NAME"), RecordOfPod(*server, PodVariable("FOUNDER")));
  ports.ask_for_fate = [&] { return FateOfPod(*server, *pod); };
  ports.find_stopping_pod = [&] { return lock.FindOtherHolder(absl::Now()); };
  ports.take_stop_lock = [&] { return lock.Take(absl::Now()); };
  ports.mark_leaving = [&] { return kubernetes::MarkLeaving(context.line.Text("storage-dir")); };
  ports.look = [&] { return cluster.Look(); };
  ports.now = std::chrono::steady_clock::now;
  ports.pause = [] { std::this_thread::sleep_for(std::chrono::seconds(1)); };
  return kubernetes::AwaitStop(ports, context.options.deadline);
}

}  // namespace

int KubernetesStart(const Context& context) {
  const absl::StatusOr<std::string> sentence = PreparePod(context);
  if (!sentence.ok()) {
    context.Note(std::string(sentence.status().message()));
    return ExitCodeOfPod(sentence.status());
  }
  context.Write({{"message", *sentence}}, *sentence + "\n");
  return kDone;
}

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
                         ". If you scaled the StatefulSet down, scale up again, fix the cause, and "
                         "then scale down."),
            "pod-stop-failed");
  return ExitCodeOfPod(status);
}

}  // namespace rasputin::client
