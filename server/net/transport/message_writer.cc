// Implements message_writer.h.

#include "server/net/transport/message_writer.h"

#include <cstring>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

constexpr size_t kPrefixBytes = 5;
// A message up to this size shares one allocation with its prefix.
constexpr size_t kCopiedBytesMax = 1024;

void PutPrefix(size_t message_bytes, char* out) {
  *out++ = 0;  // The message is not compressed.
  for (const int shift : {24, 16, 8, 0}) *out++ = static_cast<char>(message_bytes >> shift);
}

}  // namespace

void MessageWriter::Add(absl::Cord message) {
  FrameJoined();
  Frame(std::move(message));
}

void MessageWriter::AddJoinable(absl::Cord page) {
  if (joined_.size() + page.size() > kJoinedBytesMax) FrameJoined();
  joined_.Append(std::move(page));
}

void MessageWriter::BeginMessage(size_t bytes) {
  FrameJoined();
  char prefix[kPrefixBytes];
  PutPrefix(bytes, prefix);
  framed_.Append(absl::string_view(prefix, kPrefixBytes));
}

size_t MessageWriter::Prepare() {
  if (framed_.empty()) FrameJoined();
  return framed_.size();
}

void MessageWriter::MoveTo(size_t count, absl::Cord* output) {
  if (count == framed_.size()) return output->Append(std::exchange(framed_, absl::Cord()));
  output->Append(framed_.Subcord(0, count));
  framed_.RemovePrefix(count);
}

void MessageWriter::FrameJoined() {
  if (!joined_.empty()) Frame(std::exchange(joined_, absl::Cord()));
}

void MessageWriter::Frame(absl::Cord message) {
  char buffer[kPrefixBytes + kCopiedBytesMax];
  PutPrefix(message.size(), buffer);
  size_t size = kPrefixBytes;
  if (message.size() > kCopiedBytesMax) {
    framed_.Append(absl::string_view(buffer, size));
    return framed_.Append(std::move(message));
  }
  for (const absl::string_view chunk : message.Chunks()) {
    memcpy(buffer + size, chunk.data(), chunk.size());
    size += chunk.size();
  }
  framed_.Append(absl::string_view(buffer, size));
}

}  // namespace rasputin::server
