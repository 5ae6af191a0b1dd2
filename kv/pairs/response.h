// Encodes responses of rasputin.kv.v1 without copying large values.
//
// The functions are pure. Rows have the format of kv/format/key.h. state_machine.h decides which
// response a request gets.

#ifndef RASPUTIN_KV_PAIRS_RESPONSE_H_
#define RASPUTIN_KV_PAIRS_RESPONSE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/outcome.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"

namespace rasputin::kv {

// The value in a response, or the mark that it was left out.
struct ResponseValue {
  absl::Cord bytes;
  bool omitted = false;
};
// Returns the row's payload. A large payload is not copied, and an unread one is omitted.
ResponseValue ValueOf(OwnedRow row);

absl::Cord EncodeGetResponse(std::optional<OwnedRow> row, uint64_t read_version = 0);
std::string EncodeSetResponse(uint64_t version);
// `found` and `version` describe the key after the operation.
absl::Cord EncodeCasResponse(bool success, bool found, uint64_t version,
                             const ResponseValue& value);
// Adds `value` to the response of a successful compare-and-set that neither has nor omits one.
void CompleteCasResponse(absl::Cord value, absl::Cord* response);
// `version` is the version of the deletion itself.
absl::Cord EncodeDeleteResponse(uint64_t previous_version, const ResponseValue& previous,
                                uint64_t version);

// Encodes a BatchResult with the outcome's error, or with its response in the oneof field `field`
// (1 to 4).
absl::Cord EncodeBatchResult(uint32_t field, const Outcome& outcome);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_RESPONSE_H_
