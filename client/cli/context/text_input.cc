// See text_input.h.

#include "client/cli/context/text_input.h"

#include <array>
#include <utility>

namespace rasputin::client {
namespace {

constexpr size_t kChunkBytes = 64 << 10;

// Waits for one byte, and takes what has arrived with it. So no line of a pipe is held back.
void ReadArrived(std::istream* in, std::string* bytes) {
  if (!in->good() || in->peek() == std::istream::traits_type::eof()) return;
  std::array<char, kChunkBytes> chunk;
  const std::streamsize count = in->readsome(chunk.data(), chunk.size());
  bytes->append(chunk.data(), static_cast<size_t>(count));
  // A stream without a buffer does not say what has arrived.
  if (count == 0) *bytes += static_cast<char>(in->get());
}

}  // namespace

absl::StatusOr<std::unique_ptr<TextInput>> TextInput::Open(std::istream* in,
                                                           const std::string& encoding) {
  std::string read;
  while (in->good() && api::TextDecoder::MayBeginMark(read)) ReadArrived(in, &read);
  absl::StatusOr<api::TextDecoder> decoder = api::TextDecoder::Open(&read, encoding);
  if (!decoder.ok()) return decoder.status();
  return std::unique_ptr<TextInput>(new TextInput(in, std::move(read), *std::move(decoder)));
}

TextInput::TextInput(std::istream* in, std::string read, api::TextDecoder decoder)
    : in_(in), read_(std::move(read)), decoder_(std::move(decoder)) {}

absl::string_view TextInput::Ahead(size_t bytes_min) {
  while (text_.size() - at_ < bytes_min && Fill()) continue;
  return absl::string_view(text_).substr(at_);
}

bool TextInput::Fill() {
  text_.erase(0, std::exchange(at_, 0));
  const size_t before = text_.size();
  while (true) {
    const bool last = !in_->good();
    decoder_.Decode(&read_, last, &text_);
    if (last || text_.size() > before) return text_.size() > before;
    ReadArrived(in_, &read_);
  }
}

}  // namespace rasputin::client
