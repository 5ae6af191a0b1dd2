// Parses requests of rasputin.kv.v1 into structs that point into the encoded bytes.
//
// The parser is stricter than protobuf: it refuses unknown fields, repeated singular fields and
// wrong types. A node therefore never commits a request that it does not understand, and all
// readers of the bytes see the same request. Errors are INVALID_ARGUMENT with a message for the
// user. Size limits are checked in fields.h.

#ifndef RASPUTIN_KV_PAIRS_REQUEST_PARSER_H_
#define RASPUTIN_KV_PAIRS_REQUEST_PARSER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "kv/format/wire.h"

namespace rasputin::kv {

// A value may expire after at most 100 years.
inline constexpr uint64_t kExpiresAfterMsMax = uint64_t{36'525} * 24 * 60 * 60 * 1000;

// [H-24] In a batch that a node has combined, this field of a BatchOperation holds its RequestId.
// The following operations without one add their positions to that id. No client may send it.
inline constexpr uint32_t kOwnIdField = 85;
// [T-29] With this field of a ScanRequest, a node has a range leave out the waiters of locks. No
// client may send it.
inline constexpr uint32_t kWithoutWaitersField = 85;
// [T-126] With this field of a ScanRequest, a node has a range count a large slice in a job. No
// client may send it.
inline constexpr uint32_t kLargeSliceField = 86;
// [T-115] With this field of a BatchRequest, a node gives a range its share of the answer's bytes.
// A get beyond that has only its value's size as its result, in this field of BatchResult. No
// client may send it.
inline constexpr uint32_t kShareField = 85;

enum class Expectation : uint8_t { kNone = 0, kValue = 1, kVersion = 2, kAbsent = 3 };

// One operation of a request. Its spans are relative to the whole request.
struct ParsedOperation {
  Operation kind = Operation::kNone;             // kGet, kSet, kCas or kDelete.
  ByteSpan key;                                  // Never empty.
  ByteSpan value;                                // Used by kSet and kCas.
  Expectation expectation = Expectation::kNone;  // Never kNone for kCas.
  ByteSpan expected_value;
  uint64_t expected_version = 0;
  uint64_t expires_after_ms = 0;  // Used by kSet and kCas.
  uint64_t lease_id = 0;          // Used by kSet and kCas, but not in a batch.
  bool keep_expiry = false;       // Used by kSet and kCas, but only in a batch.
  // The operation's position in the client's batch, which is added to RequestId.sequence.
  uint32_t position = 0;
  uint32_t own_ids = 0;  // So many of ParsedRequest::own_ids have begun. The last one applies.
  ByteSpan message;      // In a batch, this spans the whole BatchOperation.
};

struct ParsedRequest {
  ByteSpan collection;
  std::optional<RequestId> request_id;
  bool read_index = false;
  uint64_t at = 0;                // Only a get or a batch of gets has this.
  uint64_t staleness_max_ms = 0;  // Only a single get has this and the next.
  uint64_t at_least_version = 0;
  bool wants_quorum = false;            // The request asks for DURABILITY_QUORUM.
  std::optional<uint32_t> share_bytes;  // See kShareField.
  // The batch has the field `at` or `keep_expiry`, even if only with its default value.
  bool has_newer_fields = false;
  absl::InlinedVector<ParsedOperation, 1> operations;
  std::vector<RequestId> own_ids;
};

// The fields of a set, a cas or a delete that only a commit can carry out.
struct ParsedCommitFields {
  bool keep_expiry = false;
  ByteSpan idempotency_key;
  absl::InlinedVector<ByteSpan, 2> encoded;  // Spans each field that was given, with its tag.
};

struct ParsedScan {
  ByteSpan collection;
  bool read_index = false;
  ByteSpan start;
  ByteSpan end;
  uint64_t limit = 0;
  bool keys_only = false;
  bool count_only = false;
  bool large_slice = false;
  bool reverse = false;
  bool without_waiters = false;
  uint64_t page_rows_max = 0;
  uint64_t page_bytes_max = 0;
  uint64_t at = 0;
  uint64_t staleness_max_ms = 0;
  bool snapshot = false;
  bool each_page = false;
  uint64_t at_least_version = 0;
};

// `operation` must be kGet, kSet, kCas, kDelete, kBatch or kBatchRead. `*parsed` must be new.
// Without `commit`, its fields count as unknown, so that no range ever accepts them.
absl::Status ParseRequest(Operation operation, const absl::Cord& request, ParsedRequest* parsed,
                          ParsedCommitFields* commit = nullptr);
// Parses a request that is only the part `span` of `bytes`. The spans are relative to `bytes`.
// `kind` must be kGet, kSet, kCas or kDelete.
absl::Status ParseRequestAt(Operation kind, const absl::Cord& bytes, ByteSpan span,
                            ParsedRequest* parsed, ParsedCommitFields* commit = nullptr);
// Returns the id of each operation of a combined batch [H-24], and nothing for other requests.
std::vector<RequestId> ListOwnIds(const ParsedRequest& parsed);
// Parses a rasputin.type.v1.RequestId.
absl::Status ParseRequestId(WireReader reader, RequestId* id);
// Makes the same checks on an id that was parsed elsewhere.
absl::Status CheckRequestId(const RequestId& id);
absl::Status ParseScan(const absl::Cord& request, ParsedScan* parsed);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_REQUEST_PARSER_H_
