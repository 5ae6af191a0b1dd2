// See export.h.

#include "client/etcd/export.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/file.h"
#include "client/backup/keyspace_client.h"
#include "client/backup/snapshot_keeper.h"
#include "client/client.h"
#include "client/etcd/snapshot_writer.h"

namespace rasputin::client::etcd {
namespace {

constexpr uint64_t kExportHoldMs = 300'000;

absl::StatusOr<Exported> ReadKeyspace(const ClientOptions& cluster, const std::string& name,
                                      const std::function<absl::Status(uint64_t)>& on_keys,
                                      SnapshotWriter* writer) {
  const backup::KeyspaceClient source(cluster, name);
  const auto state = source.Describe();
  if (!state.ok()) return state.status();
  if (state->loading()) {
    return absl::FailedPreconditionError(
        "the keyspace is being loaded; finish its restore or import first");
  }
  // The snapshot keeps compactions from sweeping the revision away.
  Client client(cluster);
  txn::v1::SnapshotRequest hold;
  hold.add_intervals()->set_collection(name);
  hold.set_hold_ms(kExportHoldMs);
  const auto snapshot = client.Snapshot(hold);
  if (!snapshot.ok()) return snapshot.status();
  hold.set_at(snapshot->version());
  const backup::SnapshotKeeper keeper(&client, hold);

  Exported result;
  const auto take = [&](const keyspace::v1::DumpResponse& page) {
    for (const keyspace::v1::Key& key : page.keys()) {
      const absl::Status status = writer->AddKey(static_cast<uint64_t>(key.mod_revision()),
                                                 key.lease(), key.SerializeAsString());
      if (!status.ok()) return status;
    }
    for (const keyspace::v1::Lease& lease : page.leases()) {
      writer->AddLease(lease.id(), (lease.ttl_ms() + 999) / 1000);
    }
    result.leases += page.leases_size();
    return on_keys(result.keys += page.keys_size());
  };
  keyspace::v1::DumpRequest request;
  if (absl::Status status = source.Dump(&request, take); !status.ok()) return status;
  result.revision = request.revision();
  // The leases come last, so one that is missing has ended.
  request.set_leases(true);
  if (absl::Status status = source.Dump(&request, take); !status.ok()) return status;
  return result;
}

absl::StatusOr<Exported> WriteExport(const ClientOptions& cluster, const std::string& name,
                                     const std::function<absl::Status(uint64_t)>& on_keys,
                                     backup::File* draft) {
  backup::File scratch(draft->path() + ".sort");
  if (absl::Status status = scratch.Open(O_RDWR | O_CREAT | O_EXCL); !status.ok()) return status;
  unlink(scratch.path().c_str());
  SnapshotWriter writer(draft, &scratch);
  absl::StatusOr<Exported> result = ReadKeyspace(cluster, name, on_keys, &writer);
  if (!result.ok()) return result;
  const absl::StatusOr<uint64_t> keys = writer.Finish(result->revision + backup::kRevisionsSkipped);
  if (!keys.ok()) return keys.status();
  result->keys = *keys;
  if (absl::Status status = draft->SyncAndClose(); !status.ok()) return status;
  return result;
}

}  // namespace

absl::StatusOr<Exported> Export(const ClientOptions& cluster, const std::string& name,
                                const std::string& path,
                                const std::function<absl::Status(uint64_t)>& on_keys) {
  if (struct stat found = {}; lstat(path.c_str(), &found) == 0) {
    return absl::FailedPreconditionError(
        absl::StrCat(absl::Utf8SafeCEscape(path), " exists; name a new file"));
  }
  backup::File draft(absl::StrCat(path, ".", getpid(), ".part"));
  if (absl::Status status = draft.Open(O_RDWR | O_CREAT | O_TRUNC); !status.ok()) return status;
  absl::StatusOr<Exported> result = WriteExport(cluster, name, on_keys, &draft);
  if (result.ok() && std::rename(draft.path().c_str(), path.c_str()) != 0) {
    result = backup::FileError("create", path);
  }
  if (!result.ok()) {
    unlink(draft.path().c_str());
    return result;
  }
  const absl::Status synced = backup::SyncFolder(std::filesystem::path(path).parent_path() / ".");
  if (!synced.ok()) return synced;
  return result;
}

}  // namespace rasputin::client::etcd
