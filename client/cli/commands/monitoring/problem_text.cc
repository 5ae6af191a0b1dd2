// See problem_text.h.

#include "client/cli/commands/monitoring/problem_text.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::client {
namespace {

bool IsCritical(const admin::v1::Problem& problem) {
  return problem.severity() == admin::v1::SEVERITY_CRITICAL;
}

std::string SeverityName(const admin::v1::Problem& problem) {
  return IsCritical(problem) ? "critical" : "warning";
}

bool TakesFlags(const std::string& command) {
  return absl::StartsWith(command, "rasputin ") &&
         command.find_first_of(";|&#") == std::string::npos &&
         !absl::StrContains(command, "--endpoints");
}

std::string LossesText(const admin::v1::FaultTolerance& tolerance) {
  return absl::StrCat(Counted(tolerance.nodes(), "node"), ", ", Counted(tolerance.hosts(), "host"),
                      " or ", Counted(tolerance.zones(), "zone"));
}

Json LossesJson(const admin::v1::FaultTolerance& tolerance) {
  Json json;
  json["nodes"] = tolerance.nodes();
  json["hosts"] = tolerance.hosts();
  json["zones"] = tolerance.zones();
  return json;
}

}  // namespace

std::string Printable(const std::string& text) {
  std::string shown = text;
  for (size_t i = 0; i < shown.size(); ++i) {
    if (absl::ascii_iscntrl(static_cast<unsigned char>(shown[i]))) shown[i] = ' ';
    // U+0080 to U+009F are control characters too.
    if (shown[i] == '\xC2' && (static_cast<uint8_t>(shown[i + 1]) & 0xE0) == 0x80) {
      shown.replace(i, 2, " ");
    }
  }
  return shown;
}

std::string ProblemCountText(const admin::v1::ListProblemsResponse& list) {
  const int count = list.problems_size();
  const auto critical = std::count_if(list.problems().begin(), list.problems().end(), IsCritical);
  const char* const noun = count == 1 ? " problem" : " problems";
  if (critical == 0) return absl::StrCat(count, noun);
  if (critical == count) return absl::StrCat(count, " critical", noun);
  return absl::StrCat(count, noun, ", ", critical, " of them critical");
}

std::string ProblemsText(const admin::v1::ListProblemsResponse& list, const std::string& flags) {
  std::string text;
  for (const admin::v1::Problem& problem : list.problems()) {
    absl::StrAppend(&text, absl::AsciiStrToUpper(SeverityName(problem)), " ",
                    Printable(problem.id()), "\n  ", Printable(problem.text()), "\n");
    for (const std::string& detail : problem.details())
      absl::StrAppend(&text, "    ", Printable(detail), "\n");
    if (!problem.advice().empty()) absl::StrAppend(&text, "  ", Printable(problem.advice()), "\n");
    if (!problem.command().empty()) {
      absl::StrAppend(&text, "      ", Printable(problem.command()),
                      TakesFlags(problem.command()) ? flags : "", "\n");
    }
    text += "\n";
  }
  return text;
}

std::string ToleranceText(const admin::v1::ListProblemsResponse& list) {
  if (!list.has_tolerance()) return "";
  std::string text = absl::StrCat("The cluster can lose ", LossesText(list.tolerance()), " now.");
  if (list.tolerance_groups_size() < 2) return text + "\n";
  text += " Its collections differ in that:\n";
  for (const admin::v1::ToleranceGroup& group : list.tolerance_groups()) {
    absl::StrAppend(&text, "  ", LossesText(group.tolerance()), ": ",
                    Printable(absl::StrJoin(group.collections(), ", ")));
    if (group.collections_omitted() > 0) {
      absl::StrAppend(&text, " and ", group.collections_omitted(), " more");
    }
    text += "\n";
  }
  return text;
}

Json ProblemsJson(const admin::v1::ListProblemsResponse& list) {
  Json json;
  json["problems"] = Json::array();
  for (const admin::v1::Problem& problem : list.problems()) {
    Json one;
    one["id"] = problem.id();
    one["severity"] = SeverityName(problem);
    one["store_id"] = problem.store_id();
    one["range_ids"] =
        std::vector<uint64_t>(problem.range_ids().begin(), problem.range_ids().end());
    one["text"] = problem.text();
    one["details"] = std::vector<std::string>(problem.details().begin(), problem.details().end());
    one["advice"] = problem.advice();
    one["command"] = problem.command();
    json["problems"].push_back(std::move(one));
  }
  json["store_id"] = list.store_id();
  json["stores"] = list.stores();
  json["ranges"] = list.ranges();
  if (list.has_tolerance()) json["can_lose"] = LossesJson(list.tolerance());
  for (const admin::v1::ToleranceGroup& group : list.tolerance_groups()) {
    Json one = LossesJson(group.tolerance());
    one["collections"] =
        std::vector<std::string>(group.collections().begin(), group.collections().end());
    one["collections_omitted"] = group.collections_omitted();
    json["can_lose"]["groups"].push_back(std::move(one));
  }
  return json;
}

}  // namespace rasputin::client
