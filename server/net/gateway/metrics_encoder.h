// Writes the answer or the status of a call as senders of metrics over HTTP expect it.
//
// Whatever may pass by itself gets the status 503. It is the only one after which all of them try
// again: Prometheus and Python's exporter drop their data after 429, and OTLP's rules do after 500.
// Each object serves one stream.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_METRICS_ENCODER_H_
#define RASPUTIN_SERVER_NET_GATEWAY_METRICS_ENCODER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/net/transport/translation.h"

namespace rasputin::server {

// What the head of a request has shown to be wrong.
struct HttpRefusal {
  int status = 400;
  std::string message;
};

class MetricsEncoder final : public ResponseEncoder {
 public:
  // OTLP has its errors as google.rpc.Status, and Prometheus as plain text.
  enum class Dialect : uint8_t { kOtlp, kOtlpJson, kRemoteWrite, kRemoteRead };

  // A refusal is the response, unless the caller's permissions are refused before.
  MetricsEncoder(Dialect dialect, std::optional<HttpRefusal> refusal)
      : dialect_(dialect), refusal_(std::move(refusal)) {}

  ResponsePart Encode(const absl::Cord& message) override;
  ResponsePart End(const absl::Status& status) override;

 private:
  ResponsePart EncodeReadPart(const absl::Cord& message);
  ResponsePart Error(int http_status, const absl::Status& status) const;

  const Dialect dialect_;
  const std::optional<HttpRefusal> refusal_;
  bool is_reading_ = false;  // A part of the answer to a remote read has been sent.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_METRICS_ENCODER_H_
