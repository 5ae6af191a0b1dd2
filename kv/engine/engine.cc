// See engine.h.

#include "kv/engine/engine.h"

#include <glog/logging.h>

#include <utility>

#include "api/checksum/crc32c.h"

namespace rasputin::kv {

ValueHead HeadOf(absl::string_view value) {
  return {std::string(value.substr(0, kValueHeadBytes)), value.size(), std::nullopt};
}

ValueHead NameOf(absl::string_view value) {
  ValueHead name = HeadOf(value);
  name.checksum = api::Crc32c(value);
  return name;
}

std::vector<absl::StatusOr<std::optional<std::string>>> Engine::GetMany(
    absl::Span<const absl::string_view> keys) const {
  std::vector<absl::StatusOr<std::optional<std::string>>> rows;
  rows.reserve(keys.size());
  for (const absl::string_view key : keys) rows.push_back(Get(key));
  return rows;
}

absl::StatusOr<std::optional<ValueHead>> Engine::GetHead(absl::string_view key) const {
  const absl::StatusOr<std::optional<std::string>> value = Get(key);
  if (!value.ok()) return value.status();
  if (!value->has_value()) return std::optional<ValueHead>();
  return std::optional<ValueHead>(HeadOf(**value));
}

void EngineBatch::Put(std::string key, std::string value) {
  size_bytes_ += key.size() + value.size();
  edits_.push_back({Edit::Kind::kPut, std::move(key), std::move(value)});
}

void EngineBatch::Delete(std::string key) {
  size_bytes_ += key.size();
  edits_.push_back({Edit::Kind::kDelete, std::move(key), {}});
}

void EngineBatch::DeleteRange(std::string begin, std::string end) {
  size_bytes_ += begin.size() + end.size();
  edits_.push_back({Edit::Kind::kDeleteRange, std::move(begin), std::move(end)});
}

void EngineBatch::Clear() {
  edits_.clear();
  size_bytes_ = 0;
}

void EngineBatch::Truncate(size_t edits) {
  for (; edits_.size() > edits; edits_.pop_back()) {
    size_bytes_ -= edits_.back().key.size() + edits_.back().value.size();
  }
}

void CheckSpans(const std::vector<KeySpan>& spans) {
  CHECK(!spans.empty());
  for (size_t i = 0; i < spans.size(); ++i) {
    CHECK(spans[i].begin < spans[i].end) << "an empty span";
    CHECK(i == 0 || spans[i - 1].end <= spans[i].begin) << "spans do not ascend";
  }
}

}  // namespace rasputin::kv
