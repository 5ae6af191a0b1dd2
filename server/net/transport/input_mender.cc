// Implements input_mender.h with the frames of RFC 9113, section 6.

#include "server/net/transport/input_mender.h"

#include <algorithm>
#include <cstring>

namespace rasputin::server {
namespace {

constexpr size_t kLastStreamBytes = 4;
constexpr size_t kPriorityBytes = 5;

}  // namespace

void InputMender::Mend(absl::Span<char> bytes) {
  while (!bytes.empty()) {
    const size_t count = std::min(payload_left_, bytes.size());
    for (size_t i = 0; mends_ && i < count; ++i) {
      bytes[i] = static_cast<char>(
          MendPayload(length_ - payload_left_ + i, static_cast<uint8_t>(bytes[i])));
    }
    payload_left_ -= count;
    bytes.remove_prefix(count);
    const size_t taken = std::min(header_.size() - header_size_, bytes.size());
    memcpy(&header_[header_size_], bytes.data(), taken);
    bytes.remove_prefix(taken);
    header_size_ += taken;
    if (header_size_ == header_.size()) BeginFrame();
  }
}

void InputMender::BeginFrame() {
  length_ = size_t{header_[0]} << 16 | size_t{header_[1]} << 8 | header_[2];
  payload_left_ = length_;
  header_size_ = padding_ = 0;
  const uint8_t type = header_[3];
  const bool ends_block = (header_[4] & NGHTTP2_FLAG_END_HEADERS) != 0;
  const bool begins_large_block =
      type == NGHTTP2_HEADERS && (!ends_block || length_ > FieldSplitter::kTextBytesMax);
  if (begins_large_block) splitter_ = FieldSplitter();
  mends_ = begins_large_block || type == NGHTTP2_CONTINUATION || type == NGHTTP2_GOAWAY;
}

uint8_t InputMender::MendPayload(size_t at, uint8_t byte) {
  if (header_[3] == NGHTTP2_GOAWAY) return at < kLastStreamBytes ? 0 : byte;
  const uint8_t flags = header_[3] == NGHTTP2_HEADERS ? header_[4] : 0;
  size_t fields_at = (flags & NGHTTP2_FLAG_PRIORITY) != 0 ? kPriorityBytes : 0;
  if ((flags & NGHTTP2_FLAG_PADDED) != 0) {
    if (at == 0) padding_ = byte;
    ++fields_at;
  }
  return at >= fields_at && at + padding_ < length_ ? splitter_.Pass(byte) : byte;
}

}  // namespace rasputin::server
