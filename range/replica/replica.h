// One replica of one range: its group, its descriptor, the callers that wait for it.
//
// A replica proposes commands, applies committed ones to the store's engine batch, and executes
// reads under the leader lease [H-10]. It applies a split, and the store then creates the child.
// The store also appends to the log and sends the messages. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/driver/group.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/value_watch.h"
#include "kv/format/outcome.h"
#include "kv/pairs/state_machine.h"
#include "kv/range_state/range_rows.h"
#include "range/changes/change_source.h"
#include "range/load/load_book.h"
#include "range/replica/apply_results.h"
#include "range/replica/pending_request.h"
#include "range/replica/range_data.h"
#include "range/replica/read_jobs.h"
#include "range/replica/replica_context.h"
#include "range/replica/row_loader.h"
#include "range/replica/sliced_entry.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class EarlyWindow;
class LockQueue;

// The log of a new range begins after this position, which stands for the state that the range was
// created with. So a replica without that state cannot catch up from the log alone [H-15].
inline constexpr uint64_t kFirstIndex = 1;
inline constexpr uint64_t kFirstTerm = 1;

// The result of a read that was executed and waits for the check of lease and generation [H-10].
struct ReadAnswer {
  class Replica* replica = nullptr;
  Generation generation;  // The read was admitted under this generation.
  bool by_lease = true;   // The answer is valid only under the lease.
  PendingRequest pending;
  Answer answer;
  std::string last_key;      // A scan ended at this full key.
  consensus::Index applied;  // The read has seen at least the entries up to this one.
};

class Replica final : public ChangeSource {
 public:
  // The engine must hold the range's rows as of `applied`.
  Replica(ReplicaContext* context, RangeDescriptor descriptor, const kv::AppliedState& applied);
  ~Replica();

  // Starts the consensus group, whose log records must be durable. `committed` is an index known to
  // be committed; see IsReplaying.
  void Start(const consensus::CoreOptions& options, const consensus::HardState& hard_state,
             bool leads_first_term, const ClockReading& now, consensus::Index committed = {});
  // Returns the index of the last unapplied split whose child `is_wanted` accepts, or 0.
  absl::StatusOr<consensus::Index> LastSplitInto(
      const std::function<bool(RangeId)>& is_wanted) const;
  bool started() const { return group_ != nullptr; }
  // Returns whether the replica has yet to replay splits whose children exist here only in the log.
  // Until then it must be neither removed nor replaced by a snapshot.
  bool IsReplaying() const { return applied() < replays_to_; }
  consensus::Group& group() { return *group_; }
  const consensus::Group& group() const { return *group_; }

  const RangeDescriptor& descriptor() const { return descriptor_; }
  RangeId range() const { return RangeId(descriptor_.range_id()); }
  ReplicaId self() const { return self_; }
  consensus::Index applied() const { return consensus::Index(applied_.index); }
  consensus::LogPosition applied_position() const {
    return {consensus::Term(applied_.term), applied()};
  }

  // Returns whether the engine has all that was applied. If not, as in a stall, read no rows.
  bool IsWritten() const { return group_->core().applied_index() == applied(); }
  const kv::RangeScope& scope() const override { return data_.scope(); }
  void SetChangeSink(kv::ChangeSink* sink) override { data_.SetChangeSink(sink); }
  std::optional<Response> RefuseChanges(const ClockReading& now, const Request& request,
                                        bool leader_only) override;
  Response RefuseUnreadable(const kv::ValueWatch& watch) override;
  VersionSummary SummarizeVersions() const;
  uint64_t RequestsAwaitingLocks() const;
  void AgeSessionCache() { data_.sessions().Age(); }
  // Works like kv::NearestSplitKey for a full key. Returns "" if the rows cannot be read.
  std::string RoundSplitKey(const std::string& key) const;

  // Admits a request whose range, generation and bounds were checked. Writes are proposed, reads
  // wait for ExecuteReads. Refusals are added to `answers`.
  void Submit(const ClockReading& now, Request request, std::vector<Answer>* answers);

  // Proposes a change of members, as Store::ChangeReplicas describes.
  absl::Status Change(const ClockReading& now, const ReplicaChange& change, Completion* completion,
                      std::vector<Answer>* answers);
  // Answers all waiting callers, because the replica is about to be destroyed.
  void Stop(std::vector<Answer>* answers);
  // Tells all waiting callers that `left` absorbed the range and their requests were not executed.
  void StopAbsorbed(const RangeDescriptor& left, std::vector<Answer>* answers);

  const Halt* halt() const;  // Returns null unless the replica has halted.
  // An error means that the log or the rows could not be read, and the store must stop [H-18].
  const absl::Status& log_failure() const { return log_failure_; }

  // Applies committed entries to `batch`, and returns whether it applied any. `results` must be
  // held back until the batch is written. Once the batch has `bytes_max`, further entries wait.
  absl::StatusOr<bool> ApplyCommitted(kv::IndexedBatch* batch, ApplyResults* results,
                                      uint64_t bytes_max);
  bool HasApplicable() const {
    return MayApply() && (!deferred_.empty() || group_->HasApplicable());
  }
  // Starts to load the rows of applicable entries. Returns false if the next one waits for that,
  // and the replica is then woken later.
  bool LoadAhead();
  // This is set while the next entry is a merge that waits for the right neighbour.
  const std::optional<AwaitedRange>& awaited() const { return awaited_; }
  // Call this after the batch is written.
  void OnCommitted();

  void OnReadIndex(const consensus::ReadIndexResult& result);
  // Executes the reads that may be served now, and refuses those that never can be. It may
  // propose a close for them, or make them wait for locks.
  absl::Status ExecuteReads(const ClockReading& now, std::vector<ReadAnswer>* done,
                            std::vector<Answer>* answers);
  // A read whose check failed waits again, or is refused.
  void RequeueRead(ReadAnswer read);
  bool HasReads() const { return !reads_.empty(); }
  // Goes on with the requests that need not wait for locks any longer, and has the locks watched.
  void TendLocks(const ClockReading& now, std::vector<Answer>* answers);
  consensus::Instant LocksDue() const;

  // Gives the early answers that are due [C-15], or ends the window if its leadership has ended.
  void TendEarly(const ClockReading& now, std::vector<Answer>* answers);
  consensus::Instant EarlySince() const;  // See EarlyWindow::since.
  // Answers kOutcomeUnknown to proposals that are still open `timeout` after the leadership ended.
  void ExpireWaiters(const ClockReading& now, consensus::Duration timeout,
                     std::vector<Answer>* answers);
  // Answers callers who asked for a freeze that all members hold by now.
  void CheckFreezes(const ClockReading& now, std::vector<Answer>* answers);
  // Returns when TendLocks, ExpireWaiters or CheckFreezes next has work, or Instant::max().
  consensus::Instant WaiterDeadline(consensus::Duration timeout) const;

  StoreId LeaderStore() const override;
  Response NotLeader() const;

  // Counts the request as load of the range. RequestWork explains `bytes`.
  void RecordLoad(const ClockReading& now, const Request& request, absl::string_view last_key,
                  uint64_t bytes);
  // Records the load and latency of a read that is about to be answered.
  void RecordRead(const ClockReading& now, const ClockReading& after, const ReadAnswer& read);

  // The parts of the store keep these fields here, to save a lookup for each replica.
  bool awake = false;                                        // ReplicaTable has queued the replica.
  bool dirty = false;                                        // LogTruncator has queued the replica.
  bool blocked = false;                                      // Its next command needs a repair.
  consensus::Instant scheduled = consensus::Instant::max();  // See ReplicaTimers.
  StoreId reported_leader;          // GroupRunner told the observer of this leader last.
  uint64_t installed_snapshot = 0;  // The id of the snapshot that made the replica, or 0.
  RangeLoadState load;
  std::weak_ptr<ReadPermit> permit;  // See range/turn/read_permits.h.

 private:
  struct Waiter {
    consensus::Term term;
    consensus::Index index;
    uint64_t origin_sequence = 0;
    kv::Operation operation = kv::Operation::kNone;
    Completion* completion = nullptr;
    // This becomes PendingFreeze::until or PendingRequest::waits_until.
    consensus::Instant until = consensus::Instant::max();
    consensus::Instant arrived;
    uint64_t request_bytes = 0;
    uint64_t version = 0;
  };
  // The range is frozen; the caller is told when all members hold the log up to `position`.
  struct PendingFreeze {
    consensus::LogPosition position;
    consensus::Instant until;
    Completion* completion = nullptr;
  };
  // A change of members that was proposed here. There is one at a time.
  struct PendingChange {
    consensus::Term term;
    consensus::Index index;  // The change's first entry has this index.
    Completion* completion = nullptr;
    bool begun = false;  // The first entry was applied: it will be completed, by whoever leads.
  };

  void QueryBindingIfDue(const ClockReading& now);
  bool Leads() const { return group_->core().role() == consensus::Role::kLeader; }
  Response Mismatch() const;
  // Returns until when a request that arrives now may wait for locks.
  consensus::Instant WaitDeadline(const ClockReading& now, const Request& request) const;
  // Appends the request to the log, or returns its refusal.
  std::optional<Response> Propose(const ClockReading& now, const Request& request,
                                  consensus::Instant arrived, consensus::Instant waits_until,
                                  std::vector<Answer>* answers);
  consensus::Announce AnnouncementOf(const ClockReading& now, const kv::Command& command) const;
  // Returns the command to log, or the reason to refuse the request.
  absl::StatusOr<kv::Command> MakeCommand(const ClockReading& now, const Request& request);
  // Refuses a request id that is too old or too far ahead before a wrong clock can raise the floor
  // with it, and a vote or a close that is too far ahead [T-2].
  std::optional<Response> RefuseByClock(const kv::Command& command) const;
  // Refuses a write that adds data to an oversized range.
  std::optional<Response> RefuseBySize(const ClockReading& now, const Request& request);
  absl::Status RaiseVersionFloor();
  absl::StatusOr<kv::Outcome> ApplyRewind(const kv::Command& command, kv::IndexedBatch* batch);
  // Applies a command that its type may find too long for a turn [E-19].
  absl::StatusOr<kv::Outcome> ApplyUnlimited(const kv::Command& command, consensus::Term term,
                                             kv::IndexedBatch* batch);
  // Refuses requests that a frozen or dropped range does not serve.
  std::optional<Response> RefuseClosed(const Request& request) const;
  absl::Status CheckMergeStep(const ClockReading& now, const Request& request);
  // Returns whether a step of a merge was proposed here and is not applied yet.
  bool ProposedMergeStep() const;
  consensus::Instant FreezeDeadline(const ClockReading& now, const Request& request) const;
  bool IsHeldByAll(const consensus::LogPosition& position) const;
  std::optional<AwaitedRange> Awaits(const kv::Command& command) const;
  // See AfterMergeStep.
  absl::StatusOr<RangeDescriptor> AfterStep(kv::Operation operation, const absl::Cord& body) const;
  absl::StatusOr<kv::Outcome> ApplyMergeStep(const kv::Command& command, kv::IndexedBatch* batch,
                                             ApplyResults* results);
  absl::Status Absorb(const kv::Command& command, const RangeDescriptor& after,
                      kv::IndexedBatch* batch, ApplyResults* results);

  bool IsProposalOf(const Waiter& waiter, const consensus::Entry& entry,
                    const kv::Command& command) const;
  bool ProposedHere(const consensus::Entry& entry, const kv::Command& command) const;
  // Returns false if the entry cannot be applied yet; see awaited() and `blocked`.
  absl::StatusOr<bool> ApplyEntry(const consensus::Entry& entry, kv::IndexedBatch* batch,
                                  ApplyResults* results);
  // Returns false if the command was taken back, because the replica is blocked or has halted.
  absl::StatusOr<bool> TryApply(const kv::Command& command, const consensus::Entry& entry,
                                kv::IndexedBatch* batch, ApplyResults* results,
                                kv::Outcome* outcome);
  absl::Status ApplyConfiguration(const consensus::Entry& entry, kv::IndexedBatch* batch,
                                  ApplyResults* results);
  absl::Status SkipLostIds(const consensus::Entry& forced, kv::IndexedBatch* batch);
  absl::StatusOr<kv::Outcome> ApplyCommand(const kv::Command& command,
                                           const consensus::Entry& entry, kv::IndexedBatch* batch,
                                           ApplyResults* results);
  absl::StatusOr<kv::Outcome> ApplySplit(const kv::Command& command, bool proposed_here,
                                         kv::IndexedBatch* batch, ApplyResults* results);
  // Goes on with the long work of the next entry, which also reads `other`. Returns what the work
  // carried, or nullopt if the entry must be tried again. Then it must have changed nothing else.
  absl::StatusOr<std::optional<uint64_t>> RunInSlices(absl::FunctionRef<kv::SlicedWork()> plan,
                                                      kv::IndexedBatch* batch,
                                                      const Replica* other = nullptr);
  // `joint` says whether the applied configuration is joint. It is nullopt for other entries.
  void AnswerChange(const consensus::Entry& entry, std::optional<bool> joint,
                    std::vector<Answer>* answers);
  void AbandonWaiters(std::vector<Answer>* answers);
  bool HasWaiters() const { return waiters_head_ < waiters_.size() || change_.has_value(); }
  // Answers the waiters at or before the entry; `outcome` is null where the entry is not a command.
  void AnswerWaiters(const consensus::Entry& entry, const kv::Command* command,
                     const kv::Outcome* outcome, bool mismatch, ApplyResults* results);
  void ReportApplied(const consensus::Entry& entry, kv::Operation operation);
  void TellChangeServer();

  // These are in replica_read.cc.
  void SubmitRead(const ClockReading& now, Request request, std::vector<Answer>* answers);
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
  // Sees to it that the floor rises towards `version` [T-3], or returns why it cannot.
  std::optional<Response> CloseAt(const ClockReading& now, uint64_t version,
                                  std::vector<Answer>* answers);

  // These are in replica_damage.cc.
  Response RefuseForValue(const std::string& key) const;
  // Refuses a command that would need a value which is known to be damaged.
  std::optional<Response> RefuseByDamage(const kv::Command& command);
  // Takes back a command that could not read a value, and that began when the batch had `edits`.
  void Block(const kv::ValueWatch& watch, size_t edits, kv::IndexedBatch* batch);
  // Undoes what that command did to locks and window. The engine must have all earlier commands.
  void ReloadData();
  bool MayApply() const { return !blocked && !halted_ && !awaits_view_; }

  // These are in replica_integrity.cc. Those with a bool return false if the replica halts.
  void HaltBeforeNext(std::string reason, std::vector<StoreId> sound_stores);
  bool FailEntry(const absl::Status& failure);
  Response RefuseHalted() const;
  CrashJournal* JournalOfNext() const;
  CrashJournal::Advice EnterNext();
  bool ApplyComparison(const kv::Command& command, kv::IndexedBatch* batch);
  void TakeViewForHash();

  // These are in replica_early.cc. The first appends the command, as an early one if it may be.
  consensus::ProposeResult ProposeInWindow(const ClockReading& now, bool wants_early,
                                           kv::Command* command);
  void EndEarlyWindow();

  // These are in replica_locks.cc.
  LockQueue& EnsureLockQueue();
  bool MindsLocks(const ClockReading& now) const {
    return scope().locks != nullptr || lock_queue_ != nullptr || now.boot < drop_waits_until_;
  }
  void SubmitAmongLocks(const ClockReading& now, Request request, std::vector<Answer>* answers);
  // See LockQueue::Proceed.
  std::optional<consensus::LogPosition> Proceed(const ClockReading& now, PendingRequest pending,
                                                std::vector<Answer>* answers);
  // Returns true if the applied proposal has gone to the lock queue, which will answer it.
  bool WaitAfterApplying(const Waiter& waiter, const kv::Command& command,
                         const kv::Outcome& outcome, std::vector<Answer>* answers);
  void EndLockQueue(const Response& refusal, std::vector<Answer>* answers);

  ReplicaContext* context_;
  RangeDescriptor descriptor_;
  ReplicaId self_;
  RangeData data_;
  kv::AppliedState applied_;
  consensus::Index replays_to_;
  consensus::Index logged_at_start_;
  std::unique_ptr<consensus::Group> group_;
  uint64_t highest_version_ = 0;  // Includes the versions of uncommitted entries.
  absl::Status log_failure_;
  consensus::Term version_floor_term_;  // In this term highest_version_ covers the whole log.
  consensus::Index rewinds_until_;      // The leader logs nothing until this is applied [T-60].
  // They are sorted by index. Those before waiters_head_ are answered.
  std::vector<Waiter> waiters_;
  size_t waiters_head_ = 0;
  std::optional<PendingChange> change_;
  std::optional<consensus::Instant> leadership_ended_;
  std::vector<PendingRequest> reads_;
  std::unique_ptr<LockQueue> lock_queue_;
  std::unique_ptr<EarlyWindow> early_;       // It lasts from the first early request of a term on.
  consensus::Instant followers_read_until_;  // Until then, followers may have readers [T-19].
  consensus::Instant drop_waits_until_;      // Until then, no prepare may get ahead of a drop.
  std::vector<PendingFreeze> freezes_;
  // These committed entries wait for the next batch, their rows, or the range in `awaited_`.
  std::vector<consensus::Entry> deferred_;
  LoadProgress loading_;
  std::unique_ptr<SlicedEntry> sliced_;
  std::shared_ptr<kv::Outcome> sliced_outcome_;  // It is set while ApplyUnlimited has slices.
  consensus::Index half_applied_;  // No row may be read until this entry is applied [H-23].
  std::optional<AwaitedRange> awaited_;
  bool absorbed_ = false;   // The current batch absorbs this range, so it applies nothing more.
  bool suspected_ = false;  // An earlier process has ended in the entries that it replays.
  bool halted_ = false;
  bool awaits_view_ = false;  // The batch must end with the kHash that was just applied.
  uint64_t next_read_context_ = 1;
  consensus::Instant next_query_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_H_
