// See credential_process.h.

#include "client/cli/storage/s3/credential_process.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <system_error>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client::storage {
namespace {

constexpr std::chrono::seconds kProcessPatience{60};
constexpr size_t kOutputBytesMax = size_t{1} << 20;

std::vector<std::string> SplitCommand(const std::string& command) {
  std::vector<std::string> words(1);
  char quote = 0;
  for (size_t i = 0; i < command.size(); ++i) {
    const char letter = command[i];
    if (letter == '\\' && quote != '\'' && i + 1 < command.size()) {
      words.back() += command[++i];
    } else if (letter == quote) {
      quote = 0;
    } else if (quote == 0 && (letter == '"' || letter == '\'')) {
      quote = letter;
    } else if (quote != 0 || !absl::ascii_isspace(letter)) {
      words.back() += letter;
    } else if (!absl::ascii_isspace(command[i + 1])) {
      words.emplace_back();
    }
  }
  return words;
}

// Returns 0 or an errno.
int SpawnCommand(const std::string& command, int output, pid_t* child) {
  std::vector<std::string> words = SplitCommand(command);
  std::vector<char*> arguments(words.size() + 1);
  for (size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  const int error =
      posix_spawnp(child, words[0].c_str(), &files, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return error;
}

absl::Status ProcessError(absl::string_view fault) {
  return absl::FailedPreconditionError(
      absl::StrCat("the profile's credential_process ", fault, "; run it by hand to see why"));
}

}  // namespace

absl::StatusOr<std::string> RunCredentialProcess(const std::string& command) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return ProcessError("gets no pipe");
  // Both ends stay open. What counts is the program's exit, since its children may keep the pipe.
  const absl::Cleanup closer = [&ends] {
    for (const int end : ends) close(end);
  };
  pid_t child = 0;
  if (const int error = SpawnCommand(command, ends[1], &child); error != 0) {
    return ProcessError("does not start: " + std::generic_category().message(error));
  }
  const auto deadline = std::chrono::steady_clock::now() + kProcessPatience;
  std::string output;
  int status = 0;
  bool ended = false;
  while (output.size() <= kOutputBytesMax && std::chrono::steady_clock::now() < deadline) {
    ended = ended || waitpid(child, &status, WNOHANG) != 0;
    pollfd readable = {ends[0], POLLIN, 0};
    const int ready = poll(&readable, 1, ended ? 0 : 10);
    if (ready == 0 && ended && status != 0) return ProcessError("has failed");
    if (ready == 0 && ended) return output;
    char buffer[4096];
    const ssize_t got = ready > 0 ? read(ends[0], buffer, sizeof(buffer)) : 0;
    if (got > 0) output.append(buffer, static_cast<size_t>(got));
  }
  if (!ended) {
    kill(child, SIGKILL);
    waitpid(child, &status, 0);
  }
  return ProcessError(output.size() > kOutputBytesMax ? "prints too much" : "does not end");
}

}  // namespace rasputin::client::storage
