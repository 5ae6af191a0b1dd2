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

KeyspaceWriter::KeyspaceWriter(const RangeScope& scope, uint64_t version, bool unlimited,
                               IndexedBatch* batch)
    : scope_(scope),
      version_(version),
      unlimited_(unlimited),
      batch_(batch),
      rows_(scope, *batch),
      state_(rows_.State()),
      state_before_(state_.Encode()) {}

KeyspaceWriter::KeyspaceWriter(const RangeScope& scope, uint64_t version, const IndexedBatch& rows,
                               const std::optional<Suspended>& from, EngineBatch* edits)
    : scope_(scope),
      version_(version),
      unlimited_(true),
      edits_(edits),
      rows_(scope, rows),
      state_(rows_.State()),
      state_before_(state_.Encode()) {
  state_.unfinished = 0;
  if (!from.has_value()) return;
  state_ = from->state;
  open_ = from->open;
}

void KeyspaceWriter::Erase(std::string engine_key) {
  if (batch_ != nullptr) return batch_->Delete(std::move(engine_key));
  edits_->Delete(std::move(engine_key));
}

void KeyspaceWriter::EraseAll(KeySpan span) {
  if (batch_ != nullptr) return batch_->DeleteRange(std::move(span.begin), std::move(span.end));
  edits_->DeleteRange(std::move(span.begin), std::move(span.end));
}

void KeyspaceWriter::PutRow(std::string engine_key, absl::string_view head,
                            absl::string_view rest) {
  std::string row = EncodeRowHeader({version_}, head.size() + rest.size());
  row.append(head.data(), head.size()).append(rest.data(), rest.size());
  if (batch_ != nullptr) return batch_->Put(std::move(engine_key), std::move(row));
  edits_->Put(std::move(engine_key), std::move(row));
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
  if (open_.part_changes == 0) open_ = {{}, 0, 0, state_.keys, state_.bytes, state_.live_bytes};
  row.mod = state_.revision + 1;
  row.value_bytes = value.size();
  row.before = old.mod;
  PutKey(key, row, value);
  Account(key, old, row);
  if (open_.part.size() >= kPartBytes || open_.part_changes >= kPartChanges)
    EndPart(/*goes_on=*/true);
  KeyspaceChange{key, row.count, old.lives() ? old.mod : 0, old.value_bytes}.AppendTo(&open_.part);
  ++open_.part_changes;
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
  const std::string flag(1, KeyspacePart::EncodeFlag(goes_on, unlimited_));
  std::string key = rows_.ChangesKey(state_.revision + 1, open_.part_number);
  if (scope_.changes != nullptr) unreported_.emplace_back(key, flag + open_.part);
  PutRow(std::move(key), flag, open_.part);
  open_.part.clear();
  open_.part_changes = 0;
  open_.part_number = goes_on ? open_.part_number + 1 : 0;
}

bool KeyspaceWriter::EndRevision() {
  if (open_.part_changes == 0) return false;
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

void KeyspaceWriter::EraseLease(uint64_t id) {
  Erase(rows_.LeaseKey(id));
  --state_.leases;
}

// The changes rows may lack some of the changed keys, so this passes all key rows.
void KeyspaceWriter::TakeBackUnfinished() {
  const uint64_t revision = state_.revision;
  std::vector<std::pair<std::string, KeyspaceKeyRow>> changed;
  rows_.ForEachWhile(rows_.KeyRowSpan("", ""), [&](absl::string_view key, absl::string_view bytes) {
    const KeyspaceKeyRow row = rows_.DecodeKeyRow(bytes);
    if (row.mod > revision) changed.emplace_back(rows_.KeyOfKeyRow(key), row);
    return true;
  });
  for (const auto& [key, newest] : changed) {
    KeyspaceKeyRow old = rows_.At(key, newest, revision);
    Erase(rows_.ValueKey(key, newest.mod));
    if (newest.lease != 0) Erase(rows_.AttachedKey(newest.lease, key));
    if (old.lease != 0) PutRow(rows_.AttachedKey(old.lease, key), "");
    if (old.mod == 0) {
      Erase(rows_.KeyRowKey(key));
    } else {
      old.before = rows_.At(key, newest, old.mod - 1).mod;
      PutRow(rows_.KeyRowKey(key), old.Encode());
    }
  }
  EraseAll({rows_.ChangesKey(revision + 1, 0), rows_.ChangesKey(revision + 2, 0)});
  state_.unfinished = 0;
}

// A command that changes nothing must leave the version of the state row as it is, sliced or not.
KeyspaceWriter::Suspended KeyspaceWriter::Suspend() {
  KeyspaceStateRow shown = state_;
  shown.unfinished = version_;
  if (open_.part_changes != 0) {
    shown.keys = open_.keys;
    shown.bytes = open_.bytes;
    shown.live_bytes = open_.live_bytes;
  }
  const std::string state = shown.Encode();
  if (!edits_->Empty() && state != state_before_) PutRow(rows_.StateKey(), state);
  return {state_, std::move(open_)};
}

absl::Status KeyspaceWriter::Finish() {
  if (!rows_.ok()) return rows_.status();
  CHECK(open_.part_changes == 0 && state_.swept <= state_.compacted &&
        state_.compacted <= state_.revision);
  const std::string state = state_.Encode();
  if (state != state_before_) PutRow(rows_.StateKey(), state);
  for (const auto& [key, payload] : unreported_) {
    scope_.changes->OnChange(UserKeyOf(key), {{version_}, payload}, /*deleted=*/false, "");
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
