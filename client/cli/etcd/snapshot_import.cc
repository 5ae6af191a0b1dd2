// Imports a snapshot file; see import.h.
//
// A file yields its keys in no order, so what an earlier attempt has left is removed first.

#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/snapshot_reader.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/etcd/import.h"
#include "client/cli/etcd/import_target.h"
#include "client/cli/etcd/patience.h"
#include "client/cli/etcd/user_mirror.h"

namespace rasputin::client::etcd {
namespace {

using api::etcd::SnapshotReader;

uint64_t SavedAtMs(const std::string& path) {
  struct stat file;
  return stat(path.c_str(), &file) == 0 ? std::max<int64_t>(file.st_mtime, 0) * 1000 : 0;
}

bool BringsUsers(const SnapshotReader::Contents& contents, const ImportOptions& options) {
  return options.users != UsersWanted::kNo &&
         (contents.authenticates || contents.users + contents.roles > 0);
}

absl::Status CheckFit(const SnapshotReader::Contents& contents, const ImportOptions& options,
                      ImportTarget* target) {
  for (const auto& [what, bytes, most] :
       {std::tuple("a key", contents.key_bytes_max, kKeyspaceKeyBytesMax),
        std::tuple("a key and value", contents.pair_bytes_max, kKeyspaceRequestBytesMax)}) {
    if (bytes <= most) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the snapshot has ", what, " of ", bytes, " bytes, and a keyspace takes ",
                     most, " at most; delete it in etcd, and take another snapshot"));
  }
  target->NotePairBytes(contents.pair_bytes_max);
  if (const std::string advice = target->AdviceOnQuota(contents.bytes); !advice.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the snapshot holds ", contents.bytes, " bytes, but ", advice));
  }
  if (!contents.has_checksum) {
    options.on_note("the file is no snapshot but a copy, which may lack etcd's last writes");
  }
  if (contents.orphaned_keys > 0) options.on_note(OrphanedKeysText(contents.orphaned_keys));
  if (BringsUsers(contents, options)) return target->CheckRoomForUsers(contents.authenticates);
  NoteUsersLeftOut(EtcdSource::UserCounts{contents.users, contents.roles}, contents.authenticates,
                   options, *target);
  return absl::OkStatus();
}

absl::Status RemoveEarlierAttempt(ImportTarget* target) {
  absl::Status status = target->ForEachKey(
      [&](const keyspace::v1::Key& key) { return target->batch()->Remove(key.key()); });
  if (!status.ok()) return status;
  const absl::StatusOr<std::vector<int64_t>> leases = target->ListLeases();
  return leases.ok() ? target->batch()->RemoveLeases(*leases) : leases.status();
}

absl::Status LoadSnapshot(SnapshotReader* reader, const ImportOptions& options,
                          ImportTarget* target, Imported* result) {
  const SnapshotReader::Contents& contents = reader->contents();
  absl::Status status = RemoveEarlierAttempt(target);
  if (status.ok() && BringsUsers(contents, options)) {
    const auto parts = ReadUsersOfSnapshot(reader, result);
    status = parts.ok() ? target->ReplaceUsers(*parts) : parts.status();
  }
  if (!status.ok()) return status;
  status = reader->ReadLeases(
      [&](const keyspace::v1::Lease& lease) { return target->batch()->Add(lease); });
  if (!status.ok()) return status;
  uint64_t done = 0;
  return reader->ReadKeys([&](keyspace::v1::Key key) {
    options.on_progress("keys imported", ++done, contents.keys);
    return target->batch()->Add(std::move(key));
  });
}

}  // namespace

absl::Status ImportSnapshot(const std::string& path, const ClientOptions& cluster,
                            const ImportOptions& options, Imported* result) {
  const Patience patience(&options);
  ImportTarget target(cluster, &options, &patience);
  if (absl::Status status = target.Inspect(); !status.ok()) return status;
  SnapshotReader::Options reading;
  reading.needs_checksum = options.needs_checksum;
  reading.scratch_folder = options.scratch_folder;
  reading.on_progress = [&](uint64_t percent) {
    options.on_progress("hundredths of the file checked", percent, 100);
    return absl::OkStatus();
  };
  const absl::StatusOr<std::unique_ptr<SnapshotReader>> reader =
      SnapshotReader::Open(path, reading);
  if (!reader.ok()) return reader.status();
  const SnapshotReader::Contents& contents = (*reader)->contents();
  absl::Status status = CheckFit(contents, options, &target);
  if (status.ok()) status = target.Begin();
  if (!status.ok()) return status;
  result->begun = true;
  result->revision = contents.revision;
  result->source_authenticates = contents.authenticates;
  status = LoadSnapshot(reader->get(), options, &target, result);
  if (!status.ok()) return status;
  return target.End(contents.keys, contents.revision, SavedAtMs(path));
}

}  // namespace rasputin::client::etcd
