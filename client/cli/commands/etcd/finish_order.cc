// See finish_order.h.

#include "client/cli/commands/etcd/finish_order.h"

#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

#include <atomic>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/cli/context/question.h"

namespace rasputin::client {
namespace {

std::atomic<bool> finish_was_signalled{false};

void NoteFinishSignal(int /*signal*/) { finish_was_signalled.store(true); }

}  // namespace

// The handler stays, so that a repeated signal cannot end a process that is about to succeed.
FinishOrder::FinishOrder(const Context* context) : context_(*context) {
  finish_was_signalled.store(false);
  struct sigaction action = {};
  action.sa_handler = NoteFinishSignal;
  action.sa_flags = SA_RESTART;
  sigaction(SIGUSR1, &action, nullptr);
}

bool FinishOrder::HasTerminal() const {
  return MayAsk(context_) && !context_.streams.in_background();
}

void FinishOrder::Invite() const {
  if (HasTerminal()) tcflush(STDIN_FILENO, TCIFLUSH);
  context_.Note(absl::StrCat("to finish, stop all programs that write to etcd, and then ",
                             HasTerminal() ? "type `finish` or " : "", "run `kill -USR1 ", getpid(),
                             "`"));
}

bool FinishOrder::Take() {
  was_typed_ = false;
  pollfd input = {STDIN_FILENO, POLLIN, 0};
  if (!finish_was_signalled.exchange(false)) {
    if (!HasTerminal() || poll(&input, 1, 0) != 1) return false;
    std::string typed(256, '\0');
    const ssize_t bytes = read(STDIN_FILENO, typed.data(), typed.size());
    if (bytes <= 0) return false;
    typed.resize(static_cast<size_t>(bytes));
    was_typed_ = absl::AsciiStrToLower(absl::StripAsciiWhitespace(typed)) == "finish";
    if (!was_typed_) {
      Invite();
      return false;
    }
  }
  context_.Note("finishing as soon as nobody writes to etcd");
  return true;
}

}  // namespace rasputin::client
