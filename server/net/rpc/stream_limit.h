// Holds the requests of one stream until the limit of their user lets them start [T-140].
//
// Nobody knows the size of an answer in advance, so an operation pays for a usual one, and the
// difference is settled later. The class takes time as an argument, and belongs to the socket side
// of the stream's queue.

#ifndef RASPUTIN_SERVER_NET_RPC_STREAM_LIMIT_H_
#define RASPUTIN_SERVER_NET_RPC_STREAM_LIMIT_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/ports/rpc.h"
#include "server/net/rpc/rate_meter.h"
#include "server/net/rpc/user_limits.h"

namespace rasputin::server {

class StreamLimit {
 public:
  // A call without a deadline waits at most this long. Prometheus gives up after 30 s.
  static constexpr consensus::Duration kWaitWithoutDeadline = std::chrono::seconds(25);
  // Libraries give a stream no deadline, but leave it when it is silent for three seconds [L-8].
  static constexpr consensus::Duration kPauseMax = std::chrono::seconds(2);

  // What has become of the operations of an offered request.
  struct Outcome {
    size_t delayed = 0;
    size_t refused = 0;
    // For a pipeline, the body is a page with the errors. Otherwise this is the refusal, if any.
    CallResult refusal;
  };
  struct Request {
    absl::Cord message;
    consensus::Duration waited{};
  };

  // `limits` must outlive the object. `deadline` is that of the stream.
  StreamLimit(UserLimits* limits, consensus::Instant now, const std::string& user, Rpc rpc,
              consensus::Instant deadline);
  StreamLimit(const StreamLimit&) = delete;
  ~StreamLimit();

  // Must be told the user's present limit before an offer or a page.
  void Follow(const type::v1::RateLimit& limit);

  // These two keep what is admitted for TakeDue, even if it may start at once. The first is for the
  // only request of a call. The second cuts a message into several by the times of its operations.
  Outcome Offer(consensus::Instant now, absl::Cord request, bool is_answered_in_pages);
  Outcome OfferPipeline(consensus::Instant now, absl::Cord request);
  // Returns when the next request may start, or Instant::max() if none is held.
  consensus::Instant due() const {
    return held_.empty() ? consensus::Instant::max() : held_.begin()->first;
  }
  std::optional<Request> TakeDue(consensus::Instant now);
  // Gives up all that is held, and refunds it.
  void Drop(consensus::Instant now);

  // Settles operations that were taken, once they have their answers.
  void OnAnswered(consensus::Instant now, size_t operations, size_t bytes);
  // Charges the operations that an answer has shown beyond those of its request.
  void OnLateOperations(consensus::Instant now, size_t operations);
  // Charges a further message in either direction, and returns when the next one may follow.
  consensus::Instant OnPage(consensus::Instant now, size_t bytes);

 private:
  struct Bill {
    void Add(const Bill& more);

    size_t operations = 0;
    size_t request_bytes = 0;
    consensus::Duration paid{};
  };
  struct Held {
    absl::Cord message;
    Bill bill;
    size_t room_bytes = 0;
    consensus::Instant since;
    consensus::Instant times_out = consensus::Instant::max();  // It is set only in a pipeline.
  };

  // Sets `bill->paid`. An admitted request has taken `room_bytes` if it must wait. The caller must
  // hold the user's mutex.
  RateMeter::Verdict Admit(consensus::Instant now, RateMeter::Ask ask, double answer_bytes,
                           size_t room_bytes, Bill* bill);
  void ReturnRoom(size_t bytes);
  CallResult Refusal(consensus::Duration retry_after) const;
  void Report(const Outcome& outcome);

  UserLimits* const limits_;
  const std::string name_;
  const std::shared_ptr<UserLimits::User> user_;
  const Rpc rpc_;
  const consensus::Instant deadline_;
  // Gets that share a call have a deadline, and no more time than single ones [L-42].
  const bool is_pipeline_;
  uint64_t operations_per_second_ = 0;
  uint64_t bytes_per_second_ = 0;
  std::multimap<consensus::Instant, Held> held_;
  Bill unanswered_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_STREAM_LIMIT_H_
