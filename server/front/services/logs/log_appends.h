// Serves Append and Produce. The small appends of one turn and partition become one command.
//
// They then share one log entry and one row, but each keeps its own request id, condition and
// answer. No append waits for company. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_APPENDS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_APPENDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class LogAppends : public FrontPart {
 public:
  LogAppends(PartList* parts, const FrontOptions* options, FrontCounters* counters,
             api::Router* router, Dispatcher* dispatcher, CallTable* calls, Items* items,
             InnerCalls* inner);
  ~LogAppends() override;

  // Serves both calls. They are frequent, so they get no task if their collection is cached.
  void Start(const ClockReading& now, OpenCall call);

 private:
  struct Append;
  class Parser;
  struct Recipient;

  // [T-97] Carries out an append with an idempotency key, as the encoded CommitRequest `commit`.
  Task<CallResult> AppendByCommit(CallId call, absl::Cord commit, Instant deadline);
  Task<> ResolveAndAdd(std::string collection, bool is_produce, Append append);
  void Add(const ClockReading& now, const Items::Collection& collection, Append append);
  // Adds one append for each partition of the records of a Produce.
  void Divide(const ClockReading& now, const Items::Collection& collection, Append whole);
  // Sends what has gathered, for as long as the front end lives.
  Task<> SendGathered();
  // Returns how many appends from the front fit into one command; at least one.
  size_t CountFitting(absl::Span<const Append> appends) const;
  RangeCall NewCall(absl::Span<const Append> appends) const;
  void SendAlone(const ClockReading& now, const Append& append, bool maybe_executed);
  void SendTogether(std::vector<Append> appends);
  void Answer(const Recipient& to, uint64_t records, uint64_t bytes, absl::Cord response);
  void Finish(const Recipient& to, CallResult result);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  Items* const items_;
  InnerCalls* const inner_;
  const uint64_t command_bytes_max_;
  std::vector<Append> gathered_;
  Condition has_gathered_{scheduler_};
  uint64_t turn_ = 0;  // Spreads the records that have neither a key nor a request id.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_APPENDS_H_
