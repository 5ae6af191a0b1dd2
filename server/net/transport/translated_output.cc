// Implements translated_output.h.

#include "server/net/transport/translated_output.h"

namespace rasputin::server {

void TranslatedOutput::Announce(uint64_t bytes, ByteQueue* line) {
  if (line != nullptr && encoder_->wants_whole_messages()) next_.room = line->TryToTake(bytes);
  if (!is_joining()) next_.announced_bytes = bytes;
}

void TranslatedOutput::Add(absl::Cord bytes) {
  next_.bytes.Append(std::move(bytes));
  if (is_joining() && next_.bytes.size() < next_.room->bytes()) return;
  bytes_ += next_.bytes.size();
  waiting_.push_back(std::exchange(next_, Piece()));
}

void TranslatedOutput::End(absl::Status status) {
  next_ = Piece();
  end_ = std::move(status);
}

ResponsePart TranslatedOutput::Next() {
  if (waiting_.empty()) return encoder_->End(*std::exchange(end_, std::nullopt));
  const Piece& piece = waiting_.front();
  const bool is_begun = encoder_->HasMore();
  if (!is_begun && piece.announced_bytes != 0) encoder_->Announce(piece.announced_bytes);
  ResponsePart part = is_begun ? encoder_->Continue() : encoder_->Encode(piece.bytes);
  if (!encoder_->HasMore()) {
    bytes_ -= piece.bytes.size();
    waiting_.pop_front();
  }
  return part;
}

}  // namespace rasputin::server
