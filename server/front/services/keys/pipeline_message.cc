// See pipeline_message.h. Field numbers are those of rasputin/kv/v1/kv.proto.

#include "server/front/services/keys/pipeline_message.h"

#include <utility>

#include "api/wire/flat_fields.h"

namespace rasputin::server {
namespace {

constexpr char kMalformed[] =
    "the message is not an encoded PipelineRequest; none of its operations was executed";
constexpr char kUnknownField[] =
    "the PipelineRequest has a field that is unknown to this server: leave it out, or upgrade the "
    "node; none of its operations was executed";
constexpr char kTooMany[] =
    "the PipelineRequest has more than 1024 operations: divide them over several messages; none of "
    "them was executed";

// Copying a smaller body is cheaper than sharing it.
constexpr size_t kSharedBytesMin = 4 << 10;

// Returns false if the bytes are malformed.
bool ReadOperation(absl::string_view operation, PipelineEntry* entry) {
  int others = 0;  // Counts all fields but the id.
  api::FlatFields fields(operation);
  while (fields.Next()) {
    switch (fields.tag()) {
      case api::NumberTag(1):
        entry->id = fields.number();
        continue;
      case api::BytesTag(2):
      case api::BytesTag(3):
      case api::BytesTag(4):
      case api::BytesTag(5):
        entry->kind = static_cast<PipelineKind>(fields.tag() >> 3);
        entry->request = fields.bytes();
        break;
      default:
        break;
    }
    ++others;
  }
  if (others != 1) entry->kind = PipelineKind::kError;
  return fields.ok();
}

}  // namespace

bool PipelineReader::Next(PipelineEntry* entry) {
  while (ok() && fields_.Next()) {
    if (fields_.tag() == api::BytesTag(1)) {
      if (++operations_ > kPipelineOperationsMax) return Fail(kTooMany);
      *entry = PipelineEntry();
      entry->field = fields_.encoded();
      return ReadOperation(fields_.bytes(), entry) || Fail(kMalformed);
    }
    if (fields_.tag() != api::NumberTag(2)) return Fail(kUnknownField);
    timeout_ms_ = static_cast<uint32_t>(fields_.number());
    timeout_field_ = fields_.encoded();
  }
  return fields_.ok() ? false : Fail(kMalformed);
}

bool PipelineReader::Fail(const char* problem) {
  problem_ = problem;
  return false;
}

std::string* PipelineWriter::Begin(uint64_t id, PipelineKind kind, size_t body_bytes) {
  char head[kHeadBytesMax];
  const size_t result_bytes =
      api::FieldHeadBytes(id) + api::FieldHeadBytes(body_bytes) + body_bytes;
  char* end = api::PutField(api::BytesTag(1), result_bytes, head);
  end = api::PutField(api::NumberTag(1), id, end);
  end = api::PutField(api::BytesTag(static_cast<uint32_t>(kind)), body_bytes, end);
  tail_.append(head, static_cast<size_t>(end - head));
  return &tail_;
}

void PipelineWriter::Add(uint64_t id, PipelineKind kind, absl::string_view body) {
  Begin(id, kind, body.size())->append(body.data(), body.size());
}

void PipelineWriter::Add(uint64_t id, PipelineKind kind, const absl::Cord& body) {
  Begin(id, kind, body.size());
  if (body.size() < kSharedBytesMin) {
    for (const absl::string_view chunk : body.Chunks()) tail_.append(chunk.data(), chunk.size());
    return;
  }
  page_.Append(std::exchange(tail_, {}));
  page_.Append(body);
}

absl::Cord PipelineWriter::Take() {
  page_.Append(std::exchange(tail_, {}));
  return std::exchange(page_, {});
}

std::string EncodeOperationError(int code, absl::string_view message, absl::string_view details) {
  char head[api::kFieldHeadBytesMax];
  std::string error(head, api::PutField(api::NumberTag(1), static_cast<uint64_t>(code), head));
  error.append(head, api::PutField(api::BytesTag(2), message.size(), head));
  // A name or a path that is not UTF-8 would make the whole page unreadable for the client.
  for (const char c : message) error.push_back(static_cast<uint8_t>(c) < 0x80 ? c : '?');
  // The ErrorDetail is the `value` of the Any in the `details` of a google.rpc.Status.
  const absl::string_view detail = api::FindBytes(api::FindBytes(details, 3), 2);
  error.append(head, api::PutField(api::BytesTag(3), detail.size(), head));
  error.append(detail.begin(), detail.end());
  return error;
}

}  // namespace rasputin::server
