// See scrape_handler.h.

#include "server/net/rpc/scrape_handler.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/net/gateway/json_encoder.h"
#include "server/telemetry/metrics/keyspace_meter.h"

namespace rasputin::server {
namespace {

constexpr char kScrapeType[] = "text/plain; version=0.0.4; charset=utf-8";

class ScrapeEncoder final : public ResponseEncoder {
 public:
  ResponsePart Encode(const absl::Cord& page) override {
    return WholeResponse(200, kScrapeType, std::string(page));
  }
  ResponsePart End(const absl::Status& status) override {
    if (status.ok()) return {};
    return WholeResponse(absl::IsUnauthenticated(status) ? 401 : 503, "text/plain; charset=utf-8",
                         absl::StrCat(status.message(), "\n"));
  }
};

class ScrapeHandler final : public StreamHandler {
 public:
  explicit ScrapeHandler(ServerStream* stream) : stream_(std::make_shared<ServerStream*>(stream)) {}
  ~ScrapeHandler() override { *stream_ = nullptr; }

  bool Advance() override {
    if (std::exchange(asked_, true)) return false;
    const auto take = [stream = stream_, queue = (*stream_)->queue()](KeyspaceMeter::Page page) {
      queue->Post([stream, page = std::move(page)] { Answer(*stream, page); });
      queue->Interrupt();
    };
    (*stream_)->remote().etcd_port->meter->Scrape(take);
    return false;
  }
  void OnGone() override { *stream_ = nullptr; }

 private:
  static void Answer(ServerStream* stream, const KeyspaceMeter::Page& page) {
    if (stream == nullptr || stream->finished()) return;
    if (page != nullptr) return stream->Answer(absl::Cord(*page));
    stream->Finish(absl::UnavailableError("Too many scrapes wait at this node. Ask again."));
  }

  // Only the socket side uses what this points to. It is null once the stream has gone.
  const std::shared_ptr<ServerStream*> stream_;
  bool asked_ = false;
};

}  // namespace

bool IsScrape(const ServerStream& stream) {
  const RequestHeaders& headers = stream.headers();
  const EtcdPort* const etcd_port = stream.remote().etcd_port.get();
  return etcd_port != nullptr && etcd_port->meter != nullptr &&
         (headers.is_get || headers.is_head) && !headers.has_origin &&
         (headers.path == "/metrics" || absl::StartsWith(headers.path, "/metrics?"));
}

std::unique_ptr<StreamHandler> MakeScrapeHandler(ServerStream* stream, bool is_allowed) {
  Translation translation;
  translation.encoder = std::make_unique<ScrapeEncoder>();
  stream->Translate(std::move(translation));
  if (is_allowed) return std::make_unique<ScrapeHandler>(stream);
  stream->Finish(absl::UnauthenticatedError(
      "This cluster is secured. Show a certificate or a token that has a right on this keyspace, "
      "or scrape /metrics/etcd at the node's HTTP port."));
  return nullptr;
}

}  // namespace rasputin::server
