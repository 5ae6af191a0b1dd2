// Makes the requests of a call from a body of JSON objects, as grpc-gateway does.
//
// The class only finds where an object ends, and bounds its size, its depth and its values. Then
// nlohmann's parser judges the syntax, because protobuf's also takes what is not JSON. Unknown
// fields are ignored, but unknown names of an enum are refused. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_JSON_DECODER_H_
#define RASPUTIN_SERVER_NET_GATEWAY_JSON_DECODER_H_

#include <cstddef>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/descriptor.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

class JsonDecoder final : public BodyDecoder {
 public:
  // Newer versions of protobuf read no deeper. A level of a transaction takes three.
  static constexpr int kDepthMax = 100;
  // A request may have one value for this many bytes of the largest message, which bounds the time
  // of Convert. A transaction needs about 4 values for each operation.
  static constexpr size_t kMessageBytesPerValue = 4;

  // Without `many`, the first object is the request, and an empty body stands for an empty one.
  JsonDecoder(const google::protobuf::Descriptor* type, bool many) : type_(type), many_(many) {}

  absl::Status Split(absl::string_view bytes, bool last, size_t message_bytes_max,
                     std::vector<absl::Cord>* texts) override;
  absl::StatusOr<absl::Cord> Convert(absl::Cord text) const override;
  size_t bytes() const override { return text_.size(); }

 private:
  // Returns how many of the bytes belong to the present object. It stops early at a bound.
  size_t Scan(absl::string_view bytes, size_t values_max);
  // Returns the place of the next quote, or the end. `escaped_` then describes that place.
  size_t SkipToQuote(absl::string_view bytes, size_t at);
  absl::Status CheckBounds(size_t message_bytes_max) const;

  const google::protobuf::Descriptor* const type_;
  const bool many_;
  bool has_request_ = false;
  // These describe the object that is arriving.
  absl::Cord text_;
  int depth_ = 0;
  size_t values_ = 0;
  bool in_string_ = false;
  bool escaped_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_JSON_DECODER_H_
