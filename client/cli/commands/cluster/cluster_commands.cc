// The commands `cluster init`, `status` and `upgrade`.
//
// cluster_report.h words their warnings.

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <future>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/admin.h"
#include "client/cancellation.h"
#include "client/cli/commands/cluster/cluster_report.h"
#include "client/cli/commands/cluster/store_table.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/monitoring/endpoint_clusters.h"
#include "client/cli/commands/monitoring/problem_text.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/records.h"
#include "client/cli/output/output.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

// The list of problems must not hold up the status for long.
constexpr std::chrono::milliseconds kProblemsTimeMax = std::chrono::seconds(5);
// A node that waits for its seeds tries to join once a second.
constexpr std::chrono::milliseconds kJoinPollInterval(200);

// Only the node knows what it waits for, and whether `cluster init` would help.
void NoteMissingCluster(const Context& context) {
  ClientOptions options = context.options;
  options.deadline = std::min(options.deadline, kProblemsTimeMax);
  const absl::Status error = Admin(options).ListStores().status();
  context.Note(ReasonOf(error) == v1::ERROR_REASON_NOT_INITIALIZED
                   ? ExplainError(error, /*mutation=*/false)
                   : "the node belongs to no cluster yet; run: rasputin cluster init");
}

int FinishUpgrade(const Context& context) {
  context.status_line->SetActivity("finishing the upgrade");
  const auto response = Admin(context.options).FinishUpgrade();
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["cluster_version"] = response->cluster_version();
  json["previous_version"] = response->previous_version();
  const bool raised = response->cluster_version() > response->previous_version();
  context.Write(json,
                absl::StrCat("the cluster has version ", response->cluster_version(),
                             raised ? " now; older programs cannot run in it\n" : " already\n"));
  return kDone;
}

int HoldUpgrade(const Context& context, bool release) {
  const auto response = Admin(context.options).HoldUpgrade(release);
  if (!response.ok()) return context.Fail(response.status(), true);
  const auto& saved = response->saved_store_ids();
  const auto& failures = response->failures();
  Json json;
  json["cluster_version"] = response->upgrade().cluster_version();
  json["released"] = release;
  json["saved_store_ids"] = std::vector<uint64_t>(saved.begin(), saved.end());
  json["failures"] = std::vector<std::string>(failures.begin(), failures.end());
  context.Write(json, saved.empty() ? "" : PauseResultText(*response, release));
  for (const std::string& failure : failures) context.Note("warning: " + Printable(failure));
  // One store is enough for a pause, so one that has missed the release may keep it.
  if (!saved.empty()) return release && !failures.empty() ? kNo : kDone;
  context.Note(absl::StrCat("no store has saved the ", release ? "release" : "pause",
                            "; see to the stores, and repeat the command"));
  return kRefused;
}

int ShowUpgrade(const Context& context) {
  const auto response = Admin(context.options).GetStatus();
  if (!response.ok()) return context.Fail(response.status(), false);
  if (!response->initialized()) {
    NoteMissingCluster(context);
    return kNo;
  }
  if (!response->meta_available()) {
    context.Note("the meta range does not answer; see `rasputin cluster status`");
    return kNotReached;
  }
  if (!response->has_upgrade()) {
    return context.Fail(
        UnmetConditionError(absl::StrCat("the node names no cluster version; ", kUpgradeAdvice)),
        false);
  }
  const uint32_t version = response->upgrade().cluster_version();
  std::vector<std::string> sentences = UpgradeWarnings(*response);
  const bool finished = sentences.empty();
  const std::vector<uint64_t> held = PausedStores(*response);
  if (finished && !held.empty()) sentences.push_back(UpgradePauseText(held));
  Json json = UpgradeJson(*response);
  const Printout stores = ListOf(response->stores(), [&](const admin::v1::StoreStatus& one) {
    return StoreColumns(one.store())
        .Keep({"STORE", "CLIENTS"})
        .Add("KNOWS", "known_version", one.reachable() ? Json(one.version().known()) : Json())
        .Field("held_at", one.reachable() ? Json(one.version().held_at()) : Json())
        .Cell("VERSION", ProgramText(one, response->stores()));
  });
  json["stores"] = stores.json;
  std::string text = absl::StrCat("cluster version ", version,
                                  finished ? "; no upgrade is under way\n" : "\n", stores.text);
  for (const std::string& sentence : sentences) absl::StrAppend(&text, sentence, "\n");
  context.Write(json, text);
  return kDone;
}

// Both calls wait for silent stores, so this one runs beside GetStatus.
std::future<absl::StatusOr<admin::v1::ListProblemsResponse>> BeginListingProblems(
    ClientOptions options, const Cancellation* cancellation) {
  options.on_wait = nullptr;
  options.deadline = std::min(options.deadline, kProblemsTimeMax);
  return std::async(std::launch::async, [options, cancellation] {
    pthread_setname_np(pthread_self(), "list-problems");
    return Admin(options).With({{}, cancellation}).ListProblems();
  });
}

void WriteStatus(const Context& context, const admin::v1::GetStatusResponse& status,
                 const absl::StatusOr<admin::v1::ListProblemsResponse>& problems) {
  const std::vector<std::string> warnings = ClusterWarnings(status, Context::NowMs() / 1000);
  Json json;
  json["initialized"] = true;
  json["cluster_id"] = absl::StrCat(status.cluster_id());
  json["answered_by_store_id"] = status.store_id();
  json["meta_available"] = status.meta_available();
  // Without the meta range nobody knows.
  json["ranges"] = status.meta_available() ? Json(status.ranges()) : Json();
  json["collections"] = status.meta_available() ? Json(status.collections()) : Json();
  json["stores"] = StoreListOf(status.stores(), status.meta_available()).json;
  for (int i = 0; i < status.stores_size(); ++i) {
    json["stores"][static_cast<size_t>(i)]["security"] = SecurityJson(status.stores(i));
  }
  json["upgrade"] = UpgradeJson(status);
  json["warnings"] = warnings;
  json["problem_count"] = problems.ok() ? Json(problems->problems_size()) : Json();
  const std::string head =
      status.meta_available()
          ? absl::StrCat(Counted(status.ranges(), "range"), ", ",
                         Counted(status.collections(), "collection"))
          : "the meta range does not answer; a majority of its stores must be up";
  context.Write(json, absl::StrCat("cluster ", status.cluster_id(), ": ", head, "\n",
                                   ClusterStatusTable(status.stores())));
  if (context.json) return;
  // Scripts read the table to its last line, so the rest goes to the error stream.
  for (const std::string& warning : warnings) context.Note("warning: " + warning);
  if (problems.ok() && problems->problems_size() != 0) {
    context.Note(absl::StrCat("the cluster has ", ProblemCountText(*problems),
                              "; `rasputin doctor` says what to do"));
  } else if (!problems.ok()) {
    context.Note("it is not known whether the cluster has problems; run `rasputin doctor`");
  }
}

// Nodes of different clusters look alike until these exist. So only the result shows whether all
// endpoints belong together. Returns the exit code.
int AwaitAllEndpoints(const Context& context, uint64_t cluster_id) {
  const ClientOptions& options = context.options;
  const WaitOptions wait{
      nullptr, std::min(options.ends_at, std::chrono::steady_clock::now() + options.deadline)};
  EndpointClusters found = AskEndpointsForClusters(options);
  while (!found.uninitialized.empty() && found.mixed.ok() && wait.Pause(kJoinPollInterval)) {
    context.status_line->SetActivity("waiting for the other endpoints to join");
    found = AskEndpointsForClusters(options);
  }
  std::vector<std::string> outside = found.uninitialized;
  for (const auto& refusal : found.refusals) outside.push_back(refusal.text());
  if (!found.mixed.ok()) outside.emplace_back(found.mixed.message());
  for (const std::string& sentence : outside) context.Note(Printable(sentence));
  if (!outside.empty()) {
    context.Note(absl::StrCat("not all endpoints are in cluster ", cluster_id,
                              "; give their nodes its secret and --seed-peers, or leave them out "
                              "of --endpoints"));
    return kNo;
  }
  if (!found.silent.empty()) {
    context.Note(absl::StrCat("warning: there is no answer from ",
                              absl::StrJoin(found.silent, ", "),
                              "; `rasputin doctor` compares the endpoints once they all run"));
  }
  return kDone;
}

}  // namespace

int ClusterInit(const Context& context) {
  const EndpointClusters before = AskEndpointsForClusters(context.options);
  if (!before.mixed.ok()) return context.Fail(before.mixed, false);
  // If an endpoint has a cluster, no other one may found a second.
  ClientOptions options = context.options;
  if (options.cluster_id == 0) options.cluster_id = before.cluster_id;
  const auto response = Admin(options).Init();
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["cluster_id"] = absl::StrCat(response->cluster_id());
  json["already_initialized"] = response->already_initialized();
  context.Write(
      json, absl::StrCat("cluster ", response->cluster_id(),
                         response->already_initialized() ? " existed already\n" : " created\n"));
  return AwaitAllEndpoints(context, response->cluster_id());
}

int ClusterStatus(const Context& context) {
  Cancellation cancellation;
  auto problems = BeginListingProblems(context.options, &cancellation);
  const auto status = Admin(context.options).GetStatus();
  if (status.ok() && status->initialized()) {
    WriteStatus(context, *status, problems.get());
    return kDone;
  }
  cancellation.Cancel();
  if (status.ok()) {
    context.Write({{"initialized", false}}, "");
    NoteMissingCluster(context);
    return kNo;
  }
  const int code = context.Fail(status.status(), false);
  if (code == kNotReached) context.Note("`rasputin doctor` checks each endpoint");
  return code;
}

int ClusterUpgrade(const Context& context) {
  const bool hold = context.line.Has("hold");
  const bool release = context.line.Has("release");
  const bool finish = context.line.Has("finish");
  if ((hold && release) || (finish && (hold || release))) {
    return context.FailUsage(
        absl::InvalidArgumentError("give only one of --hold, --release and --finish"));
  }
  if (finish) return FinishUpgrade(context);
  return hold || release ? HoldUpgrade(context, release) : ShowUpgrade(context);
}

}  // namespace rasputin::client
