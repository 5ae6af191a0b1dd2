// Checks the records of logs that clients send.
//
// Readers get the bytes as they are, so a malformed record would stop them all. The function is
// pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RECORD_CHECK_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RECORD_CHECK_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::server {

// log.proto states these limits to users.
inline constexpr uint64_t kBatchRecordsMax = 1024;
inline constexpr uint64_t kBatchContentBytesMax = 1 << 20;

// Checks a log.v1.Record, and adds the size that counts for the limit to `content_bytes`.
bool IsWellFormedRecord(absl::string_view record, uint64_t* content_bytes);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_RECORD_CHECK_H_
