// The command `doctor`, which lists what needs an operator.
//
// A node finds the problems of the cluster. The command adds those of endpoints and restores.

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/monitoring/endpoint_check.h"
#include "client/cli/commands/monitoring/endpoint_clusters.h"
#include "client/cli/commands/monitoring/endpoint_race.h"
#include "client/cli/commands/monitoring/lost_keys.h"
#include "client/cli/commands/monitoring/problem_text.h"
#include "client/cli/commands/monitoring/unfinished_restores.h"
#include "client/cli/context/copied_flags.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/output/output.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using admin::v1::ListProblemsResponse;
using ProblemAnswers = std::vector<absl::StatusOr<ListProblemsResponse>>;

// Without --timeout, an endpoint that gives no connection is examined after this time.
constexpr std::chrono::milliseconds kDoctorConnectTime = std::chrono::seconds(3);

std::string ComparisonsText(const admin::v1::ComparisonSummary& summary) {
  const std::string age = TimeText(std::max<uint64_t>(summary.age_seconds(), 1));
  if (summary.uncompared_ranges() == 0) {
    if (summary.compared_ranges() == 0) return "";
    return absl::StrCat(
        "The replicas of every range with a leader were found equal within the last ", age, ".\n");
  }
  return absl::StrCat("The replicas of ", Counted(summary.uncompared_ranges(), "range"),
                      " have yet to be found equal.",
                      summary.compared_ranges() == 0
                          ? ""
                          : " The others were found equal within the last " + age + ".",
                      "\n");
}

int ReportProblems(const Context& context, const std::string& endpoint,
                   const ListProblemsResponse& list) {
  const std::string checked =
      Counted(list.stores(), "store") + " and " + Counted(list.ranges(), "range");
  Json json = ProblemsJson(list);
  json["endpoint"] = endpoint;
  json["comparisons"] = {{"compared_ranges", list.comparisons().compared_ranges()},
                         {"uncompared_ranges", list.comparisons().uncompared_ranges()},
                         {"age_seconds", list.comparisons().age_seconds()}};
  const std::string compared = ComparisonsText(list.comparisons());
  if (list.problems().empty()) {
    context.Write(json, absl::StrCat("No problems: the leaders, replicas, disks, settings and "
                                     "versions of ",
                                     checked, " are in order.\n", ToleranceText(list), compared));
    return kDone;
  }
  const std::string keys = DescribeLostKeys(context, endpoint, list, &json);
  context.Write(
      json, absl::StrCat(ProblemsText(list, FlagsToCopy(context.line)), keys, ToleranceText(list),
                         compared, "Store ", list.store_id(), " at ", endpoint, " has checked ",
                         checked, ", and sees ", ProblemCountText(list), ".\n"));
  return kNo;
}

void WriteEndpointProblems(const Context& context, const ListProblemsResponse& list,
                           const char* why) {
  Json json = ProblemsJson(list);
  json["endpoint"] = Json();
  context.Write(json, absl::StrCat(ProblemsText(list, FlagsToCopy(context.line)),
                                   "The cluster itself was not checked, because ", why, ".\n"));
}

int ReportEndpoints(const Context& context, const ProblemAnswers& answers) {
  context.status_line->SetActivity("no node has answered; examining the endpoints");
  std::vector<std::future<EndpointFacts>> examined;
  for (size_t i = 0; i < answers.size(); ++i) {
    examined.push_back(std::async(std::launch::async, [&, i] {
      pthread_setname_np(pthread_self(), "examine");
      return ExamineEndpoint(context.options, context.options.endpoints[i], answers[i].status());
    }));
  }
  ListProblemsResponse list;
  for (size_t i = 0; i < answers.size(); ++i) {
    const EndpointFacts facts = examined[i].get();
    // A node whose store is damaged still knows its own problems.
    if (answers[i].ok() && !answers[i]->problems().empty()) {
      list.mutable_problems()->MergeFrom(answers[i]->problems());
    } else {
      *list.add_problems() = ProblemOfEndpoint(facts);
    }
  }
  WriteEndpointProblems(context, list, "no endpoint could do that");
  const bool refused = std::any_of(list.problems().begin(), list.problems().end(), IsRefusal);
  return refused ? kRefused : kNotReached;
}

}  // namespace

int Doctor(const Context& context) {
  ClientOptions options = context.options;
  if (!context.line.Has("timeout")) options.connect_time_max = kDoctorConnectTime;
  auto asked = std::async(std::launch::async, [&options] {
    pthread_setname_np(pthread_self(), "ask-clusters");
    return AskEndpointsForClusters(options);
  });
  ProblemAnswers answers(options.endpoints.size());
  const std::optional<size_t> first = RaceEndpoints(options, [&](size_t index, Admin* admin) {
    answers[index] = admin->ListProblems();
    return answers[index].ok() && answers[index]->store_id() != 0;
  });
  const EndpointClusters clusters = asked.get();
  if (!clusters.mixed.ok()) {
    ListProblemsResponse list;
    *list.add_problems() = ProblemOfMixedEndpoints(clusters.mixed);
    WriteEndpointProblems(context, list, "it is not clear which one is meant");
    return kRefused;
  }
  const auto is_foreign = [](const auto& answer) {
    return ReasonOf(answer.status()) == v1::ERROR_REASON_HISTORY_GONE;
  };
  const auto foreign = std::find_if(answers.begin(), answers.end(), is_foreign);
  if (!first.has_value() && foreign != answers.end()) return context.Fail(foreign->status(), false);
  if (!first.has_value()) return ReportEndpoints(context, answers);
  for (const auto& refusal : clusters.refusals) *answers[*first]->add_problems() = refusal;
  AddUnfinishedRestores(context, options.endpoints[*first], &*answers[*first]);
  return ReportProblems(context, options.endpoints[*first], *answers[*first]);
}

}  // namespace rasputin::client
