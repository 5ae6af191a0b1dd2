// Implements raw_client.h.

#include "server/net/transport/testing/raw_client.h"

#include <glog/logging.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace rasputin::server {
namespace {

uint32_t NumberAt(const std::string& bytes, size_t at) {
  uint32_t value = 0;
  for (const char byte : bytes.substr(at, 4)) value = (value << 8) | static_cast<uint8_t>(byte);
  return value;
}

uint8_t* Bytes(const std::string& text) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
}

}  // namespace

RawClient::RawClient(int port, uint32_t window, uint32_t extra_window)
    : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
  CHECK_EQ(nghttp2_hd_deflate_new(&deflater_, 4096), 0);
  CHECK_EQ(nghttp2_hd_inflate_new(&inflater_), 0);
  const timeval patience{30, 0};
  setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  const int on = 1;
  setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  PCHECK(connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
  send(fd_, NGHTTP2_CLIENT_MAGIC, NGHTTP2_CLIENT_MAGIC_LEN, MSG_NOSIGNAL);
  Frame(NGHTTP2_SETTINGS, 0, 0,
        Number(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE).substr(2) + Number(window));
  Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, Number(extra_window));
  CHECK(ReadUntil([this] { return greeted_; }));
}

RawClient::~RawClient() {
  close(fd_);
  nghttp2_hd_deflate_del(deflater_);
  nghttp2_hd_inflate_del(inflater_);
}

std::string RawClient::Number(uint32_t value) {
  std::string bytes;
  for (const int shift : {24, 16, 8, 0}) bytes.push_back(static_cast<char>(value >> shift));
  return bytes;
}

std::string RawClient::Message(const std::string& body, char flag) {
  return flag + Number(body.size()) + body;
}

void RawClient::Frame(uint8_t type, uint8_t flags, uint32_t id, const std::string& payload) {
  const std::string frame =
      Number((payload.size() << 8) | type) + static_cast<char>(flags) + Number(id) + payload;
  send(fd_, frame.data(), frame.size(), MSG_NOSIGNAL);
}

uint32_t RawClient::Open(const std::string& path, Headers headers) {
  headers.insert({{":method", "POST"},
                  {":path", path},
                  {":scheme", "http"},
                  {"content-type", "application/grpc"}});
  std::vector<nghttp2_nv> fields;
  for (const auto& [name, value] : headers) {
    fields.push_back({Bytes(name), Bytes(value), name.size(), value.size(), 0});
  }
  std::string block(nghttp2_hd_deflate_bound(deflater_, fields.data(), fields.size()), '\0');
  block.resize(
      nghttp2_hd_deflate_hd(deflater_, Bytes(block), block.size(), fields.data(), fields.size()));
  Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, next_id_, block);
  return std::exchange(next_id_, next_id_ + 2);
}

void RawClient::Data(uint32_t id, const std::string& bytes, bool end) {
  Frame(NGHTTP2_DATA, end ? NGHTTP2_FLAG_END_STREAM : NGHTTP2_FLAG_NONE, id, bytes);
}

uint32_t RawClient::Call(const std::string& path, const std::string& body, const Headers& headers) {
  const uint32_t id = Open(path, headers);
  Data(id, Message(body), /*end=*/true);
  return id;
}

std::optional<std::string> RawClient::Read(size_t size) {
  std::string bytes(size, '\0');
  for (size_t filled = 0; filled < size;) {
    const ssize_t count = recv(fd_, &bytes[filled], size - filled, 0);
    CHECK(count >= 0 || errno != EAGAIN) << "the server is silent";
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return std::nullopt;
    filled += count;
  }
  return bytes;
}

bool RawClient::ReadUntil(const std::function<bool()>& condition) {
  while (!condition()) {
    const std::optional<std::string> header = Read(9);
    if (!header.has_value()) return false;
    const std::optional<std::string> payload = Read(NumberAt(*header, 0) >> 8);
    if (!payload.has_value()) return false;
    OnFrame((*header)[3], (*header)[4], NumberAt(*header, 5), *payload);
  }
  return true;
}

RawClient::Stream& RawClient::AwaitEnd(uint32_t id) {
  Stream& stream = streams[id];
  ReadUntil([&stream] { return stream.ended || stream.reset.has_value(); });
  return stream;
}

void RawClient::AwaitClose() {
  ReadUntil([] { return false; });
}

void RawClient::OnFrame(uint8_t type, uint8_t flags, uint32_t id, const std::string& payload) {
  Stream& stream = streams[id];
  if (type == NGHTTP2_DATA) {
    data_bytes += payload.size();
    std::string& bytes = stream.partial.append(payload);
    while (bytes.size() >= 5 && bytes.size() - 5 >= NumberAt(bytes, 1)) {
      stream.messages.push_back(bytes.substr(5, NumberAt(bytes, 1)));
      bytes.erase(0, 5 + stream.messages.back().size());
    }
  } else if (type == NGHTTP2_HEADERS) {
    Inflate(payload, &stream.headers);
    stream.ended = (flags & NGHTTP2_FLAG_END_STREAM) != 0;
  } else if (type == NGHTTP2_RST_STREAM) {
    stream.reset = NumberAt(payload, 0);
  } else if (type == NGHTTP2_WINDOW_UPDATE) {
    stream.granted_bytes += NumberAt(payload, 0);
  } else if (type == NGHTTP2_GOAWAY) {
    goaways.push_back({NumberAt(payload, 0), NumberAt(payload, 4), payload.substr(8)});
  } else if ((flags & NGHTTP2_FLAG_ACK) == 0) {
    greeted_ = true;
    if (type == NGHTTP2_PING) ++pings;
    for (size_t at = 0; type == NGHTTP2_SETTINGS && at < payload.size(); at += 6) {
      if (payload[at + 1] == NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) {
        first_window = NumberAt(payload, at + 2);
      }
    }
    Frame(type, NGHTTP2_FLAG_ACK, 0, type == NGHTTP2_PING ? payload : "");
  }
}

void RawClient::Inflate(std::string block, Headers* headers) {
  for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv field{};
    const ssize_t used =
        nghttp2_hd_inflate_hd2(inflater_, &field, &flags, Bytes(block), block.size(), 1);
    CHECK_GE(used, 0);
    if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0) {
      (*headers)[std::string(field.name, field.name + field.namelen)].assign(
          field.value, field.value + field.valuelen);
    }
    block.erase(0, used);
  }
  nghttp2_hd_inflate_end_headers(inflater_);
}

}  // namespace rasputin::server
