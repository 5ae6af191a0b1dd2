// Serves the streams of LeaseKeepAlive, whose requests are answered in their order.
//
// The requests that have gathered in a stream share one read at the leader [E-13]. A stream takes
// more only when it has sent all answers, so a client that does not read holds little memory. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEEP_ALIVE_STREAMS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEEP_ALIVE_STREAMS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "absl/strings/cord.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

class KeepAliveStreams {
 public:
  explicit KeepAliveStreams(Keyspaces* keyspaces) : keyspaces_(keyspaces) {}

  void Start(const ClockReading& now, CallId id, const ClientCall& call,
             const type::v1::Collection& keyspace);
  // These two ignore other calls.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id) { streams_.erase(id); }

 private:
  struct Stream {
    type::v1::Collection keyspace;
    CallCompletion* completion = nullptr;
    std::deque<int64_t> asked;      // These leases have no answer yet.
    std::deque<absl::Cord> unsent;  // These answers wait for the client.
    std::optional<CallResult> end;  // It follows the answers, and no more requests are taken.
    bool renewing = false;          // A read is under way, or waits to be sent again.
    bool blocked = false;           // The last page is not taken yet.
  };

  // Returns null if the stream has ended.
  Stream* Find(CallId id);
  static void Take(const absl::Cord& message, Stream* stream);
  void Advance(const ClockReading& now, CallId id, Stream* stream);
  void Renew(const ClockReading& now, CallId id, Instant deadline);
  void OnRenewed(const ClockReading& now, CallId id, Instant deadline,
                 const KeyspaceReply<storage::v1::KeyspaceLeaseAnswer>& reply);

  Keyspaces* const keyspaces_;
  std::map<CallId, Stream> streams_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LEASES_KEEP_ALIVE_STREAMS_H_
