// See problem_kinds.h.

#include "server/status/inspection/problem_kinds.h"

#include <glog/logging.h>

#include <iterator>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {

size_t IndexOfProblem(absl::string_view id) {
  size_t index = 0;
  while (index < std::size(kProblemKinds) && id != kProblemKinds[index].id) ++index;
  CHECK_LT(index, std::size(kProblemKinds)) << id;
  return index;
}

admin::v1::Problem MakeProblem(absl::string_view id, uint64_t store_id, std::string text,
                               std::string advice, std::string command) {
  admin::v1::Problem problem;
  problem.set_id(std::string(id));
  problem.set_severity(kProblemKinds[IndexOfProblem(id)].critical ? admin::v1::SEVERITY_CRITICAL
                                                                  : admin::v1::SEVERITY_WARNING);
  problem.set_store_id(store_id);
  problem.set_text(std::move(text));
  problem.set_advice(std::move(advice));
  problem.set_command(std::move(command));
  return problem;
}

void ListRangeIds(const std::set<uint64_t>& ids, admin::v1::Problem* problem) {
  constexpr int kRangeIdsListed = 10;
  for (auto id = ids.begin(); id != ids.end() && problem->range_ids_size() < kRangeIdsListed;
       ++id) {
    problem->add_range_ids(*id);
  }
}

std::string NameIds(absl::string_view noun, const std::set<uint64_t>& ids) {
  constexpr size_t kNamedMax = 10;
  std::string text = absl::StrCat(noun, ids.size() == 1 ? " " : "s ");
  size_t named = 0;
  for (const uint64_t id : ids) {
    if (named == kNamedMax) return absl::StrCat(text, " and ", ids.size() - named, " more");
    if (named > 0) text += named + 1 == ids.size() ? " and " : ", ";
    absl::StrAppend(&text, id);
    ++named;
  }
  return text;
}

std::string ExpiryText(int64_t seconds_left) {
  constexpr int64_t kDaySeconds = 86400;
  if (seconds_left <= 0) return "has expired";
  if (seconds_left < 2 * kDaySeconds) {
    return seconds_left < 7200 ? "expires within two hours"
                               : absl::StrCat("expires in ", seconds_left / 3600, " hours");
  }
  return absl::StrCat("expires in ", seconds_left / kDaySeconds, " days");
}

std::string AsSentence(absl::string_view phrase) {
  std::string sentence(phrase);
  if (sentence.empty()) return sentence;
  sentence[0] = absl::ascii_toupper(static_cast<unsigned char>(sentence[0]));
  if (sentence.back() != '.') sentence += '.';
  return sentence;
}

}  // namespace rasputin::server
