// Implements http1_bridge.h.

#include "server/net/gateway/http1_bridge.h"

#include <glog/logging.h>

#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "server/net/gateway/chunk_encoder.h"
#include "server/net/gateway/json_encoder.h"
#include "server/net/transport/grpc_headers.h"

namespace rasputin::server {
namespace {

constexpr size_t kBacklogBytes = 32 << 10;
// This leaves room for the pseudo-headers. A field counts with 32 bytes more, as in HTTP/2.
constexpr size_t kHeadBytesMax = kMetadataBytesMax - 256;
constexpr size_t kFieldOverheadBytes = 32;
// Many clients read no answer before they have sent the whole body, even if it is refused.
constexpr size_t kDroppedBytesMax = 128 << 20;
// The socket slows the server down, so the windows need not.
constexpr int32_t kOpenWindowBytes = 1 << 30;
// This estimate covers nghttp2's buffer for frames, its tables, and the head of a request.
constexpr size_t kBridgeBytes = 64 << 10;

api::HttpParser NewRequestParser() {
  api::HttpParser::Options options;
  options.head_bytes_max = kMetadataBytesMax;
  return api::HttpParser(options);
}

bool IsPassedOn(absl::string_view name, absl::string_view value) {
  // gRPC has its status in trailers, which the bridge does not carry.
  if (name == "content-type") return !absl::StartsWith(value, "application/grpc");
  return name == "authorization" || name == "user-agent" || name == "origin" ||
         name == "content-encoding" || name == "rasputin-collection" || name == "grpc-timeout" ||
         name == "rasputin-tag" || name == "traceparent" ||
         absl::StartsWith(name, "grpc-metadata-");
}

absl::string_view TextOf(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

nghttp2_nv FieldOf(absl::string_view name, absl::string_view value) {
  const auto bytes = [](absl::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

struct Http1Bridge::Callbacks {
  static Http1Bridge* Self(void* user) { return static_cast<Http1Bridge*>(user); }

  static ssize_t OfferBody(nghttp2_session*, int32_t id, uint8_t* into, size_t size_max,
                           uint32_t* flags, nghttp2_data_source*, void* user) {
    Exchange& exchange = Self(user)->exchange_;
    // A body that was cut short must never look complete.
    if (id != exchange.stream || exchange.response_ended) return NGHTTP2_ERR_DEFERRED;
    const size_t size = exchange.body.copy(reinterpret_cast<char*>(into), size_max);
    exchange.body.erase(0, size);
    if (exchange.request_ended && exchange.body.empty()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
    } else if (size == 0) {
      return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(size);
  }

  static int ResponseField(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name_bytes,
                           size_t name_size, const uint8_t* value_bytes, size_t value_size, uint8_t,
                           void* user) {
    Exchange& exchange = Self(user)->exchange_;
    if (frame->hd.stream_id != exchange.stream) return 0;
    const absl::string_view name = TextOf(name_bytes, name_size);
    const absl::string_view value = TextOf(value_bytes, value_size);
    int status = 0;
    if (name == ":status" && absl::SimpleAtoi(value, &status)) {
      exchange.response_head = absl::StrCat("HTTP/1.1 ", status, " ", api::ReasonPhraseOf(status));
      exchange.has_length = status == 204;  // Such a response ends with its head.
    } else if (name == kChunksHeader) {
      exchange.comes_in_chunks = true;
    } else {
      absl::StrAppend(&exchange.response_head, "\r\n", name, ": ", value);
      exchange.has_length |= name == "content-length";
    }
    return 0;
  }

  static int ResponseData(nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size,
                          void* user) {
    Http1Bridge* self = Self(user);
    if (id != self->exchange_.stream || size == 0 || self->closed_) return 0;
    const bool wraps = self->exchange_.chunked && !self->exchange_.comes_in_chunks;
    if (wraps) self->to_client_.Append(absl::StrCat(absl::Hex(size), "\r\n"));
    self->to_client_.Append(TextOf(bytes, size));
    if (wraps) self->to_client_.Append("\r\n");
    return 0;
  }

  static int Frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    Http1Bridge* self = Self(user);
    const nghttp2_frame_hd& head = frame->hd;
    if (head.type == NGHTTP2_GOAWAY) {
      self->keeps_alive_ = false;
      if (self->exchange_.stream == 0 || self->exchange_.response_ended) self->Close();
    }
    if (head.stream_id != self->exchange_.stream || self->closed_) return 0;
    if (head.type != NGHTTP2_HEADERS && head.type != NGHTTP2_DATA) return 0;
    if (!self->exchange_.responding) self->BeginResponse();
    if ((head.flags & NGHTTP2_FLAG_END_STREAM) != 0) self->EndResponse();
    return 0;
  }

  // HTTP/1.1 can report a broken response only by ending the connection.
  static int StreamClosed(nghttp2_session*, int32_t id, uint32_t, void* user) {
    Http1Bridge* self = Self(user);
    if (id == self->exchange_.stream && !self->exchange_.response_ended) self->Close();
    return 0;
  }
};

Http1Bridge::Http1Bridge() : parser_(NewRequestParser()) {
  nghttp2_session_callbacks* all = nullptr;
  CHECK_EQ(nghttp2_session_callbacks_new(&all), 0);
  nghttp2_session_callbacks_set_on_header_callback(all, Callbacks::ResponseField);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, Callbacks::ResponseData);
  nghttp2_session_callbacks_set_on_frame_recv_callback(all, Callbacks::Frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(all, Callbacks::StreamClosed);
  CHECK_EQ(nghttp2_session_client_new(&session_, all, this), 0);
  nghttp2_session_callbacks_del(all);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kOpenWindowBytes}};
  CHECK_EQ(nghttp2_submit_settings(session_, 0, settings, std::size(settings)), 0);
  CHECK_EQ(nghttp2_session_set_local_window_size(session_, 0, 0, kOpenWindowBytes), 0);
}

Http1Bridge::~Http1Bridge() { nghttp2_session_del(session_); }

bool Http1Bridge::WantsInput() const {
  return closed_ || input_.size() + exchange_.body.size() < kBacklogBytes;
}

void Http1Bridge::FromClient(absl::string_view bytes) {
  if (!closed_) input_.append(bytes.data(), bytes.size());
}

bool Http1Bridge::HasFrames() const {
  return !frames_.empty() || CanParse() || (started_ && nghttp2_session_want_write(session_) != 0);
}

size_t Http1Bridge::ToServer(char* into, size_t size) {
  if (CanParse()) Parse();
  while (started_ && frames_.size() < kBacklogBytes) {
    const uint8_t* frame = nullptr;
    const ssize_t count = nghttp2_session_mem_send(session_, &frame);
    CHECK_GE(count, 0) << "no memory is left for HTTP/2 frames";
    if (count == 0) break;
    absl::StrAppend(&frames_, TextOf(frame, static_cast<size_t>(count)));
  }
  const size_t count = frames_.copy(into, size);
  frames_ = frames_.substr(count);
  frames_.shrink_to_fit();
  return count;
}

bool Http1Bridge::FromServer(absl::string_view bytes) {
  const auto* first = reinterpret_cast<const uint8_t*>(bytes.data());
  return nghttp2_session_mem_recv(session_, first, bytes.size()) >= 0;
}

size_t Http1Bridge::bytes() const {
  return kBridgeBytes + input_.capacity() + exchange_.body.capacity() + frames_.capacity();
}

bool Http1Bridge::CanParse() const {
  return !closed_ && (exchange_.request_ended ? exchange_.response_ended : !input_.empty());
}

void Http1Bridge::Parse() {
  if (exchange_.request_ended) {
    if (!keeps_alive_) return Close();
    exchange_ = Exchange();
    exchange_.body.shrink_to_fit();
    parser_ = NewRequestParser();
  }
  const std::string input = std::exchange(input_, {});
  absl::string_view rest = input;
  while (!closed_ && !exchange_.request_ended) {
    const api::HttpParser::Event event = parser_.Next(&rest);
    if (event == api::HttpParser::Event::kNeedsMore) break;
    Take(event);
  }
  if (closed_) return;
  input_ = std::string(rest);
  // This fails unless nghttp2 waits for more of the body, and then nothing needs to be done.
  if (exchange_.stream > 0) nghttp2_session_resume_data(session_, exchange_.stream);
}

void Http1Bridge::Take(api::HttpParser::Event event) {
  using Event = api::HttpParser::Event;
  const api::HttpParser::Message& request = parser_.message();
  if (event == Event::kHeader) {
    exchange_.field_bytes += request.name.size() + request.value.size() + kFieldOverheadBytes;
    exchange_.fields.emplace_back(request.name, request.value);
  }
  if (request.target.size() + exchange_.field_bytes > kHeadBytesMax ||
      (event == Event::kRefused && request.fault == api::HttpParser::Fault::kLongHead)) {
    Refuse(431, "The address and the headers may have about 16 KiB together. Shorten them.");
  } else if (event == Event::kRefused) {
    Refuse(400, request.advice);
  } else if (event == Event::kHeadEnd) {
    SubmitRequest();
  } else if (event == Event::kBody && exchange_.response_ended) {
    exchange_.dropped_bytes += request.body_piece.size();
    if (exchange_.dropped_bytes > kDroppedBytesMax) Close();
  } else if (event == Event::kBody) {
    exchange_.body.append(request.body_piece.data(), request.body_piece.size());
  } else if (event == Event::kEnd) {
    exchange_.request_ended = true;
  }
}

void Http1Bridge::Refuse(int status, absl::string_view advice) {
  if (!exchange_.responding) {
    const std::string title = absl::StrCat(status, " ", api::ReasonPhraseOf(status));
    const std::string text = absl::StrCat(title, ": ", advice, "\n");
    to_client_.Append(absl::StrCat("HTTP/1.1 ", title,
                                   "\r\ncontent-type: text/plain; charset=utf-8\r\n"
                                   "connection: close\r\ncontent-length: ",
                                   text.size(), "\r\n\r\n", text));
  }
  Close();
}

void Http1Bridge::SubmitRequest() {
  const api::HttpParser::Message& request = parser_.message();
  exchange_.is_old = request.is_old;
  if (!request.keeps_alive) keeps_alive_ = false;
  std::string path = request.target;
  if (!exchange_.is_old && request.method == "POST") path += kChunksQuery;
  std::vector<nghttp2_nv> fields = {FieldOf(":method", request.method), FieldOf(":scheme", "http"),
                                    FieldOf(":path", path)};
  bool waits = false;
  bool is_chunked = false;
  uint64_t length = 0;
  std::string length_text;
  for (const auto& [name, value] : exchange_.fields) {
    if (IsPassedOn(name, value)) fields.push_back(FieldOf(name, value));
    is_chunked |= name == "transfer-encoding";
    if (name == "content-length" && absl::SimpleAtoi(value, &length))
      length_text = absl::StrCat(length);
    waits |= name == "expect" && absl::EqualsIgnoreCase(value, "100-continue");
  }
  // The port of a keyspace sets this much memory aside for the body.
  if (length > 0 && !is_chunked) fields.push_back(FieldOf("content-length", length_text));
  if (waits && !exchange_.is_old) to_client_.Append("HTTP/1.1 100 Continue\r\n\r\n");
  nghttp2_data_provider body{};
  body.read_callback = Callbacks::OfferBody;
  // The result is negative when the numbers of streams are used up.
  exchange_.stream =
      nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, nullptr);
  started_ = true;
  if (exchange_.stream < 0) Close();
}

void Http1Bridge::BeginResponse() {
  exchange_.responding = true;
  exchange_.chunked = !exchange_.has_length && !exchange_.is_old;
  to_client_.Append(absl::StrCat(exchange_.response_head,
                                 exchange_.chunked ? "\r\ntransfer-encoding: chunked" : "",
                                 keeps_alive_ ? "" : "\r\nconnection: close", "\r\n\r\n"));
}

void Http1Bridge::EndResponse() {
  exchange_.response_ended = true;
  exchange_.body.clear();
  if (exchange_.chunked) to_client_.Append("0\r\n\r\n");
  if (nghttp2_session_get_stream_local_close(session_, exchange_.stream) == 0) {
    nghttp2_submit_rst_stream(session_, 0, exchange_.stream, NGHTTP2_NO_ERROR);
  }
}

void Http1Bridge::Close() {
  if (std::exchange(closed_, true)) return;
  started_ = true;
  std::string().swap(input_);
  if (!std::exchange(exchange_.response_ended, true) && exchange_.stream > 0) {
    nghttp2_submit_rst_stream(session_, 0, exchange_.stream, NGHTTP2_CANCEL);
  }
  nghttp2_submit_goaway(session_, 0, 0, NGHTTP2_NO_ERROR, nullptr, 0);
}

}  // namespace rasputin::server
