// See joined_pages.h.

#include "server/node/supervisor/joined_pages.h"

#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/node/supervisor/joined_metrics.h"
#include "server/node/supervisor/loopback_get.h"

namespace rasputin::server {
namespace {

using api::HttpRequest;
using api::HttpResponse;

constexpr std::chrono::milliseconds kProbeTimeMax(1500);
constexpr std::chrono::seconds kScrapeTimeMax(4);
constexpr std::chrono::seconds kPageTimeMax(10);
constexpr size_t kPageConnectionsMax = 256;
constexpr char kSilentStore[] = "it does not answer; the node's log says why";

HttpResponse TextPage(int code, std::string text) {
  return {code, "text/plain; charset=utf-8", std::move(text)};
}

}  // namespace

api::HttpServer::Options JoinedPages::Handlers() {
  api::HttpServer::Options options;
  options.connections_max = kPageConnectionsMax;
  options.pages["/healthz"] = [] { return TextPage(200, "ok\n"); };
  options.pages["/readyz"] = [this] { return Readiness(); };
  options.other_pages = [this](const HttpRequest& request, const api::HttpReply& reply) {
    const bool scrapes = request.path == "/metrics" || request.path == "/metrics/all";
    const bool queued = (scrapes ? scrapes_ : others_).Add([this, scrapes, request, reply] {
      api::ReplyWith(reply, scrapes ? Metrics(request) : OtherPage(request));
    });
    if (!queued) api::ReplyWith(reply, TextPage(503, "Too many requests wait. Try again.\n"));
  };
  return options;
}

JoinedPages::Responses JoinedPages::AskAll(const HttpRequest& request,
                                           std::chrono::milliseconds timeout) const {
  std::vector<int> ports;
  for (const auto& [number, store] : stores_) ports.push_back(store.port);
  auto answers = GetFromLoopback(ports, request, timeout);
  Responses responses;
  auto answer = answers.begin();
  for (const auto& [number, store] : stores_) responses[number] = std::move(*answer++);
  return responses;
}

// A probe waits in no queue, so it holds up the server's thread. A store that hangs would keep that
// busy, and so a slow answer is reused for a while.
HttpResponse JoinedPages::Readiness() {
  const auto began = std::chrono::steady_clock::now();
  if (began < readiness_holds_until_) return readiness_;
  HttpRequest request;
  request.path = "/readyz";
  std::string troubles;
  for (auto& [number, response] : AskAll(request, kProbeTimeMax)) {
    Store& store = stores_.at(number);
    if (response.has_value() && response->code == 200) {
      store.was_ready = true;
      readiness_ = *std::move(response);
      continue;
    }
    if (store.is_given_up && store.was_ready) continue;
    const std::string why = response.has_value() ? response->body : kSilentStore;
    absl::StrAppend(&troubles, "store number ", number, ": ",
                    absl::StripTrailingAsciiWhitespace(why), "\n");
  }
  if (troubles.empty()) return readiness_;
  readiness_ = TextPage(503, troubles);
  const auto ended = std::chrono::steady_clock::now();
  readiness_holds_until_ = ended + 2 * (ended - began);
  return readiness_;
}

HttpResponse JoinedPages::Metrics(const HttpRequest& request) const {
  HttpResponse joined{200, "text/plain; version=0.0.4; charset=utf-8", ""};
  std::map<uint32_t, std::optional<std::string>> pages;
  for (auto& [number, response] : AskAll(request, kScrapeTimeMax)) {
    std::optional<std::string>& page = pages[number];
    if (response.has_value() && response->code == 200) page = std::move(response->body);
  }
  joined.body = JoinMetrics(pages);
  return joined;
}

HttpResponse JoinedPages::OtherPage(HttpRequest request) const {
  for (const auto& [number, store] : stores_) {
    const std::string folder = absl::StrCat("/stores/", number);
    if (!absl::StartsWith(request.path, folder + "/")) continue;
    request.path.erase(0, folder.size());
    return GetFromLoopback({store.port}, request, kPageTimeMax)[0].value_or(
        TextPage(503, absl::StrCat("store number ", number, ": ", kSilentStore, "\n")));
  }
  HttpRequest probe;
  probe.path = "/healthz";
  for (const auto& [number, store] : stores_) {
    // A store that hangs would use up the time of the page.
    if (!GetFromLoopback({store.port}, probe, kProbeTimeMax)[0].has_value()) continue;
    auto responses = GetFromLoopback({store.port}, request, kPageTimeMax);
    if (responses[0].has_value()) return *std::move(responses[0]);
  }
  return TextPage(503, "No store of this node answers. Its log says why.\n");
}

}  // namespace rasputin::server
