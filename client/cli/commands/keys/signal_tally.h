// Catches all signals that would end this process, so that it can pass them on.
//
// Faults and SIGPIPE are left alone, and what was ignored stays so. There is at most one object.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SIGNAL_TALLY_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SIGNAL_TALLY_H_

#include <csignal>
#include <map>
#include <vector>

namespace rasputin::client {

class SignalTally {
 public:
  struct Caught {
    int signal = 0;
    bool is_typed = false;  // The terminal has sent it to the whole process group.
  };

  SignalTally();
  // Lets signals do again what they did.
  ~SignalTally();
  SignalTally(const SignalTally&) = delete;
  SignalTally& operator=(const SignalTally&) = delete;

  // Returns the signals that have come since the last call.
  std::vector<Caught> Take() const;

 private:
  std::map<int, struct sigaction> before_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_SIGNAL_TALLY_H_
