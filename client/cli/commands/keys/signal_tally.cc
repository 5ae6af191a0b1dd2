// See signal_tally.h.

#include "client/cli/commands/keys/signal_tally.h"

#include <array>
#include <atomic>
#include <csignal>
#include <vector>

namespace rasputin::client {
namespace {

std::array<std::atomic<bool>, NSIG> sent_signals;
std::array<std::atomic<bool>, NSIG> typed_signals;

void TallySignal(int signal, siginfo_t* info, void* /*context*/) {
  const bool is_typed =
      info->si_code == SI_KERNEL && (signal == SIGINT || signal == SIGQUIT || signal == SIGWINCH);
  (is_typed ? typed_signals : sent_signals)[signal] = true;
}

}  // namespace

SignalTally::SignalTally() {
  std::vector<int> signals = {SIGHUP,  SIGINT,  SIGQUIT,  SIGTERM, SIGUSR1,
                              SIGUSR2, SIGALRM, SIGWINCH, SIGPWR,  SIGVTALRM};
  for (int signal = SIGRTMIN; signal <= SIGRTMAX; ++signal) signals.push_back(signal);
  struct sigaction action = {};
  action.sa_sigaction = TallySignal;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  for (const int signal : signals) {
    sigaction(signal, nullptr, &before_[signal]);
    if (before_[signal].sa_handler != SIG_IGN) sigaction(signal, &action, nullptr);
  }
}

SignalTally::~SignalTally() {
  for (const auto& [signal, action] : before_) sigaction(signal, &action, nullptr);
}

std::vector<SignalTally::Caught> SignalTally::Take() const {
  std::vector<Caught> caught;
  for (const auto& [signal, action] : before_) {
    if (sent_signals[signal].exchange(false)) caught.push_back({signal, false});
    if (typed_signals[signal].exchange(false)) caught.push_back({signal, true});
  }
  return caught;
}

}  // namespace rasputin::client
