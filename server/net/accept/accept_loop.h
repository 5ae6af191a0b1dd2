// Accepts the connections of every gRPC port of the process, in one thread, and bounds them.
//
// The loop gives each accepted socket to its port, which owns and closes it. It remembers the
// descriptor's number and the socket's inode: together they tell whether the port still has it
// open, and let a connection be ended without a second descriptor for each. A port that fails is
// opened again. Who goes when places run out: places.h. Thread-safe.

#ifndef RASPUTIN_SERVER_NET_ACCEPT_ACCEPT_LOOP_H_
#define RASPUTIN_SERVER_NET_ACCEPT_ACCEPT_LOOP_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class LimitTally;
struct Origin;

class AcceptLoop {
 public:
  struct Port {
    std::string host;
    int port = 0;
    std::string port_flag;  // Where a user sets it.
    std::string name;       // In the log and as a label: "clients".
    uint64_t places = 0;    // Connections at a time.
    std::string advice;     // How to have more of them, for the log.
  };
  // Takes a socket that does not block, which is the receiver's from then on. In the loop's thread.
  using HandOver = std::function<void(int fd)>;

  // The registry outlives it.
  explicit AcceptLoop(MetricsRegistry* registry);
  ~AcceptLoop();  // Close()s all ports.

  // Listens; who connects waits until Serve. Returns the port's number here; an error is
  // ListenOn's.
  absl::StatusOr<int> Open(const Port& port);
  void Serve(int number, HandOver hand_over);
  // Closes the port; no socket is handed over any more when it returns. Open connections stay.
  void Close(int number);
  // Lets a port that serves also listen at `side_port` of its host, unless it does already. The
  // connections there share its places. A side that fails is closed, so callers repeat this.
  absl::Status OpenSide(int number, int side_port, const std::string& port_flag,
                        HandOver hand_over);
  // Does for one side what Close does for the port and all its sides.
  void CloseSide(int number, int side_port);
  // Where the port listens, if any free one was wanted.
  int PortNumber(int number) const;

  // Whether the port has connections without an admitted call so far.
  bool HasUnauthenticated(int number) const;
  // The port has admitted a call from there.
  void OnCall(int number, const Origin& from);
  // The port counts there what its own limits do, and the loop logs it.
  LimitTally* TallyOf(int number) const;

  // Why new connections are not accepted, with what to do; empty: they are.
  std::string Trouble(consensus::Instant now) const;

 private:
  struct Listener;

  void Run();
  // Waits for connections, for the end of those that were told to end, or for a while.
  std::vector<std::pair<Listener*, int>> Await();
  void AcceptSome(Listener* listener, int listen_fd);
  // Returns whether the listener still has this descriptor, and may accept a connection. Others
  // wait in the backlog of the socket.
  bool MayAccept(Listener* listener, int listen_fd);
  // The errno of accepting one, 0 if there was one.
  int AcceptOne(Listener* listener, int listen_fd);
  // False: it was refused and must be closed.
  bool Admit(Listener* listener, int fd, const Origin& from);
  // Ends an unauthenticated connection when no descriptor is left, or else refuses a waiting one.
  void OnNoDescriptors(Listener* listener, int listen_fd);
  void OnListenerFailed(Listener* listener, int listen_fd, const std::string& cause);
  void Reopen(Listener* listener, const std::string& cause);
  // Forgets all connections that were closed.
  void Sweep(Listener* listener);
  void SweepIfDue(Listener* listener, consensus::Instant now);
  void EndConnection(int fd, uint64_t id);
  void Report(Listener* listener, consensus::Instant now);

  MetricsRegistry* const registry_;
  const int wake_fd_;
  int spare_fd_;                            // Given up for a moment when no descriptor is left.
  std::atomic<int64_t> round_began_ns_{0};  // 0: the thread waits.
  std::mutex hand_over_mutex_;              // Held while sockets are handed over; taken first.
  // Guards the fields of the listeners that are not atomic.
  mutable std::mutex mutex_;
  std::vector<std::unique_ptr<Listener>>
      listeners_;  // Grows, within its capacity, and never shrinks.
  consensus::Instant no_descriptors_until_{};
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_ACCEPT_ACCEPT_LOOP_H_
