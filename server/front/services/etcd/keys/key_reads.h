// What the reads of keys at one node share: the choice of a replica, memory, pins and counts.
//
// The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_READS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_READS_H_

#include <cstdint>

#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/services/etcd/keys/remembered_counts.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

// The client's call for which something is read.
struct KeyCall {
  CallId id = 0;
  uint64_t keyspace = 0;
  Instant deadline;  // Each step also ends after kEtcdCallDuration without a leader.
  // The answer is for another service of the node, so it never goes to the client in parts.
  bool is_inner = false;
};

// [E-10] These follow from FrontOptions.
struct AnswerSizes {
  explicit AnswerSizes(const FrontOptions& options);

  uint64_t budget_bytes;   // The capacity of each of the two budgets.
  uint64_t portion_bytes;  // The share of a call that reads. It bounds how many do so at once.
  uint64_t kept_bytes;     // A survey keeps this much, and measures the rest.
  uint64_t part_bytes;     // The rest is read and sent in parts of this size.
  uint64_t small_bytes;    // An answer up to this size needs no share, and never waits.
};

class KeyReads : public FrontPart {
 public:
  KeyReads(PartList* parts, const FrontOptions* options, CallTable* calls, Keyspaces* keyspaces,
           RevisionPins* pins);

  // Makes one read for the call. [E-9] A serializable one goes to the local replica, or to the
  // leader if that replica is below what the node has shown. If no leader answers within a second,
  // the replica's state counts.
  Task<KeyspaceReadReply> Read(KeyCall call, storage::v1::KeyspaceRead read, bool is_serializable);
  // This form is for the first page of a range. `then` runs exactly once, and later.
  void Read(const ClockReading& now, const KeyCall& call, storage::v1::KeyspaceRead read,
            bool is_serializable, Keyspaces::Then<storage::v1::KeyspaceAnswer> then);

  const AnswerSizes& sizes() const { return sizes_; }
  // This memory is for surveys, and for the answers that they have kept whole.
  BudgetQueue& surveys() { return survey_budget_; }
  // This is for the parts of larger answers, so that those hold up no others.
  BudgetQueue& parts() { return part_budget_; }
  RevisionPins* pins() const { return pins_; }
  // An answer keeps its pin for this long while its client takes nothing.
  Duration pin_duration() const { return options_->history.snapshot_hold; }
  Scheduler* scheduler() const { return scheduler_; }
  CallTable* calls() const { return calls_; }
  RememberedCounts* counts() { return &counts_; }
  const Keyspaces& keyspaces() const { return *keyspaces_; }

 private:
  const FrontOptions* const options_;
  CallTable* const calls_;
  Keyspaces* const keyspaces_;
  RevisionPins* const pins_;
  const AnswerSizes sizes_;
  BudgetQueue survey_budget_;
  BudgetQueue part_budget_;
  RememberedCounts counts_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_READS_H_
