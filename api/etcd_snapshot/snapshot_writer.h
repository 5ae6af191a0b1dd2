// Encodes keys, leases, users and roles as a snapshot of etcd, which `etcdutl snapshot restore` of
// etcd 3.4 to 3.7 takes. The snapshot is compacted, and has no members.
//
// The file's first page describes all others. So the pages are encoded twice, at first only to
// measure them, and the file itself need not be stored anywhere. Memory holds about 32 MiB of keys
// and leases, and all users and roles. Errors are those of the scratch file. Calls block, and the
// class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/etcd_snapshot/bolt_file.h"
#include "api/etcd_snapshot/external_sorter.h"
#include "api/etcd_snapshot/scratch_file.h"
#include "api/etcd_snapshot/sha256.h"

namespace rasputin::api::etcd {

class SnapshotWriter {
 public:
  static constexpr uint64_t kPieceBytesMax = 512 << 10;

  // Returns how much of the scratch file is needed at most. `bytes` is the size of all keys and
  // values. The result is 0 if they fit into memory.
  static uint64_t ScratchBytes(uint64_t keys, uint64_t bytes, uint64_t leases);

  // The file must outlive the object.
  explicit SnapshotWriter(ScratchFile* scratch);

  // The parts may come in any order. `key` is an encoded mvccpb.KeyValue, and a deletion if its
  // version is 0. If its lease is never added, that gets the shortest time to live.
  void AddKey(absl::string_view key);
  void AddLease(int64_t id, uint64_t ttl_seconds);
  // These take an encoded authpb.User and an encoded authpb.Role.
  void AddUser(absl::string_view user);
  void AddRole(absl::string_view role);
  void EnableAuthentication() { authenticates_ = true; }
  // Returns the first error so far.
  absl::Status status() const;

  // Ends the adding. etcd will start at `revision`.
  void Seal(uint64_t revision);
  // Does a bounded piece of work, and returns the next bytes of the file. There are none while the
  // file is measured. The last piece is the checksum alone.
  absl::StatusOr<std::string> NextPiece();
  bool done() const { return stage_ == Stage::kDone; }
  // This is valid from the first piece that has bytes, and counts the checksum too.
  uint64_t remaining_bytes() const { return remaining_bytes_; }

 private:
  enum class Stage : uint8_t { kAdding, kKeys, kLeases, kRest, kDone };

  void BeginPass();
  // Each of these encodes one item, or goes on to the next stage.
  void EncodeKey();
  void EncodeLease();
  void EndPass();

  ExternalSorter keys_;    // The number is the revision.
  ExternalSorter leases_;  // The number is the id. A key adds its lease without a time to live.
  std::map<std::string, std::string> users_;
  std::map<std::string, std::string> roles_;
  bool authenticates_ = false;
  uint64_t revision_ = 0;

  Stage stage_ = Stage::kAdding;
  bool measures_ = true;
  std::optional<BoltFile> file_;
  std::string pages_;  // These are encoded, and handed out up to `pages_taken_`.
  uint64_t pages_taken_ = 0;
  uint64_t place_ = 0;  // It tells the keys of one revision apart.
  uint64_t lease_ = 0;  // Its entries are being read, and have shown `lease_ttl_seconds_` so far.
  uint64_t lease_ttl_seconds_ = 0;
  uint64_t remaining_bytes_ = 0;
  Sha256 checksum_;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_
