// See loopback_get.h.

#include "server/node/supervisor/loopback_get.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/console/http/http_parser.h"

namespace rasputin::server {
namespace {

using api::HttpParser;

// HTTP/1.0 allows a request without a host.
std::string EncodeRequest(const api::HttpRequest& request) {
  std::string text = absl::StrCat("GET ", request.path, request.query.empty() ? "" : "?",
                                  request.query, " HTTP/1.0\r\n");
  if (request.cross_origin) text += "Sec-Fetch-Site: cross-site\r\n";
  absl::StrAppend(&text, "Rasputin-Console: ", request.secret, "\r\n");
  return text + "\r\n";
}

HttpParser NewResponseParser() {
  HttpParser::Options options;
  options.reads_answer = true;
  return HttpParser(options);
}

// One request and its answer, on a socket that does not block.
class ExchangeOnLoopback {
 public:
  ExchangeOnLoopback(int port, absl::string_view request)
      : socket_(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)), unsent_(request) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const auto* target = reinterpret_cast<const sockaddr*>(&address);
    if (connect(socket_, target, sizeof(address)) != 0 && errno != EINPROGRESS) Close();
  }
  ExchangeOnLoopback(const ExchangeOnLoopback&) = delete;
  ~ExchangeOnLoopback() { Close(); }

  bool is_over() const { return socket_ < 0; }
  pollfd Interest() const { return {socket_, unsent_.empty() ? short{POLLIN} : short{POLLOUT}, 0}; }
  std::optional<api::HttpResponse> TakeResponse() {
    return is_whole_ ? std::optional(std::move(response_)) : std::nullopt;
  }

  void OnReady() {
    char bytes[16 << 10];
    const ssize_t count = unsent_.empty()
                              ? recv(socket_, bytes, sizeof(bytes), 0)
                              : send(socket_, unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count <= 0) return Close();
    if (unsent_.empty()) return Parse({bytes, static_cast<size_t>(count)});
    unsent_.remove_prefix(static_cast<size_t>(count));
  }

 private:
  void Parse(absl::string_view bytes) {
    using Event = HttpParser::Event;
    for (Event event; (event = parser_.Next(&bytes)) != Event::kNeedsMore;) {
      const HttpParser::Message& message = parser_.message();
      if (event == Event::kHeader) TakeHeader(message.name, message.value);
      if (event == Event::kBody) absl::StrAppend(&response_.body, message.body_piece);
      if (event != Event::kEnd && event != Event::kRefused) continue;
      response_.code = message.status;
      is_whole_ = event == Event::kEnd;
      return Close();
    }
  }

  // The server adds all other headers by itself.
  void TakeHeader(const std::string& name, const std::string& value) {
    if (name == "content-type") response_.content_type = value;
    if (name == "location" || absl::StartsWith(name, "rasputin-")) {
      response_.headers.emplace_back(name, value);
    }
  }

  void Close() {
    if (socket_ >= 0) close(std::exchange(socket_, -1));
  }

  int socket_;
  absl::string_view unsent_;
  HttpParser parser_ = NewResponseParser();
  api::HttpResponse response_;
  bool is_whole_ = false;
};

}  // namespace

std::vector<std::optional<api::HttpResponse>> GetFromLoopback(const std::vector<int>& ports,
                                                              const api::HttpRequest& request,
                                                              std::chrono::milliseconds timeout) {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point deadline = Clock::now() + timeout;
  const std::string bytes = EncodeRequest(request);
  std::deque<ExchangeOnLoopback> exchanges;
  for (const int port : ports) exchanges.emplace_back(port, bytes);
  const auto is_over = [](const ExchangeOnLoopback& one) { return one.is_over(); };
  while (!std::all_of(exchanges.begin(), exchanges.end(), is_over)) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
    if (left.count() <= 0) break;
    std::vector<pollfd> sockets;
    for (const ExchangeOnLoopback& one : exchanges) sockets.push_back(one.Interest());
    poll(sockets.data(), sockets.size(), static_cast<int>(left.count()));
    for (size_t i = 0; i < sockets.size(); ++i) {
      if (sockets[i].revents != 0) exchanges[i].OnReady();
    }
  }
  std::vector<std::optional<api::HttpResponse>> responses;
  for (ExchangeOnLoopback& one : exchanges) responses.push_back(one.TakeResponse());
  return responses;
}

}  // namespace rasputin::server
