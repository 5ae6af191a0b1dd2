// Counts the handshakes of one port, and logs why some fail.
//
// It writes at most one line in ten seconds for each reason, so an unauthenticated connection
// cannot fill the log. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LOG_H_
#define RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LOG_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class HandshakeLog {
 public:
  // `port` is the label of the metrics, and `lead` stands before the address in each line.
  HandshakeLog(MetricsRegistry* registry, const std::string& port, std::string lead);

  void NoteSuccess() { successes_->Increment(); }
  // The code of `failure` selects the reason. It is one of Session::Handshake, DEADLINE_EXCEEDED,
  // or RESOURCE_EXHAUSTED for a busy port.
  void NoteFailure(const std::string& address, const absl::Status& failure);
  // Counts a connection that the other side has closed, and logs nothing.
  void NoteHangUp() { hang_ups_->Increment(); }

 private:
  struct Reason {
    Counter* count = nullptr;
    uint64_t logged_count = 0;
    consensus::Instant logs_at = consensus::Instant::min();
  };

  const std::string lead_;
  Counter* const successes_;
  Counter* hang_ups_ = nullptr;
  std::mutex mutex_;  // Guards the rest.
  std::map<absl::StatusCode, Reason> reasons_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_HANDSHAKE_LOG_H_
