// See refusal_problems.h.

#include "server/status/inspection/refusal_problems.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {
namespace {

using inspection::v1::RefusedMetrics;

constexpr size_t kRefusalsShown = 30;

// A sender may have tried several nodes.
void JoinRefusals(const RefusedMetrics& other, RefusedMetrics* sum) {
  sum->set_points(sum->points() + other.points());
  sum->set_age_seconds(std::min(sum->age_seconds(), other.age_seconds()));
  sum->set_has_more_metrics(sum->has_more_metrics() || other.has_more_metrics());
  sum->mutable_metrics()->MergeFrom(other.metrics());
}

std::string DescribeRefusedMetrics(const RefusedMetrics& refused) {
  std::string text = refused.sender().empty() ? "an unnamed sender" : refused.sender();
  if (!refused.address().empty()) absl::StrAppend(&text, " at ", refused.address());
  absl::StrAppend(&text, ", collection ", refused.collection(), ": ");
  if (refused.points() == 0) {
    text += "a request";
  } else {
    absl::StrAppend(&text, refused.points(), refused.points() == 1 ? " point" : " points");
  }
  const std::set<std::string> metrics(refused.metrics().begin(), refused.metrics().end());
  if (!metrics.empty()) absl::StrAppend(&text, " of ", absl::StrJoin(metrics, ", "));
  if (refused.has_more_metrics()) text += " and further metrics";
  return absl::StrCat(text, ", last ", refused.age_seconds(), " s ago: ", refused.reason());
}

}  // namespace

void FindRefusedMetrics(const Survey& survey, Problems* problems) {
  std::map<std::tuple<std::string, std::string, std::string, std::string>, RefusedMetrics> sums;
  std::set<uint64_t> stores;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const RefusedMetrics& one : store.answer.health().store().refused_metrics()) {
      stores.insert(store.id());
      const auto [sum, is_new] =
          sums.try_emplace({one.collection(), one.sender(), one.address(), one.reason()}, one);
      if (!is_new) JoinRefusals(one, &sum->second);
    }
  }
  if (sums.empty()) return;
  std::vector<const RefusedMetrics*> sorted;
  sorted.reserve(sums.size());
  for (const auto& [key, sum] : sums) sorted.push_back(&sum);
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const auto* a, const auto* b) { return a->points() > b->points(); });
  admin::v1::Problem problem =
      MakeProblem("metrics-refused", 0,
                  absl::StrCat("Metrics were refused at ", NameIds("store", stores),
                               " in the last 10 minutes. Their senders may not say so."));
  for (size_t i = 0; i < std::min(sorted.size(), kRefusalsShown); ++i)
    problem.add_details(DescribeRefusedMetrics(*sorted[i]));
  if (sorted.size() > kRefusalsShown)
    problem.add_details(absl::StrCat("and ", sorted.size() - kRefusalsShown, " more"));
  problems->push_back(std::move(problem));
}

}  // namespace rasputin::server
