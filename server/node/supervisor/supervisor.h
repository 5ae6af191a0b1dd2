// Runs each store of a node in a child process, and one more for the node's HTTP port.
//
// It restarts a child that ends, so a failed disk stops only its own store. It passes signals on,
// and its children die with it. A child is a fork, so even a late one has the program and the flags
// that the node started with. For that the process must keep to one thread, and so it uses neither
// glog nor an HTTP server itself.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_SUPERVISOR_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_SUPERVISOR_H_

#include <signal.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/node/supervisor/child_process.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/logging/log_line.h"

namespace rasputin::server {

class Supervisor {
 public:
  struct Options {
    sigset_t signals{};  // These are blocked, and are left to the supervisor.
    bool ends_with_terminal = false;
    std::chrono::milliseconds stop_time_max{};  // A store that takes longer is killed.
    // It is called once, when each store has started or failed, and at least one has started.
    std::function<void()> started;
    // It is called in a child, and does not return. It must stop when its standard input ends.
    std::function<void(const Flags&, const std::function<void()>& started)> serve;
  };

  // `stores` comes from LayOutStores.
  Supervisor(Flags node, const std::vector<Flags>& stores, Options options);

  // Returns the exit code when all children have ended, or why the node cannot start.
  absl::StatusOr<int> Run();

 private:
  using Clock = std::chrono::steady_clock;

  struct Child {
    std::optional<Flags> store;  // The child that serves the HTTP port has none.
    ChildProcess process;
    Clock::time_point start_at;  // This is the last start, or the next one if it does not run.
    std::chrono::seconds pause{0};
    bool has_tried = false;  // It has started or ended at least once.
  };

  absl::Status Prepare();
  absl::Status TakePorts();
  void StartDueChildren();
  void RunChild(const Child& child, const std::function<void()>& started);
  void ServePages();
  void AwaitEvents();
  void OnSignal(int number);
  void ReapChildren();
  void OnEnd(Child* child, const std::string& how, bool is_clean);
  void ReviewStart();
  void Stop(const std::string& cause);
  void KillAll();
  bool AnyStoreRuns() const;
  void Say(LogLevel level, const char* event, const std::string& message) const;

  const Flags node_;
  const Options options_;
  std::vector<Child> children_;  // The last one serves the HTTP port.
  std::vector<int> http_sockets_;
  int signals_ = -1;
  bool has_started_ = false;
  bool reviewed_start_ = false;
  bool replaces_pages_ = false;                     // The last child was killed on purpose.
  std::optional<Clock::time_point> stop_deadline_;  // It is set once the node stops.
  int exit_code_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_SUPERVISOR_H_
