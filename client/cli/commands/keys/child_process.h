// Runs another program with the streams of this one, and can stop it with all that it has started.
//
// The program stays in this process group, so a terminal and a shell treat both as one job. This
// process adopts its orphans, so that none escapes. If this process is killed, the kernel kills the
// program, but not the program's children. There is at most one object, in the main thread.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHILD_PROCESS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHILD_PROCESS_H_

#include <sys/types.h>

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rasputin::client {

class ChildProcess {
 public:
  // Looks the first word up in PATH, and adds `variables` to the environment. Returns 0 or errno.
  int Start(std::vector<std::string> words, const std::map<std::string, std::string>& variables);
  // Returns the exit code once the program has ended, or 128 plus the signal that ended it.
  std::optional<int> Poll();
  // Returns whether the program, or anything that it has started, still runs. A daemon, which has
  // left this session, counts only `with_daemons`.
  bool IsRunning(bool with_daemons);
  // Sends a signal to the program and all that it has started. It may spare this process group.
  void Signal(int signal, bool spares_group = false) const;
  // Sends a signal such as SIGHUP only to those that catch it, if there are any. So a reload ends
  // neither the workers of a service nor the script around it.
  void Notify(int signal, bool spares_group) const;
  // Sends SIGTERM to those that ignore the signal, as the background jobs of a shell do SIGINT.
  void EndDeaf(int signal) const;
  std::set<pid_t> Family() const;
  // Sends SIGTERM to all, and SIGKILL to those that are left after `grace`.
  void Stop(std::chrono::milliseconds grace);

 private:
  pid_t pid_ = 0;
  std::optional<int> exit_code_;
  std::set<pid_t> strangers_;  // This process had these children before, as after a shell's exec.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHILD_PROCESS_H_
