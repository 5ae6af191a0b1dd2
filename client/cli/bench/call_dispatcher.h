// Sends the requests of one worker as single calls, as batches or on streams, and judges answers.
//
// Batching needs no timer: a stream has one write under way, and whatever comes meanwhile goes into
// its next message. Each request gets exactly one verdict. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_CALL_DISPATCHER_H_
#define RASPUTIN_CLIENT_CLI_BENCH_CALL_DISPATCHER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "client/cli/bench/link.h"
#include "client/cli/bench/loop.h"
#include "client/cli/bench/protocol.h"
#include "client/cli/bench/wire.h"

namespace rasputin::client {

class CallDispatcher final : public Link::Listener {
 public:
  // Takes the place of a request, the time of its answer, and its error or nothing. It must neither
  // call the dispatcher nor change an operation of the table.
  using Done = std::function<void(uint32_t, LoopClock::time_point, absl::string_view)>;

  // The pointers and the table must outlive the object.
  CallDispatcher(const LoopState& state, const Protocol* protocol, Link* link,
                 absl::Span<const BenchRequest> table, Done done);

  // Queues the request at this place of the table for the next Flush.
  void Add(uint32_t place, uint32_t connection, LoopClock::time_point now);
  void Flush();
  // Cancels the calls that hold up a request which was added before `time`.
  void CancelOlderThan(LoopClock::time_point time);
  void CancelStreams();
  bool HasCalls() const { return free_calls_.size() < calls_.size(); }
  // Returns the response of the single call whose success is being reported to Done.
  absl::string_view response() const { return response_; }

  void OnResponse(uint32_t call, absl::string_view response) override;
  void OnWritten(uint32_t call) override;
  void OnEnd(uint32_t call, absl::string_view error) override;

 private:
  static constexpr uint32_t kNone = std::numeric_limits<uint32_t>::max();
  enum class Kind : uint8_t { kSingle, kBatch, kStream };

  struct Call {
    Kind kind = Kind::kSingle;
    uint32_t connection = 0;
    // A stream uses neither of these.
    std::vector<uint32_t> places;
    std::string response;
  };
  // Holds what waits for one connection.
  struct Lane {
    std::vector<uint32_t> singles;
    std::vector<uint32_t> batched;
    uint32_t stream = kNone;
    bool writing = false;
    bool woken = false;
  };
  struct Pending {
    uint32_t call = kNone;  // It is set from the sending to the verdict.
    LoopClock::time_point added;
  };

  void Wake(uint32_t connection);
  uint32_t NewCall(Kind kind, uint32_t connection);
  void SendSingles(uint32_t connection);
  void SendBatches(uint32_t connection);
  void EndStream(uint32_t call, LoopClock::time_point now, absl::string_view error);
  void Judge(uint32_t call, uint32_t place, LoopClock::time_point now, absl::string_view error);

  const Protocol* const protocol_;
  Link* const link_;
  const absl::Span<const BenchRequest> table_;
  const Done done_;
  const bool pipeline_;
  Protocol::Batching batching_;
  std::vector<Pending> pending_;  // By place.
  std::vector<Lane> lanes_;       // By connection.
  std::vector<uint32_t> woken_;
  std::vector<Call> calls_;
  std::vector<uint32_t> free_calls_;
  WireWriter writer_;
  absl::string_view response_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_CALL_DISPATCHER_H_
