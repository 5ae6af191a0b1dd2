// See problem_kinds.h.

#include "server/status/inspection/problem_kinds.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "server/status/inspection/problem_table.h"

namespace rasputin::server {
namespace {

absl::string_view IdInKey(absl::string_view key) { return key.substr(0, key.find('/')); }

const ProblemAdvice& AdviceOfKey(absl::string_view key) {
  const absl::string_view id = IdInKey(key);
  const absl::string_view name = id == key ? "" : key.substr(id.size() + 1);
  const ProblemAdvice* found = nullptr;
  for (const ProblemAdvice& advice : ProblemKinds()[IndexOfProblem(id)].advice) {
    if (advice.name == name && advice.text[0] != '\0') found = &advice;
  }
  CHECK(found != nullptr) << key;
  return *found;
}

// Returns what stands before `mark`, and removes that and the mark from `text`.
absl::string_view TakeUpToMark(char mark, absl::string_view* text) {
  const size_t place = text->find(mark);
  CHECK(place != absl::string_view::npos) << *text;
  const absl::string_view taken = text->substr(0, place);
  text->remove_prefix(place + 1);
  return taken;
}

}  // namespace

size_t IndexOfProblem(absl::string_view id) {
  const absl::Span<const ProblemKind> kinds = ProblemKinds();
  size_t index = 0;
  while (index < kinds.size() && id != kinds[index].id) ++index;
  CHECK_LT(index, kinds.size()) << id;
  return index;
}

admin::v1::Problem MakeProblem(absl::string_view key, uint64_t store_id, std::string text,
                               ProblemFacts facts) {
  const ProblemKind& kind = ProblemKinds()[IndexOfProblem(IdInKey(key))];
  const ProblemAdvice& advice = AdviceOfKey(key);
  admin::v1::Problem problem;
  problem.set_id(kind.id);
  problem.set_severity(kind.severity == ProblemKind::kCritical ? admin::v1::SEVERITY_CRITICAL
                                                               : admin::v1::SEVERITY_WARNING);
  problem.set_store_id(store_id);
  problem.set_text(std::move(text));
  problem.set_advice(FillAdvice(advice.text, facts));
  problem.set_command(FillAdvice(advice.command, facts));
  return problem;
}

void AddAdvice(absl::string_view key, admin::v1::Problem* problem) {
  CHECK(IdInKey(key) == problem->id()) << key;
  absl::StrAppend(problem->mutable_advice(), " ", FillAdvice(AdviceOfKey(key).text, {}));
}

std::string FillAdvice(absl::string_view text, ProblemFacts facts) {
  std::string filled;
  while (!text.empty()) {
    const char next = text.front();
    text.remove_prefix(1);
    if (next == '{') {
      const absl::string_view name = TakeUpToMark('|', &text);
      absl::string_view words = TakeUpToMark('}', &text);
      for (const ProblemFact& fact : facts) {
        if (fact.name == name && !fact.value.empty()) words = fact.value;
      }
      absl::StrAppend(&filled, words);
    } else if (next == ']') {
      TakeUpToMark(')', &text);
    } else if (next != '[') {
      filled += next;
    }
  }
  return filled;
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
