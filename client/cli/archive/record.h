// The records of a backup, and what all of its files have in common.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_RECORD_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_RECORD_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client::backup {

// A row is saved as the change that wrote it.
using Record = change::v1::Change;
// It may move from the record. Its first error ends the reading.
using TakeRecord = std::function<absl::Status(Record*)>;

// This record precedes all keys of a keyspace. Among changes, older backups mark the end of a
// load with it, of which they know only that it came before the record's version.
inline constexpr char kDumpPosition[] = "dump";
inline bool IsDump(const Record& record) {
  return record.key().empty() && record.position() == kDumpPosition;
}

// Appends to an encoded SubscribeResponse that has only `changes`.
void EncodeRecord(const Record& record, std::string* encoded);
// Passes the records of such a message up to the version `to`, and any later dump. `path` is for
// the error.
absl::Status DecodeRecords(absl::string_view encoded, uint64_t to, const std::string& path,
                           const TakeRecord& take);

// Returns DATA_LOSS. `fault` continues the sentence "the file ...".
absl::Status DamageError(const std::string& path, absl::string_view fault);
// Continues a CRC-32.
uint32_t Checksum(uint32_t before, absl::string_view bytes);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_RECORD_H_
