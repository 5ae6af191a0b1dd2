// Catches the first SIGINT, SIGTERM or SIGHUP, for a command that has something to put away.
//
// The second one ends the process as usual. At most one object at a time.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_INTERRUPT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_INTERRUPT_H_

#include <signal.h>

#include <array>
#include <atomic>

namespace rasputin::client {

class Interrupt {
 public:
  Interrupt();
  // Lets signals do again what they did.
  ~Interrupt();
  Interrupt(const Interrupt&) = delete;
  Interrupt& operator=(const Interrupt&) = delete;

  // The signal that came; 0: none. Also what a loop may watch.
  static const std::atomic<int>& signal();
  // Ends the process as the signal would have; does nothing if none came.
  void Obey();

 private:
  static constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGHUP};
  std::array<struct sigaction, kSignals.size()> before_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_INTERRUPT_H_
