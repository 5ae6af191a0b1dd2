// See commit_fields.h.

#include "server/front/services/transactions/commit_fields.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::server {
namespace {

// The tags of the fields that may still come.
struct CommitFieldTags {
  std::optional<uint64_t> keep_expiry;
  std::optional<uint64_t> idempotency_key;
};

CommitFieldTags CommitFieldTagsOf(kv::Operation operation) {
  switch (operation) {
    case kv::Operation::kSet:
      return {api::NumberTag(kv::v1::SetRequest::kKeepExpiryFieldNumber),
              api::BytesTag(kv::v1::SetRequest::kIdempotencyKeyFieldNumber)};
    case kv::Operation::kCas:
      return {api::NumberTag(kv::v1::CasRequest::kKeepExpiryFieldNumber),
              api::BytesTag(kv::v1::CasRequest::kIdempotencyKeyFieldNumber)};
    case kv::Operation::kDelete:
      return {std::nullopt, api::BytesTag(kv::v1::DeleteRequest::kIdempotencyKeyFieldNumber)};
    default:
      return {};
  }
}

}  // namespace

std::optional<CommitFields> TakeCommitFields(kv::Operation operation, absl::Cord* request) {
  CommitFieldTags tags = CommitFieldTagsOf(operation);
  if (!tags.idempotency_key.has_value()) return std::nullopt;
  const absl::string_view bytes = request->Flatten();
  CommitFields taken;
  absl::Cord rest;
  size_t done = 0;  // The bytes before this were taken or have gone into `rest`.
  for (api::FlatFields fields(bytes); fields.Next();) {
    if (tags.keep_expiry == fields.tag()) {
      taken.keep_expiry = fields.number() != 0;
      tags.keep_expiry.reset();
    } else if (tags.idempotency_key == fields.tag()) {
      taken.idempotency_key = std::string(fields.bytes());
      tags.idempotency_key.reset();
    } else {
      continue;
    }
    const auto begin = static_cast<size_t>(fields.encoded().data() - bytes.data());
    rest.Append(request->Subcord(done, begin - done));
    done = begin + fields.encoded().size();
  }
  if (done == 0) return std::nullopt;
  rest.Append(request->Subcord(done, bytes.size() - done));
  *request = std::move(rest);
  return taken;
}

}  // namespace rasputin::server
