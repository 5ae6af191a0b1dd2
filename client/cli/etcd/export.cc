// See export.h.

#include "client/cli/etcd/export.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/etcd_snapshot/scratch_file.h"
#include "api/etcd_snapshot/snapshot_writer.h"
#include "api/restores/revision_rule.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/etcd/local_file.h"
#include "client/cli/storage/file_error.h"
#include "client/client.h"

namespace rasputin::client::etcd {
namespace {

constexpr uint64_t kExportHoldMs = 300'000;

// Hands the pages of a keyspace to a writer, and that one's pieces to a file.
class Exporter {
 public:
  Exporter(std::string folder, const std::function<absl::Status(uint64_t)>& on_keys)
      : on_keys_(on_keys), scratch_(std::move(folder), "make room, and run the command again") {}

  absl::Status Read(const ClientOptions& cluster, const std::string& name) {
    const backup::KeyspaceClient source(cluster, name);
    const auto state = source.Describe();
    if (!state.ok()) return state.status();
    if (state->loading()) {
      return absl::FailedPreconditionError(
          "the keyspace is being loaded; finish its restore or import first");
    }
    const auto take = [this](const keyspace::v1::DumpResponse& page) { return Take(page); };
    // The snapshot keeps compactions from sweeping the revision away.
    Client client(cluster);
    txn::v1::SnapshotRequest hold;
    hold.add_intervals()->set_collection(name);
    hold.set_hold_ms(kExportHoldMs);
    const auto snapshot = client.Snapshot(hold);
    if (!snapshot.ok()) return snapshot.status();
    hold.set_at(snapshot->version());
    const backup::Periodic keeper("export-hold", std::chrono::milliseconds(hold.hold_ms() / 10),
                                  [&] { client.Snapshot(hold).IgnoreError(); });

    keyspace::v1::DumpRequest request;
    if (absl::Status status = source.Dump(&request, take); !status.ok()) return status;
    result_.revision = request.revision();
    // The leases come later, so one that is missing has ended. The writer gives it a second.
    request.set_leases(true);
    if (absl::Status status = source.Dump(&request, take); !status.ok()) return status;
    return ReadUsers(source);
  }

  absl::StatusOr<Exported> Write(LocalFile* draft) {
    writer_.Seal(result_.revision + api::kRevisionsSkipped);
    while (!writer_.done()) {
      const absl::StatusOr<std::string> piece = writer_.NextPiece();
      absl::Status status = piece.ok() ? draft->Write(*piece) : piece.status();
      if (status.ok()) status = on_keys_(result_.keys);
      if (!status.ok()) return status;
    }
    if (absl::Status status = draft->SyncAndClose(); !status.ok()) return status;
    return result_;
  }

 private:
  // The users come last, so no key that was written under authentication is exported without it.
  // Their pages belong together if nothing has changed from before the first to behind the last.
  absl::Status ReadUsers(const backup::KeyspaceClient& source) {
    std::vector<keyspace::v1::DumpResponse> pages;
    for (std::pair<uint64_t, bool> read(0, false);;) {
      const auto state = source.Describe();
      if (!state.ok()) return state.status();
      const std::pair<uint64_t, bool> present(state->users_revision(), state->authenticates());
      if (std::exchange(read, present) == present) break;
      pages.clear();
      keyspace::v1::DumpRequest request;
      request.set_users(true);
      const absl::Status status = source.Dump(&request, [&](const auto& page) {
        pages.push_back(page);
        return on_keys_(result_.keys);
      });
      if (!status.ok()) return status;
    }
    absl::Status status;
    for (const keyspace::v1::DumpResponse& page : pages) status.Update(Take(page));
    return status;
  }

  absl::Status Take(const keyspace::v1::DumpResponse& page) {
    for (const keyspace::v1::Key& key : page.keys()) writer_.AddKey(key.SerializeAsString());
    for (const keyspace::v1::Lease& lease : page.leases())
      writer_.AddLease(lease.id(), (lease.ttl_ms() + 999) / 1000);
    for (const std::string& user : page.users().users()) writer_.AddUser(user);
    for (const std::string& role : page.users().roles()) writer_.AddRole(role);
    if (page.users().enabled()) {
      writer_.EnableAuthentication();
      result_.authenticates = true;
    }
    result_.keys += page.keys_size();
    result_.leases += page.leases_size();
    result_.users += page.users().users_size();
    result_.roles += page.users().roles_size();
    return writer_.status().ok() ? on_keys_(result_.keys) : writer_.status();
  }

  const std::function<absl::Status(uint64_t)>& on_keys_;
  api::etcd::UnlinkedFile scratch_;
  api::etcd::SnapshotWriter writer_{&scratch_};
  Exported result_;
};

}  // namespace

absl::StatusOr<Exported> Export(const ClientOptions& cluster, const std::string& name,
                                const std::string& path,
                                const std::function<absl::Status(uint64_t)>& on_keys) {
  if (struct stat found = {}; lstat(path.c_str(), &found) == 0) {
    return absl::FailedPreconditionError(
        absl::StrCat(absl::Utf8SafeCEscape(path), " exists; name a new file"));
  }
  LocalFile draft(absl::StrCat(path, ".", getpid(), ".part"));
  if (absl::Status status = draft.Open(O_RDWR | O_CREAT | O_TRUNC); !status.ok()) return status;
  const std::string folder = std::filesystem::path(path).parent_path() / ".";
  Exporter exporter(folder, on_keys);
  const absl::Status read = exporter.Read(cluster, name);
  absl::StatusOr<Exported> result = read.ok() ? exporter.Write(&draft) : read;
  if (result.ok() && std::rename(draft.path().c_str(), path.c_str()) != 0) {
    result = storage::FileError("create", path);
  }
  if (!result.ok()) {
    unlink(draft.path().c_str());
    return result;
  }
  const absl::Status synced = storage::SyncFolder(folder);
  if (!synced.ok()) return synced;
  return result;
}

}  // namespace rasputin::client::etcd
