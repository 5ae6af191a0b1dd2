// What applying entries yields besides rows: answers, effects on other replicas, and reports.
//
// A replica collects them, and the store acts on them later. All are plain values.

#ifndef RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_
#define RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/message.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/format/command.h"
#include "range/replica/pending_request.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class Replica;

// A child that an applied split asks the store to create [H-15].
struct SplitEffect {
  RangeDescriptor left;
  RangeDescriptor right;
  ReplicaId child_leader;
  uint64_t version_floor = 0;
  bool proposed_here = false;  // Only the proposing process may lead the child's first term.
};

// Members of a range changed by an applied configuration [H-14].
struct MembershipEffect {
  RangeDescriptor before;
  RangeDescriptor after;
};

// The descriptor changed by a step of a merge or by a drop.
struct DescriptorEffect {
  RangeDescriptor after;
};

// The range has absorbed its right neighbour, whose replica goes.
struct MergeEffect {
  RangeDescriptor left;
  storage::v1::AbsorbedRange absorbed;
};

// A merge cannot be applied before the right neighbour's replica here has applied its log up to
// `position`, which the merge vouches to be committed.
struct AwaitedRange {
  RangeId right;
  consensus::LogPosition position;
};

using ApplyEffect = std::variant<SplitEffect, MembershipEffect, DescriptorEffect, MergeEffect>;

// Tasks run at the same time, so none may call the observer, the load book or the list of damaged
// values. This keeps those calls for Replica::DeliverReports, which makes them after the join.
struct HeldReports {
  struct Applied {
    Replica* replica;
    consensus::Entry entry;
    kv::Operation operation;
  };
  struct Answered {
    Replica* replica;
    kv::Operation operation;
    consensus::Duration latency;
    uint64_t bytes;
  };
  // A command could not read a separated value, and was taken back. See kv::ValueWatch.
  struct Unread {
    Replica* replica;
    absl::Status failure;
    std::string key;
    kv::ValueHead name;
  };

  std::vector<Applied> applied;
  std::vector<Answered> answered;
  std::vector<Unread> unread;
  std::vector<std::pair<Replica*, std::string>> failed;  // These halt, for the given reason.
};

// Holds the answers and effects that wait until the turn's batch is written.
struct ApplyResults {
  std::vector<Answer> answers;
  // The effects are in the order of applying, which is how descriptors must be reported.
  std::vector<ApplyEffect> effects;
  HeldReports* held = nullptr;  // It is set in a task, which must touch nothing that is shared.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_APPLY_RESULTS_H_
