// See replica.h: the commands that compare replicas, and halting, [R-12].

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/changes/change_server.h"
#include "range/replica/integrity_book.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/read_permit.h"

namespace rasputin::range {

const Halt* Replica::halt() const {
  return halted_ ? &context_->integrity->halted.at(range()).halt : nullptr;
}

void Replica::HaltBeforeNext(std::string reason, std::vector<StoreId> sound_stores) {
  const Halt halt{range(), applied().Next(), !sound_stores.empty(), std::move(reason)};
  context_->integrity->halted[range()] = {halt, std::move(sound_stores)};
  context_->integrity->has_new_halts = halted_ = true;
  context_->changes->Forget(range());
  if (const auto granted = permit.lock()) granted->revoked.store(true);
}

bool Replica::FailEntry(const absl::Status& failure) {
  HaltBeforeNext(absl::StrCat("the entry cannot be applied (", failure.message(), ")"), {});
  return false;
}

Response Replica::RefuseHalted() const {
  Response response = NotLeader();
  response.message =
      absl::StrCat("store ", context_->store.value(), " has halted its replica of range ",
                   range().value(), ": `rasputin doctor` says what to do; not executed");
  return response;
}

// An entry that ends the process is in the log at the next start, so later ones need no journal.
CrashJournal* Replica::JournalOfNext() const {
  return applied() < logged_at_start_ ? context_->ports->crashes : nullptr;
}

CrashJournal::Advice Replica::EnterNext() {
  CrashJournal* const journal = JournalOfNext();
  if (journal == nullptr) return CrashJournal::Advice::kApply;
  const CrashJournal::Advice advice = journal->Judge(range(), applied().Next());
  if (advice == CrashJournal::Advice::kApply) journal->Enter(range(), applied().Next());
  if (advice == CrashJournal::Advice::kHalt) {
    HaltBeforeNext("the node has crashed at that entry several times", {});
  }
  return advice;
}

// Neither command is skipped for its generation, since the descriptor may be the wrong row.
bool Replica::ApplyComparison(const kv::Command& command, kv::IndexedBatch* batch) {
  const std::string body(command.body);
  if (command.operation == kv::Operation::kHash) {
    IntegrityBook::DueSlice slice{StoreId(command.origin), {}, descriptor_, nullptr};
    // A replay hashes nothing. A leader that still waits asks again.
    awaits_view_ = applied() >= logged_at_start_ && slice.command.ParseFromString(body);
    if (awaits_view_) context_->integrity->due_slices[range()] = std::move(slice);
    return true;
  }
  type::v1::RangeComparison verdict;
  if (!verdict.ParseFromString(body)) return true;
  bool outvoted = false;
  std::vector<StoreId> sound_stores;
  for (const type::v1::ReplicaDigest& one : verdict.replicas()) {
    outvoted = outvoted || (one.outvoted() && one.replica_id() == self_.value());
    if (!one.outvoted() && !one.absent()) sound_stores.emplace_back(one.store_id());
  }
  // After a recovery from this replica alone, there are no better rows.
  const consensus::Configuration& members = group_->core().configuration();
  const bool is_alone = members.voters.size() == 1 && members.voters[0].replica == self_;
  if (outvoted && (!is_alone || members.IsJoint())) {
    HaltBeforeNext("its rows differ from those of the other replicas", std::move(sound_stores));
    return false;
  }
  if (command.generation == descriptor_.generation()) {
    context_->integrity->Record(range(), body, batch);
  }
  return true;
}

void Replica::TakeViewForHash() {
  awaits_view_ = false;
  auto& due = context_->integrity->due_slices;
  if (absorbed_) {
    due.erase(range());  // The same batch has deleted the range's own rows.
  } else {
    due.at(range()).view = context_->ports->engine->NewView();
  }
}

}  // namespace rasputin::range
