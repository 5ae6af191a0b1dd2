// See snapshot_writer.h.

#include "client/etcd/snapshot_writer.h"

#include <cstring>
#include <utility>

#include "api/wire/big_endian.h"
#include "client/etcd/bolt_file.h"

namespace rasputin::client::etcd {
namespace {

constexpr uint64_t kSortedRunBytes = 32 << 20;

// `place` tells the keys of one revision apart.
std::string RevisionKey(uint64_t revision, uint64_t place) {
  return api::BigEndian(revision, 8) + '_' + api::BigEndian(place, 8);
}

// Encodes a field of a protocol buffer that holds an integer.
std::string IntegerField(int field, uint64_t number) {
  std::string bytes(1, static_cast<char>(field << 3));
  for (; number >= 0x80; number >>= 7) bytes.push_back(static_cast<char>(number | 0x80));
  return bytes + static_cast<char>(number);
}

}  // namespace

SnapshotWriter::SnapshotWriter(backup::File* snapshot, backup::File* scratch)
    : snapshot_(snapshot), keys_(scratch, kSortedRunBytes) {}

absl::Status SnapshotWriter::AddKey(uint64_t mod_revision, int64_t lease, const std::string& key) {
  return keys_.Add(mod_revision,
                   std::string(reinterpret_cast<const char*>(&lease), sizeof(lease)) + key);
}

void SnapshotWriter::AddLease(int64_t id, uint64_t ttl_seconds) {
  ttl_seconds_[static_cast<uint64_t>(id)] = ttl_seconds;
}

absl::StatusOr<uint64_t> SnapshotWriter::Finish(uint64_t revision) {
  BoltFile file(snapshot_);
  for (const char* name : {"alarm", "auth", "authRoles", "authUsers", "cluster", "key"}) {
    file.BeginBucket(name);
  }
  uint64_t written = 0;
  absl::Status status = keys_.Drain([&](uint64_t mod_revision, const std::string& value) {
    uint64_t lease = 0;
    std::memcpy(&lease, value.data(), sizeof(lease));
    if (lease == 0 || ttl_seconds_.count(lease) != 0) {
      file.Put(RevisionKey(mod_revision, written++), value.substr(sizeof(lease)));
    }
    return file.status();
  });
  if (!status.ok()) return status;
  file.BeginBucket("lease");
  for (const auto& [id, seconds] : ttl_seconds_) {
    file.Put(api::BigEndian(id, 8), IntegerField(1, id) + IntegerField(2, seconds));
  }
  for (const char* name : {"members", "members_removed", "meta"}) file.BeginBucket(name);
  // etcd starts at its compacted revision if no key lies above that.
  file.Put("finishedCompactRev", RevisionKey(revision, 0));
  file.Put("scheduledCompactRev", RevisionKey(revision, 0));
  status = file.Finish();
  if (!status.ok()) return status;
  return written;
}

}  // namespace rasputin::client::etcd
