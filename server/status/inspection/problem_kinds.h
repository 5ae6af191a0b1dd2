// Builds a problem from what a rule has found, and from the advice of problem_table.h.
//
// A *key* names a piece of advice: it is the problem's id for the general advice, and otherwise has
// the form "id/case". It must stand in the table. The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_

#include <cstdint>
#include <initializer_list>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server {

// The value for the placeholder `name` in a piece of advice. An empty value counts as unknown.
struct ProblemFact {
  ProblemFact(const char* name, const absl::AlphaNum& value) : name(name), value(value.Piece()) {}

  const char* name;
  std::string value;
};
using ProblemFacts = std::initializer_list<ProblemFact>;

using Problems = std::vector<admin::v1::Problem>;

// Returns the place of `id` in ProblemKinds(), where it must stand.
size_t IndexOfProblem(absl::string_view id);
// `text` says what was found.
admin::v1::Problem MakeProblem(absl::string_view key, uint64_t store_id, std::string text,
                               ProblemFacts facts = {});
// Appends a further piece of the same problem's advice.
void AddAdvice(absl::string_view key, admin::v1::Problem* problem);
// Returns a text of the table without its marks, and with the facts in their places.
std::string FillAdvice(absl::string_view text, ProblemFacts facts);
// Puts the first ten ids into the problem.
void ListRangeIds(const std::set<uint64_t>& ids, admin::v1::Problem* problem);

// Returns "store 3" or "stores 1, 2 and 3" for the noun "store". It names at most ten ids.
std::string NameIds(absl::string_view noun, const std::set<uint64_t>& ids);
// Returns a phrase such as "expires in 3 days".
std::string ExpiryText(int64_t seconds_left);
// Makes a sentence of a phrase, with a capital and a full stop.
std::string AsSentence(absl::string_view phrase);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_KINDS_H_
