// See change_index.h.

#include "kv/history/change_index.h"

#include <glog/logging.h>

#include <utility>

#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr size_t kIndexVersionAt = 10;

std::string ChangeIndexKey(uint64_t range_id, uint64_t version) {
  std::string key = RangeRowKey(range_id, kChangeIndexRow);
  AppendFixed64(version, &key);
  return key;
}

}  // namespace

void ChangeIndexRow::Add(absl::string_view user_key) {
  if (empty()) {
    key_ = ChangeIndexKey(range_id_, version_);
    key_.append(user_key.data(), user_key.size());
  } else {
    AppendVarint(user_key.size(), &value_);
    value_.append(user_key.data(), user_key.size());
  }
}

void ChangeIndexRow::Write(IndexedBatch* batch) {
  CHECK(!empty());
  batch->Put(std::move(key_), std::move(value_));
}

KeySpan ChangeIndexSpan(uint64_t range_id, uint64_t first, uint64_t end) {
  return {ChangeIndexKey(range_id, first), ChangeIndexKey(range_id, end)};
}

void TrimChangeIndex(uint64_t range_id, IndexedBatch* batch, uint64_t end) {
  batch->DeleteRange(ChangeIndexKey(range_id, 0), ChangeIndexKey(range_id, end));
}

uint64_t VersionOfIndexRow(absl::string_view key) {
  return ReadFixed64(key.substr(kIndexVersionAt));
}

absl::Status ForEachIndexedKey(absl::string_view key, absl::string_view value,
                               absl::FunctionRef<void(absl::string_view user_key)> visit) {
  visit(key.substr(kIndexVersionAt + sizeof(uint64_t)));
  for (uint64_t size = 0; !value.empty(); value.remove_prefix(size)) {
    if (!TakeVarint(&value, &size) || size > value.size())
      return absl::DataLossError("a row of the change index is malformed: the data is damaged");
    visit(value.substr(0, size));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
