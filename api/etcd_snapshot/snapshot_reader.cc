// See snapshot_reader.h. This file knows what etcd keeps in the buckets of its database.

#include "api/etcd_snapshot/snapshot_reader.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/etcd_snapshot/bolt_reader.h"
#include "api/etcd_snapshot/input_file.h"
#include "api/etcd_snapshot/live_keys.h"
#include "api/etcd_snapshot/scratch_file.h"
#include "api/etcd_snapshot/sha256.h"
#include "api/wire/big_endian.h"
#include "api/wire/flat_fields.h"
#include "etcd/auth.pb.h"

namespace rasputin::api::etcd {
namespace {

// etcd takes a file for a snapshot with a checksum if that many bytes follow the last sector.
constexpr uint64_t kSectorBytes = 512;
constexpr uint64_t kChecksumStepBytes = 1 << 20;
constexpr uint64_t kReadRevisionMax = uint64_t{1} << 61;
constexpr uint64_t kReadTtlSecondsMax = 9'000'000'000;  // etcd grants no longer time.
constexpr uint64_t kReadLeasesMax = 8'000'000;          // Their ids are kept in memory.
constexpr uint32_t kNewestMinorVersion = 7;
constexpr int kUsersPerPart = 256;
constexpr uint64_t kUserBytesPerPart = 256 << 10;

// A revision has 8 bytes, an underscore, and 8 bytes for the place of a change within it.
std::optional<uint64_t> DecodeRevision(absl::string_view bytes) {
  if (bytes.size() != 17 || bytes[8] != '_') return std::nullopt;
  const uint64_t revision = ReadBigEndian(bytes.substr(0, 8));
  return revision <= kReadRevisionMax ? std::optional(revision) : std::nullopt;
}

// This is an mvccpb.KeyValue that points into its encoded form.
struct StoredKey {
  bool Decode(absl::string_view bytes) {
    FlatFields fields(bytes);
    while (fields.Next()) {
      switch (fields.tag()) {
        case BytesTag(1):
          key = fields.bytes();
          break;
        case NumberTag(2):
          create_revision = fields.number();
          break;
        case NumberTag(3):
          mod_revision = fields.number();
          break;
        case NumberTag(4):
          version = fields.number();
          break;
        case BytesTag(5):
          value = fields.bytes();
          break;
        case NumberTag(6):
          lease = fields.number();
          break;
        default:
          return false;
      }
    }
    return fields.ok();
  }
  bool IsPut() const {
    return !key.empty() && version != 0 && version <= kReadRevisionMax && create_revision != 0 &&
           create_revision <= mod_revision && mod_revision <= kReadRevisionMax;
  }

  absl::string_view key;
  uint64_t create_revision = 0;
  uint64_t mod_revision = 0;
  uint64_t version = 0;
  absl::string_view value;
  uint64_t lease = 0;
};

// The value is etcd's leasepb.Lease, whose third field has the time that was left at a checkpoint.
std::optional<keyspace::v1::Lease> DecodeLease(const BoltReader::Entry& entry) {
  uint64_t id = 0;
  uint64_t ttl_seconds = 0;
  FlatFields fields(entry.value);
  while (fields.Next()) {
    if (fields.tag() == NumberTag(1)) {
      id = fields.number();
    } else if (fields.tag() == NumberTag(2)) {
      ttl_seconds = fields.number();
    } else if (fields.tag() != NumberTag(3)) {
      return std::nullopt;
    }
  }
  if (!fields.ok() || id == 0 || entry.key != BigEndian(id, 8) ||
      ttl_seconds > kReadTtlSecondsMax) {
    return std::nullopt;
  }
  keyspace::v1::Lease lease;
  lease.set_id(static_cast<int64_t>(id));
  lease.set_ttl_ms(std::max<uint64_t>(ttl_seconds, 1) * 1000);
  return lease;
}

template <typename Message>
bool IsNamedMessage(const BoltReader::Entry& entry) {
  Message message;
  return message.ParseFromArray(entry.value.data(), static_cast<int>(entry.value.size())) &&
         message.name() == entry.key;
}

class CheckedSnapshot final : public SnapshotReader {
 public:
  using Entry = BoltReader::Entry;

  CheckedSnapshot(const std::string& path, const Options& options)
      : options_(options),
        file_(path),
        scratch_(options.scratch_folder, "make room there, or set TMPDIR to another folder") {}

  absl::Status Check() {
    absl::Status status = file_.Open(options_.descriptor);
    if (status.ok()) status = bolt_.Open();
    if (status.ok()) status = CheckChecksum();
    if (status.ok()) status = FindBuckets();
    if (status.ok()) status = CheckPresenceOfChecksum();
    if (status.ok()) status = ForEach("meta", [this](const Entry& one) { return TakeMeta(one); });
    if (status.ok()) status = ForEach("auth", [this](const Entry& one) { return TakeAuth(one); });
    if (status.ok()) status = CountUsers();
    if (status.ok()) status = ListLeases();
    if (status.ok() && !options_.skips_keys) {
      status = ForEach("key", [this](const Entry& one) { return TakeChange(one); });
    }
    if (status.ok()) status = CountKeys();
    if (status.ok()) status = file_.CheckUnchanged();
    return status.ok() ? Report(100) : status;
  }

  const Contents& contents() const override { return contents_; }

  absl::Status ReadLeases(
      const std::function<absl::Status(const keyspace::v1::Lease&)>& take) override {
    const absl::Status status = ForEach("lease", [&](const Entry& entry) {
      const std::optional<keyspace::v1::Lease> lease = DecodeLease(entry);
      return lease.has_value() ? take(*lease) : Malformed("a lease", entry.value_offset);
    });
    return status.ok() ? file_.CheckUnchanged() : status;
  }

  absl::Status ReadKeys(const std::function<absl::Status(keyspace::v1::Key)>& take) override {
    std::string encoded;
    const absl::Status status = live_keys_.ForEach([&](uint64_t offset, uint64_t bytes) {
      if (absl::Status read = file_.Read(offset, bytes, &encoded); !read.ok()) return read;
      StoredKey stored;
      if (!stored.Decode(encoded) || !stored.IsPut()) return Malformed("a key", offset);
      keyspace::v1::Key key;
      key.set_key(stored.key.data(), stored.key.size());
      key.set_create_revision(static_cast<int64_t>(stored.create_revision));
      key.set_mod_revision(static_cast<int64_t>(stored.mod_revision));
      key.set_version(static_cast<int64_t>(stored.version));
      key.set_value(std::string(stored.value));
      if (!IsOrphaned(stored)) key.set_lease(static_cast<int64_t>(stored.lease));
      return take(std::move(key));
    });
    return status.ok() ? file_.CheckUnchanged() : status;
  }

  absl::Status ReadUsers(
      const std::function<absl::Status(const keyspace::v1::Users&)>& take) override {
    keyspace::v1::Users part;
    uint64_t part_bytes = 0;
    const auto add = [&](const Entry& entry, bool is_user) {
      if (!(is_user ? IsNamedMessage<authpb::User>(entry) : IsNamedMessage<authpb::Role>(entry))) {
        return Malformed(is_user ? "a user" : "a role", entry.value_offset);
      }
      absl::Status taken;
      if (part.users_size() + part.roles_size() == kUsersPerPart ||
          (part_bytes != 0 && part_bytes + entry.value.size() > kUserBytesPerPart)) {
        taken = take(std::exchange(part, keyspace::v1::Users()));
        part_bytes = 0;
      }
      part_bytes += entry.value.size();
      *(is_user ? part.add_users() : part.add_roles()) = std::string(entry.value);
      return taken;
    };
    absl::Status status = ForEach("authRoles", [&](const Entry& one) { return add(one, false); });
    if (status.ok())
      status = ForEach("authUsers", [&](const Entry& one) { return add(one, true); });
    if (status.ok()) status = file_.CheckUnchanged();
    part.set_enabled(contents_.authenticates);
    return status.ok() ? take(part) : status;
  }

 private:
  absl::Status Malformed(absl::string_view what, uint64_t offset) const {
    return file_.Damage(absl::StrCat(what, " at byte ", offset, " is malformed"));
  }

  absl::Status Report(uint64_t percent) {
    if (std::exchange(reported_, percent) == percent || !options_.on_progress) return {};
    return options_.on_progress(percent);
  }

  absl::Status CheckChecksum() {
    const uint64_t rest = file_.size() % kSectorBytes;
    if (rest == 0) return absl::OkStatus();
    if (rest != Sha256::kBytes) {
      return rest < Sha256::kBytes && file_.size() - rest == bolt_.size_bytes()
                 ? file_.Truncation("it ends within its checksum")
                 : file_.Damage("its size is that of neither a database nor a snapshot");
    }
    contents_.has_checksum = true;
    const uint64_t end = file_.size() - rest;
    Sha256 hash;
    std::string bytes;
    for (uint64_t at = 0; at < end; at += bytes.size()) {
      absl::Status status = file_.Read(at, std::min(kChecksumStepBytes, end - at), &bytes);
      if (status.ok()) status = Report(40 * at / end);
      if (!status.ok()) return status;
      hash.Add(bytes);
    }
    if (absl::Status status = file_.Read(end, rest, &bytes); !status.ok()) return status;
    if (bytes == hash.Take()) return absl::OkStatus();
    return file_.Damage("its SHA-256 checksum does not match its contents");
  }

  absl::Status CheckPresenceOfChecksum() const {
    if (contents_.has_checksum || !options_.needs_checksum) return absl::OkStatus();
    return file_.Refusal(
        "has no checksum at its end, so damage could go unnoticed; use a file from `etcdctl "
        "snapshot save`, or add --skip-hash-check if this is a copy of etcd's member/snap/db");
  }

  absl::Status FindBuckets() {
    for (const char* name : {"auth", "authRoles", "authUsers", "key", "lease", "meta"}) {
      buckets_.emplace(name, std::nullopt);
    }
    absl::Status status = bolt_.ForEach(bolt_.root(), [&](const Entry& entry) {
      const auto wanted = buckets_.find(std::string(entry.key));
      if (wanted != buckets_.end()) wanted->second = entry.bucket;
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
    if (!buckets_["key"].has_value() && !buckets_["lease"].has_value()) {
      return file_.Refusal(
          "is a database of bbolt, but not one of etcd; name a file from `etcdctl snapshot save`");
    }
    for (const auto& [name, bucket] : buckets_) {
      if (!bucket.has_value()) return file_.Damage(absl::StrCat("it lacks the bucket ", name));
    }
    return absl::OkStatus();
  }

  absl::Status ForEach(const std::string& bucket, BoltReader::Visit visit) const {
    return bolt_.ForEach(*buckets_.at(bucket), [&](const Entry& entry) {
      return entry.bucket.has_value() ? Malformed("an entry", entry.value_offset) : visit(entry);
    });
  }

  // A compaction may have removed the last changes, even one that has not finished.
  absl::Status TakeMeta(const Entry& entry) {
    if (entry.key == "storageVersion" && !entry.value.empty()) return CheckVersion(entry);
    if (entry.key != "finishedCompactRev" && entry.key != "scheduledCompactRev") return {};
    const std::optional<uint64_t> revision = DecodeRevision(entry.value);
    if (!revision.has_value()) return Malformed("the compacted revision", entry.value_offset);
    contents_.revision = std::max(contents_.revision, *revision);
    return absl::OkStatus();
  }

  // etcd writes this version from 3.6 on.
  absl::Status CheckVersion(const Entry& entry) const {
    const std::vector<absl::string_view> parts = absl::StrSplit(entry.value.substr(0, 32), '.');
    uint32_t first = 0;
    uint32_t second = 0;
    if (parts.size() < 2 || !absl::SimpleAtoi(parts[0], &first) ||
        !absl::SimpleAtoi(parts[1], &second)) {
      return Malformed("etcd's version", entry.value_offset);
    }
    if (first == 3 && second <= kNewestMinorVersion) return absl::OkStatus();
    return file_.Refusal(absl::StrCat(
        "has the format of etcd ", first, ".", second, ", and this program knows those up to 3.",
        kNewestMinorVersion, "; import from the running etcd instead"));
  }

  absl::Status TakeAuth(const Entry& entry) {
    if (entry.key == "authRevision" && entry.value.size() == 8) {
      contents_.auth_revision = ReadBigEndian(entry.value);
      return absl::OkStatus();
    }
    if (entry.key != "authEnabled" || entry.value.size() != 1 || ReadBigEndian(entry.value) > 1) {
      return Malformed("the switch of authentication", entry.value_offset);
    }
    contents_.authenticates = entry.value[0] == 1;
    return absl::OkStatus();
  }

  absl::Status CountUsers() {
    return ReadUsers([this](const keyspace::v1::Users& part) {
      contents_.users += static_cast<uint64_t>(part.users_size());
      contents_.roles += static_cast<uint64_t>(part.roles_size());
      return absl::OkStatus();
    });
  }

  absl::Status ListLeases() {
    return ReadLeases([this](const keyspace::v1::Lease& lease) {
      if (++contents_.leases > kReadLeasesMax) {
        return file_.Refusal(absl::StrCat("has more than ", kReadLeasesMax,
                                          " leases; revoke some in etcd, and save a new snapshot"));
      }
      lease_ids_.push_back(static_cast<uint64_t>(lease.id()));
      return absl::OkStatus();
    });
  }

  bool IsOrphaned(const StoredKey& key) const {
    return key.lease != 0 && !std::binary_search(lease_ids_.begin(), lease_ids_.end(), key.lease);
  }

  absl::Status TakeChange(const Entry& entry) {
    const bool deletes = entry.key.size() == 18 && entry.key.back() == 't';
    const std::optional<uint64_t> revision =
        DecodeRevision(deletes ? entry.key.substr(0, 17) : entry.key);
    StoredKey key;
    // `etcdutl snapshot restore --bump-revision` leaves a change without a key.
    const bool puts = !deletes && !entry.value.empty();
    if (!revision.has_value() || !key.Decode(entry.value) ||
        (puts ? !key.IsPut() || key.mod_revision != *revision : key.version != 0)) {
      return Malformed("a key", entry.value_offset);
    }
    contents_.revision = std::max(contents_.revision, *revision);
    ++changes_;
    changes_bytes_ += entry.key.size() + entry.value.size();
    LiveKeys::Change change;
    if (puts) {
      change = {entry.value_offset, static_cast<uint32_t>(entry.value.size()),
                static_cast<uint32_t>(key.key.size()), static_cast<uint32_t>(key.value.size()),
                IsOrphaned(key) ? 1u : 0u};
    }
    const absl::Status status = live_keys_.Add(key.key, change);
    return status.ok() ? Report(40 + 50 * changes_bytes_ / bolt_.size_bytes()) : status;
  }

  absl::Status CountKeys() {
    return live_keys_.Settle([this](const LiveKeys::Change& change) {
      const uint64_t pair_bytes = uint64_t{change.key_bytes} + change.value_bytes;
      contents_.bytes += pair_bytes;
      contents_.key_bytes_max = std::max<uint64_t>(contents_.key_bytes_max, change.key_bytes);
      contents_.pair_bytes_max = std::max(contents_.pair_bytes_max, pair_bytes);
      contents_.orphaned_keys += change.is_orphaned;
      return Report(90 + 9 * ++contents_.keys / changes_);
    });
  }

  const Options options_;
  InputFile file_;
  BoltReader bolt_{&file_};
  UnlinkedFile scratch_;
  LiveKeys live_keys_{&scratch_};
  std::map<std::string, std::optional<BoltReader::Bucket>> buckets_;
  std::vector<uint64_t> lease_ids_;  // They ascend, like the keys of their bucket.
  Contents contents_;
  uint64_t changes_ = 0;
  uint64_t changes_bytes_ = 0;
  uint64_t reported_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<SnapshotReader>> SnapshotReader::Open(const std::string& path,
                                                                     const Options& options) {
  auto snapshot = std::make_unique<CheckedSnapshot>(path, options);
  if (absl::Status status = snapshot->Check(); !status.ok()) return status;
  return std::unique_ptr<SnapshotReader>(std::move(snapshot));
}

}  // namespace rasputin::api::etcd
