// See lost_replicas.h.

#include "server/status/inspection/lost_replicas.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/status/inspection/problem_kinds.h"

namespace rasputin::server {

void AddLostReplicas(const Survey& survey, const std::set<uint64_t>& unled,
                     const std::set<uint64_t>& down, admin::v1::Problem* problem) {
  std::set<uint64_t> lost;
  const auto is_down = [&down](uint64_t store) { return down.count(store) > 0; };
  for (const SurveyedRange& range : survey.ranges) {
    if (unled.count(range.id) > 0 &&
        std::all_of(range.voters.begin(), range.voters.end(), is_down)) {
      lost.insert(range.id);
    }
  }
  if (lost.empty()) return;
  absl::StrAppend(problem->mutable_text(), " No working store has a replica of ",
                  NameIds("range", lost), ".");
  AddAdvice("range-without-leader/all-lost", problem);
}

}  // namespace rasputin::server
