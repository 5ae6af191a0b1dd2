// Compares the replicas of the ranges that this store leads, one range at a time.
//
// A *pass* proposes a kHash for each slice of a range, adds up the digests of each member, and ends
// with a kVerdict. A caller's pass goes before one of the background, and takes no pauses. A pass
// ends without a verdict if the range changes its leader or generation, and the next one resumes it
// . The class is not thread-safe.

#ifndef RASPUTIN_RANGE_INTEGRITY_COMPARER_H_
#define RASPUTIN_RANGE_INTEGRITY_COMPARER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "range/integrity/comparison_schedule.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/turn/request_intake.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "rasputin/type/v1/comparison.pb.h"

namespace rasputin::range {

class Comparer final : private Completion {
 public:
  // Arguments passed by pointer must outlive the object.
  Comparer(const StoreOptions* options, ReplicaTable* replicas, Outbox* outbox,
           RequestIntake* intake, ComparisonSchedule* schedule);

  // Takes a kComparisonRead, and answers it within kWaitMax.
  void Submit(const ClockReading& now, Request request);
  void OnDigest(StoreId from, const storage::v1::SliceDigest& digest);
  void Run(const ClockReading& now);
  consensus::Instant NextDeadline() const;

 private:
  struct Caller {
    Request request;  // It is answered at its deadline at the latest.
    storage::v1::ComparisonRead read;
  };
  struct Pass {
    RangeId range;
    Generation generation;
    consensus::Instant began;
    type::v1::RangeComparison result;  // It has an outcome once the verdict is proposed.
    std::string from;                  // The current slice begins here.
    int tries = 0;                     // Counts the commands for that slice.
    uint64_t slice_id = 0;             // Names the last of them.
    std::map<StoreId, storage::v1::SliceDigest> digests;
  };

  void Done(Response response) override;
  bool Leads(RangeId range, Generation generation) const;
  // Returns nullopt if the caller goes on waiting.
  std::optional<Response> Serve(const ClockReading& now, const Caller& caller);
  void Begin(const ClockReading& now, const Replica& replica,
             const storage::v1::ComparisonRead& read);
  void Advance(const ClockReading& now);
  // Returns whether all members that still take part have answered.
  bool CollectDigests(const ClockReading& now);
  void EndSlice(const ClockReading& now);
  void Propose(const ClockReading& now, kv::Operation operation, std::string body);

  const StoreOptions* const options_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  RequestIntake* const intake_;
  ComparisonSchedule* const schedule_;

  std::vector<Caller> callers_;
  std::optional<Pass> pass_;
  consensus::Instant due_ = consensus::Instant::min();  // A pause or a wait for digests ends then.
  int open_proposals_ = 0;
  std::optional<Response> refusal_;  // The range has not taken the last command of the pass.
  bool has_news_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_INTEGRITY_COMPARER_H_
