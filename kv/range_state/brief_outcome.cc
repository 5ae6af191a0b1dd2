// See brief_outcome.h. Field numbers are those of rasputin/kv/v1/kv.proto and txn/v1/txn.proto.

#include "kv/range_state/brief_outcome.h"

#include <cstdint>

#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr uint32_t kGetResultField = 1;
constexpr uint32_t kOmittedByGetField = 7;
constexpr uint32_t kOmittedByWriteField = 5;
// A CommitResponse holds BatchResults, and each of those a response.
constexpr int kCommitDepth = 2;

// The responses lie `depth` messages deep. Their only field that is no number is the value.
std::string OmitValues(absl::string_view message, int depth, uint32_t omitted_field) {
  std::string brief;
  for (api::FlatFields fields(message); fields.Next();) {
    const auto field = static_cast<uint32_t>(fields.tag() >> 3);
    if (fields.tag() != api::BytesTag(field)) {
      AppendNumberField(field, fields.number(), &brief);
    } else if (depth == 0) {
      AppendNumberField(omitted_field, 1, &brief);
    } else {
      const std::string inner =
          OmitValues(fields.bytes(), depth - 1,
                     field == kGetResultField ? kOmittedByGetField : kOmittedByWriteField);
      AppendBytesHeader(field, inner.size(), &brief);
      brief += inner;
    }
  }
  return brief;
}

}  // namespace

std::string BriefOutcome(Operation kind, absl::string_view outcome) {
  if (!HasTrait(kind, Trait::kReturnsValues)) return std::string(outcome);
  return OmitValues(outcome, kind == Operation::kCommit ? kCommitDepth : 0, kOmittedByWriteField);
}

}  // namespace rasputin::kv
