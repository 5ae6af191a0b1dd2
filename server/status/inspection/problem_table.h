// The table of the problems that `rasputin doctor` reports: their ids, meanings and advice.
//
// The rules in the files *_problems.cc detect the problems and supply the facts. The ids are fixed,
// because alerts and scripts name them. The table is constant. After a change to it, run
// deploy/reference_problems.py, which writes the last part of docs/operate/troubleshooting.md.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_TABLE_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_TABLE_H_

#include "absl/types/span.h"

namespace rasputin::server {

// What to do about a problem. The texts are sentences, with two kinds of marks:
//
// - `{name|words}` stands for a fact that the rule supplies. The manual shows the words instead,
//   and so does the doctor if the rule does not know the fact.
// - `[words](address)` is a link in the manual. The doctor shows only the words.
struct ProblemAdvice {
  const char* name = "";  // It tells the cases of one problem apart. The general advice has none.
  const char* when = "";  // It describes the case in the manual, which omits a case without it.
  const char* text = "";  // This is empty in the unused places of a kind.
  const char* command = "";
};

struct ProblemKind {
  enum Severity { kWarning, kCritical };

  const char* id;
  Severity severity;
  const char* meaning;  // Only the manual shows it, because a rule describes what it has found.
  ProblemAdvice advice[8];
};

// Problems are reported in this order, which puts causes before their effects.
absl::Span<const ProblemKind> ProblemKinds();

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_TABLE_H_
