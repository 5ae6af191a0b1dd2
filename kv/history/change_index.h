// Encodes the change index of a range, which lists its changed keys by version [T-121].
//
// A row's key is {'r', range id, kChangeIndexRow, version, first key}. Its value has the further
// keys that the command has changed at that version, each behind its length as a varint.

#ifndef RASPUTIN_KV_HISTORY_CHANGE_INDEX_H_
#define RASPUTIN_KV_HISTORY_CHANGE_INDEX_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"

namespace rasputin::kv {

class ChangeIndexRow {
 public:
  ChangeIndexRow(uint64_t range_id, uint64_t version) : range_id_(range_id), version_(version) {}

  void Add(absl::string_view user_key);
  bool empty() const { return key_.empty(); }
  // The row must not be empty, and is spent afterwards.
  void Write(IndexedBatch* batch);

 private:
  const uint64_t range_id_;
  const uint64_t version_;
  std::string key_;
  std::string value_;
};

// Returns the keys of the rows from the version `first` to just before `end`.
KeySpan ChangeIndexSpan(uint64_t range_id, uint64_t first, uint64_t end);
// Deletes the rows below the version `end`.
void TrimChangeIndex(uint64_t range_id, IndexedBatch* batch, uint64_t end = ~uint64_t{0});

// These take a row that lies in such a span. The second returns DATA_LOSS if it is malformed.
uint64_t VersionOfIndexRow(absl::string_view key);
absl::Status ForEachIndexedKey(absl::string_view key, absl::string_view value,
                               absl::FunctionRef<void(absl::string_view user_key)> visit);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_CHANGE_INDEX_H_
