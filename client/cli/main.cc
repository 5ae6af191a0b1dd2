// The entry point of `rasputin`. It passes arguments, environment and streams to RunProgram.
//
// It also handles failures of standard output. If the reader has gone away, the program dies of
// SIGPIPE as other tools do. If the disk is full, it makes the output recognizably incomplete.

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/synchronization/mutex.h"
#include "api/identity/cluster_secret.h"
#include "client/cli/program.h"

namespace {

std::string Variable(const char* name) {
  const char* value = getenv(name);
  return value == nullptr ? "" : value;
}

bool ReaderGone() {
  pollfd out = {STDOUT_FILENO, 0, 0};
  return poll(&out, 1, 0) == 1 && (out.revents & (POLLERR | POLLHUP)) != 0;
}

// Returns the size of standard output, or -1 if that is not a regular file or is in append mode,
// where other programs may write to it too.
off_t OutputSize() {
  struct stat file = {};
  const bool is_file = fstat(STDOUT_FILENO, &file) == 0 && S_ISREG(file.st_mode);
  return is_file && (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) == 0 ? file.st_size : -1;
}

// So many bytes of the output are not this program's, or count as delivered.
off_t settled_size = -1;

bool SettleOutput() {
  struct stat file = {};
  if (fstat(STDOUT_FILENO, &file) != 0 || !S_ISREG(file.st_mode)) return true;
  if (fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL) return false;
  settled_size = OutputSize();
  return true;
}

// A full disk may end the output exactly between two rows, so that it looks complete. Cutting off
// the end of the last row prevents that.
void CutLastRow(off_t size_before) {
  constexpr off_t kEndOfRow = 2;
  const off_t size = OutputSize();
  if (size_before < 0 || size < size_before + kEndOfRow) return;
  if (ftruncate(STDOUT_FILENO, size - kEndOfRow) != 0) {
    std::cerr << "rasputin: remove what was written, because it is incomplete\n";
  }
}

// A pipe has no size, and neither has the terminal of some containers. COLUMNS counts then.
rasputin::client::WindowSize SizeOf(int descriptor) {
  static const std::string columns_variable = Variable("COLUMNS");
  rasputin::client::WindowSize size;
  winsize window = {};
  if (ioctl(descriptor, TIOCGWINSZ, &window) == 0 && window.ws_col != 0) {
    size.columns = window.ws_col;
    if (window.ws_row != 0) size.rows = window.ws_row;
  } else if (size_t columns = 0; absl::SimpleAtoi(columns_variable, &columns) && columns != 0) {
    size.columns = std::min<size_t>(columns, 1000);
  }
  return size;
}

bool InBackground() {
  const pid_t foreground = tcgetpgrp(STDERR_FILENO);
  return foreground > 0 && foreground != getpgrp();
}

bool LocaleHasUtf8() {
  for (const char* name : {"LC_ALL", "LC_CTYPE", "LANG"}) {
    const std::string locale = absl::AsciiStrToLower(Variable(name));
    if (locale.empty()) continue;
    return absl::StrContains(locale, "utf-8") || absl::StrContains(locale, "utf8");
  }
  return false;
}

rasputin::client::Streams StandardStreams() {
  rasputin::client::Streams streams;
  streams.in = &std::cin;
  streams.out = &std::cout;
  streams.err = &std::cerr;
  streams.terminal = isatty(STDERR_FILENO) == 1;
  streams.out_terminal = isatty(STDOUT_FILENO) == 1;
  streams.in_terminal = isatty(STDIN_FILENO) == 1;
  streams.reader_gone = ReaderGone;
  streams.settle_out = SettleOutput;
  struct stat file = {};
  streams.out_pipe =
      fstat(STDOUT_FILENO, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode));
  if (fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode)) {
    streams.in_file = true;
    streams.in_bytes = static_cast<uint64_t>(file.st_size);
  }
  streams.out_escapes = streams.out_terminal && Variable("TERM") != "dumb";
  streams.out_colours = streams.out_escapes && Variable("NO_COLOR").empty();
  streams.out_utf8 = streams.out_terminal && LocaleHasUtf8();
  streams.out_size = [] { return SizeOf(STDOUT_FILENO); };
  streams.err_size = [] { return SizeOf(STDERR_FILENO); };
  streams.in_background = InBackground;
  return streams;
}

rasputin::client::CredentialDefaults DefaultCredentials() {
  rasputin::client::CredentialDefaults defaults;
  defaults.certs_dir = Variable("RASPUTIN_CERTS_DIR");
  defaults.token_file = Variable("RASPUTIN_TOKEN_FILE");
  if (const char* file = getenv("RASPUTIN_SECRET_FILE")) defaults.secret_file = file;
  defaults.machine_secret_file = rasputin::api::kDefaultSecretFile;
  defaults.tag = Variable("RASPUTIN_CLIENT_TAG");
  return defaults;
}

}  // namespace

int main(int argc, char** argv) {
  // The system's Abseil checks all of gRPC's locks for deadlocks, which costs about 5% of the
  // program's CPU time. This must be turned off before the first lock is taken.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  signal(SIGPIPE, SIG_IGN);
  // gRPC's own log would distract from the program's one-line error message.
  setenv("GRPC_VERBOSITY", "NONE", 0);
  // gRPC's own resolver misses names that the system finds, for example after a SERVFAIL.
  setenv("GRPC_DNS_RESOLVER", "native", 0);
  unsetenv("GRPC_TRACE");  // Its tracers print tokens, keys and values.
  std::ios::sync_with_stdio(false);
  const rasputin::client::Streams streams = StandardStreams();
  settled_size = OutputSize();
  const int code =
      rasputin::client::RunProgram(std::vector<std::string>(argv + 1, argv + argc),
                                   Variable("RASPUTIN_ENDPOINTS"), streams, DefaultCredentials());
  if (std::cout.good()) return code;
  if (ReaderGone()) {
    signal(SIGPIPE, SIG_DFL);
    raise(SIGPIPE);
  }
  CutLastRow(settled_size);
  return code;
}
