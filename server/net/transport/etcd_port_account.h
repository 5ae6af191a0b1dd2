// One connection's share of the streams and the unread answers that an etcd port's budget limits.
//
// The account adds the connection's changes to the budget. It decides whether another stream has a
// place, and whether a stream whose client has stopped reading must give way. It ends no stream
// itself. It belongs to the socket side of the connection's queue.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_ACCOUNT_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_ACCOUNT_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/etcd_port_stream.h"

namespace rasputin::server {

class EtcdPortAccount {
 public:
  // `etcd_port` must outlive the account. If it is null, no method may be called.
  explicit EtcdPortAccount(EtcdPortBudget* etcd_port) : etcd_port_(etcd_port) {}

  // Takes the connection's present numbers. The last report must have 0 for both.
  void Report(size_t streams, size_t unsent_bytes);
  // Returns UNAVAILABLE [C-64] if the etcd port has no place for a new stream. `streams` counts
  // those of the connection, including the new one.
  absl::Status CheckPlace(bool endless, size_t streams) const;

  // Returns whether the stream has so much unread output that it must be reviewed.
  static bool NeedsReview(const EtcdPortStream& stream) {
    return stream.unsent_bytes() > kUnwatchedOutputBytes;
  }
  // It is called once a second. `mark` changes whenever the client reads. Returns true if the
  // stream must end, because its client has stopped reading and others need its memory.
  bool ReviewReader(EtcdPortStream* stream, uint64_t mark, consensus::Instant now);

 private:
  // A stream may leave this much unread for ever.
  static constexpr size_t kUnwatchedOutputBytes = 4 << 10;

  EtcdPortBudget* const etcd_port_;
  size_t reported_streams_ = 0;
  size_t reported_unsent_bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_ETCD_PORT_ACCOUNT_H_
