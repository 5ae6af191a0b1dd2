// Copies a keyspace of etcd [E-18]; see item_copier.h.
//
// README.md describes the records.

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "client/backup/item_copier.h"
#include "client/backup/keyspace_client.h"
#include "client/client.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr char kDumpPosition[] = "dump";
constexpr char kReachedPosition[] = "reached";
// No keyspace makes so many revisions in a millisecond.
constexpr uint64_t kRevisionsPerMs = 100;

class KeyspaceCopier final : public ItemCopier {
 public:
  KeyspaceCopier(const ClientOptions& cluster, const std::string& name)
      : cluster_(cluster), name_(name), keyspace_(cluster, name) {}

  absl::Status Save(uint64_t at, const AddRecord& add) override {
    if (dump_.revision() == 0) {
      const absl::StatusOr<uint64_t> revision = RevisionAt(at);
      if (!revision.ok()) return revision.status();
      if (absl::Status status = BeginDump(*revision, at, add); !status.ok()) return status;
    }
    return FinishDump(add);
  }

  absl::Status Continue(const std::string& folder, const SavedCollection& saved) override {
    // The rows are complete, so their first record says enough.
    absl::Status status = ReadRecords(
        saved.RowsPath(folder), saved.rows, UINT64_MAX,
        [&](Record* r) { return Recall(*r) ? absl::CancelledError() : MalformedRecordError(); });
    if (!status.ok() && !absl::IsCancelled(status)) return status;
    if (dump_.revision() == 0) return MalformedRecordError();
    Reach(dump_.revision());
    return ReadRecords(saved.ChangesPath(folder), saved.changes, UINT64_MAX, [&](Record* r) {
      return Recall(*r) ? absl::OkStatus() : MalformedRecordError();
    });
  }

  // The stream only holds the history and tells how far it is complete.
  absl::Status SaveChange(const Record&, const AddRecord&) override { return absl::OkStatus(); }

  absl::Status SaveBetween(uint64_t after, uint64_t to, const AddRecord& add) override {
    if (dump_.revision() != 0) {
      if (absl::Status status = FinishDump(add); !status.ok()) return status;
    }
    if (to <= after) return absl::OkStatus();
    const absl::StatusOr<uint64_t> revision = RevisionAt(to);
    if (!revision.ok() || *revision < next_.from_revision()) return revision.status();
    version_ = std::max(version_, after + 1);
    absl::Status status = SaveRevisions(*revision, add);
    // A load leaves no changes, but it only happens to a keyspace that was never written.
    if (!absl::IsOutOfRange(status) || next_.from_revision() != 2 || next_.skipped() != 0) {
      return status;
    }
    status = BeginDump(*revision, std::max(version_, to), add);
    return status.ok() ? FinishDump(add) : status;
  }

  absl::StatusOr<bool> IsEmpty() override {
    const auto state = keyspace_.Describe();
    if (!state.ok()) return state.status();
    return state->revision() == 1 && state->leases() == 0 && !state->loading();
  }

  absl::StatusOr<bool> IsLoading() override {
    const auto state = keyspace_.Describe();
    if (!state.ok()) return state.status();
    return state->loading();
  }

  absl::Status BeginLoad() override { return keyspace_.BeginLoad(); }

  absl::Status Load(const NextRecord& next) override {
    KeyspaceBatch batch(&keyspace_);
    uint64_t highest = 0;
    while (const std::optional<Record> record = next()) {
      keyspace::v1::Key key;
      if (!key.ParseFromString(record->value())) return MalformedRecordError();
      highest = std::max(highest, static_cast<uint64_t>(key.mod_revision()));
      if (!record->position().empty()) continue;
      key.set_key(record->key());
      key.clear_lease();
      const absl::Status status =
          record->deleted() ? batch.Remove(record->key()) : batch.Add(std::move(key));
      if (!status.ok()) return status;
    }
    const absl::Status status = batch.Flush();
    const std::lock_guard<std::mutex> lock(mutex_);
    highest_loaded_ = std::max(highest_loaded_, highest);
    return status;
  }

  // [E-16] The age covers the revisions that clients have seen since the mark. It does not cover
  // those of an earlier restore of an older backup, so the clock sets a floor too.
  absl::Status EndLoad(uint64_t mark) override {
    txn::v1::SnapshotRequest request;
    request.add_intervals()->set_collection(name_);
    const auto now = Client(cluster_).Snapshot(request);
    if (!now.ok()) return now.status();
    const uint64_t now_ms = MsOfVersion(std::max(now->version(), mark));
    const uint64_t age_ms = now_ms - MsOfVersion(mark);
    return keyspace_.EndLoad(std::max(
        highest_loaded_ + kRevisionsSkipped + age_ms * kRevisionsPerMs, now_ms * kRevisionsPerMs));
  }

 private:
  // A keyspace counts as never written until its load ends.
  absl::StatusOr<uint64_t> RevisionAt(uint64_t version) const {
    const auto state = keyspace_.Describe(version);
    if (!state.ok()) return state.status();
    return state->loading() ? 1 : state->revision();
  }

  Record RecordOfKey(keyspace::v1::Key key) const {
    const std::string name = std::exchange(*key.mutable_key(), {});
    Record record = MakeRecord(name, version_, key);
    record.set_deleted(key.version() == 0);
    record.set_lease_id(static_cast<uint64_t>(key.lease()));
    return record;
  }

  Record RecordOfRevision(const char* position, uint64_t revision) const {
    keyspace::v1::Key key;
    key.set_mod_revision(static_cast<int64_t>(revision));
    Record record = MakeRecord("", version_, key);
    record.set_position(position);
    return record;
  }

  void Reach(uint64_t revision) {
    dump_.Clear();
    next_.set_from_revision(revision + 1);
    next_.clear_skipped();
  }

  // Goes on behind a saved record. A dump or a revision that broke off is saved again.
  bool Recall(const Record& record) {
    keyspace::v1::Key key;
    if (!key.ParseFromString(record.value()) || key.mod_revision() <= 0) return false;
    const auto revision = static_cast<uint64_t>(key.mod_revision());
    version_ = record.version();
    if (record.position() == kDumpPosition) {
      dump_.set_revision(revision);
    } else if (record.position() == kReachedPosition) {
      Reach(revision);
    } else if (dump_.revision() == 0) {
      Reach(revision - 1);
    }
    return true;
  }

  absl::Status BeginDump(uint64_t revision, uint64_t version, const AddRecord& add) {
    version_ = version;
    dump_.set_revision(revision);
    return add(RecordOfRevision(kDumpPosition, revision));
  }

  absl::Status FinishDump(const AddRecord& add) {
    const auto take = [&](const keyspace::v1::DumpResponse& page) {
      for (const keyspace::v1::Key& key : page.keys()) {
        if (absl::Status status = add(RecordOfKey(key)); !status.ok()) return status;
      }
      return absl::OkStatus();
    };
    const uint64_t revision = dump_.revision();
    if (revision > 1) {
      if (absl::Status status = keyspace_.Dump(&dump_, take); !status.ok()) return status;
    }
    Reach(revision);
    return add(RecordOfRevision(kReachedPosition, revision));
  }

  absl::Status SaveRevisions(uint64_t until, const AddRecord& add) {
    next_.set_until_revision(until);
    while (next_.from_revision() <= until) {
      const auto page = keyspace_.ListChanges(next_);
      if (!page.ok()) return page.status();
      if (page->keys().empty() && page->next_revision() <= next_.from_revision()) {
        return absl::UnavailableError("the keyspace has not sent its changes yet");
      }
      for (int i = 0; i < page->keys_size(); ++i) {
        if (i < page->versions_size()) version_ = std::max(version_, page->versions(i));
        if (absl::Status status = add(RecordOfKey(page->keys(i))); !status.ok()) return status;
      }
      next_.set_from_revision(page->next_revision());
      next_.set_skipped(page->next_skipped());
    }
    Reach(until);
    return add(RecordOfRevision(kReachedPosition, until));
  }

  const ClientOptions cluster_;
  const std::string name_;
  const KeyspaceClient keyspace_;
  keyspace::v1::DumpRequest dump_;         // It has a revision while a dump is under way.
  keyspace::v1::ListChangesRequest next_;  // It names the first change that is not saved.
  uint64_t version_ = 0;                   // Later records get no lower version.
  std::mutex mutex_;                       // It guards the next one while Load runs.
  uint64_t highest_loaded_ = 0;
};

}  // namespace

std::unique_ptr<ItemCopier> NewKeyspaceCopier(const ClientOptions& cluster,
                                              const std::string& name) {
  return std::make_unique<KeyspaceCopier>(cluster, name);
}

}  // namespace rasputin::client::backup
