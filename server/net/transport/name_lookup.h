// Waits in an event queue for the addresses of HOST:PORT, without blocking it.
//
// The class belongs to the socket side of its queue, and removes itself when it is done.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_

#include <cstdint>
#include <functional>
#include <future>
#include <string>

#include "consensus/core/types.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"

namespace rasputin::server {

class NameLookup final : public Watcher {
 public:
  using Result = HostResolver::Result;

  // `done` is called once, in a round of the queue. After `timeout` it gets an error, while the
  // resolver goes on for whoever asks next.
  NameLookup(HostResolver* resolver, std::string target, consensus::Duration timeout,
             std::function<void(Result)> done);

 private:
  void OnAdded() override { Schedule(); }
  void OnReady(uint32_t events) override;
  void OnTimer(consensus::Instant) override { OnReady(0); }
  void End(const Result& result);

  const std::string target_;
  const consensus::Instant began_;
  const consensus::Duration timeout_;
  const std::function<void(Result)> done_;
  std::shared_future<HostResolver::Answer> answer_;  // It is empty if the target is malformed.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_NAME_LOOKUP_H_
