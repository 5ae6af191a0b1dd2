// A small HTTP/1.1 server for probes, metrics and the console. It takes GET and HEAD.
//
// One thread polls all connections and runs the handlers, which must not wait for the cluster. Each
// connection serves one request. It has 5 s to send that, and 10 s to read the answer.
//
// Nothing shuts a probe out. Late answers may occupy only half of the connections, and if all are
// taken, an old one that sends no request or reads no answer makes room. The server is not
// responsible for what the pages say. `rasputin console` uses it too, so it depends on no other
// part of the server.

#ifndef RASPUTIN_API_CONSOLE_HTTP_HTTP_SERVER_H_
#define RASPUTIN_API_CONSOLE_HTTP_HTTP_SERVER_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "api/console/http/http_request.h"

namespace rasputin::api {

struct HttpResponse {
  int code = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  // The server adds the headers that forbid caching, framing, inline code and use by other sites.
  std::vector<std::pair<std::string, std::string>> headers = {};
};

// Many connections can send the same answer without copying it.
using SharedResponse = std::shared_ptr<const HttpResponse>;

// Answers one request. Any thread may call it, also after the connection or the server has ended.
// It never waits. `make` runs later on the server's thread, and only if the client is still there.
using HttpReply = std::function<void(std::function<SharedResponse()> make)>;

// Replies with an answer that is ready.
void ReplyWith(const HttpReply& reply, SharedResponse response);
void ReplyWith(const HttpReply& reply, HttpResponse response);

class HttpServer {
 public:
  using Handler = std::function<HttpResponse()>;
  using LateHandler = std::function<void(const HttpRequest&, const HttpReply&)>;

  struct Options {
    // These paths are answered at once.
    std::map<std::string, Handler> pages;
    // It gets the requests for all other paths, and may be empty. If it has too many or does not
    // reply in time, the server answers in its place with 503 or 504 and `{"error": "..."}`.
    LateHandler other_pages;
    size_t connections_max = 64;  // It must be at least 64.
    std::chrono::milliseconds request_time_max{5000};
    std::chrono::milliseconds reply_time_max{10000};
  };

  // Takes over the listening sockets, which must not block.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(std::vector<int> listen_fds,
                                                           Options options);
  ~HttpServer();  // Stops the thread and closes all connections.

 private:
  class Loop;
  HttpServer();

  std::unique_ptr<Loop> loop_;
  std::thread thread_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_HTTP_HTTP_SERVER_H_
