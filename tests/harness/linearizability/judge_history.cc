// Judges a history that another program has recorded: judge_history FILE.
//
// Each line is one operation, with these words: process, get|set|cas|delete, key, value, expected
// value, time of the call, time of the return, ok|no|unknown, whether a cas swapped (0 or 1), the
// observed value and its version. "-" stands for no value. The exit code is 0 if it is right.

#include <fstream>
#include <iostream>
#include <map>
#include <optional>
#include <string>

#include "tests/harness/linearizability/checker.h"
#include "tests/harness/linearizability/history.h"

namespace rasputin::linearizability {
namespace {

std::optional<std::string> ValueOf(const std::string& word) {
  return word == "-" ? std::nullopt : std::optional(word);
}

// Returns nothing if a line is not an operation.
std::optional<History> ReadHistory(std::istream& in) {
  const std::map<std::string, Kind> kinds = {
      {"get", Kind::kGet}, {"set", Kind::kSet}, {"cas", Kind::kCas}, {"delete", Kind::kDelete}};
  const std::map<std::string, Result> results = {
      {"ok", Result::kOk}, {"no", Result::kNotExecuted}, {"unknown", Result::kUnknown}};
  History history;
  for (Operation one; in >> one.process;) {
    std::string kind, expected, result, observed;
    in >> kind >> one.key >> one.value >> expected >> one.called_ns >> one.returned_ns >> result >>
        one.swapped >> observed >> one.version;
    if (!in || kinds.count(kind) == 0 || results.count(result) == 0) return std::nullopt;
    one.kind = kinds.at(kind);
    one.result = results.at(result);
    one.expected = ValueOf(expected);
    one.observed = ValueOf(observed);
    if (one.result == Result::kUnknown) one.returned_ns = kNever;
    history.push_back(one);
  }
  return in.eof() ? std::optional(history) : std::nullopt;
}

int Judge(const char* path) {
  std::ifstream file(path);
  const std::optional<History> history = ReadHistory(file);
  if (!history.has_value() || history->empty()) {
    std::cerr << path << " holds no history; see judge_history.cc for the format\n";
    return 2;
  }
  for (const Verdict& verdict : {CheckLinearizable(*history), CheckVersions(*history)}) {
    if (verdict.judgement == Judgement::kLinearizable) continue;
    std::cerr << verdict.explanation << "\nkey " << verdict.key
              << (verdict.judgement == Judgement::kViolation ? ": violation\n" : ": undecided\n");
    return 1;
  }
  std::cout << history->size() << " operations linearizable\n";
  return 0;
}

}  // namespace
}  // namespace rasputin::linearizability

int main(int argc, char** argv) {
  if (argc == 2) return rasputin::linearizability::Judge(argv[1]);
  std::cerr << "usage: judge_history FILE\n";
  return 2;
}
