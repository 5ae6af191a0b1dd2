// See snapshot_writer.h.

#include "api/etcd_snapshot/snapshot_writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/wire/big_endian.h"
#include "api/wire/flat_fields.h"
#include "etcd/auth.pb.h"
#include "etcd/mvcc.pb.h"

namespace rasputin::api::etcd {
namespace {

constexpr uint64_t kKeyRunBytes = 16 << 20;
constexpr uint64_t kLeaseRunBytes = 8 << 20;
// One piece of work ends after this many items, even if they have filled no page.
constexpr int kItemsPerPiece = 10'000;

std::string RevisionKey(uint64_t revision, uint64_t place) {
  return BigEndian(revision, 8) + '_' + BigEndian(place, 8);
}

// Returns etcd's leasepb.Lease.
std::string EncodedLease(uint64_t id, uint64_t ttl_seconds) {
  char bytes[2 * kFieldHeadBytesMax];
  char* const end = PutField(NumberTag(2), ttl_seconds, PutField(NumberTag(1), id, bytes));
  return {bytes, end};
}

}  // namespace

uint64_t SnapshotWriter::ScratchBytes(uint64_t keys, uint64_t bytes, uint64_t leases) {
  constexpr uint64_t kEntry = ExternalSorter::kBytesPerValue;
  const uint64_t of_keys = bytes + keys * (kEntry + 6 * kFieldHeadBytesMax);
  const uint64_t of_leases = leases * (kEntry + 8) + keys * kEntry;
  return (of_keys < kKeyRunBytes ? 0 : of_keys) + (of_leases < kLeaseRunBytes ? 0 : of_leases);
}

SnapshotWriter::SnapshotWriter(ScratchFile* scratch)
    : keys_(scratch, kKeyRunBytes), leases_(scratch, kLeaseRunBytes) {}

void SnapshotWriter::AddKey(absl::string_view key) {
  keys_.Add(FindNumber(key, mvccpb::KeyValue::kModRevisionFieldNumber), key);
  const uint64_t lease = FindNumber(key, mvccpb::KeyValue::kLeaseFieldNumber);
  if (lease != 0) leases_.Add(lease, "");
}

void SnapshotWriter::AddLease(int64_t id, uint64_t ttl_seconds) {
  leases_.Add(static_cast<uint64_t>(id), BigEndian(ttl_seconds, 8));
}

void SnapshotWriter::AddUser(absl::string_view user) {
  users_[std::string(FindBytes(user, authpb::User::kNameFieldNumber))] = std::string(user);
}

void SnapshotWriter::AddRole(absl::string_view role) {
  roles_[std::string(FindBytes(role, authpb::Role::kNameFieldNumber))] = std::string(role);
}

absl::Status SnapshotWriter::status() const {
  return keys_.status().ok() ? leases_.status() : keys_.status();
}

void SnapshotWriter::Seal(uint64_t revision) {
  CHECK(stage_ == Stage::kAdding);
  revision_ = revision;
  // bbolt has no empty keys, and etcd no user or role without a name.
  users_.erase("");
  roles_.erase("");
  BeginPass();
}

void SnapshotWriter::BeginPass() {
  file_.emplace(&pages_);
  file_->BeginBucket("alarm");
  file_->BeginBucket("auth");
  if (authenticates_) file_->Put("authEnabled", "\1");
  if (!users_.empty() || !roles_.empty()) file_->Put("authRevision", BigEndian(1, 8));
  file_->BeginBucket("authRoles");
  for (const auto& [name, role] : roles_) file_->Put(name, role);
  file_->BeginBucket("authUsers");
  for (const auto& [name, user] : users_) file_->Put(name, user);
  file_->BeginBucket("cluster");
  file_->BeginBucket("key");
  keys_.Rewind();
  leases_.Rewind();
  place_ = 0;
  stage_ = Stage::kKeys;
}

void SnapshotWriter::EncodeKey() {
  if (!keys_.Next()) {
    file_->BeginBucket("lease");
    stage_ = Stage::kLeases;
    return;
  }
  const absl::string_view key = keys_.value();
  const bool lives = FindNumber(key, mvccpb::KeyValue::kVersionFieldNumber) != 0;
  file_->Put(RevisionKey(keys_.number(), place_++) + (lives ? "" : "t"), std::string(key));
}

void SnapshotWriter::EncodeLease() {
  const bool more = leases_.Next();
  const uint64_t next = more ? leases_.number() : 0;
  if (next != lease_) {
    if (lease_ != 0) file_->Put(BigEndian(lease_, 8), EncodedLease(lease_, lease_ttl_seconds_));
    lease_ = next;
    lease_ttl_seconds_ = 1;
  }
  if (!more) return EndPass();
  lease_ttl_seconds_ = std::max(lease_ttl_seconds_, ReadBigEndian(leases_.value()));
}

void SnapshotWriter::EndPass() {
  for (const char* name : {"members", "members_removed", "meta"}) file_->BeginBucket(name);
  // etcd starts at its compacted revision if no key lies above that.
  file_->Put("finishedCompactRev", RevisionKey(revision_, 0));
  file_->Put("scheduledCompactRev", RevisionKey(revision_, 0));
  std::string first_pages = file_->Finish();
  stage_ = Stage::kRest;
  if (!std::exchange(measures_, false)) return;
  remaining_bytes_ = file_->size_bytes() + Sha256::kBytes;
  pages_ = std::move(first_pages);
  BeginPass();
}

absl::StatusOr<std::string> SnapshotWriter::NextPiece() {
  CHECK(stage_ != Stage::kAdding && stage_ != Stage::kDone);
  if (pages_.size() - pages_taken_ < kPieceBytesMax) {
    pages_.erase(0, std::exchange(pages_taken_, 0));
    for (int items = 0;
         items < kItemsPerPiece && stage_ != Stage::kRest && pages_.size() < kPieceBytesMax;
         ++items) {
      stage_ == Stage::kKeys ? EncodeKey() : EncodeLease();
    }
  }
  if (absl::Status failure = status(); !failure.ok()) return failure;
  if (measures_) {
    pages_.clear();
    return std::string();
  }
  std::string piece = pages_.substr(pages_taken_, kPieceBytesMax);
  pages_taken_ += piece.size();
  if (piece.empty() && stage_ == Stage::kRest) {
    CHECK_EQ(remaining_bytes_, Sha256::kBytes) << "both passes encode the same pages";
    stage_ = Stage::kDone;
    piece = checksum_.Take();
  } else {
    checksum_.Add(piece);
  }
  remaining_bytes_ -= piece.size();
  return piece;
}

}  // namespace rasputin::api::etcd
