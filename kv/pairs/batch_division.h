// Divides a batch request among several ranges and joins their responses.
//
// The front end sends each part to its range. Every operation keeps its position in the client's
// batch, so a RequestId identifies the same operation however the batch is divided, also after a
// split. The functions are pure, and they share values instead of copying them.

#ifndef RASPUTIN_KV_PAIRS_BATCH_DIVISION_H_
#define RASPUTIN_KV_PAIRS_BATCH_DIVISION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/types/span.h"

namespace rasputin::kv {

// The joined response holds at most about this many bytes of values. The response of a single range
// has the same limit (kBatchResponseBytesMax).
inline constexpr uint64_t kBatchAnswerBytesMax = 16 << 20;

// Returns the user key of each operation in order, or INVALID_ARGUMENT for a malformed request.
absl::StatusOr<std::vector<std::string>> BatchKeys(const absl::Cord& request);

// Returns a BatchRequest with the operations of `request` at `indexes`, which must ascend and not
// be empty. It keeps the collection, the RequestId and the consistency. Returns INVALID_ARGUMENT if
// the request is malformed or an index is out of range.
absl::StatusOr<absl::Cord> SubBatch(const absl::Cord& request, absl::Span<const uint32_t> indexes);
// Gives a batch of gets its share of the answer; see kShareField. `bytes` must not be 0.
void SetShare(uint64_t bytes, absl::Cord* batch);
// Returns the size of the value for which a result's share had no room, or 0.
uint64_t SizeBeyondShare(const absl::Cord& result);
// Returns the result of a get for whose value the response has no room.
absl::Cord GetWithoutRoom();

// Returns the encoded BatchResults of a BatchResponse in order. Returns INTERNAL if the response is
// malformed or does not hold `count` results.
absl::StatusOr<std::vector<absl::Cord>> BatchResults(const absl::Cord& response, uint32_t count);
// Returns a BatchResult that holds an OperationError. `code` is a gRPC code other than OK. `detail`
// is an encoded rasputin.v1.ErrorDetail and may be empty.
absl::Cord ErrorResult(int code, absl::string_view message, const absl::Cord& detail);
// Removes the value from a result of BatchResults, for a response that has no room for it. A get
// becomes RESOURCE_EXHAUSTED. A cas or delete has already been executed, so it sets
// `value_omitted`. A result without a value is returned unchanged.
absl::Cord WithoutValue(const absl::Cord& result);
// Joins encoded results into a BatchResponse.
absl::Cord BatchResponseOf(absl::Span<const absl::Cord> results);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_BATCH_DIVISION_H_
