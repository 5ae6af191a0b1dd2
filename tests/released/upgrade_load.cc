// The load of an upgrade: upgrade_load HOST:PORT,... [CERTS]
//
// Counters are incremented and read until standard input ends. Then the counters and the history
// are judged, and one line says what became of all calls. Exit code 1: something was wrong.

#include <glog/logging.h>
#include <unistd.h>

#include <cstdio>

#include "absl/strings/str_split.h"
#include "tests/harness/linearizability/checker.h"
#include "tests/system/process/load.h"

int main(int argc, char** argv) {
  google::InitGoogleLogging(argv[0]);
  FLAGS_logtostderr = true;
  CHECK(argc == 2 || argc == 3) << "usage: upgrade_load HOST:PORT,... [CERTS]";
  rasputin::process::LoadOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.pipeline = true;
  if (argc == 3) options.certs_dir = argv[2];
  rasputin::process::Load load(options);
  load.Start();
  char byte;
  while (read(STDIN_FILENO, &byte, 1) > 0) {
  }
  load.Stop();
  const rasputin::process::CounterVerdict verdict = load.JudgeCounters();
  const auto judged = rasputin::linearizability::CheckLinearizable(load.history());
  const bool linearizable = judged.judgement != rasputin::linearizability::Judgement::kViolation;
  std::printf("%s%s", verdict.explanation.c_str(), linearizable ? "" : judged.explanation.c_str());
  std::printf("load: acknowledged %lu, failed %lu, lost %lu, doubled %lu, history of %zu %s\n",
              verdict.acknowledged, load.failed(), verdict.lost, verdict.doubled,
              load.history().size(), linearizable ? "linearizable" : "VIOLATED");
  return load.failed() + verdict.lost + verdict.doubled == 0 && linearizable ? 0 : 1;
}
