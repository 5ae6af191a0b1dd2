// Serves the reads of one replica: under the leader's lease [H-10], after a round of read index, or
// at any replica if they name a version or allow staleness.
//
// A read waits here for the log, a close or the disk. Its caller must check lease and generation
// again before it gives the answer. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_READER_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_READER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/driver/group.h"
#include "kv/format/outcome.h"
#include "range/replica/lock_waits.h"
#include "range/replica/pending_request.h"
#include "range/replica/read_jobs.h"
#include "range/replica/replica_proposer.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

// The result of a read that was executed and waits for the check of lease and generation [H-10].
struct ReadAnswer {
  class Replica* replica = nullptr;  // ReadServer fills this in.
  Generation generation;             // The read was admitted under this generation.
  bool by_lease = true;              // The answer is valid only under the lease.
  PendingRequest pending;
  Answer answer;
  std::string last_key;      // A scan ended at this full key.
  consensus::Index applied;  // The read has seen at least the entries up to this one.
};

class ReplicaReader {
 public:
  // A turn executes no further read once its answers have this size. Admission cannot know the size
  // of an answer, and would let in dozens of the largest at once.
  static constexpr uint64_t kTurnBytesMax = 4 << 20;

  // The arguments must outlive the object.
  ReplicaReader(ReplicaState* state, ReplicaProposer* proposer, LockWaits* locks)
      : state_(state), context_(state->context), proposer_(proposer), locks_(locks) {}

  // Refuses a new read, or lets it wait for ExecuteReads.
  void Submit(const ClockReading& now, Request request, std::vector<Answer>* answers);
  // Takes a read back that has waited for locks.
  void Resume(PendingRequest read);
  // Takes a read back whose check has failed. It waits for a round of read index, or is refused.
  void Requeue(const ClockReading& now, ReadAnswer read);
  void OnReadIndex(const consensus::ReadIndexResult& result);
  bool HasReads() const { return !reads_.empty(); }
  // Executes the reads that may be served now, and refuses those that never can be. It may
  // propose a close for them, or make them wait for locks. It adds the sizes of the answers to
  // `turn_bytes`.
  absl::Status ExecuteReads(const ClockReading& now, std::vector<ReadAnswer>* done,
                            std::vector<Answer>* answers, uint64_t* turn_bytes);
  // Records the load and latency of a read that is about to be answered.
  void RecordRead(const ClockReading& now, const ClockReading& after, const ReadAnswer& read);
  void RefuseAll(const Response& refusal, std::vector<Answer>* answers);

 private:
  bool Servable(const ClockReading& now, const PendingRequest& read) const;
  absl::StatusOr<kv::Outcome> Execute(const PendingRequest& read);
  // Returns nullopt while the read needs a job. That takes `*view`, and makes it if it is null.
  std::optional<absl::StatusOr<kv::Outcome>> TryRead(const ClockReading& now, PendingRequest* read,
                                                     std::shared_ptr<const RangeView>* view);
  // Executes a servable read. Returns false if it waits for a close or a job, and else takes it.
  absl::StatusOr<bool> Serve(const ClockReading& now, PendingRequest* read,
                             std::shared_ptr<const RangeView>* view, std::vector<ReadAnswer>* done,
                             std::vector<Answer>* answers);
  // Sees to what a read waits for, or returns why it cannot wait.
  std::optional<Response> KeepWaiting(const ClockReading& now, const PendingRequest& read,
                                      std::vector<Answer>* answers);

  ReplicaState* const state_;
  ReplicaContext* const context_;
  ReplicaProposer* const proposer_;
  LockWaits* const locks_;

  std::vector<PendingRequest> reads_;
  uint64_t next_read_context_ = 1;  // It names the next round of read index.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_READER_H_
