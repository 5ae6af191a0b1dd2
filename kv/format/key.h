// Encodes the keys of the engine and the rows that hold users' data.
//
// "Formats" in kv/README.md gives the bytes with examples. All functions are pure. The values of
// range-local rows are encoded in kv/range_state.

#ifndef RASPUTIN_KV_FORMAT_KEY_H_
#define RASPUTIN_KV_FORMAT_KEY_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/format/wire.h"

namespace rasputin::kv {

// The first byte of an engine key names its key space.
inline constexpr char kDataSpace = 'd';
inline constexpr char kLockSpace = 'l';
inline constexpr char kHistorySpace = 'h';
inline constexpr char kRangeSpace = 'r';

// Numbers are big-endian, so that their bytes sort in numeric order.
void AppendFixed64(uint64_t value, std::string* out);
uint64_t ReadFixed64(absl::string_view bytes);  // Reads the first 8 bytes, which must exist.

// Returns {'d', collection id, user key}. An empty user key gives the start of the collection.
std::string DataKey(uint64_t collection_id, absl::string_view user_key);
// Returns the exclusive end of the collection's data keys.
std::string DataEnd(uint64_t collection_id);
// Returns the user key within a key made by DataKey.
absl::string_view UserKeyOf(absl::string_view data_key);

// Returns {collection id, user key}. Range descriptors and the directory use this form.
std::string FullKey(uint64_t collection_id, absl::string_view user_key);
// Returns {'d', full key}, which is the same key that DataKey makes.
std::string DataKeyOfFull(absl::string_view full_key);

// Appends a user key for the spaces `l` and `h`. Each 00 becomes 00 FF, and 00 01 ends the key.
// Escaped keys keep their order, and none is a prefix of another.
void AppendEscaped(absl::string_view user_key, std::string* out);
// Removes an escaped key from the front of `*in`. Returns false if there is no valid one.
bool ConsumeEscaped(absl::string_view* in, std::string* user_key);

// Returns {'r', range id, kind of row}. Some kinds append further bytes.
std::string RangeRowKey(uint64_t range_id, uint8_t kind);
// Returns the exclusive end of the range's range-local keys.
std::string RangeRowsEnd(uint64_t range_id);

// Returns {'h', collection id, escaped user key, until}. The row there holds the value that was
// replaced or deleted at the version `until`, so the rows of a key go from old to new [T-5].
std::string HistoryKey(uint64_t collection_id, absl::string_view user_key, uint64_t until);
// Returns the exclusive end of the history of all user keys below `end`. An empty `end` is the end
// of the collection.
std::string HistoryEnd(uint64_t collection_id, absl::string_view end);
// Returns DATA_LOSS if HistoryKey did not make the key.
absl::Status DecodeHistoryKey(absl::string_view key, std::string* user_key, uint64_t* until);

// Returns the version that lies `ms` milliseconds after `version`, or else the highest one.
constexpr uint64_t VersionAfter(uint64_t version, uint64_t ms) {
  return ms > (~version >> 16) ? ~uint64_t{0} : version + (ms << 16);
}
// Returns RowHeader::expires for a request's `expires_after_ms`.
constexpr uint64_t ExpiresAt(uint64_t version, uint64_t expires_after_ms) {
  return expires_after_ms == 0 ? 0 : VersionAfter(version, expires_after_ms);
}

struct RowHeader {
  uint64_t version = 0;
  uint64_t expires = 0;   // The row is absent from this version on [T-24]. 0 means never.
  uint64_t lease_id = 0;  // The row ends with this client lease. 0 means that it has none.
  // [C-57] These are for cells.
  bool is_filled = false;    // A fill has written all its plain values.
  bool is_shared = false;    // It is filled, but a sender has given it points too.
  uint64_t transaction = 0;  // Names the transaction that wrote the row [T-122], or is 0.

  bool ExpiredAt(uint64_t at) const { return expires != 0 && expires <= at; }
};

// A data row is {format, flags, version, payload}. Flags announce `expires`, `lease_id` and
// `transaction`, which then follow the version. Without them, this many bytes precede the payload.
inline constexpr size_t kRowHeaderBytes = 10;
// Returns the start of a row, with the capacity for a payload of `payload_bytes`.
std::string EncodeRowHeader(const RowHeader& header, size_t payload_bytes);

struct RowView : RowHeader {
  absl::string_view payload;
  uint64_t deleted_by = 0;  // In a history row, this names the transaction that deleted it.
};
// Returns DATA_LOSS if the row is malformed or has a newer format.
absl::Status DecodeRow(absl::string_view row, RowView* view);

// A history row is the former data row. This flags it as deleted at `until`, not replaced.
void MarkDeleted(std::string* row, uint64_t transaction = 0);
// Works like DecodeRow. `view->version` is the version that wrote the old value.
absl::Status DecodeHistoryRow(absl::string_view row, RowView* view, bool* deleted);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_KEY_H_
