// See keyspace_writer.h.

#include "kv/etcd/keyspace_writer.h"

#include <glog/logging.h>

#include <optional>

#include "kv/format/key.h"
#include "kv/history/change_sink.h"

namespace rasputin::kv {
namespace {

// A part ends when it has reached one of these. A sweep removes whole parts.
constexpr size_t kPartBytes = 16 << 10;
constexpr uint32_t kPartChanges = 500;

}  // namespace

KeyspaceWriter::KeyspaceWriter(const RangeScope& scope, uint64_t version, IndexedBatch* batch)
    : scope_(scope),
      version_(version),
      batch_(batch),
      rows_(scope, *batch),
      state_(rows_.State()),
      state_before_(state_.Encode()) {}

void KeyspaceWriter::PutRow(std::string engine_key, absl::string_view head,
                            absl::string_view rest) {
  std::string row = EncodeRowHeader({version_}, head.size() + rest.size());
  row.append(head.data(), head.size()).append(rest.data(), rest.size());
  batch_->Put(std::move(engine_key), std::move(row));
}

void KeyspaceWriter::PutKey(absl::string_view key, const KeyspaceKeyRow& row,
                            absl::string_view value) {
  PutRow(rows_.KeyRowKey(key), row.Encode());
  PutRow(rows_.ValueKey(key, row.mod), row.EncodeValueHead(), value);
  state_.bytes += key.size() + value.size();
}

void KeyspaceWriter::Account(absl::string_view key, const KeyspaceKeyRow& old,
                             const KeyspaceKeyRow& row) {
  if (old.lives()) {
    --state_.keys;
    state_.live_bytes -= key.size() + old.value_bytes;
  }
  if (row.lives()) {
    ++state_.keys;
    state_.live_bytes += key.size() + row.value_bytes;
  }
  if (old.lease == row.lease) return;
  if (old.lease != 0) Erase(rows_.AttachedKey(old.lease, key));
  if (row.lease != 0) PutRow(rows_.AttachedKey(row.lease, key), "");
}

void KeyspaceWriter::Change(absl::string_view key, const KeyspaceKeyRow& old, KeyspaceKeyRow row,
                            absl::string_view value) {
  if (!rows_.ok()) return;
  CHECK_LE(old.mod, state_.revision) << "[E-3]";
  row.mod = state_.revision + 1;
  row.value_bytes = value.size();
  row.before = old.mod;
  PutKey(key, row, value);
  Account(key, old, row);
  if (part_.size() >= kPartBytes || part_changes_ >= kPartChanges) EndPart(/*goes_on=*/true);
  KeyspaceChange{key, row.count, old.lives() ? old.mod : 0, old.value_bytes}.AppendTo(&part_);
  ++part_changes_;
}

void KeyspaceWriter::Put(absl::string_view key, const KeyspaceKeyRow& old, absl::string_view value,
                         uint64_t lease) {
  Change(key, old, {old.count + 1, old.lives() ? old.create : state_.revision + 1, lease}, value);
}

void KeyspaceWriter::Delete(absl::string_view key, const KeyspaceKeyRow& old) {
  if (!old.lives()) rows_.Fail(DamagedKeyspaceRow());
  Change(key, old, {}, "");
}

void KeyspaceWriter::EndPart(bool goes_on) {
  const std::string flag(1, static_cast<char>(goes_on));
  std::string key = rows_.ChangesKey(state_.revision + 1, part_number_);
  if (scope_.changes != nullptr) unreported_.emplace_back(key, flag + part_);
  PutRow(std::move(key), flag, part_);
  part_.clear();
  part_changes_ = 0;
  part_number_ = goes_on ? part_number_ + 1 : 0;
}

bool KeyspaceWriter::EndRevision() {
  if (part_changes_ == 0) return false;
  EndPart(/*goes_on=*/false);
  ++state_.revision;
  return true;
}

void KeyspaceWriter::Load(absl::string_view key, const KeyspaceKeyRow& row,
                          absl::string_view value) {
  CHECK_NE(state_.loading, 0u);
  const KeyspaceKeyRow old = rows_.Newest(key);
  if (old.lives()) {
    Erase(rows_.ValueKey(key, old.mod));
    state_.bytes -= key.size() + old.value_bytes;
    if (!row.lives()) Erase(rows_.KeyRowKey(key));
  }
  if (row.lives()) PutKey(key, row, value);
  Account(key, old, row);
}

void KeyspaceWriter::PutLease(storage::v1::KeyspaceLease lease) {
  lease.set_version(version_);
  PutRow(rows_.LeaseKey(static_cast<uint64_t>(lease.id())), lease.SerializeAsString());
}

void KeyspaceWriter::MarkAsEnding(uint64_t id) {
  std::optional<storage::v1::KeyspaceLease> lease = rows_.Lease(id);
  if (!lease.has_value() || lease->ending()) return;
  lease->set_ending(true);
  PutRow(rows_.LeaseKey(id), lease->SerializeAsString());
}

absl::Status KeyspaceWriter::Finish() {
  if (!rows_.ok()) return rows_.status();
  CHECK(part_changes_ == 0 && state_.swept <= state_.compacted &&
        state_.compacted <= state_.revision);
  const std::string state = state_.Encode();
  if (state != state_before_) PutRow(rows_.StateKey(), state);
  for (const auto& [key, payload] : unreported_) {
    scope_.changes->OnChange(UserKeyOf(key), {{version_}, payload}, /*deleted=*/false);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
