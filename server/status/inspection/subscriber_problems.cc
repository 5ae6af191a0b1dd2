// See subscriber_problems.h.

#include "server/status/inspection/subscriber_problems.h"

#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace rasputin::server {
namespace {

constexpr int kSubscribersNamedMax = 10;

std::string DescribeLateSubscriber(const inspection::v1::SubscriberLag& lag) {
  const auto text = [](uint64_t ms) { return absl::FormatDuration(absl::Seconds(ms / 1000)); };
  const std::string who =
      absl::StrCat("Subscriber '", lag.name(), "'",
                   lag.user().empty() ? "" : " of user '" + absl::CHexEscape(lag.user()) + "'",
                   " in collection '", lag.collection(), "' ");
  if (lag.orphaned()) return who + "belongs to a collection that was dropped or replaced.";
  return absl::StrCat(
      who, "is ", text(lag.lag_ms()), " behind, and the collection keeps ",
      lag.retention_ms() == 0 ? "no history." : text(lag.retention_ms()) + " of history.");
}

void ReportLateSubscribers(const char* key, const char* trouble,
                           const std::vector<std::string>& lines, Problems* problems) {
  if (lines.empty()) return;
  const char* const subject =
      lines.size() == 1 ? " named subscriber has " : " named subscribers have ";
  admin::v1::Problem problem = MakeProblem(key, 0, absl::StrCat(lines.size(), subject, trouble));
  for (const std::string& line : lines) {
    if (problem.details_size() < kSubscribersNamedMax) problem.add_details(line);
  }
  problems->push_back(std::move(problem));
}

}  // namespace

bool IsSubscriberLate(const inspection::v1::SubscriberLag& lag) {
  return lag.orphaned() || lag.lag_ms() >= lag.retention_ms() - lag.retention_ms() / 5;
}

void FindSubscriberProblems(const Survey& survey, Problems* problems) {
  // Two stores may report a subscriber while the leader changes.
  std::set<std::tuple<std::string, std::string, std::string>> seen;
  std::vector<std::string> near;
  std::vector<std::string> gone;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const auto& lag : store.answer.health().store().late_subscribers()) {
      if (!seen.emplace(lag.collection(), lag.user(), lag.name()).second) continue;
      const bool is_gone = lag.orphaned() || lag.lag_ms() >= lag.retention_ms();
      (is_gone ? gone : near).push_back(DescribeLateSubscriber(lag));
    }
  }
  ReportLateSubscribers("subscriber-behind/near", "used 80% of the time for which history is kept.",
                        near, problems);
  ReportLateSubscribers("subscriber-behind/gone", "fallen out of the history that is kept.", gone,
                        problems);
}

}  // namespace rasputin::server
