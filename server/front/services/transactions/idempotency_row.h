// The row that stands for a commit with an idempotency key [T-97].
//
// Its key is the SHA-256 of the user's name and the idempotency key. Its value begins with one
// field of protobuf, number 1, in which the members below are the fields 1 to 8. The range puts the
// commit's answer behind that. Backups keep these bytes, so fields are only ever added. It is a
// plain value.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_ROW_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_ROW_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/restores/idempotency_name.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {

using api::kIdempotencyCollection;

struct IdempotencyRow {
  // The user's name is empty for an anonymous caller.
  static std::string KeyOf(absl::string_view user, absl::string_view idempotency_key);
  // Also gives the answer, with the names of its appends. Returns nullopt for other bytes.
  static std::optional<IdempotencyRow> Decode(absl::string_view value,
                                              txn::v1::CommitResponse* answer);
  // Returns the value without the answer.
  std::string Encode() const;

  std::string digest;  // See DigestOfOperations.
  std::string origin;  // It names the request that has written the row.
  // It names the cluster and the collections by their ids, which a restore changes.
  std::string setting;
  std::vector<std::string> collections;  // The commit has written to those with these names.
  std::vector<txn::v1::LogAppended> places;
  // The written keys, as full keys with a position in `collections` in place of the id.
  std::vector<std::string> keys{};
  // The same for the logs among `places`, without their records and heads. A reader that does not
  // know the next member finds no key of such a log, and so asks all of its ranges.
  std::vector<std::string> log_keys{};
  // The number of records at each of `places`. It is empty in older rows.
  std::vector<uint64_t> record_counts{};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_ROW_H_
