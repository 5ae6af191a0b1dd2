// Runs real cores and prints their traces for the checker.
//
//   write_traces --run=NAME [--first_seed=1] [--seeds=1] [--slow_sync=0.3]
//   write_traces --script=FILE
//   write_traces --list
//
// Each line is written at once, so a process that dies of a CHECK leaves all lines before that.
// What the run itself found wrong becomes a comment, because the verdict is the checker's.

#include <cstdint>
#include <fstream>
#include <iostream>
#include <optional>
#include <string>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "consensus/core/testing/core_runs.h"
#include "consensus/core/testing/core_script.h"
#include "consensus/core/testing/core_trace.h"

ABSL_FLAG(std::string, run, "", "The name of a run of core_runs.h.");
ABSL_FLAG(uint64_t, first_seed, 1, "The seed of the first run.");
ABSL_FLAG(uint64_t, seeds, 1, "The number of runs.");
ABSL_FLAG(double, slow_sync, 0.3, "The share of syncs that take up to 300 ms.");
ABSL_FLAG(std::string, script, "", "The path of a golden script.");
ABSL_FLAG(bool, list, false, "Prints the names of all runs.");

namespace rasputin::consensus {
namespace {

int ListRuns() {
  for (const CoreRun run : AllCoreRuns()) std::cout << ToString(run) << '\n';
  return 0;
}

int TraceRuns(const std::string& name) {
  const std::optional<CoreRun> run = CoreRunOf(name);
  if (!run.has_value()) {
    std::cerr << "No run is named " << name << ". --list prints the names.\n";
    return 2;
  }
  for (uint64_t i = 0; i < absl::GetFlag(FLAGS_seeds); ++i) {
    const uint64_t seed = absl::GetFlag(FLAGS_first_seed) + i;
    CoreTrace trace(&std::cout, absl::StrCat(name, "/", seed));
    const CoreRunResult result = RunCores(*run, seed, [&trace](ClusterOptions* options) {
      options->trace = &trace;
      options->slow_sync = absl::GetFlag(FLAGS_slow_sync);
    });
    if (!result.violation.empty()) std::cout << "# violation: " << result.violation << '\n';
    trace.End();
  }
  return 0;
}

int TraceScript(const std::string& path) {
  std::ifstream file(path);
  if (!file.good()) {
    std::cerr << "Cannot read " << path << ".\n";
    return 2;
  }
  CoreTrace trace(&std::cout, absl::StrReplaceAll(path.substr(path.rfind('/') + 1), {{" ", "_"}}));
  CoreScript script(&trace);
  for (std::string line; std::getline(file, line);) {
    if (!absl::StartsWith(line, "> ")) continue;
    std::cout << "# " << line << '\n' << std::flush;
    script.Run(line.substr(2));
  }
  for (const std::string& what : script.violations()) std::cout << "# violation: " << what << '\n';
  trace.End();
  return 0;
}

}  // namespace
}  // namespace rasputin::consensus

int main(int argc, char** argv) {
  absl::ParseCommandLine(argc, argv);
  std::ios::sync_with_stdio(false);
  if (absl::GetFlag(FLAGS_list)) return rasputin::consensus::ListRuns();
  const std::string run = absl::GetFlag(FLAGS_run);
  const std::string script = absl::GetFlag(FLAGS_script);
  if (run.empty() == script.empty()) {
    std::cerr << "Give either --run=NAME or --script=FILE.\n";
    return 2;
  }
  return run.empty() ? rasputin::consensus::TraceScript(script)
                     : rasputin::consensus::TraceRuns(run);
}
