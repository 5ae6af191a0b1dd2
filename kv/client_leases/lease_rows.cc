// See lease_rows.h.

#include "kv/client_leases/lease_rows.h"

#include <algorithm>
#include <utility>

#include "kv/client_leases/lease_keys.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/locks/lock_table.h"

namespace rasputin::kv {
namespace {

using storage::v1::ClientLease;
using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;
using storage::v1::ClientLeaseResult;
using storage::v1::ClientLeaseRow;

// These bound the work of one request. Rows beyond the bytes are reported as if they were locked.
constexpr int kRowsMax = 512;
constexpr uint64_t kKeyBytesMax = 256 << 10;
constexpr uint64_t kValueBytesMax = 16 << 20;
constexpr uint64_t kLeasePassesMax = 2000;
// Ids follow the clock until the year 2109. From there, 2^52 ids are left below 2^53.
constexpr uint64_t kIdClockMaxMs = uint64_t{1} << 42;

absl::Status Parse(absl::string_view payload, ClientLease* lease) {
  if (lease->ParseFromArray(payload.data(), static_cast<int>(payload.size())))
    return absl::OkStatus();
  return absl::DataLossError("the row of a client lease does not parse");
}

// Ids begin at the time of day. So a cluster that was restored from a backup, or that has lost its
// last writes, does not give out an id that an old client still holds.
absl::Status ReserveIds(const RangeScope& scope, uint64_t version, IndexedBatch* edits,
                        ClientLeaseResult* result) {
  const std::string key = ClientLeaseKey(0);
  const auto row = ReadRow(scope, key, version, *edits);
  if (!row.ok()) return row.status();
  uint64_t first = std::clamp<uint64_t>(version >> 16, 1, kIdClockMaxMs) * kClientLeaseIdBlock;
  if (row->has_value()) {
    if ((*row)->payload().size() != kClientLeaseKeyBytes) {
      return absl::DataLossError("the counter of client leases has the wrong size");
    }
    first = std::max(first, ReadFixed64((*row)->payload()));
  }
  result->set_first_id(first);
  return RowWriter(scope, version, edits)
      .Put(key, {version}, ClientLeaseKey(first + kClientLeaseIdBlock));
}

// Returns whether the step is to change the row, and fills `lease` if it is about a lease.
absl::StatusOr<bool> Matches(ClientLeaseEnd::Step step, const ClientLeaseRow& wanted,
                             const std::optional<OwnedRow>& row, ClientLease* lease) {
  if (!row.has_value()) return false;
  switch (step) {
    case ClientLeaseEnd::STEP_END_LEASES:
      if (absl::Status status = Parse(row->payload(), lease); !status.ok()) return status;
      return !lease->ended();
    case ClientLeaseEnd::STEP_DELETE_KEYS:
      return row->lease_id == wanted.lease_id();
    case ClientLeaseEnd::STEP_REMOVE_ROWS:
      return wanted.version() == 0 || wanted.version() == row->version;
    default:
      return false;
  }
}

bool HasWriteLock(const RangeScope& scope, absl::string_view key) {
  return scope.locks != nullptr && scope.locks->BlocksRead(key) != nullptr;
}

// Fills one page with the attachments of several leases.
class AttachmentPage {
 public:
  AttachmentPage(const RangeScope& scope, const Engine& engine, ClientLeaseResult* result)
      : scope_(scope), engine_(engine), result_(result) {}

  // Adds the rows and write locks of [from, end). If the page ends first, it gets a resume key.
  absl::Status Add(uint64_t lease_id, std::string from, const std::string& end) {
    const std::string first = DataKey(scope_.collection_id, from);
    const auto rows =
        engine_.NewPausingIterator(first, DataKey(scope_.collection_id, end), kLeasePassesMax);
    const uint64_t passed_before = passed_;
    rows->Seek(first);
    while (!IsFull()) {
      passed_ = passed_before + rows->passed();
      const std::string paused = rows->paused_at();
      if (paused.empty() && !rows->status().ok()) return rows->status();
      std::string key = end;
      if (rows->Valid() || !paused.empty()) {
        key = std::string(UserKeyOf(rows->Valid() ? rows->key() : absl::string_view(paused)));
      }
      RowView row;
      if (const Lock* lock = FirstLock(from, key); lock != nullptr) {
        key = lock->key;
        row.version = kVersionOfNoRow;
      } else if (rows->Valid()) {
        if (absl::Status status = DecodeRow(rows->value(), &row); !status.ok()) return status;
        rows->Next();
      } else {
        if (!paused.empty()) result_->set_resume_key(key);
        return absl::OkStatus();
      }
      from = key + '\0';
      bytes_ += key.size();
      ClientLeaseRow* attachment = result_->add_attachments();
      attachment->set_key(std::move(key));
      attachment->set_lease_id(lease_id);
      attachment->set_version(row.version);
    }
    result_->set_resume_key(std::move(from));
    return absl::OkStatus();
  }

 private:
  bool IsFull() const {
    return result_->attachments_size() >= kRowsMax || bytes_ >= kKeyBytesMax ||
           passed_ >= kLeasePassesMax;
  }
  const Lock* FirstLock(const std::string& from, const std::string& end) const {
    if (scope_.locks == nullptr || from >= end) return nullptr;
    return scope_.locks->FirstWriteLock(from, end, ~uint64_t{0});
  }

  const RangeScope& scope_;
  const Engine& engine_;
  ClientLeaseResult* const result_;
  uint64_t bytes_ = 0;
  uint64_t passed_ = 0;
};

}  // namespace

absl::Status GrantClientLease(const RangeScope& scope, uint64_t version,
                              const storage::v1::ClientLeaseGrant& grant, IndexedBatch* edits,
                              ClientLeaseResult* result) {
  if (grant.lease_id() == 0) return ReserveIds(scope, version, edits, result);
  return RowWriter(scope, version, edits)
      .Put(ClientLeaseKey(grant.lease_id()), {version}, grant.lease().SerializeAsString());
}

absl::Status EndClientLeases(const RangeScope& scope, uint64_t version, const ClientLeaseEnd& end,
                             IndexedBatch* edits, ClientLeaseResult* result) {
  RowWriter writer(scope, version, edits);
  uint64_t bytes = 0;
  for (int i = 0; i < end.rows_size(); ++i) {
    const std::string& key = end.rows(i).key();
    // A write lock may be about to make the row match.
    if (bytes >= kValueBytesMax || HasWriteLock(scope, key)) {
      result->add_locked(i);
      continue;
    }
    const auto row = ReadRow(scope, key, version, *edits);
    if (!row.ok()) return row.status();
    if (row->has_value()) bytes += (*row)->bytes.size();
    ClientLease lease;
    const absl::StatusOr<bool> matches = Matches(end.step(), end.rows(i), *row, &lease);
    if (!matches.ok()) return matches.status();
    if (!*matches) continue;
    if (scope.locks != nullptr && scope.locks->BlocksWrite(key) != nullptr) {
      result->add_locked(i);
      continue;
    }
    lease.set_ended(true);
    absl::Status changed = end.step() == ClientLeaseEnd::STEP_END_LEASES
                               ? writer.Put(key, {version}, lease.SerializeAsString())
                               : writer.Delete(key, version).status();
    if (!changed.ok()) return changed;
    result->add_matched(i);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<StoredClientLease>> ReadClientLease(const RangeScope& scope,
                                                                 uint64_t lease_id,
                                                                 const Engine& engine) {
  const auto bytes = engine.Get(DataKey(scope.collection_id, ClientLeaseKey(lease_id)));
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value() || lease_id == 0) return std::optional<StoredClientLease>();
  RowView row;
  StoredClientLease stored;
  if (absl::Status status = DecodeRow(**bytes, &row); !status.ok()) return status;
  if (absl::Status status = Parse(row.payload, &stored.lease); !status.ok()) return status;
  stored.version = row.version;
  return std::optional(std::move(stored));
}

absl::StatusOr<std::optional<std::string>> ScanClientLeases(
    const RangeScope& scope, absl::string_view start, const Engine& engine,
    absl::FunctionRef<void(uint64_t lease_id, const ClientLease&)> visit) {
  const uint64_t collection = scope.collection_id;
  const std::string first = DataKey(collection, std::max(start, scope.start));
  const std::string end = scope.end.empty() ? DataEnd(collection) : DataKey(collection, scope.end);
  const auto rows = engine.NewPausingIterator(first, end, kLeasePassesMax);
  rows->Seek(first);
  for (int steps = 0; rows->Valid(); ++steps) {
    const absl::string_view key = UserKeyOf(rows->key());
    if (steps >= kRowsMax || (steps > 0 && rows->passed() >= kLeasePassesMax))
      return std::optional(std::string(key));
    if (key.size() < kClientLeaseKeyBytes) return absl::DataLossError("a client lease has no id");
    const uint64_t lease_id = ReadFixed64(key);
    if (key.size() == kClientLeaseKeyBytes && lease_id != 0) {
      RowView row;
      ClientLease lease;
      if (absl::Status status = DecodeRow(rows->value(), &row); !status.ok()) return status;
      if (absl::Status status = Parse(row.payload, &lease); !status.ok()) return status;
      visit(lease_id, lease);
    }
    const std::string next = DataKey(collection, ClientLeaseKey(lease_id + 1));
    if (next >= end) return std::optional<std::string>();
    rows->Seek(next);
  }
  const std::string paused = rows->paused_at();
  if (!paused.empty()) return std::optional(std::string(UserKeyOf(paused)));
  if (!rows->status().ok()) return rows->status();
  return std::optional<std::string>();
}

absl::Status ListAttachments(const RangeScope& scope, const ClientLeaseRead& read,
                             const Engine& engine, ClientLeaseResult* result) {
  AttachmentPage page(scope, engine, result);
  for (const uint64_t lease_id : read.lease_ids()) {
    const std::string from = std::max(read.start(), ClientLeaseKey(lease_id) + '\0');
    std::string end = ClientLeaseKey(lease_id + 1);
    const bool leaves_range = !scope.end.empty() && scope.end < end;
    if (leaves_range) end = std::string(scope.end);
    if (from < end) {
      if (absl::Status status = page.Add(lease_id, from, end); !status.ok()) return status;
    }
    if (leaves_range && result->resume_key().empty()) result->set_resume_key(std::max(from, end));
    if (!result->resume_key().empty()) break;
  }
  return absl::OkStatus();
}

absl::Status CheckLeasedKeys(const RangeScope& scope, const ClientLeaseRead& read,
                             const Engine& engine, ClientLeaseResult* result) {
  uint64_t bytes = 0;
  for (int i = 0; i < read.rows_size(); ++i) {
    const ClientLeaseRow& wanted = read.rows(i);
    if (bytes >= kValueBytesMax || HasWriteLock(scope, wanted.key())) {
      result->add_locked(i);
      continue;
    }
    const auto stored = engine.Get(DataKey(scope.collection_id, wanted.key()));
    if (!stored.ok()) return stored.status();
    if (!stored->has_value()) continue;
    bytes += (*stored)->size();
    RowView row;
    if (absl::Status status = DecodeRow(**stored, &row); !status.ok()) return status;
    // A row that has expired only by this leader's clock could come back under another [T-24].
    if (row.lease_id == wanted.lease_id() && !row.ExpiredAt(scope.floor)) result->add_matched(i);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
