// Copies a keyspace of etcd [E-18]; see item_copier.h.
//
// README.md describes the records.

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/restores/revision_rule.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/backup/keyspace_extras.h"
#include "client/cli/backup/keyspace_records.h"
#include "client/cli/backup/keyspace_survey.h"
#include "client/cli/backup/restore.h"
#include "client/client.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

// A lease gets this time to live if the backup has only its keys.
constexpr uint64_t kUnsavedLeaseSeconds = 60;

class KeyspaceCopier final : public ItemCopier {
 public:
  KeyspaceCopier(Cluster* cluster, const std::string& name)
      : cluster_(cluster),
        name_(name),
        keyspace_(cluster->client.options(), name),
        extras_(&keyspace_, name) {}

  absl::Status Save(uint64_t at, const AddRecord& add) override {
    if (dump_.revision() == 0) {
      const absl::StatusOr<uint64_t> revision = RevisionAt(at);
      if (!revision.ok()) return revision.status();
      if (absl::Status status = BeginDump(*revision, at, add); !status.ok()) return status;
    }
    return FinishDump(add);
  }

  uint64_t revision() const override { return next_.from_revision() - 1; }

  void Continue(uint64_t revision) override {
    Reach(std::max<uint64_t>(revision, 1));
    extras_.ForgetSavedLeases();
  }

  absl::Status SaveBetween(uint64_t after, uint64_t to, const AddRecord& add) override {
    if (to <= after) return absl::OkStatus();
    const absl::StatusOr<uint64_t> revision = RevisionAt(to);
    if (!revision.ok()) return revision.status();
    if (*revision + 1 < next_.from_revision() && !state_.loading()) {
      return absl::OutOfRangeError(
          absl::StrCat("the history of the backup is gone: the revision of the keyspace '", name_,
                       "' has fallen, so the nodes were put back on older disks"));
    }
    version_ = std::max(version_, after + 1);
    piece_end_ = to;
    absl::Status status = SaveExtras(next_.from_revision(), add);
    if (!status.ok() || *revision < next_.from_revision()) return status;
    return SaveRevisions(*revision, add);
  }

  std::string TakeNote() override {
    return was_closed_ && !std::exchange(has_noted_, true) ? ClosedText(name_) : extras_.TakeNote();
  }

  bool was_closed() const override { return was_closed_; }

  void Survey(const Record& record) override {
    is_sound_ &= survey_.Add(record);
    if (record.position() == kClosedPosition) was_closed_ = true;
    if (IsDump(record)) {
      was_closed_ = false;
      dumped_at_ = record.version();
    }
  }

  absl::Status Plan(const RestoreOptions& options, Restored* result) override {
    if (!is_sound_) return MalformedRecordError();
    was_closed_ |= dumped_at_ > result->checkpoint;
    if (was_closed_) return absl::OkStatus();
    const std::string keyspace = absl::StrCat("the keyspace '", name_, "'");
    const std::vector<int64_t> ids = survey_.LeaseIds();
    result->leases += ids.size();
    const auto unsaved = std::count_if(
        ids.begin(), ids.end(), [&](int64_t id) { return survey_.LeaseOf(id).ttl_ms() == 0; });
    if (unsaved > 0) {
      result->left_out.push_back(absl::StrCat(unsaved, " leases of ", keyspace,
                                              " get a time to live of ", kUnsavedLeaseSeconds,
                                              " s, because the backup lacks their own"));
    }
    return PlanUsers(keyspace, options, result);
  }

  void Rename(const std::string& name) override { keyspace_.Rename(name); }

  // No client has written to a keyspace that is being loaded.
  absl::StatusOr<bool> IsEmpty() override {
    const auto state = keyspace_.Describe();
    if (!state.ok()) return state.status();
    has_users_ = state->users_revision() != 0;
    return state->loading() ||
           (state->revision() == 1 && state->leases() == 0 && !(restores_users_ && has_users_));
  }

  absl::StatusOr<std::optional<uint64_t>> Count() override {
    const auto state = keyspace_.Describe();
    if (!state.ok()) return state.status();
    return std::optional(state->keys());
  }

  bool KeepsUsers() const override { return has_users_ && !restores_users_; }

  absl::Status BeginLoad() override {
    KeyspaceBatch batch = NewBatch();
    absl::Status status = batch.Begin();
    if (status.ok()) status = RemoveEarlierAttempt();
    if (status.ok() && restores_users_) {
      status = batch.ReplaceUsers(survey_.users());
      if (absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status)) {
        return absl::FailedPreconditionError(absl::StrCat(
            "the users of the keyspace '", name_, "' cannot be restored: ", status.message(),
            "; it refuses its clients until a restore succeeds, and --without-keyspace-users "
            "restores all else"));
      }
    }
    if (!status.ok()) return status;
    for (const int64_t id : survey_.LeaseIds()) {
      keyspace::v1::Lease lease = survey_.LeaseOf(id);
      if (lease.ttl_ms() == 0) lease.set_ttl_ms(kUnsavedLeaseSeconds * 1000);
      if (status = batch.Add(lease); !status.ok()) return status;
    }
    return batch.Flush();
  }

  absl::Status Load(const NextRecord& next) override {
    KeyspaceBatch batch = NewBatch();
    uint64_t highest = 0;
    while (const std::optional<Record> record = next()) {
      keyspace::v1::Key key;
      if (!key.ParseFromString(record->value())) return MalformedRecordError();
      highest = std::max(highest, static_cast<uint64_t>(key.mod_revision()));
      if (!record->position().empty()) continue;
      key.set_key(record->key());
      // A later record replaces a key whose lease is gone by the restore point.
      if (!survey_.HasLease(key.lease())) key.clear_lease();
      const absl::Status status =
          record->deleted() ? batch.Remove(record->key()) : batch.Add(std::move(key));
      if (!status.ok()) return status;
    }
    const absl::Status status = batch.Flush();
    const std::lock_guard<std::mutex> lock(mutex_);
    highest_loaded_ = std::max(highest_loaded_, highest);
    return status;
  }

  absl::StatusOr<uint64_t> EndLoad(uint64_t checkpoint, uint64_t revision_min) override {
    txn::v1::SnapshotRequest request;
    request.add_intervals()->set_collection(keyspace_.name());
    const auto now = cluster_->client.Snapshot(request);
    if (!now.ok()) return now.status();
    const uint64_t now_ms = MsOfVersion(std::max(now->version(), checkpoint));
    const absl::Status status = NewBatch().End(std::max(
        revision_min, api::RevisionAfter(highest_loaded_, MsOfVersion(checkpoint), now_ms)));
    if (!status.ok()) return status;
    const auto state = keyspace_.Describe();
    if (!state.ok()) return state.status();
    return state->revision();
  }

 private:
  KeyspaceBatch NewBatch() const {
    return KeyspaceBatch([this](keyspace::v1::LoadRequest request) {
      request.set_loader(loader_);
      return keyspace_.Load(std::move(request));
    });
  }

  absl::Status PlanUsers(const std::string& keyspace, const RestoreOptions& options,
                         Restored* result) {
    if (const uint64_t known_at = survey_.ChooseUsers(result->checkpoint); known_at != 0) {
      result->left_out.push_back(absl::StrCat(
          "the users of ", keyspace, " may differ from those of the restore point, because they ",
          "changed at an unknown time before ", DateOf(known_at),
          "; check them with `etcdctl user list` and `etcdctl auth status`"));
    }
    if (survey_.users().empty()) return absl::OkStatus();
    restores_users_ = options.with_keyspace_users && !survey_.lacks_users();
    if (restores_users_) {
      if (survey_.authenticates()) result->authenticating.push_back(name_);
    } else if (survey_.authenticates() && options.with_keyspace_users) {
      return absl::FailedPreconditionError(absl::StrCat(
          keyspace,
          " had authentication enabled, but the backup lacks its users, because it was made "
          "without the right admin; --without-keyspace-users restores it without authentication"));
    } else {
      result->left_out.push_back(absl::StrCat(
          "the users and roles of ", keyspace, " are left out",
          survey_.authenticates() ? ", SO IT ASKS FOR NO PASSWORDS unless it has users already"
                                  : ""));
    }
    return absl::OkStatus();
  }

  // A keyspace that was not replaced may hold another restore point.
  absl::Status RemoveEarlierAttempt() const {
    KeyspaceBatch batch = NewBatch();
    keyspace::v1::DumpRequest request;
    absl::Status status = keyspace_.Dump(&request, [&](const keyspace::v1::DumpResponse& page) {
      absl::Status removed;
      for (const keyspace::v1::Key& key : page.keys()) {
        if (removed.ok()) removed = batch.Remove(key.key());
      }
      return removed;
    });
    if (!status.ok()) return status;
    const absl::StatusOr<std::vector<int64_t>> leases = keyspace_.ListLoadedLeases();
    return leases.ok() ? batch.RemoveLeases(*leases) : leases.status();
  }

  // A keyspace counts as never written until its load ends.
  absl::StatusOr<uint64_t> RevisionAt(uint64_t version) {
    absl::StatusOr<keyspace::v1::DescribeResponse> state = keyspace_.Describe(version);
    if (!state.ok()) return state.status();
    state_ = *std::move(state);
    return state_.loading() ? 1 : state_.revision();
  }

  KeyspaceExtras::Add AddExtra(uint64_t revision, const AddRecord& add) const {
    return [this, revision, &add](const char* position, const std::string& payload, int64_t kind) {
      const uint64_t known_at = kind == 0 ? 0 : piece_end_;
      return add(MakeKeyspaceRecord(position, version_, revision, payload, kind, known_at));
    };
  }

  absl::Status SaveExtras(uint64_t revision, const AddRecord& add) {
    if (!state_.loading()) return extras_.Save(state_, AddExtra(revision, add));
    return std::exchange(was_closed_, true)
               ? absl::OkStatus()
               : add(MakeKeyspaceRecord(kClosedPosition, version_, revision));
  }

  Record RecordOfKey(keyspace::v1::Key key) const {
    const std::string name = std::exchange(*key.mutable_key(), {});
    Record record = MakeRecord(name, version_, key);
    record.set_deleted(key.version() == 0);
    record.set_lease_id(static_cast<uint64_t>(key.lease()));
    return record;
  }

  void Reach(uint64_t revision) {
    dump_.Clear();
    next_.set_from_revision(revision + 1);
    next_.clear_skipped();
  }

  absl::Status BeginDump(uint64_t revision, uint64_t version, const AddRecord& add) {
    version_ = version;
    dump_.set_revision(revision);
    return add(MakeKeyspaceRecord(kDumpPosition, version_, revision));
  }

  absl::Status FinishDump(const AddRecord& add) {
    const auto take = [&](const keyspace::v1::DumpResponse& page) {
      for (const keyspace::v1::Key& key : page.keys()) {
        if (absl::Status status = add(RecordOfKey(key)); !status.ok()) return status;
      }
      return absl::OkStatus();
    };
    const uint64_t revision = dump_.revision();
    // The leases are read as soon as possible after the moment of the keys.
    if (dump_.resume_key().empty()) {
      if (absl::Status status = SaveExtras(revision, add); !status.ok()) return status;
    }
    if (revision > 1) {
      if (absl::Status status = keyspace_.Dump(&dump_, take); !status.ok()) return status;
    }
    Reach(revision);
    return add(MakeKeyspaceRecord(kReachedPosition, version_, revision));
  }

  absl::Status SaveChangedKey(const keyspace::v1::Key& key, const AddRecord& add) {
    absl::Status status;
    if (key.lease() != 0) {
      const auto revision = static_cast<uint64_t>(key.mod_revision());
      status = extras_.SaveLease(key.lease(), AddExtra(revision, add));
    }
    return status.ok() ? add(RecordOfKey(key)) : status;
  }

  absl::Status SaveRevisions(uint64_t until, const AddRecord& add) {
    next_.set_until_revision(until);
    while (next_.from_revision() <= until) {
      const auto page = keyspace_.ListChanges(next_);
      if (!page.ok()) return page.status();
      if (page->keys().empty() && page->next_revision() <= next_.from_revision() &&
          page->next_skipped() == next_.skipped()) {
        return absl::UnavailableError("the keyspace has not sent its changes yet");
      }
      for (int i = 0; i < page->keys_size(); ++i) {
        if (i < page->versions_size()) version_ = std::max(version_, page->versions(i));
        if (absl::Status status = SaveChangedKey(page->keys(i), add); !status.ok()) return status;
      }
      next_.set_from_revision(page->next_revision());
      next_.set_skipped(page->next_skipped());
    }
    Reach(until);
    return add(MakeKeyspaceRecord(kReachedPosition, version_, until));
  }

  Cluster* const cluster_;
  const std::string name_;
  KeyspaceClient keyspace_;
  KeyspaceExtras extras_;
  keyspace::v1::DescribeResponse state_;   // RevisionAt has found this.
  keyspace::v1::DumpRequest dump_;         // It has a revision while a dump is under way.
  keyspace::v1::ListChangesRequest next_;  // It names the first change that is not saved.
  uint64_t version_ = 0;                   // Later records get no lower version.
  uint64_t piece_end_ = 0;                 // It is 0 for a dump.
  std::mutex mutex_;                       // It guards the next one while Load runs.
  uint64_t highest_loaded_ = 0;
  KeyspaceSurvey survey_;
  bool is_sound_ = true;
  bool restores_users_ = false;
  bool has_users_ = false;
  bool was_closed_ = false;
  bool has_noted_ = false;
  uint64_t dumped_at_ = 0;
  const uint64_t loader_ = NewToken();
};

}  // namespace

std::unique_ptr<ItemCopier> NewKeyspaceCopier(Cluster* cluster, const std::string& name) {
  return std::make_unique<KeyspaceCopier>(cluster, name);
}

}  // namespace rasputin::client::backup
