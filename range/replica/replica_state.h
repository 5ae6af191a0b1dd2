// What the proposer, the applier and the reader of one replica share: its group and its applied
// state.
//
// It keeps no requests and no entries. The change server sees a replica through it. The applied
// state is ahead of the engine until the batch is written. It is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_STATE_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_STATE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/driver/group.h"
#include "kv/engine/value_watch.h"
#include "kv/range_state/range_rows.h"
#include "range/changes/change_source.h"
#include "range/load/load_book.h"
#include "range/replica/apply_state.h"
#include "range/replica/range_data.h"
#include "range/replica/replica_context.h"
#include "range/types/read_permit.h"
#include "range/types/request.h"

namespace rasputin::range {

// The log of a new range begins after this position, which stands for the state that the range was
// created with. So a replica without that state cannot catch up from the log alone [H-15].
inline constexpr uint64_t kFirstIndex = 1;
inline constexpr uint64_t kFirstTerm = 1;

struct ReplicaState final : ChangeSource {
  // The engine must have the range's rows as of `stored`.
  ReplicaState(ReplicaContext* shared, RangeDescriptor stored_descriptor,
               const kv::AppliedState& stored);

  RangeId range() const { return RangeId(descriptor.range_id()); }
  consensus::Index applied() const { return consensus::Index(last_applied.index); }
  consensus::LogPosition applied_position() const {
    return {consensus::Term(last_applied.term), applied()};
  }
  bool Leads() const { return group->core().role() == consensus::Role::kLeader; }
  // Returns whether the engine has all that was applied. If not, as in a stall, read no rows.
  bool IsWritten() const { return group->core().applied_index() == applied(); }

  const kv::RangeScope& scope() const override { return data.scope(); }
  void SetChangeSink(kv::ChangeSink* sink) override { data.SetChangeSink(sink); }
  std::optional<Response> RefuseChanges(const ClockReading& now, const Request& request,
                                        bool leader_only) override;
  Response RefuseUnreadable(const kv::ValueWatch& watch) override;
  StoreId LeaderStore() const override;

  Response NotLeader() const;
  Response Mismatch() const;
  Response RefuseHalted() const;
  // Refuses a request because the value of this full key is damaged.
  Response RefuseForValue(const std::string& key) const;

  // Counts the request as load of the range. RequestWork explains `bytes`.
  void RecordLoad(const ClockReading& now, const Request& request, absl::string_view last_key,
                  uint64_t bytes);

  ReplicaContext* const context;

  // These are set once. The group is null until the replica is started.
  const ReplicaId self;
  std::unique_ptr<consensus::Group> group;
  consensus::Index logged_at_start;  // Entries up to this one may have been applied before.
  bool is_being_revived = false;     // A recovery is about to make it the only voter.

  // Only applying changes these.
  RangeDescriptor descriptor;
  RangeData data;
  kv::AppliedState last_applied;
  ApplyState apply_state;
  consensus::Index half_applied;  // No row may be read until this entry is applied [H-23].
  consensus::Index replays_to;    // See Replica::IsReplaying.

  uint64_t highest_version;  // It includes the versions of uncommitted entries.
  // An error means that the log or the rows could not be read, and the store must stop [H-18].
  absl::Status log_failure;
  RangeLoadState load;
  std::weak_ptr<ReadPermit> permit;  // See range/turn/read_permits.h.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_STATE_H_
