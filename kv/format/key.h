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

// The first byte of an engine key names its key space. `l` and `h` are reserved for transactions
// and retained history.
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

// A data row is {format, flags, version, payload}. No flags are defined yet.
inline constexpr size_t kRowHeaderBytes = 10;
std::string EncodeRow(uint64_t version, const CordBytes& bytes, ByteSpan payload);

struct RowView {
  uint64_t version = 0;
  absl::string_view payload;
};
// Returns DATA_LOSS if the row is malformed or has a newer format.
absl::Status DecodeRow(absl::string_view row, RowView* view);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_KEY_H_
