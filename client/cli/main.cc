// The command line program: hands arguments, environment and streams to client/cli.
//
// Also for what standard output is: where its reader has gone away, the program ends as by SIGPIPE,
// like others; where its disk is full, what was written must not pass for the whole.

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <iostream>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/cli/program.h"

namespace {

bool ReaderGone() {
  pollfd out = {STDOUT_FILENO, 0, 0};
  return poll(&out, 1, 0) == 1 && (out.revents & (POLLERR | POLLHUP)) != 0;
}

// The size of standard output if it is a file of which only this program writes the end; -1: no.
off_t OutputSize() {
  struct stat file = {};
  const bool is_file = fstat(STDOUT_FILENO, &file) == 0 && S_ISREG(file.st_mode);
  return is_file && (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) == 0 ? file.st_size : -1;
}

// A full disk may cut the output just between two rows: then the last one loses its end.
void CutLastRow(off_t size_before) {
  constexpr off_t kEndOfRow = 2;
  const off_t size = OutputSize();
  if (size_before < 0 || size < size_before + kEndOfRow) return;
  if (ftruncate(STDOUT_FILENO, size - kEndOfRow) != 0) {
    std::cerr << "rasputin: remove what was written: it is not the whole\n";
  }
}

}  // namespace

int main(int argc, char** argv) {
  // The system's Abseil watches every lock of gRPC's for deadlocks, which costs about 5% of the
  // program's CPU time; none of the locks is ours. Before the first of them is taken.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  signal(SIGPIPE, SIG_IGN);
  // gRPC's own log would stand beside the one line that says what happened.
  setenv("GRPC_VERBOSITY", "NONE", 0);
  std::ios::sync_with_stdio(false);
  const char* endpoints = getenv("RASPUTIN_ENDPOINTS");
  rasputin::client::Streams streams;
  streams.in = &std::cin;
  streams.out = &std::cout;
  streams.err = &std::cerr;
  streams.terminal = isatty(STDERR_FILENO) == 1;
  streams.out_terminal = isatty(STDOUT_FILENO) == 1;
  streams.in_terminal = isatty(STDIN_FILENO) == 1;
  streams.reader_gone = ReaderGone;
  const off_t size_before = OutputSize();
  const int code = rasputin::client::RunProgram(std::vector<std::string>(argv + 1, argv + argc),
                                                endpoints == nullptr ? "" : endpoints, streams);
  if (std::cout.good()) return code;
  if (ReaderGone()) {
    signal(SIGPIPE, SIG_DFL);
    raise(SIGPIPE);
  }
  CutLastRow(size_before);
  return code;
}
