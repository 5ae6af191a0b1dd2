// Reads an encoded PipelineRequest and writes an encoded PipelineResponse.
//
// The reader neither copies nor allocates, and any input is safe. It does not look into the request
// of an operation. The classes are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_MESSAGE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "api/wire/flat_fields.h"

namespace rasputin::server {

inline constexpr uint32_t kPipelineOperationsMax = 1024;
// A page has at most this size, unless it holds a single result. Clients accept 4 MiB by default.
inline constexpr size_t kPipelinePageBytesMax = 1 << 20;

// The values are the field numbers in PipelineOperation and PipelineResult.
enum class PipelineKind : uint8_t {
  kGet = 2,
  kSet = 3,
  kCas = 4,
  kDelete = 5,
  // The result is an OperationError. An operation has this kind if it has no request, several
  // requests or an unknown field.
  kError = 15,
};

// The error of an operation of the kind kError.
inline constexpr char kUnclearOperation[] =
    "an operation needs exactly one of get, set, cas and delete, and no field that is "
    "unknown to this server: is the client newer?";
static_assert(
    std::string_view(kUnclearOperation).ends_with(api::PhraseOf(api::Reason::kUnknownField)));

// One operation. The views point into the message.
struct PipelineEntry {
  uint64_t id = 0;
  PipelineKind kind = PipelineKind::kError;
  absl::string_view request;  // The encoded request of the single call.
  // The whole field. Such fields and PipelineReader::timeout_field join to a PipelineRequest.
  absl::string_view field;
};

class PipelineReader {
 public:
  // `message` must outlive the reader and its entries.
  explicit PipelineReader(absl::string_view message) : fields_(message) {}

  // Reads the next operation. Returns false at the end, or if the message is unreadable.
  bool Next(PipelineEntry* entry);

  // The methods below describe the whole message once Next has returned false.

  // Returns false for malformed bytes, an unknown field or too many operations. No operation of
  // such a message may be executed or answered.
  bool ok() const { return problem_ == nullptr; }
  // Returns a sentence for the user if the message is not ok().
  const char* problem() const { return problem_; }
  uint32_t operations() const { return operations_; }
  uint32_t timeout_ms() const { return timeout_ms_; }
  // Returns the encoded field `timeout_ms`, which is empty if the message has none.
  absl::string_view timeout_field() const { return timeout_field_; }

 private:
  bool Fail(const char* problem);

  api::FlatFields fields_;
  const char* problem_ = nullptr;
  uint32_t operations_ = 0;
  uint32_t timeout_ms_ = 0;
  absl::string_view timeout_field_;
};

// Collects the results of one page.
class PipelineWriter {
 public:
  // Adds a result. `body` is the encoded response of the single call, or an OperationError.
  void Add(uint64_t id, PipelineKind kind, absl::string_view body);
  // Does the same, but shares a large body instead of copying it.
  void Add(uint64_t id, PipelineKind kind, const absl::Cord& body);
  // Begins a result. The caller must append exactly `body_bytes` to the returned string.
  std::string* Begin(uint64_t id, PipelineKind kind, size_t body_bytes);

  // Returns false if the page must be taken before a result of this size is added.
  bool HasRoomFor(size_t body_bytes) const {
    return empty() || size() + kHeadBytesMax + body_bytes <= kPipelinePageBytesMax;
  }
  bool empty() const { return size() == 0; }
  size_t size() const { return page_.size() + tail_.size(); }
  // Returns the encoded PipelineResponse, and begins the next page.
  absl::Cord Take();

 private:
  static constexpr size_t kHeadBytesMax = 3 * api::kFieldHeadBytesMax;

  absl::Cord page_;
  std::string tail_;  // These bytes follow `page_`.
};

// Returns the encoded OperationError for the fields of a CallResult.
std::string EncodeOperationError(int code, absl::string_view message, absl::string_view details);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_MESSAGE_H_
