// Decides whether the node is ready for clients, and says why if it is not. Both /readyz and gRPC's
// health service report this.
//
// A node is ready when it does not stop, and its store is open, is still a member, has no current
// fault, has caught up with the others (server/loop/turn/arrival.h) and is not cut off from them
// (isolation.h). Any thread may call the const methods at any time. They never wait for the event
// loop, which may hang.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_READINESS_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_READINESS_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "api/console/http/http_server.h"
#include "consensus/core/types.h"
#include "server/loop/turn/arrival.h"
#include "server/os/background/work_scheduler.h"
#include "server/status/health/isolation.h"

namespace rasputin::server {

class Readiness {
 public:
  // Returns a sentence for the user, or an empty string if the condition does not hold.
  using Reason = std::function<std::string()>;
  struct Ports {
    std::function<bool()> store_is_open;
    Reason lost;     // The node had a store, which is damaged or gone.
    Reason waiting;  // The node waits for its first store.
    Reason retired;  // The store was taken off the list of stores.
    Reason fault;    // The disk or the event loop hangs, or connections are not accepted.
    Arrival::Ports arrival;
    Isolation::Ports isolation;
  };

  // The scheduler must outlive this object.
  Readiness(WorkScheduler* scheduler, Ports ports);

  // Begins to poll whether the store has caught up, and from then on whether it is cut off. Call it
  // once, before `store_is_open` turns true, which makes the result visible to other threads.
  void WatchCatchUp(consensus::StoreId self);
  // The node is never ready again. Any thread may call this.
  void MarkStopping() { stopping_ = true; }

  api::HttpResponse Page() const;
  // Returns what the page says, or an empty string if the node is ready.
  std::string NotReadyText() const;
  // Returns why the node refuses calls, or an empty string if it takes them. A node that is not
  // ready may still take calls.
  std::string OutOfServiceText() const;

 private:
  void Poll();
  void PollIsolation();
  std::string NoStoreText() const;

  WorkScheduler* const scheduler_;
  const Ports ports_;
  std::unique_ptr<Arrival> arrival_;
  Isolation isolation_{ports_.isolation};
  std::atomic<bool> stopping_{false};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_READINESS_H_
