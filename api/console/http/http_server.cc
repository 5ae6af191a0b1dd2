// Implements the poll loop of http_server.h.
//
// Beast parses the requests, in http_parser.cc. It has no server: limits of time and connections
// are left to its user, and its streams need Asio, which is slow to compile and reports by
// exceptions.

#include "api/console/http/http_server.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace rasputin::api {
namespace {

using SteadyClock = std::chrono::steady_clock;

// Fewer than there is room for, so that a new connection is read from before it could make room.
constexpr int kAcceptedPerRound = 16;
constexpr std::chrono::seconds kSendTimeMax(10);
constexpr int kPollMsMax = 250;

constexpr char kFixedHeaders[] =
    "Cache-Control: no-store\r\n"
    "Connection: close\r\n"
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "X-Frame-Options: DENY\r\n";

std::string EncodeHead(const HttpResponse& response) {
  const std::string date =
      absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", absl::Now(), absl::UTCTimeZone());
  std::string head = absl::StrCat("HTTP/1.1 ", response.code, " ", ReasonPhraseOf(response.code),
                                  "\r\nDate: ", date, "\r\nContent-Type: ", response.content_type,
                                  "\r\nContent-Length: ", response.body.size(), "\r\n");
  if (response.code == 405) absl::StrAppend(&head, "Allow: GET, HEAD\r\n");
  for (const auto& [name, value] : response.headers)
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  absl::StrAppend(&head, kFixedHeaders, "\r\n");
  return head;
}

SharedResponse Share(HttpResponse response) {
  return std::make_shared<const HttpResponse>(std::move(response));
}

SharedResponse TextError(int code, const char* sentence) {
  return Share({code, "text/plain; charset=utf-8", absl::StrCat(sentence, "\n")});
}

SharedResponse JsonError(int code, const char* sentence) {
  return Share({code, "application/json", absl::StrCat("{\"error\":\"", sentence, "\"}")});
}

// Brings replies to the server's thread. It is thread-safe, and may outlive the server.
class Mailbox {
 public:
  using Letters = std::map<uint64_t, std::function<SharedResponse()>>;  // The key is a connection.

  explicit Mailbox(int event_fd) : event_fd_(event_fd) {}
  ~Mailbox() { close(event_fd_); }

  int fd() const { return event_fd_; }
  void Wake() const { eventfd_write(event_fd_, 1); }

  void Put(uint64_t connection, std::function<SharedResponse()> make) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (letters_.empty()) Wake();
    letters_.emplace(connection, std::move(make));
  }

  Letters Take() {
    const std::lock_guard<std::mutex> lock(mutex_);
    eventfd_t ignored = 0;
    eventfd_read(event_fd_, &ignored);
    return std::exchange(letters_, {});
  }

 private:
  const int event_fd_;
  std::mutex mutex_;
  Letters letters_;
};

}  // namespace

void ReplyWith(const HttpReply& reply, SharedResponse response) {
  reply([response = std::move(response)] { return response; });
}

void ReplyWith(const HttpReply& reply, HttpResponse response) {
  ReplyWith(reply, Share(std::move(response)));
}

class HttpServer::Loop {
 public:
  Loop(std::vector<int> listen_fds, int event_fd, Options options)
      : listen_fds_(std::move(listen_fds)),
        mailbox_(std::make_shared<Mailbox>(event_fd)),
        options_(std::move(options)) {}

  ~Loop() {
    for (const auto& [id, connection] : connections_) close(connection.fd);
    for (const int fd : listen_fds_) close(fd);
  }

  // Returns after Stop, which any thread may call.
  void Run();
  void Stop() {
    stopped_ = true;
    mailbox_->Wake();
  }

 private:
  // A refused client may still be sending. Closing then would reset the connection and could
  // destroy the answer (RFC 9112, 9.6), so kDraining discards its bytes until it closes.
  enum class Phase { kReading, kWaiting, kSending, kDraining, kDone };

  struct Connection {
    int fd = -1;
    Phase phase = Phase::kReading;
    SteadyClock::time_point phase_ends;
    bool late = false;  // It counts against the share of `other_pages`.
    RequestReader reader;
    std::string head;
    SharedResponse response;
    size_t sent_bytes = 0;

    bool awaits_bytes() const { return phase == Phase::kReading || phase == Phase::kDraining; }
  };
  using Connections = std::map<uint64_t, Connection>;

  std::vector<pollfd> PollSet();
  void Advance(uint64_t id, Connection* connection, int16_t events);
  void DeliverReplies();
  // Ends an old connection that is not late. Returns false if there is none.
  bool MakeRoom();
  Connections::iterator End(Connections::iterator connection);
  void Accept(int listen_fd);
  void Read(uint64_t id, Connection* connection);
  void Dispatch(uint64_t id, Connection* connection);
  static void Respond(Connection* connection, SharedResponse response);
  static void Send(Connection* connection);

  const std::vector<int> listen_fds_;
  const std::shared_ptr<Mailbox> mailbox_;
  const Options options_;
  std::atomic<bool> stopped_{false};
  Connections connections_;  // The oldest has the lowest id.
  uint64_t next_id_ = 0;
  size_t late_connections_ = 0;
};

void HttpServer::Loop::Run() {
  while (!stopped_) {
    std::vector<pollfd> fds = PollSet();
    const int ready = poll(fds.data(), fds.size(), connections_.empty() ? -1 : kPollMsMax);
    if (ready < 0 && errno != EINTR) return;
    size_t next = 1 + listen_fds_.size();
    for (auto& [id, connection] : connections_) Advance(id, &connection, fds[next++].revents);
    DeliverReplies();
    for (auto it = connections_.begin(); it != connections_.end();) {
      it = it->second.phase == Phase::kDone ? End(it) : std::next(it);
    }
    for (size_t i = 0; i < listen_fds_.size(); ++i) {
      if (fds[i + 1].revents != 0) Accept(listen_fds_[i]);
    }
  }
}

std::vector<pollfd> HttpServer::Loop::PollSet() {
  std::vector<pollfd> fds = {{mailbox_->fd(), POLLIN, 0}};
  for (const int fd : listen_fds_) fds.push_back({fd, POLLIN, 0});
  for (const auto& [id, connection] : connections_) {
    int16_t wanted = 0;
    if (connection.awaits_bytes()) wanted = POLLIN;
    if (connection.phase == Phase::kSending) wanted = POLLOUT;
    fds.push_back({connection.fd, wanted, 0});
  }
  return fds;
}

void HttpServer::Loop::Advance(uint64_t id, Connection* connection, int16_t events) {
  if ((events & (POLLERR | POLLHUP | POLLNVAL)) != 0) {
    connection->phase = Phase::kDone;
    return;
  }
  if ((events & POLLIN) != 0) Read(id, connection);
  if ((events & POLLOUT) != 0) Send(connection);
  if (SteadyClock::now() < connection->phase_ends) return;
  if (connection->phase == Phase::kWaiting) {
    Respond(connection, JsonError(504, "No answer came in time. Run `rasputin doctor`."));
  } else {
    connection->phase = Phase::kDone;
  }
}

void HttpServer::Loop::DeliverReplies() {
  for (const auto& [id, make] : mailbox_->Take()) {
    const auto found = connections_.find(id);
    if (found == connections_.end() || found->second.phase != Phase::kWaiting) continue;
    Respond(&found->second, make());
  }
}

bool HttpServer::Loop::MakeRoom() {
  const auto is_idle = [](const auto& entry) { return entry.second.awaits_bytes(); };
  // A few idle connections may all be new. Then somebody who does not read his page must go.
  const bool many_idle =
      std::count_if(connections_.begin(), connections_.end(), is_idle) > kAcceptedPerRound;
  const auto oldest = std::find_if(
      connections_.begin(), connections_.end(),
      [&](const auto& entry) { return many_idle ? is_idle(entry) : !entry.second.late; });
  if (oldest == connections_.end()) return false;
  End(oldest);
  return true;
}

HttpServer::Loop::Connections::iterator HttpServer::Loop::End(Connections::iterator connection) {
  close(connection->second.fd);
  if (connection->second.late) --late_connections_;
  return connections_.erase(connection);
}

void HttpServer::Loop::Accept(int listen_fd) {
  for (int accepted = 0; accepted < kAcceptedPerRound; ++accepted) {
    const int fd = accept4(listen_fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) {
      // The listener stays readable, so do not spin on it if nobody can make room.
      if (MakeRoom()) continue;
      usleep(10000);
      return;
    }
    if (fd < 0 && errno == EAGAIN) return;
    if (fd < 0) continue;  // That one has gone already.
    if (connections_.size() >= options_.connections_max) MakeRoom();
    Connection& connection = connections_[next_id_++];
    connection.fd = fd;
    connection.phase_ends = SteadyClock::now() + options_.request_time_max;
  }
}

void HttpServer::Loop::Read(uint64_t id, Connection* connection) {
  char buffer[16 << 10];
  const ssize_t n = recv(connection->fd, buffer, sizeof(buffer), 0);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (n <= 0) {
    connection->phase = Phase::kDone;
  } else if (connection->phase == Phase::kReading &&
             connection->reader.Add({buffer, static_cast<size_t>(n)})) {
    Dispatch(id, connection);
  }
}

void HttpServer::Loop::Dispatch(uint64_t id, Connection* connection) {
  const RequestReader& reader = connection->reader;
  if (reader.refusal_code() != 0) {
    return Respond(connection, TextError(reader.refusal_code(), reader.refusal()));
  }
  const auto page = options_.pages.find(reader.request().path);
  if (page != options_.pages.end()) return Respond(connection, Share(page->second()));
  if (!options_.other_pages) return Respond(connection, TextError(404, "There is no such page."));
  if (late_connections_ >= options_.connections_max / 2) {
    return Respond(connection, JsonError(503, "Too many requests are waiting. Close some pages."));
  }
  ++late_connections_;
  connection->late = true;
  connection->phase = Phase::kWaiting;
  connection->phase_ends = SteadyClock::now() + options_.reply_time_max;
  options_.other_pages(reader.request(),
                       [mailbox = mailbox_, id](auto make) { mailbox->Put(id, std::move(make)); });
}

void HttpServer::Loop::Respond(Connection* connection, SharedResponse response) {
  connection->head = EncodeHead(*response);
  connection->response = std::move(response);
  connection->phase = Phase::kSending;
  connection->phase_ends = SteadyClock::now() + kSendTimeMax;
  Send(connection);
}

void HttpServer::Loop::Send(Connection* connection) {
  absl::string_view head = connection->head;
  absl::string_view body = connection->response->body;
  if (connection->reader.request().head_only) body = "";
  const size_t sent_of_head = std::min(connection->sent_bytes, head.size());
  head.remove_prefix(sent_of_head);
  body.remove_prefix(connection->sent_bytes - sent_of_head);
  iovec parts[] = {{const_cast<char*>(head.data()), head.size()},
                   {const_cast<char*>(body.data()), body.size()}};
  msghdr message{};
  message.msg_iov = parts;
  message.msg_iovlen = 2;
  const ssize_t n = sendmsg(connection->fd, &message, MSG_NOSIGNAL);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (n >= 0 && static_cast<size_t>(n) < head.size() + body.size()) {
    connection->sent_bytes += static_cast<size_t>(n);
    return;
  }
  shutdown(connection->fd, SHUT_WR);
  connection->phase = connection->reader.refusal_code() != 0 ? Phase::kDraining : Phase::kDone;
}

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Start(std::vector<int> listen_fds,
                                                              Options options) {
  const int event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (event_fd < 0) {
    const std::string cause = strerror(errno);
    for (const int fd : listen_fds) close(fd);
    return absl::UnavailableError(
        absl::StrCat("cannot serve HTTP: ", cause, "; raise the limit of open files"));
  }
  std::unique_ptr<HttpServer> server(new HttpServer);
  server->loop_ = std::make_unique<Loop>(std::move(listen_fds), event_fd, std::move(options));
  server->thread_ = std::thread([loop = server->loop_.get()] {
    pthread_setname_np(pthread_self(), "http");
    loop->Run();
  });
  return server;
}

HttpServer::HttpServer() = default;

HttpServer::~HttpServer() {
  loop_->Stop();
  thread_.join();
}

}  // namespace rasputin::api
