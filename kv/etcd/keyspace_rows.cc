// See keyspace_rows.h.

#include "kv/etcd/keyspace_rows.h"

#include <google/protobuf/io/coded_stream.h>

#include <array>
#include <initializer_list>
#include <utility>

#include "absl/status/statusor.h"
#include "api/wire/big_endian.h"
#include "etcd/mvcc.pb.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr size_t kPartNumberBytes = 4;
// These follow the numbers that every state row has.
constexpr std::array kLaterStateNumbers = {
    &KeyspaceStateRow::term_base,     &KeyspaceStateRow::unfinished,
    &KeyspaceStateRow::unswept_part,  &KeyspaceStateRow::users_revision,
    &KeyspaceStateRow::authenticates, &KeyspaceStateRow::loader,
    &KeyspaceStateRow::load_sequence};

std::string JoinNumbers(std::initializer_list<uint64_t> numbers) {
  std::string bytes;
  for (const uint64_t number : numbers) AppendVarint(number, &bytes);
  return bytes;
}

bool ConsumeNumbers(absl::string_view* bytes, std::initializer_list<uint64_t*> numbers) {
  google::protobuf::io::CodedInputStream stream(reinterpret_cast<const uint8_t*>(bytes->data()),
                                                static_cast<int>(bytes->size()));
  for (uint64_t* number : numbers) {
    if (!stream.ReadVarint64(number)) return false;
  }
  bytes->remove_prefix(static_cast<size_t>(stream.CurrentPosition()));
  return true;
}

std::string LeaseName(uint64_t id) {
  std::string name;
  AppendFixed64(id, &name);
  return name;
}

// Turns the beginning of an item into its exclusive end.
std::string EndOfItem(std::string start) {
  ++start.back();
  return start;
}

}  // namespace

storage::v1::KeyspaceState KeyspaceStateRow::Describe(uint64_t term) const {
  storage::v1::KeyspaceState state;
  state.set_revision(revision);
  state.set_compacted(compacted);
  state.set_swept(swept);
  state.set_keys(keys);
  state.set_bytes(bytes);
  state.set_live_bytes(live_bytes);
  state.set_leases(leases);
  state.set_loading(loading != 0);
  state.set_users_revision(users_revision);
  state.set_authenticates(authenticates != 0);
  state.set_term(term_base + term);
  state.set_sweep_from(sweep_from - (unswept_part == 0 ? 0 : 1));
  return state;
}

std::string KeyspaceStateRow::Encode() const {
  std::string payload = JoinNumbers({revision, compacted, swept, keys, bytes, live_bytes, leases,
                                     loading, has_compacted, sweep_from});
  size_t end = payload.size();
  for (const auto number : kLaterStateNumbers) {
    AppendVarint(this->*number, &payload);
    if (this->*number != 0) end = payload.size();
  }
  payload.resize(end);
  return payload;
}

std::string KeyspaceKeyRow::Encode() const {
  return JoinNumbers({count, create, lease, mod, value_bytes, before});
}

std::string KeyspaceKeyRow::EncodeValueHead() const { return JoinNumbers({count, create, lease}); }

void KeyspaceChange::AppendTo(std::string* entries) const {
  for (const uint64_t number : {count, replaced, replaced_bytes, uint64_t{key.size()}}) {
    AppendVarint(number, entries);
  }
  entries->append(key.data(), key.size());
}

std::optional<KeyspacePart> KeyspacePart::Decode(absl::string_view payload) {
  if (payload.empty()) return std::nullopt;
  KeyspacePart part;
  part.goes_on = payload[0] != 0;
  part.is_unlimited = payload[0] == EncodeFlag(/*goes_on=*/true, /*is_unlimited=*/true);
  for (payload.remove_prefix(1); !payload.empty();) {
    KeyspaceChange& change = part.changes.emplace_back();
    uint64_t size = 0;
    if (!ConsumeNumbers(&payload,
                        {&change.count, &change.replaced, &change.replaced_bytes, &size}) ||
        size > payload.size()) {
      return std::nullopt;
    }
    change.key = payload.substr(0, size);
    payload.remove_prefix(size);
  }
  return part;
}

std::string KeyspaceStateKey() { return ItemKey("s") + '\0'; }

uint64_t RevisionOfChangesKey(absl::string_view key) {
  return ReadFixed64(key.substr(key.size() - sizeof(uint64_t) - kPartNumberBytes));
}

std::string EncodeKeyValue(absl::string_view key, const KeyspaceKeyRow& row,
                           absl::string_view value) {
  using mvccpb::KeyValue;
  std::string bytes;
  bytes.reserve(key.size() + value.size() + 56);
  AppendBytesField(KeyValue::kKeyFieldNumber, key, &bytes);
  AppendNumberField(KeyValue::kCreateRevisionFieldNumber, row.create, &bytes);
  AppendNumberField(KeyValue::kModRevisionFieldNumber, row.mod, &bytes);
  AppendNumberField(KeyValue::kVersionFieldNumber, row.count, &bytes);
  AppendBytesField(KeyValue::kValueFieldNumber, value, &bytes);
  AppendNumberField(KeyValue::kLeaseFieldNumber, row.lease, &bytes);
  return bytes;
}

absl::Status DamagedKeyspaceRow() {
  return absl::DataLossError("a row of a keyspace is missing or does not parse");
}

std::string KeyspaceRows::ItemStart(char kind, absl::string_view name) const {
  std::string key;
  key.reserve(name.size() + 32);
  key.push_back(kDataSpace);
  AppendFixed64(collection_id_, &key);
  key.push_back(kind);
  AppendEscaped(name, &key);
  return key;
}

std::string KeyspaceRows::StateKey() const { return DataKey(collection_id_, KeyspaceStateKey()); }

std::string KeyspaceRows::KeyRowKey(absl::string_view key) const {
  return ItemStart('k', key) + '\0';
}

std::string KeyspaceRows::ValueKey(absl::string_view key, uint64_t revision) const {
  std::string row_key = ItemStart('v', key) + '\0';
  AppendFixed64(~revision, &row_key);
  return row_key;
}

std::string KeyspaceRows::ChangesKey(uint64_t revision, uint32_t part) const {
  std::string key = ItemStart('c', "") + kChangesPosition;
  AppendFixed64(revision, &key);
  api::AppendBigEndian(part, sizeof(part), &key);
  return key;
}

std::string KeyspaceRows::LeaseKey(uint64_t id) const {
  return ItemStart('l', LeaseName(id)) + '\0';
}

std::string KeyspaceRows::AttachedKey(uint64_t id, absl::string_view key) const {
  std::string row_key = ItemStart('a', LeaseName(id)) + '\0';
  row_key.append(key.data(), key.size());
  return row_key;
}

KeySpan KeyspaceRows::KeyRowSpan(absl::string_view start, absl::string_view end) const {
  return {KeyRowKey(start), end.empty() ? DataKey(collection_id_, "l") : KeyRowKey(end)};
}

KeySpan KeyspaceRows::LeaseSpan(uint64_t from) const {
  return {LeaseKey(from), DataKey(collection_id_, "m")};
}

KeySpan KeyspaceRows::AttachedSpan(uint64_t id, absl::string_view start) const {
  return {AttachedKey(id, start), EndOfItem(ItemStart('a', LeaseName(id)))};
}

std::string KeyspaceRows::KeyOfKeyRow(absl::string_view engine_key) {
  absl::string_view escaped = UserKeyOf(engine_key).substr(1);
  std::string key;
  key.reserve(escaped.size());
  if (!ConsumeEscaped(&escaped, &key)) Fail(DamagedKeyspaceRow());
  return key;
}

absl::string_view KeyspaceRows::PayloadOf(absl::string_view row) {
  RowView view;
  Fail(DecodeRow(row, &view));
  return view.payload;
}

KeyspaceKeyRow KeyspaceRows::DecodeKeyRow(absl::string_view row) {
  absl::string_view payload = PayloadOf(row);
  KeyspaceKeyRow key;
  if (ConsumeNumbers(&payload, {&key.count, &key.create, &key.lease, &key.mod, &key.value_bytes,
                                &key.before})) {
    return key;
  }
  Fail(DamagedKeyspaceRow());
  return {};
}

KeyspaceKeyRow KeyspaceRows::DecodeKeyRowAt(absl::string_view engine_key, absl::string_view row,
                                            uint64_t revision) {
  const KeyspaceKeyRow newest = DecodeKeyRow(row);
  return newest.mod <= revision ? newest : At(KeyOfKeyRow(engine_key), newest, revision);
}

bool KeyspaceRows::KeyRowLives(absl::string_view row) {
  const absl::string_view payload = PayloadOf(row);
  if (payload.empty()) Fail(DamagedKeyspaceRow());
  return !payload.empty() && payload.front() != 0;  // The count comes first.
}

KeyspaceKeyRow KeyspaceRows::DecodeValueHead(uint64_t revision, absl::string_view head,
                                             uint64_t size) {
  absl::string_view payload = PayloadOf(head);
  KeyspaceKeyRow key;
  if (!ConsumeNumbers(&payload, {&key.count, &key.create, &key.lease})) {
    Fail(DamagedKeyspaceRow());
    return {};
  }
  key.mod = revision;
  key.value_bytes = size - (head.size() - payload.size());
  return key;
}

storage::v1::KeyspaceLease KeyspaceRows::DecodeLease(absl::string_view row) {
  const absl::string_view payload = PayloadOf(row);
  storage::v1::KeyspaceLease lease;
  if (!lease.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    Fail(DamagedKeyspaceRow());
  }
  return lease;
}

std::optional<std::string> KeyspaceRows::Get(absl::string_view engine_key) {
  if (!ok()) return std::nullopt;
  absl::StatusOr<std::optional<std::string>> row = batch_.Get(engine_key);
  Fail(row.status());
  return row.ok() ? *std::move(row) : std::nullopt;
}

std::optional<ValueHead> KeyspaceRows::GetHead(absl::string_view engine_key) {
  if (!ok()) return std::nullopt;
  absl::StatusOr<std::optional<ValueHead>> head = batch_.GetHead(engine_key);
  Fail(head.status());
  return head.ok() ? *std::move(head) : std::nullopt;
}

void KeyspaceRows::ForEachWhile(const KeySpan& span, Visitor visit) {
  if (!ok() || span.begin >= span.end) return;
  Fail(batch_.ForEachWhile(span.begin, span.end, [&](absl::string_view key, absl::string_view row) {
    return visit(key, row) && ok();
  }));
}

KeyspaceStateRow KeyspaceRows::State() {
  KeyspaceStateRow state;
  const std::optional<std::string> row = Get(StateKey());
  if (!row.has_value()) return state;
  absl::string_view payload = PayloadOf(*row);
  if (!ConsumeNumbers(&payload, {&state.revision, &state.compacted, &state.swept, &state.keys,
                                 &state.bytes, &state.live_bytes, &state.leases, &state.loading,
                                 &state.has_compacted, &state.sweep_from})) {
    Fail(DamagedKeyspaceRow());
  }
  for (const auto number : kLaterStateNumbers) {
    if (!payload.empty() && !ConsumeNumbers(&payload, {&(state.*number)}))
      Fail(DamagedKeyspaceRow());
  }
  return state;
}

KeyspaceKeyRow KeyspaceRows::Newest(absl::string_view key) {
  const std::optional<std::string> row = Get(KeyRowKey(key));
  return row.has_value() ? DecodeKeyRow(*row) : KeyspaceKeyRow();
}

KeyspaceKeyRow KeyspaceRows::At(absl::string_view key, const KeyspaceKeyRow& newest,
                                uint64_t revision) {
  if (newest.mod <= revision) return newest;
  KeyspaceKeyRow then;
  if (newest.before == 0 || !ok()) return then;
  if (newest.before <= revision) {
    // The row is only missing if it was the marker of a deletion, and has been swept.
    const std::optional<ValueHead> head = GetHead(ValueKey(key, newest.before));
    return head.has_value() ? DecodeValueHead(newest.before, head->bytes, head->size) : then;
  }
  const auto take = [&](absl::string_view row_key, absl::string_view head, uint64_t size) {
    const uint64_t mod = ~ReadFixed64(row_key.substr(row_key.size() - sizeof(uint64_t)));
    then = DecodeValueHead(mod, head, size);
    return false;
  };
  Fail(batch_.ForEachHeadWhile(ValueKey(key, revision), EndOfItem(ItemStart('v', key)), take));
  return then;
}

std::string KeyspaceRows::Value(absl::string_view key, uint64_t revision, KeyspaceKeyRow* row) {
  std::optional<std::string> bytes = Get(ValueKey(key, revision));
  if (!bytes.has_value()) {
    Fail(DamagedKeyspaceRow());
    return "";
  }
  const KeyspaceKeyRow decoded = DecodeValueHead(revision, *bytes, bytes->size());
  if (row != nullptr) *row = decoded;
  bytes->erase(0, bytes->size() - decoded.value_bytes);
  return *std::move(bytes);
}

std::optional<storage::v1::KeyspaceLease> KeyspaceRows::Lease(uint64_t id) {
  const std::optional<std::string> row = Get(LeaseKey(id));
  if (!row.has_value()) return std::nullopt;
  return DecodeLease(*row);
}

std::optional<uint64_t> KeyspaceRows::VersionOf(uint64_t revision) {
  const std::optional<ValueHead> head = GetHead(ChangesKey(revision, 0));
  if (!head.has_value()) return std::nullopt;
  RowView view;
  Fail(DecodeRow(head->bytes, &view));
  return view.version;
}

}  // namespace rasputin::kv
