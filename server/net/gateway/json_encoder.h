// Writes the answers and the status of a call as grpc-gateway does.
//
// Fields have their names from the protos, and those with default values are left out. A stream
// has one object in each line, under `result` or `error`. An error has the fields of etcd 3.7 and
// those of 3.4 and 3.5, on which many clients still rely. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_JSON_ENCODER_H_
#define RASPUTIN_SERVER_NET_GATEWAY_JSON_ENCODER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/descriptor.h"
#include "server/net/gateway/json_printer.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

class JsonEncoder final : public ResponseEncoder {
 public:
  JsonEncoder(const google::protobuf::Descriptor* type, bool many) : type_(type), many_(many) {}

  // The first part of a whole message tells the size of its text.
  ResponsePart Encode(const absl::Cord& message) override;
  bool HasMore() const override { return has_more_; }
  ResponsePart Continue() override;
  void Announce(uint64_t bytes) override { announced_bytes_ = bytes; }
  ResponsePart End(const absl::Status& status) override;

 private:
  // Appends one step of text. Returns false if the message is malformed.
  bool Print(std::string* json);

  const google::protobuf::Descriptor* const type_;
  const bool many_;
  std::optional<uint64_t> announced_bytes_;
  std::unique_ptr<JsonPrinter> printer_;  // It is null between messages.
  bool has_more_ = false;
};

// Writes a google.rpc.Status without details.
std::string StatusToJson(const absl::Status& status);
// These two return a whole response.
ResponsePart WholeResponse(int status, absl::string_view content_type, std::string body);
ResponsePart JsonError(const absl::Status& status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_JSON_ENCODER_H_
