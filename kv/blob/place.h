// Encodes places, the rows of the ledger, and the headers in blob files.
//
// "Formats" in kv/blob/README.md gives the bytes. All functions are pure.

#ifndef RASPUTIN_KV_BLOB_PLACE_H_
#define RASPUTIN_KV_BLOB_PLACE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/blob/blob_files.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"

namespace rasputin::kv {

// The ledger's rows lie in this key space, which follows all others.
inline constexpr char kLedgerBegin[] = "v";
inline constexpr char kLedgerEnd[] = "w";

// Says where the value of a key lies.
struct Location {
  uint64_t file = 0;    // It is 0 for a lost value, of which only the name is known.
  uint32_t offset = 0;  // The value's header begins here.
  uint32_t size = 0;    // The size of the value alone.

  friend bool operator==(const Location& a, const Location& b) {
    return a.file == b.file && a.offset == b.offset && a.size == b.size;
  }
};

// The row that stands for a separated value.
struct Place {
  Location location;
  ValueHead name;
};

// Returns the collection of a key whose value may be separated, and otherwise 0. Locks, sessions
// and the meta collection never are, because a store must read them before it can ask for repairs.
inline uint64_t BlobCollectionOf(absl::string_view key) {
  constexpr uint64_t kMetaCollectionId = 1;
  if (key.size() < 9 || (key[0] != kDataSpace && key[0] != kHistorySpace)) return 0;
  const uint64_t id = ReadFixed64(key.substr(1));
  return id == kMetaCollectionId ? 0 : id;
}

// All other rows under such keys begin with their format, so none is taken for a place.
inline constexpr char kPlaceMark = '\xfe';
inline bool IsPlace(absl::string_view key, absl::string_view row) {
  return !row.empty() && row[0] == kPlaceMark && BlobCollectionOf(key) != 0;
}
std::string EncodePlace(const Place& place);
// Returns DATA_LOSS if the row is malformed or has a newer format.
absl::Status DecodePlace(absl::string_view row, Place* place);
// Returns nullopt if the key is missing or its value is not separated.
absl::StatusOr<std::optional<Place>> ReadPlace(const Engine& rows, absl::string_view key);

// Returns the bytes of the value alone.
Extent PayloadOf(absl::string_view key, const Location& location);
// Returns the whole blocks that the value and its header take.
Extent BlocksOf(absl::string_view key, const Location& location, uint64_t block_bytes);

std::string EncodeFileHeader(uint64_t store_id, BlobFileId file);
std::string EncodeValueHeader(absl::string_view key, const Place& place);

struct LedgerRow {
  std::string key;  // The value was written for this key.
  Location location;
};

// The ledger's rows for lower keys lie before the result, and all others from it on.
std::string LedgerBound(absl::string_view key);
std::string LedgerKey(const LedgerRow& row);
std::string LedgerValue(const LedgerRow& row);
// Decodes the row on which the iterator stands. Errors are those of DecodePlace.
absl::StatusOr<LedgerRow> DecodeLedgerRow(const EngineIterator& at);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_PLACE_H_
