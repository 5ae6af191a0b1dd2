// See http2_link.h.

#include "client/cli/bench/http2_link.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <deque>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/route/host_port.h"
#include "client/cli/bench/tcp_socket.h"
#include "client/internal/tls/tls_session.h"

namespace rasputin::client {
namespace {

// A gRPC message begins with a flag for compression and four bytes of length.
constexpr size_t kMessageHeadBytes = 5;
constexpr int32_t kWindowBytes = 1 << 30;
constexpr size_t kReadBytes = 256 << 10;
constexpr int kSocketsPerPoll = 32;
constexpr int kHandshakePatienceMs = 5000;

absl::string_view TextOf(const uint8_t* data, size_t length) {
  return {reinterpret_cast<const char*>(data), length};
}

// The texts must outlive the call.
nghttp2_nv Header(absl::string_view name, absl::string_view value) {
  return {reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
          reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
          NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

struct Peer {
  std::string address;
  TcpSocket socket;
  nghttp2_session* session = nullptr;  // It is null while the connection is broken.
  std::string output;
  std::optional<TlsSession> tls;  // It appends to `output`.
  bool gathering = false;
  bool awaits_room = false;
};

struct Exchange {
  void SetRequest(absl::string_view bytes) {
    const uint32_t length = htonl(static_cast<uint32_t>(bytes.size()));
    request.assign(1, '\0').append(reinterpret_cast<const char*>(&length), sizeof(length));
    request.append(bytes.data(), bytes.size());
    sent = 0;
  }

  uint32_t number = 0;
  Peer* peer = nullptr;  // It is null once the call has ended.
  int32_t stream = 0;
  bool stays_open = false;
  std::string request;
  size_t sent = 0;
  std::string input;  // It holds the beginning of an incomplete response.
  std::string code;
  std::string details;
};

class Http2Link final : public Link {
 public:
  explicit Http2Link(const Credentials& credentials) {
    if (credentials.uses_tls()) tls_.emplace(credentials);
    if (!credentials.token.empty()) authorization_ = "Bearer " + credentials.token;
    PCHECK(epoll_ >= 0 && alarm_ >= 0) << "raise the limit of open files";
    Watch(EPOLL_CTL_ADD, alarm_, EPOLLIN | EPOLLET, nullptr);
    CHECK_EQ(nghttp2_session_callbacks_new(&callbacks_), 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks_, OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks_, OnData);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks_, OnClose);
  }

  ~Http2Link() override {
    for (const Peer& peer : peers_) nghttp2_session_del(peer.session);
    nghttp2_session_callbacks_del(callbacks_);
    close(alarm_);
    close(epoll_);
  }

  absl::Status Connect(uint32_t connection, const std::string& address) override {
    while (peers_.size() <= connection) peers_.emplace_back();
    Peer& peer = peers_[connection];
    if (peer.session != nullptr && peer.socket.IsAlive()) return absl::OkStatus();
    Break(&peer);
    peer.address = address;
    absl::Status status = peer.socket.Connect(address);
    OpenSession(&peer);
    Send(&peer);
    return status.ok() && tls_.has_value() ? AwaitHandshake(&peer) : status;
  }

  void Start(uint32_t number, uint32_t connection, const char* method, Shape shape,
             absl::string_view request) override {
    Peer& peer = peers_[connection];
    if (peer.session == nullptr) {
      peer.socket.Reconnect();
      OpenSession(&peer);
    }
    while (calls_.size() <= number) calls_.emplace_back();
    Exchange& call = calls_[number];
    call.number = number;
    call.peer = &peer;
    call.stays_open = shape == Shape::kStream;
    call.SetRequest(request);
    call.input.clear();
    call.code.clear();
    call.details.clear();
    nghttp2_nv headers[9] = {Header(":method", "POST"),
                             Header(":scheme", tls_.has_value() ? "https" : "http"),
                             Header(":path", method),
                             Header(":authority", peer.address),
                             Header("content-type", "application/grpc"),
                             Header("te", "trailers")};
    size_t count = 6;
    if (!authorization_.empty()) headers[count++] = Header("authorization", authorization_);
    if (!cluster().empty()) headers[count++] = Header(kClusterHeaderName, cluster());
    if (!tag().empty()) headers[count++] = Header(kTagHeaderName, tag());
    nghttp2_data_provider body = {};
    body.source.ptr = &call;
    body.read_callback = ReadRequest;
    call.stream = nghttp2_submit_request(peer.session, nullptr, headers, count, &body, &call);
    if (call.stream < 0) Break(&peer);  // The numbers of streams have run out.
    Send(&peer);
  }

  void Write(uint32_t number, absl::string_view request) override {
    Exchange& call = calls_[number];
    if (call.peer == nullptr) return;
    call.SetRequest(request);
    nghttp2_session_resume_data(call.peer->session, call.stream);
    Send(call.peer);
  }

  void Cancel(uint32_t number) override {
    Exchange& call = calls_[number];
    if (call.peer == nullptr) return;
    call.code = "4";
    call.details = "no answer came before the deadline";
    nghttp2_submit_rst_stream(call.peer->session, NGHTTP2_FLAG_NONE, call.stream, NGHTTP2_CANCEL);
    Send(call.peer);
  }

  void Gather(uint32_t connection, bool on) override {
    peers_[connection].gathering = on;
    Send(&peers_[connection]);
  }

  void Poll(std::chrono::milliseconds wait_max, std::unique_lock<std::mutex>* lock,
            Listener* listener) override {
    listener_ = listener;
    waiting_ = written_.empty() && ended_.empty();
    const int wait_ms = waiting_ ? static_cast<int>(wait_max.count()) : 0;
    epoll_event events[kSocketsPerPoll];
    lock->unlock();
    const int count = epoll_wait(epoll_, events, kSocketsPerPoll, wait_ms);
    lock->lock();
    waiting_ = false;
    for (int i = 0; i < count; ++i) {
      auto* peer = static_cast<Peer*>(events[i].data.ptr);
      if (peer == nullptr || peer->session == nullptr) continue;
      Receive(peer);
      Send(peer);
    }
    for (const Exchange* call : written_) listener->OnWritten(call->number);
    written_.clear();
    for (const Exchange* call : ended_) listener->OnEnd(call->number, ErrorOf(*call));
    ended_.clear();
  }

 private:
  static std::string ErrorOf(const Exchange& call) {
    if (call.code.empty()) return "the connection or the stream broke before the answer";
    return call.code == "0" ? "" : absl::StrCat("gRPC code ", call.code, ": ", call.details);
  }

  void Watch(int change, int descriptor, uint32_t events, Peer* peer) {
    epoll_event event = {};
    event.events = events;
    event.data.ptr = peer;
    epoll_ctl(epoll_, change, descriptor, &event);
  }

  void OpenSession(Peer* peer) {
    if (tls_.has_value()) {
      peer->tls.emplace(
          &*tls_, api::SplitHostPort(peer->address).value_or(api::HostPort{"localhost", 0}).host,
          &peer->output);
    }
    CHECK_EQ(nghttp2_session_client_new(&peer->session, callbacks_, this), 0);
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes},
                                               {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    nghttp2_submit_settings(peer->session, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(peer->session, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
    Watch(EPOLL_CTL_ADD, peer->socket.descriptor(), EPOLLIN, peer);
  }

  // Handshakes must not fall into the measured time.
  absl::Status AwaitHandshake(Peer* peer) {
    pollfd wanted = {peer->socket.descriptor(), POLLIN, 0};
    while (!peer->tls->verified()) {
      if (peer->session == nullptr || poll(&wanted, 1, kHandshakePatienceMs) != 1) {
        return absl::UnavailableError(absl::StrCat("the TLS handshake with ", peer->address,
                                                   " failed; see the server's log"));
      }
      Receive(peer);
      Send(peer);
    }
    return absl::OkStatus();
  }

  void Break(Peer* peer) {
    if (peer->session == nullptr) return;
    Watch(EPOLL_CTL_DEL, peer->socket.descriptor(), 0, peer);
    nghttp2_session_del(peer->session);
    peer->session = nullptr;
    peer->output.clear();
    peer->awaits_room = false;
    for (Exchange& call : calls_) {
      if (call.peer == peer) End(&call);
    }
  }

  void Receive(Peer* peer) {
    const ssize_t length = recv(peer->socket.descriptor(), buffer_.data(), buffer_.size(), 0);
    if (length < 0 && errno == EAGAIN) return;
    if (length <= 0) return Break(peer);
    absl::string_view input = TextOf(buffer_.data(), static_cast<size_t>(length));
    bool intact = true;
    if (peer->tls.has_value()) {
      decrypted_.clear();
      intact = peer->tls->Receive(input, &decrypted_).ok();
      input = decrypted_;
    }
    const auto* data = reinterpret_cast<const uint8_t*>(input.data());
    if (nghttp2_session_mem_recv(peer->session, data, input.size()) < 0 || !intact) Break(peer);
  }

  void Send(Peer* peer) {
    if (peer->session == nullptr || peer->gathering) return;
    const uint8_t* data = nullptr;
    ssize_t length = 0;
    std::string& frames = peer->tls.has_value() ? to_encrypt_ : peer->output;
    while ((length = nghttp2_session_mem_send(peer->session, &data)) > 0) {
      frames.append(reinterpret_cast<const char*>(data), static_cast<size_t>(length));
    }
    if (peer->tls.has_value()) peer->tls->Send(to_encrypt_);
    to_encrypt_.clear();
    if (length < 0 || nghttp2_session_want_read(peer->session) == 0) return Break(peer);
    if (peer->output.empty()) return;
    const int descriptor = peer->socket.descriptor();
    length = send(descriptor, peer->output.data(), peer->output.size(), MSG_NOSIGNAL);
    if (length < 0 && errno != EAGAIN) return Break(peer);
    if (length > 0) peer->output.erase(0, static_cast<size_t>(length));
    const bool needs_room = !peer->output.empty();
    if (peer->awaits_room == needs_room) return;
    peer->awaits_room = needs_room;
    Watch(EPOLL_CTL_MOD, descriptor, EPOLLIN | (needs_room ? uint32_t{EPOLLOUT} : 0), peer);
  }

  // Keeps an event for Poll, which may be waiting on another thread.
  void Report(Exchange* call, std::vector<Exchange*>* events) {
    events->push_back(call);
    if (waiting_) eventfd_write(alarm_, 1);
    waiting_ = false;
  }

  void End(Exchange* call) {
    call->peer = nullptr;
    Report(call, &ended_);
  }

  static Exchange* CallOf(nghttp2_session* session, int32_t stream) {
    return static_cast<Exchange*>(nghttp2_session_get_stream_user_data(session, stream));
  }

  static ssize_t ReadRequest(nghttp2_session*, int32_t, uint8_t* out, size_t room, uint32_t* flags,
                             nghttp2_data_source* source, void* self) {
    auto* link = static_cast<Http2Link*>(self);
    auto* call = static_cast<Exchange*>(source->ptr);
    const size_t length = call->request.copy(reinterpret_cast<char*>(out), room, call->sent);
    if (length == 0) return NGHTTP2_ERR_DEFERRED;
    call->sent += length;
    if (call->sent < call->request.size()) return static_cast<ssize_t>(length);
    if (call->stays_open) {
      link->Report(call, &link->written_);
    } else {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return static_cast<ssize_t>(length);
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                      size_t name_length, const uint8_t* value, size_t length, uint8_t, void*) {
    const bool is_code = TextOf(name, name_length) == "grpc-status";
    if (!is_code && TextOf(name, name_length) != "grpc-message") return 0;
    Exchange* call = CallOf(session, frame->hd.stream_id);
    if (call == nullptr) return 0;
    (is_code ? call->code : call->details) = std::string(TextOf(value, length));
    return 0;
  }

  static int OnData(nghttp2_session* session, uint8_t, int32_t stream, const uint8_t* data,
                    size_t length, void* self) {
    Exchange* call = CallOf(session, stream);
    if (call == nullptr) return 0;
    absl::string_view rest = call->input.append(reinterpret_cast<const char*>(data), length);
    while (rest.size() >= kMessageHeadBytes) {
      uint32_t size = 0;
      std::memcpy(&size, rest.data() + 1, sizeof(size));
      size = ntohl(size);
      if (rest.size() < kMessageHeadBytes + size) break;
      static_cast<Http2Link*>(self)->listener_->OnResponse(call->number,
                                                           rest.substr(kMessageHeadBytes, size));
      rest.remove_prefix(kMessageHeadBytes + size);
    }
    call->input.erase(0, call->input.size() - rest.size());
    return 0;
  }

  static int OnClose(nghttp2_session* session, int32_t stream, uint32_t, void* self) {
    if (Exchange* call = CallOf(session, stream)) static_cast<Http2Link*>(self)->End(call);
    return 0;
  }

  const int epoll_ = epoll_create1(EPOLL_CLOEXEC);
  const int alarm_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  nghttp2_session_callbacks* callbacks_ = nullptr;
  std::optional<TlsClientContext> tls_;
  std::string authorization_;
  std::string decrypted_;
  std::string to_encrypt_;
  // The elements of a deque stay in place when it grows.
  std::deque<Peer> peers_;
  std::deque<Exchange> calls_;
  std::vector<Exchange*> written_;
  std::vector<Exchange*> ended_;
  std::vector<uint8_t> buffer_ = std::vector<uint8_t>(kReadBytes);
  Listener* listener_ = nullptr;
  bool waiting_ = false;
};

}  // namespace

std::unique_ptr<Link> NewHttp2Link(const Credentials& credentials) {
  return std::make_unique<Http2Link>(credentials);
}

}  // namespace rasputin::client
