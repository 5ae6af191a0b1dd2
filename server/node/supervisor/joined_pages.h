// Answers at the HTTP port of a node with several stores, by asking those.
//
// The node is ready when all its stores are, and its metrics are those of all. A path that begins
// with /stores/NUMBER/ leads to one store. Any other page comes from the first store that answers.
// The handlers run on the thread of one HttpServer, which the object must outlive.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_PAGES_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_PAGES_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "api/console/http/http_server.h"
#include "server/os/background/slow_work.h"

namespace rasputin::server {

class JoinedPages {
 public:
  struct Store {
    int port = 0;  // It is on the loopback.
    // A store that was given up must catch up after a start, but its end makes no node unready.
    bool is_given_up = false;
    bool was_ready = false;
  };

  // The key is the number of a store.
  explicit JoinedPages(std::map<uint32_t, Store> stores) : stores_(std::move(stores)) {}

  api::HttpServer::Options Handlers();

 private:
  using Responses = std::map<uint32_t, std::optional<api::HttpResponse>>;

  Responses AskAll(const api::HttpRequest& request, std::chrono::milliseconds timeout) const;
  api::HttpResponse Readiness();
  api::HttpResponse Metrics(const api::HttpRequest& request) const;
  api::HttpResponse OtherPage(api::HttpRequest request) const;

  std::map<uint32_t, Store> stores_;  // Only `was_ready` changes, on the server's thread.
  api::HttpResponse readiness_;
  std::chrono::steady_clock::time_point readiness_holds_until_;
  // Pages of the console may be slow, and must not hold up a scrape.
  SlowWork scrapes_{"scrapes", 2};
  SlowWork others_{"pages", 8};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_JOINED_PAGES_H_
