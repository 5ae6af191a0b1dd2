// See problem_finder.h.

#include "server/status/inspection/problem_finder.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "server/status/inspection/backup_problems.h"
#include "server/status/inspection/client_problems.h"
#include "server/status/inspection/clock_problems.h"
#include "server/status/inspection/cluster_problems.h"
#include "server/status/inspection/collection_problems.h"
#include "server/status/inspection/fault_tolerance.h"
#include "server/status/inspection/integrity_problems.h"
#include "server/status/inspection/keyspace_problems.h"
#include "server/status/inspection/log_problems.h"
#include "server/status/inspection/placement_problems.h"
#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/problem_table.h"
#include "server/status/inspection/refusal_problems.h"
#include "server/status/inspection/sender_problems.h"
#include "server/status/inspection/series_problems.h"
#include "server/status/inspection/store_problems.h"
#include "server/status/inspection/subscriber_problems.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kSecondLookAfter = std::chrono::seconds(1);
// An older survey does not confirm an outage, which may have ended and begun anew.
constexpr consensus::Duration kSurveyAgeMax = std::chrono::seconds(20);

// A program that is older than the cluster version answers surveys, but no other store talks to it.
Survey WithoutRefusedStores(Survey survey) {
  uint32_t in_force = 0;
  for (const SurveyedStore& store : survey.stores) {
    in_force = std::max(in_force, store.answer.health().store().version().in_force());
  }
  for (SurveyedStore& store : survey.stores) {
    const uint32_t known = store.answer.health().store().version().known();
    if (known == 0 || known >= in_force) continue;
    store.contact = SurveyedStore::Contact::kSilent;
    store.failure = absl::StrCat(
        "the others refuse it until it runs a program that knows cluster version ", in_force);
    store.answer.Clear();
  }
  return survey;
}

}  // namespace

void ProblemFinder::AddMetrics(MetricsRegistry* registry) const {
  for (size_t i = 0; i < ProblemKinds().size(); ++i) {
    registry->AddGauge(
        "rasputin_problem", "1 while this node sees the problem anywhere in the cluster.",
        [this, i] { return static_cast<double>(present_ >> i & 1); },
        absl::StrCat("id=\"", ProblemKinds()[i].id, "\""));
  }
}

admin::v1::ListProblemsResponse ProblemFinder::List() {
  const consensus::Instant began = ports_.now();
  Outages before = began - kSurveyAgeMax < surveyed_at_ ? outages_ : Outages();
  Survey survey = WithoutRefusedStores(ports_.survey_health());
  outages_ = FindOutages(survey);
  if (Lasting(before, outages_).size() < outages_.size()) {
    ports_.sleep(std::max(began + kSecondLookAfter - ports_.now(), consensus::Duration::zero()));
    survey = WithoutRefusedStores(ports_.survey_health());
    before = std::exchange(outages_, FindOutages(survey));
  }
  surveyed_at_ = ports_.now();

  Problems problems;
  DescribeOutages(survey, Lasting(before, outages_), &problems);
  for (const SurveyedStore& store : survey.stores) {
    FindStoreProblems(store, survey.now_ms, &problems);
  }
  FindIntegrityProblems(survey, &problems);
  FindClockProblems(survey, &problems);
  FindClusterProblems(survey, &problems);
  FindCollectionProblems(survey, &problems);
  FindKeyspaceProblems(survey, &problems);
  FindPlacementProblems(survey, &problems);
  FindSeriesProblems(survey, &problems);
  FindRefusedMetrics(survey, &problems);
  FindDoubledSenders(survey, &problems);
  FindBackupProblems(survey, &problems);
  FindLogProblems(survey, &problems);
  FindSubscriberProblems(survey, &problems);
  FindClientProblems(survey, &problems);
  JoinProblemsOfSiblings(survey, &problems);
  std::stable_sort(problems.begin(), problems.end(), [](const auto& one, const auto& other) {
    return IndexOfProblem(one.id()) < IndexOfProblem(other.id());
  });

  admin::v1::ListProblemsResponse response;
  response.set_cluster_id(survey.cluster_id);
  response.set_store_id(survey.own_store_id);
  response.set_stores(survey.stores.size());
  response.set_ranges(survey.range_count);
  DescribeTolerance(survey, &response);
  *response.mutable_comparisons() = SumUpComparisons(survey);
  uint64_t present = 0;
  for (admin::v1::Problem& problem : problems) {
    present |= uint64_t{1} << IndexOfProblem(problem.id());
    *response.add_problems() = std::move(problem);
  }
  present_ = present;
  return response;
}

}  // namespace rasputin::server
