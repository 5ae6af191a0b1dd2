// See snapshot_filler.h.

#include "server/front/services/etcd/snapshots/snapshot_filler.h"

#include <optional>
#include <string>
#include <utility>

#include "api/wire/flat_fields.h"
#include "etcd/mvcc.pb.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/users/user_listing.h"

namespace rasputin::server {
namespace {

using api::etcd::SnapshotWriter;

// A page ends earlier, by its own bounds.
constexpr uint64_t kSnapshotPageKeys = 1 << 20;

void AddDeletionsOf(const storage::v1::KeyspaceAnswer& page, SnapshotWriter* writer) {
  for (const storage::v1::KeyspaceRevision& revision : page.revisions()) {
    for (const std::string& event : revision.events()) {
      if (api::FindNumber(event, mvccpb::Event::kTypeFieldNumber) != mvccpb::Event::DELETE)
        continue;
      writer->AddKey(api::FindBytes(event, mvccpb::Event::kKvFieldNumber));
    }
  }
}

}  // namespace

SnapshotFiller::SnapshotFiller(const FrontOptions* options, Scheduler* scheduler,
                               Keyspaces* keyspaces, RevisionPins* pins, const KeyspaceCall* call,
                               SnapshotDraft* draft)
    : options_(options),
      scheduler_(scheduler),
      keyspaces_(keyspaces),
      call_(call),
      draft_(draft),
      pins_(pins) {}

Task<SnapshotDraft::Failure> SnapshotFiller::Fill() {
  co_await LookForLeader();
  // A sweep that has missed the pin follows a compaction that the next read will see.
  const RevisionPins::Pin pin(pins_, call_->keyspace, keyspaces_->Shown(call_->keyspace));
  // Leases have no history, so their first page chooses the revision.
  storage::v1::KeyspaceRead read;
  read.set_leases_from(0);
  const RefusalOr<Page> first = co_await Read(std::move(read));
  if (!first.ok()) co_return first.refusal;
  const storage::v1::KeyspaceState& state = first.value->state();
  if (state.loading()) co_return EtcdRefusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
  revision_ = state.revision();
  const uint64_t scratch_bytes =
      SnapshotWriter::ScratchBytes(state.keys(), state.live_bytes(), state.leases());
  Failure failure = co_await draft_->Open(options_->snapshot_files, scratch_bytes);
  if (!failure.has_value()) failure = co_await AddUsers();
  if (!failure.has_value()) failure = co_await AddLeases(first.value);
  if (!failure.has_value()) failure = co_await AddKeys();
  if (!failure.has_value()) failure = co_await AddLastDeletions();
  const SnapshotDraft::Change seal = [at = revision_](SnapshotWriter* writer) { writer->Seal(at); };
  if (!failure.has_value()) failure = co_await draft_->Apply(seal);
  co_return failure;
}

Task<> SnapshotFiller::LookForLeader() {
  const Duration patience =
      (EtcdStepDeadline(scheduler_->now(), call_->deadline) - scheduler_->now().boot) / 2;
  const KeyspaceReadReply reply = co_await keyspaces_->Read(
      call_->keyspace, storage::v1::KeyspaceRead(), scheduler_->now().boot + patience);
  has_leader_ = !reply.error.has_value() || reply.error->code != absl::StatusCode::kUnavailable;
}

Task<RefusalOr<SnapshotFiller::Page>> SnapshotFiller::Read(storage::v1::KeyspaceRead read) {
  read.set_any_replica(revision_ != 0 || !has_leader_);
  read.set_applied_min(revision_);
  KeyspaceReadReply reply = co_await keyspaces_->Read(
      call_->keyspace, std::move(read), EtcdStepDeadline(scheduler_->now(), call_->deadline),
      call_->deadline);
  if (reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED) {
    co_return RefuseOtherHistory(
        "the revision of the snapshot was compacted away while it was read; save it again, and see "
        "`rasputin doctor` if that fails too");
  }
  if (reply.error.has_value()) co_return *std::move(reply.error);
  co_return Page(std::make_shared<storage::v1::KeyspaceAnswer>(std::move(reply.message)));
}

Task<SnapshotFiller::Failure> SnapshotFiller::AddUsers() {
  KeyspaceReply<ListedUsers> reply =
      co_await ReadAllUsers(keyspaces_, scheduler_, call_->keyspace,
                            EtcdStepDeadline(scheduler_->now(), call_->deadline), !has_leader_);
  if (reply.error.has_value()) co_return reply.error;
  // Authentication may have been enabled while the call waited for its turn.
  if (keyspaces_->etcd_users().IsOutdated(call_->id)) {
    const Failure refusal = co_await keyspaces_->etcd_users().JudgeAgain(call_->id);
    if (refusal.has_value()) co_return refusal;
  }
  const auto listed = std::make_shared<const ListedUsers>(std::move(reply.message));
  // The users come with the hashes of their passwords.
  const ClusterPermission needed =
      listed->users.empty() ? ClusterPermission::kReadAll : ClusterPermission::kAdmin;
  const std::optional<EtcdError> error =
      keyspaces_->CheckAdministrator(call_->id, call_->collection, needed);
  if (error.has_value()) co_return EtcdRefusal(*error);
  const SnapshotDraft::Change add = [listed](SnapshotWriter* writer) {
    for (const std::string& user : listed->users) writer->AddUser(user);
    for (const std::string& role : listed->roles) writer->AddRole(role);
    if (listed->state.authenticates()) writer->EnableAuthentication();
  };
  co_return co_await draft_->Apply(add);
}

Task<SnapshotFiller::Failure> SnapshotFiller::AddLeases(Page first) {
  for (Page page = std::move(first);;) {
    const SnapshotDraft::Change add = [page](SnapshotWriter* writer) {
      for (const storage::v1::KeyspaceLease& lease : page->leases()) {
        if (!lease.ending()) writer->AddLease(lease.id(), (lease.ttl_ms() + 999) / 1000);
      }
    };
    const Failure failure = co_await draft_->Apply(add);
    if (failure.has_value() || !page->more() || page->leases().empty()) co_return failure;
    storage::v1::KeyspaceRead read;
    read.set_leases_from(static_cast<uint64_t>(page->leases().rbegin()->id()) + 1);
    const RefusalOr<Page> next = co_await Read(std::move(read));
    if (!next.ok()) co_return next.refusal;
    page = next.value;
  }
}

Task<SnapshotFiller::Failure> SnapshotFiller::AddKeys() {
  storage::v1::KeyspaceRead read;
  read.mutable_page()->set_revision(revision_);
  read.mutable_page()->set_continued(true);
  read.mutable_page()->set_limit(kSnapshotPageKeys);
  while (true) {
    const RefusalOr<Page> next = co_await Read(read);
    if (!next.ok()) co_return next.refusal;
    const SnapshotDraft::Change add = [page = next.value](SnapshotWriter* writer) {
      for (const std::string& key : page->keys()) writer->AddKey(key);
    };
    const Failure failure = co_await draft_->Apply(add);
    if (failure.has_value() || !next.value->more()) co_return failure;
    read.mutable_page()->mutable_keys()->set_start(next.value->resume_key());
  }
}

// A watch may begin at the compacted revision, and must then see its deletions. Besides, `etcdutl`
// takes the last change for the file's revision, also when it bumps that.
Task<SnapshotFiller::Failure> SnapshotFiller::AddLastDeletions() {
  storage::v1::KeyspaceRead read;
  read.mutable_changes()->set_from(revision_);
  read.mutable_changes()->set_until(revision_);
  bool has_changes = false;
  while (read.changes().from() == revision_) {
    const RefusalOr<Page> next = co_await Read(read);
    if (!next.ok()) co_return next.refusal;
    has_changes = has_changes || !next.value->revisions().empty();
    const SnapshotDraft::Change add = [page = next.value](SnapshotWriter* writer) {
      AddDeletionsOf(*page, writer);
    };
    const Failure failure = co_await draft_->Apply(add);
    if (failure.has_value()) co_return failure;
    read.mutable_changes()->set_from(next.value->revision());
    read.mutable_changes()->set_skipped(next.value->skipped());
  }
  if (has_changes || revision_ == 1) co_return std::nullopt;
  // A skip of revisions has no change [E-16]. No client sees the deletion of the empty key.
  mvccpb::KeyValue mark;
  mark.set_mod_revision(static_cast<int64_t>(revision_));
  const SnapshotDraft::Change add = [bytes = mark.SerializeAsString()](SnapshotWriter* writer) {
    writer->AddKey(bytes);
  };
  co_return co_await draft_->Apply(add);
}

}  // namespace rasputin::server
