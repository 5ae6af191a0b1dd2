// See child_process.h.

#include "tests/harness/cluster/child_process.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

namespace rasputin::process {

ChildProcess::~ChildProcess() {
  if (pid_ != 0) Kill(SIGKILL);
}

void ChildProcess::Start(std::vector<std::string> arguments, const std::string& output_file) {
  CHECK_EQ(pid_, 0) << arguments[0] << " runs already";
  const char* other_server = getenv("RASPUTIN_SERVER");
  if (other_server != nullptr && arguments[0] == "server/rasputind") arguments[0] = other_server;
  std::vector<char*> argv;
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  const pid_t pid = fork();
  PCHECK(pid >= 0);
  if (pid != 0) {
    pid_ = pid;
    return;
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  const int fd = open(output_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (fd >= 0) {
    dup2(fd, STDOUT_FILENO);
    dup2(fd, STDERR_FILENO);
  }
  execv(argv[0], argv.data());
  _exit(127);
}

void ChildProcess::Send(int signal) const {
  if (pid_ != 0) kill(pid_, signal);
}

int ChildProcess::Kill(int signal) {
  Send(signal);
  return AwaitExit();
}

int ChildProcess::AwaitExit() {
  CHECK_NE(pid_, 0);
  int status = 0;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  while (waitpid(pid_, &status, WNOHANG) == 0) {
    CHECK(std::chrono::steady_clock::now() < deadline) << "process " << pid_ << " goes on";
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  pid_ = 0;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

bool ChildProcess::HasExited() {
  if (pid_ == 0 || waitpid(pid_, nullptr, WNOHANG) != pid_) return false;
  pid_ = 0;
  return true;
}

}  // namespace rasputin::process
