// Implements unpacker.h with zlib.

#include "server/net/transport/unpacker.h"

#include <glog/logging.h>

#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

constexpr size_t kStepBytes = 64 << 10;
// A message grows unusually if it exceeds this multiple of its packed bytes by this margin.
constexpr size_t kUsualRatio = 32;
constexpr size_t kMarginBytes = 256 << 10;

}  // namespace

Unpacker::Unpacker(absl::Cord packed, size_t bytes_max)
    : packed_(std::move(packed)), bytes_max_(bytes_max) {
  constexpr int kEitherHeader = 32;
  CHECK_EQ(inflateInit2(&stream_, MAX_WBITS + kEitherHeader), Z_OK);
}

Unpacker::~Unpacker() { inflateEnd(&stream_); }

Unpacker::Progress Unpacker::Step() {
  absl::Cord piece = packed_.Subcord(read_bytes_, kStepBytes);
  const absl::string_view input = piece.Flatten();
  char output[kStepBytes];
  stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(input.data()));
  stream_.avail_in = static_cast<uInt>(input.size());
  stream_.next_out = reinterpret_cast<Bytef*>(output);
  stream_.avail_out = sizeof(output);
  const size_t bytes_left = packed_.size() - read_bytes_;
  int result = Z_OK;
  do {
    result = inflate(&stream_, Z_NO_FLUSH);
    const bool member_follows = input.size() - stream_.avail_in < bytes_left;
    if (result == Z_STREAM_END && member_follows) result = inflateReset(&stream_);
  } while (result == Z_OK && stream_.avail_in > 0 && stream_.avail_out > 0);
  stream_.next_in = stream_.next_out = nullptr;
  read_bytes_ += input.size() - stream_.avail_in;
  unpacked_bytes_ += sizeof(output) - stream_.avail_out;
  if (unpacked_bytes_ > bytes_max_) return Progress::kTooLarge;
  if (pass_ == Pass::kFirst && unpacked_bytes_ > kUsualRatio * read_bytes_ + kMarginBytes) {
    pass_ = Pass::kMeasuring;
    plain_.Clear();
  }
  if (pass_ != Pass::kMeasuring) {
    plain_.Append(absl::string_view(output, sizeof(output) - stream_.avail_out));
  }
  if (result == Z_OK) return Progress::kUnfinished;
  if (result != Z_STREAM_END) return Progress::kCorrupt;
  if (pass_ != Pass::kMeasuring) return Progress::kDone;
  pass_ = Pass::kSecond;
  read_bytes_ = unpacked_bytes_ = 0;
  CHECK_EQ(inflateReset(&stream_), Z_OK);
  return Progress::kUnfinished;
}

}  // namespace rasputin::server
