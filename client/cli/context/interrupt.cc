// See interrupt.h.

#include "client/cli/context/interrupt.h"

#include <cstddef>

namespace rasputin::client {
namespace {

std::atomic<int> came{0};

void Note(int signal) { came.store(signal); }

}  // namespace

Interrupt::Interrupt() {
  came.store(0);
  struct sigaction action = {};
  action.sa_handler = Note;
  action.sa_flags = static_cast<int>(SA_RESETHAND) | SA_RESTART;
  for (size_t i = 0; i < kSignals.size(); ++i) {
    sigaction(kSignals[i], nullptr, &before_[i]);
    // What was ignored, as under nohup, stays so.
    if (before_[i].sa_handler != SIG_IGN) sigaction(kSignals[i], &action, nullptr);
  }
}

Interrupt::~Interrupt() {
  for (size_t i = 0; i < kSignals.size(); ++i) sigaction(kSignals[i], &before_[i], nullptr);
}

const std::atomic<int>& Interrupt::signal() { return came; }

void Interrupt::Obey() {
  if (came.load() == 0) return;
  ::signal(came.load(), SIG_DFL);
  raise(came.load());
}

}  // namespace rasputin::client
