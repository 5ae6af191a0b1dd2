// Implements name_lookup.h.

#include "server/net/transport/name_lookup.h"

#include <netdb.h>
#include <sys/epoll.h>

#include <chrono>
#include <cstring>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/route/host_port.h"
#include "client/route/hosts/shared_aliases.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// c-ares gets the chance to repeat a question at this interval.
constexpr consensus::Duration kLookInterval = std::chrono::milliseconds(100);

template <typename Node>
std::vector<SocketAddress> AddressesOf(const Node* node) {
  std::vector<SocketAddress> addresses;
  for (; node != nullptr; node = node->ai_next) {
    SocketAddress& address = addresses.emplace_back();
    address.size = node->ai_addrlen;
    memcpy(&address.bytes, node->ai_addr, address.size);
  }
  return addresses;
}

// Returns nothing if `host` is a name.
std::vector<SocketAddress> ParseNumeric(const std::string& host, const std::string& port) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0) return {};
  std::vector<SocketAddress> addresses = AddressesOf(found);
  freeaddrinfo(found);
  return addresses;
}

}  // namespace

NameLookup::NameLookup(std::string target, consensus::Duration timeout,
                       std::function<void(Result)> done)
    : Watcher(/*urgent=*/true),
      target_(std::move(target)),
      deadline_(Now() + timeout),
      done_(std::move(done)) {}

NameLookup::~NameLookup() {
  if (channel_ != nullptr) ares_destroy(channel_);
}

void NameLookup::Start() {
  absl::string_view target = target_;
  std::string server;
  if (absl::ConsumePrefix(&target, "dns://")) {
    server = std::string(target.substr(0, target.find('/')));
    target = absl::ClippedSubstr(target, server.size() + 1);
  }
  const std::optional<client::HostPort> parts = client::SplitHostPort(target);
  if (!parts.has_value()) return OnAnswer(this, ARES_EBADNAME, 0, nullptr);
  const std::string port = absl::StrCat(parts->port);
  std::vector<SocketAddress> numeric = ParseNumeric(parts->host, port);
  for (const std::string& ip : client::IpsWithSharedAlias(parts->host)) {
    for (const SocketAddress& address : ParseNumeric(ip, port)) numeric.push_back(address);
  }
  if (!numeric.empty()) {
    result_.emplace(std::move(numeric));
    return;
  }
  ares_options options{};
  options.sock_state_cb = OnSocket;
  options.sock_state_cb_data = this;
  int status = ares_init_options(&channel_, &options, ARES_OPT_SOCK_STATE_CB);
  if (status == ARES_SUCCESS && !server.empty()) {
    status = ares_set_servers_ports_csv(channel_, server.c_str());
  }
  if (status != ARES_SUCCESS) return OnAnswer(this, status, 0, nullptr);
  ares_addrinfo_hints hints{};
  hints.ai_flags = ARES_AI_NUMERICSERV;
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  ares_getaddrinfo(channel_, parts->host.c_str(), port.c_str(), &hints, OnAnswer, this);
}

void NameLookup::OnSocket(void* self, int fd, int reads, int writes) {
  auto* lookup = static_cast<NameLookup*>(self);
  if (reads == 0 && writes == 0) {
    lookup->Unwatch(fd);
    lookup->sockets_.erase(fd);
    return;
  }
  // If this fails, the timer still looks at the socket.
  lookup->Watch(fd, EPOLLIN | (writes != 0 ? uint32_t{EPOLLOUT} : 0));
  lookup->sockets_.insert(fd);
}

void NameLookup::OnAnswer(void* self, int status, int, ares_addrinfo* answer) {
  auto* lookup = static_cast<NameLookup*>(self);
  if (answer != nullptr && answer->nodes != nullptr) {
    lookup->result_.emplace(AddressesOf(answer->nodes));
  } else {
    lookup->result_.emplace(absl::Status(
        status == ARES_ETIMEOUT ? absl::StatusCode::kDeadlineExceeded : absl::StatusCode::kNotFound,
        absl::StrCat("cannot look up ", lookup->target_, ": ",
                     ares_strerror(status == ARES_SUCCESS ? ARES_ENODATA : status))));
  }
  if (answer != nullptr) ares_freeaddrinfo(answer);
}

void NameLookup::OnReady(uint32_t) {
  if (channel_ == nullptr) {
    Start();
  } else {
    // c-ares opens and closes sockets meanwhile.
    const std::vector<int> sockets(sockets_.begin(), sockets_.end());
    for (const int fd : sockets) ares_process_fd(channel_, fd, fd);
  }
  if (!result_.has_value() && Now() >= deadline_) OnAnswer(this, ARES_ETIMEOUT, 0, nullptr);
  if (!result_.has_value()) return WakeAt(Now() + kLookInterval);
  Remove();
  done_(*result_);
}

}  // namespace rasputin::server
