// See child_process.h.

#include "server/node/supervisor/child_process.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {

absl::Status ChildProcess::Start(const std::string& name, const Body& body) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
    return absl::UnavailableError(strerror(errno));
  }
  const pid_t parent = getpid();
  pid_ = fork();
  const int cause = errno;
  if (pid_ == 0) {
    // The parent may have ended before the first of these calls.
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) _exit(1);
    prctl(PR_SET_NAME, name.c_str());
    dup2(ends[1], STDIN_FILENO);
    for (const int end : ends) close(end);
    body([] { send(STDIN_FILENO, "!", 1, MSG_NOSIGNAL); });
    _exit(1);
  }
  close(ends[1]);
  socket_ = ends[0];
  awaits_start_ = true;
  if (runs()) return absl::OkStatus();
  CloseSocket();
  return absl::UnavailableError(strerror(cause));
}

bool ChildProcess::TakeStart() {
  awaits_start_ = false;
  char word = 0;
  return recv(socket_, &word, 1, MSG_DONTWAIT) == 1;
}

void ChildProcess::AskToStop() const {
  if (runs()) shutdown(socket_, SHUT_WR);
}

void ChildProcess::Signal(int number) const {
  if (runs()) kill(pid_, number);
}

std::optional<int> ChildProcess::Reap() {
  int status = 0;
  if (!runs() || waitpid(pid_, &status, WNOHANG) != pid_) return std::nullopt;
  pid_ = -1;
  CloseSocket();
  return status;
}

void ChildProcess::CloseSocket() {
  awaits_start_ = false;
  if (socket_ >= 0) close(std::exchange(socket_, -1));
}

std::string DescribeEnd(int status) {
  if (WIFSIGNALED(status)) return absl::StrCat("signal: ", strsignal(WTERMSIG(status)));
  return absl::StrCat("exit code ", WEXITSTATUS(status));
}

}  // namespace rasputin::server
