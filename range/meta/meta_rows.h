// How the meta range's rows are named and read: range/README.md "Meta range" has the table.
//
// Only the state machine in this folder uses these pure functions. It gives the rows their meaning.

#ifndef RASPUTIN_RANGE_META_META_ROWS_H_
#define RASPUTIN_RANGE_META_META_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/format/outcome.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {

inline absl::string_view View(const std::string& s) {
  return absl::string_view(s.data(), s.size());
}

inline std::string Row(absl::string_view user_key) {
  return kv::DataKey(kMetaCollectionId, user_key);
}
inline std::string IdRow(char kind, uint64_t id) {
  return Row(absl::StrCat(absl::string_view(&kind, 1), CollectionPrefix(id)));
}
// Returns the first key after all rows of a kind.
inline std::string EndOfKind(char kind) {
  const char next = static_cast<char>(kind + 1);
  return Row(absl::string_view(&next, 1));
}
// Decodes 8 big-endian bytes. Returns 0 for any other length.
inline uint64_t DecodeNumber(absl::string_view bytes) {
  return bytes.size() == 8 ? kv::ReadFixed64(bytes) : 0;
}

// Serializes maps in a fixed order, so that every replica writes the same bytes.
std::string Serialize(const google::protobuf::Message& message);

template <typename Proto>
absl::Status Parse(absl::string_view value, Proto* out) {
  if (!out->ParseFromArray(value.data(), static_cast<int>(value.size())))
    return absl::DataLossError("meta range: a row does not parse");
  return absl::OkStatus();
}

template <typename Proto>
absl::StatusOr<std::optional<Proto>> Load(const std::string& row, const kv::IndexedBatch& batch) {
  absl::StatusOr<std::optional<std::string>> value = batch.Get(row);
  if (!value.ok()) return value.status();
  if (!value->has_value()) return std::optional<Proto>();
  Proto proto;
  if (absl::Status status = Parse(View(**value), &proto); !status.ok()) return status;
  return std::optional<Proto>(std::move(proto));
}

inline kv::Outcome Refusal(kv::OutcomeCode code, std::string message) {
  kv::Outcome outcome;
  outcome.code = code;
  outcome.message = std::move(message);
  return outcome;
}

inline kv::Outcome Done(const storage::v1::MetaResult& result) {
  kv::Outcome outcome;
  outcome.response = absl::Cord(result.SerializeAsString());
  return outcome;
}

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_ROWS_H_
