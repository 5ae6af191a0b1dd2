// See child_process.h.

#include "client/cli/commands/keys/child_process.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <fstream>
#include <sstream>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

// Returns the parent of a process, or 0 if the process has ended.
pid_t ParentOfProcess(pid_t pid) {
  const int file = open(absl::StrCat("/proc/", pid, "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return 0;
  std::array<char, 256> bytes = {};
  const ssize_t size = read(file, bytes.data(), bytes.size());
  close(file);
  if (size <= 0) return 0;
  // State and parent follow the name, which stands in brackets and may contain any byte.
  const std::string line(bytes.data(), static_cast<size_t>(size));
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  char state = 0;
  pid_t parent = 0;
  fields >> state >> parent;
  return parent;
}

// `mask` names a line of the process's status, such as "SigCgt:".
bool HasSignalIn(pid_t pid, absl::string_view mask, int signal) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  for (std::string line; std::getline(status, line);) {
    uint64_t bits = 0;
    if (absl::StartsWith(line, mask) && absl::SimpleHexAtoi(line.substr(mask.size()), &bits))
      return (bits >> (signal - 1) & 1) != 0;
  }
  return false;
}

std::multimap<pid_t, pid_t> ProcessesByParent() {
  std::multimap<pid_t, pid_t> children;
  DIR* const folder = opendir("/proc");
  if (folder == nullptr) return children;
  while (const dirent* entry = readdir(folder)) {
    if (pid_t pid = 0; absl::SimpleAtoi(entry->d_name, &pid))
      children.emplace(ParentOfProcess(pid), pid);
  }
  closedir(folder);
  return children;
}

std::vector<std::string> EnvironmentWith(const std::map<std::string, std::string>& variables) {
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    // main.cc has set these for its own sake.
    if (text == "GRPC_VERBOSITY=NONE" || text == "GRPC_DNS_RESOLVER=native") continue;
    if (variables.count(text.substr(0, text.find('='))) == 0) environment.push_back(text);
  }
  for (const auto& [name, value] : variables) environment.push_back(absl::StrCat(name, "=", value));
  return environment;
}

std::vector<char*> PointersTo(std::vector<std::string>* texts) {
  std::vector<char*> pointers;
  for (std::string& text : *texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

int ChildProcess::Start(std::vector<std::string> words,
                        const std::map<std::string, std::string>& variables) {
  strangers_ = Family();
  std::vector<std::string> environment = EnvironmentWith(variables);
  const std::vector<char*> argv = PointersTo(&words);
  const std::vector<char*> envp = PointersTo(&environment);
  ::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the exit code would be lost.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  // The child reports through this pipe why it could not run the program.
  std::array<int, 2> report = {};
  if (pipe2(report.data(), O_CLOEXEC) != 0) return errno;
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid == 0) {
    // Other threads may have held locks, so nothing here allocates.
    ::signal(SIGPIPE, SIG_DFL);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent) execvpe(argv[0], argv.data(), envp.data());
    const int error = errno;
    _exit(write(report[1], &error, sizeof(error)) > 0 ? 127 : 126);
  }
  int error = pid < 0 ? errno : 0;
  close(report[1]);
  if (pid > 0 && read(report[0], &error, sizeof(error)) > 0) waitpid(pid, nullptr, 0);
  close(report[0]);
  if (error == 0) pid_ = pid;
  return error;
}

std::optional<int> ChildProcess::Poll() {
  int status = 0;
  for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
    strangers_.erase(ended);
    if (ended != pid_ || exit_code_.has_value()) continue;
    exit_code_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
  }
  return exit_code_;
}

std::set<pid_t> ChildProcess::Family() const {
  const std::multimap<pid_t, pid_t> children = ProcessesByParent();
  std::set<pid_t> family;
  for (std::vector<pid_t> parents = {getpid()}; !parents.empty();) {
    const auto [first, last] = children.equal_range(parents.back());
    parents.pop_back();
    for (auto child = first; child != last; ++child) {
      if (strangers_.count(child->second) == 0 && family.insert(child->second).second)
        parents.push_back(child->second);
    }
  }
  if (pid_ != 0 && !exit_code_.has_value()) family.insert(pid_);  // There may be no /proc.
  return family;
}

// A process that forks and ends during the look leaves a child, which the next look finds.
bool ChildProcess::IsRunning(bool with_daemons) {
  if (!Poll().has_value()) return true;
  const auto counts = [with_daemons](pid_t pid) {
    return with_daemons || getsid(pid) == getsid(0);
  };
  return std::ranges::any_of(Family(), counts) || std::ranges::any_of(Family(), counts);
}

void ChildProcess::Signal(int signal, bool spares_group) const {
  for (const pid_t pid : Family()) {
    if (!spares_group || getpgid(pid) != getpgrp()) kill(pid, signal);
  }
}

// A process that reads its signals from a descriptor blocks them instead.
void ChildProcess::Notify(int signal, bool spares_group) const {
  std::set<pid_t> catchers = Family();
  std::erase_if(catchers, [signal](pid_t pid) {
    return !HasSignalIn(pid, "SigCgt:", signal) && !HasSignalIn(pid, "SigBlk:", signal);
  });
  if (catchers.empty()) return Signal(signal, spares_group);
  for (const pid_t pid : catchers) {
    if (!spares_group || getpgid(pid) != getpgrp()) kill(pid, signal);
  }
}

void ChildProcess::EndDeaf(int signal) const {
  for (const pid_t pid : Family()) {
    if (HasSignalIn(pid, "SigIgn:", signal)) kill(pid, SIGTERM);
  }
}

void ChildProcess::Stop(std::chrono::milliseconds grace) {
  Signal(SIGTERM);
  const auto kill_at = std::chrono::steady_clock::now() + grace;
  // A process of another user cannot be killed, so the wait has an end.
  const auto give_up_at = kill_at + std::chrono::seconds(5);
  for (Poll(); !Family().empty() && std::chrono::steady_clock::now() < give_up_at; Poll()) {
    if (std::chrono::steady_clock::now() >= kill_at) Signal(SIGKILL);
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

}  // namespace rasputin::client
