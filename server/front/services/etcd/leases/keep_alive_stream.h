// One call of LeaseKeepAlive, whose requests are answered in their order.
//
// The requests that have gathered in a stream share one read at the leader [E-13]. A stream takes
// more only when it has sent all answers, so a client that does not read holds little memory. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEEP_ALIVE_STREAM_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEEP_ALIVE_STREAM_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeepAliveStream {
 public:
  KeepAliveStream(Scheduler* scheduler, CallTable* calls, Keyspaces* keyspaces, KeyspaceCall call)
      : scheduler_(scheduler), calls_(calls), keyspaces_(keyspaces), call_(std::move(call)) {}

  Task<CallResult> Serve();

 private:
  void TakeRequest(const absl::Cord& message);
  void TakeInput();
  // Answers some of the requests, or fails.
  Task<> Renew();
  // Answers the requests that the reply covers. Returns false if it stops at a lease whose end is
  // proposed.
  bool Answer(const KeyspaceLeaseReply& reply);
  // Sends answers for as long as the client takes them.
  void SendAnswers();
  void Fail(CallResult error);

  Scheduler* const scheduler_;
  CallTable* const calls_;
  Keyspaces* const keyspaces_;
  KeyspaceCall call_;
  std::deque<int64_t> asked_;      // These leases have no answer yet.
  std::deque<absl::Cord> unsent_;  // These answers wait for the client.
  std::optional<CallResult> end_;  // It follows the answers, and no more requests are taken.
  bool blocked_ = false;           // The last page was not taken at once.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LEASES_KEEP_ALIVE_STREAM_H_
