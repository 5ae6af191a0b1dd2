// Keeps the fields of an ErrorDetail as payloads of an absl::Status.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_INTERNAL_ERROR_PAYLOADS_H_
#define RASPUTIN_CLIENT_INTERNAL_ERROR_PAYLOADS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace rasputin::client {

inline constexpr char kOldestVersionUrl[] = "rasputin.v1.ErrorDetail.oldest_version";
inline constexpr char kOldestOffsetUrl[] = "rasputin.v1.ErrorDetail.oldest_offset";
inline constexpr char kEndOffsetUrl[] = "rasputin.v1.ErrorDetail.end_offset";
// A status prints its payloads, so the ConflictKey is in base64, which keeps it out of plain sight.
inline constexpr char kConflictUrl[] = "rasputin.v1.ErrorDetail.conflict";

inline void SetNumberPayload(const char* url, uint64_t number, absl::Status* status) {
  if (number != 0) status->SetPayload(url, absl::Cord(absl::StrCat(number)));
}

// Returns 0 if there is none.
inline uint64_t NumberPayload(const char* url, const absl::Status& status) {
  const auto payload = status.GetPayload(url);
  uint64_t number = 0;
  return payload.has_value() && absl::SimpleAtoi(std::string(*payload), &number) ? number : 0;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ERROR_PAYLOADS_H_
