// Keeps a listener open for each keyspace of etcd, and creates the one of --etcd-keyspace.
//
// It acts on every change of the keyspaces, and tries again every second what has failed. It
// creates the keyspace only until it has seen it once, so a drop lasts until the next start of a
// node. The class is thread-safe, and never waits for its ports under the lock that readers take.

#ifndef RASPUTIN_SERVER_NODE_KEYSPACES_KEYSPACE_PORTS_H_
#define RASPUTIN_SERVER_NODE_KEYSPACES_KEYSPACE_PORTS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/keyspace_port.h"
#include "server/front/ports/ports.h"
#include "server/os/background/work_scheduler.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

class KeyspacePorts {
 public:
  // They are called one at a time, by tasks of the scheduler.
  struct Ports {
    // See ClientPort::OpenKeyspace and CloseKeyspace.
    std::function<absl::Status(const KeyspaceSlot& slot, int port)> open;
    std::function<void(uint64_t keyspace)> close;
    // It may call `done` on any thread, also before it returns.
    std::function<void(const admin::v1::CreateCollectionRequest& request,
                       const std::function<void(CallResult)>& done)>
        create;
    // Returns whether a keyspace of --etcd-tls has an authority at present. Any thread calls it.
    std::function<bool(const std::string& name)> has_authority;
  };

  // The scheduler must outlive the object.
  KeyspacePorts(const Flags& flags, WorkScheduler* scheduler, Ports ports);

  // Call it once, when the store is open.
  void Start();
  // See FrontOptions::on_keyspaces.
  void OnKeyspaces(std::vector<KeyspaceSlot> slots);

  // A name in --etcd-tls that no keyspace has counts as a closed port too, with the id 0.
  std::vector<ClosedKeyspacePort> ListClosed() const;
  std::vector<SecuredKeyspacePort> ListSecured() const;
  // Returns a sentence until every port was tried once, so that a ready node listens. That lasts at
  // most ten seconds, because one port must not keep the whole node out of service.
  std::string NotReadyText() const;

 private:
  struct Listener {
    int port = 0;
    std::optional<absl::Status> logged;
  };

  void Tick();
  void Reconcile();
  // Returns the keyspaces that have no listener afterwards.
  std::vector<ClosedKeyspacePort> Listen(const std::vector<KeyspaceSlot>& slots);
  void ReportUnknownNames(const std::vector<KeyspaceSlot>& slots,
                          std::vector<ClosedKeyspacePort>* closed);
  void Create();
  void OnCreated(const CallResult& result);

  const int first_port_;
  const int last_port_;
  const std::string own_name_;
  const std::map<std::string, KeyspaceTlsPaths> secured_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  std::atomic<bool> settled_;
  std::atomic<int64_t> ticks_{0};

  std::mutex work_mutex_;                   // Guards the next three, and is taken first.
  std::map<uint64_t, Listener> listeners_;  // The key is the keyspace.
  bool wants_creation_;
  std::set<std::string> unknown_names_;  // These were logged.

  mutable std::mutex mutex_;  // Guards the rest.
  std::optional<std::vector<KeyspaceSlot>> slots_;
  std::vector<ClosedKeyspacePort> closed_;
  int64_t creates_at_tick_ = 0;
  std::string creation_error_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_KEYSPACES_KEYSPACE_PORTS_H_
