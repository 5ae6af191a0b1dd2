// Holds the rows of a range that expire first, in bounded memory [T-123].
//
// Writes and passes feed it. It may name rows that are gone, lives only in the leader's memory, and
// decides nothing that replicas must agree on. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_EXPIRY_QUEUE_H_
#define RASPUTIN_KV_HISTORY_EXPIRY_QUEUE_H_

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

class ExpiryQueue {
 public:
  struct Row {
    uint64_t expires = 0;
    std::string key;
    uint64_t bytes = 0;
  };

  void Add(uint64_t expires, absl::string_view key, uint64_t row_bytes) {
    if (expires >= limit_) return;
    if (rows_.try_emplace({expires, std::string(key)}, row_bytes).second) bytes_ += CostOf(key);
    Resize(bytes_max_);
  }
  void Remove(uint64_t expires, absl::string_view key) {
    if (expires != 0 && rows_.erase({expires, std::string(key)}) != 0) bytes_ -= CostOf(key);
  }
  // Forgets the latest rows until the others fit.
  void Resize(uint64_t bytes_max) {
    bytes_max_ = bytes_max;
    for (; bytes_ > bytes_max_; rows_.erase(std::prev(rows_.end()))) {
      limit_ = std::min(limit_, rows_.rbegin()->first.first);
      bytes_ -= CostOf(rows_.rbegin()->first.second);
    }
  }

  bool HasExpiredAt(uint64_t version) const {
    return !rows_.empty() && rows_.begin()->first.first <= version;
  }
  // Takes the first row, which must exist.
  Row Pop() {
    auto first = rows_.extract(rows_.begin());
    bytes_ -= CostOf(first.key().second);
    return {first.key().first, std::move(first.key().second), first.mapped()};
  }

  // A pass over all data rows begins and ends.
  void BeginFill() {
    limit_ = ~uint64_t{0};
    stage_ = Stage::kFilling;
  }
  void EndFill() {
    if (stage_ == Stage::kFilling) stage_ = Stage::kFilled;
  }
  // Rows that expire at this version or later are left out.
  uint64_t limit() const { return limit_; }
  // Returns whether it has had all rows that expire by this version.
  bool IsCompleteAt(uint64_t version) const { return stage_ == Stage::kFilled && version < limit_; }

 private:
  enum class Stage : uint8_t { kNew, kFilling, kFilled };

  static uint64_t CostOf(absl::string_view key) { return 88 + key.size(); }

  std::map<std::pair<uint64_t, std::string>, uint64_t> rows_;  // Has the sizes of the rows.
  uint64_t bytes_ = 0;
  uint64_t bytes_max_ = 0;
  uint64_t limit_ = 0;
  Stage stage_ = Stage::kNew;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_EXPIRY_QUEUE_H_
