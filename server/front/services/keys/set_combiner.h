// Sends the small sets that start in one turn as one Batch command for each range.
//
// Such sets share one dispatch, one admission and one log entry, but each keeps the guarantees and
// errors of a single call. "Combined sets" in server/README.md gives the rules with their reasons.
// A set waits for company only behind a batch (batching_delay.h). The class is not responsible for
// retries (server/front/routing), and it is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_SET_COMBINER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_SET_COMBINER_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "kv/pairs/request_parser.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/keys/batching_delay.h"
#include "server/front/services/keys/kv_sender.h"

namespace rasputin::server {

class SetCombiner : public FrontPart {
 public:
  // Combining copies a request. A larger one travels alone, by reference.
  static constexpr size_t kRequestBytesMax = 16 << 10;

  SetCombiner(PartList* parts, const FrontOptions* options, FrontCounters* counters,
              api::Router* router, CallTable* calls, KvSender* sender);
  ~SetCombiner() override;

  // Takes over a call of Set that needs no commit, and moves from its request. Returns false
  // instead if the request is large, or if its collection is not cached or takes no sets.
  bool Add(OpenCall* call, const kv::ParsedRequest& parsed);
  // Sends the sets that need not wait any longer. Returns true if there were any.
  bool Run(const ClockReading& now);
  bool HasWork() const;
  Instant NextDeadline() const;

 private:
  struct Set;

  // Finds the range of each set.
  void Classify(std::vector<Set>* sets) const;
  // Takes the sets that are to wait out of `added_`.
  void HoldSome(const ClockReading& now);
  // Sends sets of one class in as few batches as the rules allow.
  void SendClass(const ClockReading& now, absl::Span<Set*> sets);
  // Returns how many sets from the front fit into one batch; at least one.
  size_t CountFitting(const ClockReading& now, absl::Span<Set* const> sets) const;
  // Returns the set's range, or null if it must be located again.
  const range::RangeDescriptor* RouteOf(const Set& set) const;
  void SendAlone(const ClockReading& now, const Set& set);
  void SendBatch(const ClockReading& now, std::vector<Set> sets);
  static absl::Cord EncodeBatch(const std::vector<Set>& sets);
  void OnBatchAnswer(const ClockReading& now, std::vector<Set> sets, RangeAnswer answer);
  void OnBatchResults(const ClockReading& now, const std::vector<Set>& sets, RangeAnswer answer);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  CallTable* const calls_;
  const uint64_t batch_sets_max_;
  const uint64_t batch_bytes_max_;
  KvSender* const sender_;
  std::vector<Set> added_;
  BatchingDelay<Set> hold_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_SET_COMBINER_H_
