// See source.h.

#include "client/backup/source.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/backup/change_recorder.h"
#include "client/backup/record_file.h"

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kPause = std::chrono::milliseconds(50);
constexpr int kSnapshotAttemptsMax = 10;

txn::v1::SnapshotRequest SnapshotOf(const Source::Collections& collections,
                                    std::chrono::milliseconds hold) {
  txn::v1::SnapshotRequest request;
  request.set_hold_ms(static_cast<uint64_t>(hold.count()));
  for (const auto& [id, one] : collections) request.add_intervals()->set_collection(one.name());
  return request;
}

bool Includes(const Source::Collections& all, const Source::Collections& part) {
  return std::includes(all.begin(), all.end(), part.begin(), part.end(), all.value_comp());
}

SavedCollection BeginSaving(const type::v1::Collection& collection, uint64_t version) {
  SavedCollection saved;
  saved.collection = collection;
  saved.version = saved.complete_to = version;
  saved.rows.seed = saved.rows.checksum = saved.Seed();
  saved.changes.seed = saved.changes.checksum = ~saved.rows.seed;
  return saved;
}

Record RecordOf(const kv::v1::KeyValue& row) {
  Record record;
  record.set_key(row.key());
  record.set_version(row.version());
  record.set_value(row.value());
  record.set_expires(row.expires());
  record.set_lease_id(row.lease_id());
  return record;
}

absl::Status CollectionsChanged() {
  return absl::AbortedError(
      "collections were created or dropped while they were being saved; run the command again, or "
      "choose some with --collection");
}

}  // namespace

Source::Source(const ClientOptions& cluster, const BackupOptions* options)
    : options_(options), client_(cluster), admin_(cluster) {}

absl::StatusOr<uint64_t> Source::ClusterId() {
  const auto status = admin_.GetStatus();
  if (status.ok()) return status->cluster_id();
  if (!absl::IsPermissionDenied(status.status())) return status.status();
  const absl::StatusOr<Collections> listed = List(options_->collections);
  if (!listed.ok()) return listed.status();
  if (listed->empty()) return uint64_t{0};
  // A watch from a history that never was ends at once, and names the present one.
  change::v1::WatchRequest request;
  request.set_collection(listed->begin()->second.name());
  request.set_key(std::string(1, '\0'));
  request.set_history("1/0");
  const auto woken = client_.Watch(request);
  // Version 0.2.0 does not know the field.
  if (!woken.ok() && !absl::IsInvalidArgument(woken.status())) return woken.status();
  const std::string history = woken.ok() ? woken->history() : "";
  uint64_t id = 0;
  return absl::SimpleAtoi(history.substr(0, history.find('/')), &id) ? id : 0;
}

absl::StatusOr<Source::Collections> Source::List(const std::vector<std::string>& names) {
  Collections found;
  const auto add = [&](const type::v1::Collection& one) {
    const bool of_users =
        one.type() == type::v1::COLLECTION_TYPE_KV || CopierOf(one.type()) != nullptr;
    if (of_users && one.ready() && !one.dropping()) {
      found[one.id()] = one;
    }
  };
  for (const std::string& name : names) {
    const auto got = admin_.GetCollection(name);
    if (got.ok()) add(got->collection());
    if (!got.ok() && !absl::IsNotFound(got.status())) return got.status();
  }
  if (!names.empty()) return found;
  const auto all = admin_.ListCollections();
  if (!all.ok()) return all.status();
  if (all->more()) {
    return absl::FailedPreconditionError(
        "the cluster has more than 1,000 collections; divide them among several backups with "
        "--collection");
  }
  for (const type::v1::Collection& one : all->collections()) add(one);
  return found;
}

absl::StatusOr<Source::Collections> Source::ListMissing(const Manifest& manifest) {
  absl::StatusOr<Collections> listed = List(manifest.names);
  if (!listed.ok()) return listed;
  for (const SavedCollection& saved : manifest.collections) listed->erase(saved.collection.id());
  return listed;
}

absl::StatusOr<uint64_t> Source::Present(const Collections& collections) {
  if (collections.empty()) return uint64_t{0};
  const auto snapshot = client_.Snapshot(SnapshotOf(collections, std::chrono::seconds(1)));
  if (!snapshot.ok()) return snapshot.status();
  return snapshot->version();
}

absl::StatusOr<Source::Copy> Source::CopyMissing(const Manifest& manifest) {
  // A collection that appears between the list and the snapshot could hold half a transaction.
  Collections taken;
  txn::v1::SnapshotRequest request;
  for (int attempt = 0;; ++attempt) {
    const absl::StatusOr<Collections> missing = ListMissing(manifest);
    if (!missing.ok()) return missing.status();
    if (missing->empty()) return Copy();
    if (request.at() != 0 && missing->size() == taken.size() && Includes(taken, *missing)) break;
    if (attempt == kSnapshotAttemptsMax) return CollectionsChanged();
    taken = *missing;
    request = SnapshotOf(taken, options_->hold);
    const auto snapshot = client_.Snapshot(request);
    if (snapshot.ok()) request.set_at(snapshot->version());
    if (!snapshot.ok() && !absl::IsNotFound(snapshot.status())) return snapshot.status();
  }
  Copy copy;
  copy.snapshot = std::make_shared<SnapshotKeeper>(&client_, request);
  for (const auto& [id, collection] : taken) {
    SavedCollection& saved = copy.collections.emplace_back(BeginSaving(collection, request.at()));
    saved.absent_at = manifest.last_mark;
    const absl::Status copied = CopyRows(&saved);
    if (!copied.ok()) return absl::IsNotFound(copied) ? CollectionsChanged() : copied;
  }
  // Scans go by name, and a name may have passed to a new collection.
  absl::StatusOr<Collections> after = List(manifest.names);
  for (const Clock::time_point until = Clock::now() + options_->hold;
       MayPassWithTime(after.status()) && Clock::now() < until && !options_->should_stop();) {
    std::this_thread::sleep_for(kPause);
    after = List(manifest.names);
  }
  if (!after.ok()) return after.status();
  if (!Includes(*after, taken)) return CollectionsChanged();
  return copy;
}

absl::Status Source::SavePairs(const SavedCollection& saved, std::string* last_key,
                               const AddRecord& add) {
  kv::v1::ScanRequest request;
  request.set_collection(saved.collection.name());
  request.set_at(saved.version);
  request.set_start(*last_key);
  return client_.Scan(request, [&](const kv::v1::KeyValue& row) {
    if (row.key() == *last_key) return true;
    *last_key = row.key();
    return add(RecordOf(row)).ok();
  });
}

absl::Status Source::CopyRows(SavedCollection* saved) {
  RecordWriter writer(saved->RowsPath(options_->folder), saved->rows);
  std::unique_ptr<ItemCopier> copier;
  if (const auto make = CopierOf(saved->collection.type()))
    copier = make(client_.options(), saved->collection.name());
  // A follower that is told to stop still saves a new collection, which its last mark needs.
  const bool may_stop = saved->absent_at == 0;
  std::string last_key;
  bool stopped = false;
  bool got_on = false;
  const AddRecord add = [&](Record record) {
    got_on = true;
    options_->on_row();
    stopped = !Pace(record.key().size() + record.value().size()) && may_stop;
    return stopped ? absl::CancelledError() : writer.Add(std::move(record));
  };
  for (Clock::time_point progress_at = Clock::now();; std::this_thread::sleep_for(kPause)) {
    absl::Status scanned =
        copier == nullptr ? SavePairs(*saved, &last_key, add) : copier->Save(saved->version, add);
    if (stopped || (!scanned.ok() && options_->should_stop())) {
      return absl::CancelledError("the backup was stopped before all rows were saved");
    }
    if (scanned.ok()) break;
    if (std::exchange(got_on, false)) progress_at = Clock::now();
    if (!MayPassWithTime(scanned) || Clock::now() - progress_at > options_->hold) return scanned;
  }
  if (const std::string note = copier == nullptr ? "" : copier->TakeNote(); !note.empty()) {
    options_->on_note(note);
  }
  const absl::StatusOr<Extent> rows = writer.Sync();
  if (rows.ok()) saved->rows = *rows;
  return rows.status();
}

bool Source::Pace(uint64_t bytes) {
  if (options_->bytes_per_second_max != 0) {
    paced_until_ = std::max(paced_until_, Clock::now()) +
                   std::chrono::nanoseconds(bytes * 1'000'000'000 / options_->bytes_per_second_max);
    while (paced_until_ > Clock::now() + kPause && !options_->should_stop()) {
      std::this_thread::sleep_for(kPause);
    }
  }
  return !options_->should_stop();
}

}  // namespace rasputin::client::backup
