// Spreads the calls of one user over time, so that they keep to the user's limit [T-140].
//
// This is the generic cell rate algorithm: each call spends a time of the rate, and starts when
// those before it have spent theirs. One that cannot wait so long is told when to come back, and
// gets a *ticket* under the hash of its request. Its repeat is then admitted before any newcomer,
// because libraries give up at the fifth refusal [L-5]. A ticket spends nothing until it is used,
// so calls that never come back waste no rate. The class takes time as an argument, and is not
// thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_RATE_METER_H_
#define RASPUTIN_SERVER_NET_RPC_RATE_METER_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>

#include "consensus/core/types.h"

namespace rasputin::server {

class RateMeter {
 public:
  // A user who has been idle may use the rate of this time at once.
  static constexpr consensus::Duration kBurst = std::chrono::seconds(1);
  // Nothing costs more, so the call after a huge one still fits into the libraries' timeout of 10
  // s.
  static constexpr consensus::Duration kCostMax = std::chrono::seconds(4);
  // No advice is longer, because the operations of a pipeline have five minutes [L-19].
  static constexpr consensus::Duration kAdviceMax = std::chrono::minutes(4);
  static constexpr size_t kTicketsMax = 32 << 10;

  struct Ask {
    consensus::Duration cost{};
    uint64_t fingerprint = 0;   // The repeat of a request has the same one.
    consensus::Instant latest;  // The call cannot start after this time.
    // A pipeline's backlog may take minutes, so single calls do not queue behind its tickets.
    bool of_pipeline = false;
    // Others wait for the call, so it starts at once unless the user is far behind.
    bool is_urgent = false;
  };
  struct Verdict {
    bool admitted = false;
    consensus::Instant at;  // The call starts then, or else should come back then.
  };

  // A rate of 0 has no limit. Other rates than before make the meter begin anew.
  void SetRates(uint64_t operations_per_second, uint64_t bytes_per_second);
  // Returns the time that the scarcer of the two rates needs for this.
  consensus::Duration CostOf(uint64_t operations, uint64_t bytes) const;

  // Charges the cost of a call if it is admitted.
  Verdict Admit(consensus::Instant now, const Ask& ask);
  // Charges what has become known afterwards, or gives back a negative amount. This makes later
  // calls wait for at most kCostMax.
  void Correct(consensus::Instant now, consensus::Duration cost);
  // Returns when all that was charged is spent.
  consensus::Instant spent_at() const { return spent_at_; }
  // Says that no operation of a pipeline is expected back, so that new ones need not queue.
  void ForgetPipelines() { pipelines_line_ = {}; }

 private:
  struct Ticket {
    consensus::Instant due;
    consensus::Instant expires;
  };

  bool UseTicket(const Ask& ask);
  // Returns when the call should come back.
  consensus::Instant IssueTicket(consensus::Instant now, const Ask& ask);

  uint64_t operations_per_second_ = 0;
  uint64_t bytes_per_second_ = 0;
  consensus::Instant spent_at_ = consensus::Instant::min();
  // The next ticket of either kind is due no earlier than this.
  consensus::Instant calls_line_;
  consensus::Instant pipelines_line_;
  std::multimap<uint64_t, Ticket> tickets_;  // Those of one fingerprint are ordered by their age.
  consensus::Instant sweeps_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_RATE_METER_H_
