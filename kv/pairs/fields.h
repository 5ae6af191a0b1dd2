// Reads the fields that routing needs from an encoded request, without copying its values.
//
// The functions are pure and accept any bytes. Anything but a valid request of rasputin.kv.v1 gives
// INVALID_ARGUMENT, with a message for the user that contains no keys or values. They check neither
// the name of the collection nor the bounds of ranges.

#ifndef RASPUTIN_KV_PAIRS_FIELDS_H_
#define RASPUTIN_KV_PAIRS_FIELDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "kv/pairs/limits.h"
#include "kv/pairs/request_parser.h"

namespace rasputin::kv {

struct RequestFields {
  std::string collection;  // The name as the client gave it. Empty means `default`.
  std::optional<RequestId> request_id;
  bool read_index = false;  // The request asks for CONSISTENCY_READ_INDEX.
  // This is false for a get, a scan and a batch of gets, which need not go through the log.
  bool mutates = false;
  // The lowest and highest user key. For a scan they are `start` and `end`, which may be empty.
  std::string first_key;
  std::string last_key;
  uint32_t operations = 1;  // The number of operations, if the request is a batch.

  // These fields are 0 or false if they are not given.
  uint64_t at = 0;
  uint64_t staleness_max_ms = 0;
  bool snapshot = false;  // The front end must replace it by `at`.
  uint64_t lease_id = 0;  // The front end must turn such a write into a transaction.
  uint64_t at_least_version = 0;
  // The request holds only sets without `keep_expiry`, and does not ask for a quorum [C-15].
  bool may_be_early = false;
  bool has_newer_fields = false;  // See ParsedRequest.

  // CheckLimits uses these sizes.
  uint64_t request_bytes = 0;
  uint64_t key_bytes_max = 0;    // The size of the longest key.
  uint64_t value_bytes_max = 0;  // The size of the longest value or expected value.
};

// `operation` must be kGet, kScan, kSet, kCas, kDelete or kBatch. Returns INVALID_ARGUMENT for
// malformed bytes, an unknown or repeated field, an empty key, a missing condition or a malformed
// RequestId.
absl::StatusOr<RequestFields> ReadFields(Operation operation, const absl::Cord& request);
// Does the same for a request that ParseRequest has accepted.
absl::StatusOr<RequestFields> FieldsOf(const absl::Cord& request, const ParsedRequest& parsed);

// Counts the operations of an encoded BatchRequest for statistics. Counting stops at malformed
// bytes.
struct BatchCount {
  uint32_t operations = 0;
  uint32_t mutations = 0;  // Counts all operations but gets.
  uint32_t deletes = 0;    // Deletes count as mutations too.
};
BatchCount CountOperations(const absl::Cord& batch);

// Returns INVALID_ARGUMENT with the limit and the actual size if the request exceeds a limit.
absl::Status CheckLimits(const RequestFields& fields, const Limits& limits);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_FIELDS_H_
