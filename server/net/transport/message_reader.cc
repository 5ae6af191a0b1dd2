// Implements message_reader.h. A message begins with a byte that says whether it is compressed,
// and four bytes of length.

#include "server/net/transport/message_reader.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"

namespace rasputin::server {
namespace {

// A cord would cut a larger copy into several chunks.
constexpr size_t kCordChunkBytes = 4000;
constexpr size_t kMessageOverheadBytes = 64;

absl::Status Unsupported(Encoding encoding) {
  if (encoding == Encoding::kIdentity) {
    return absl::InternalError("a message is compressed; name its encoding in grpc-encoding");
  }
  return absl::UnimplementedError("this compression is unknown; use gzip, deflate or none");
}

}  // namespace

// Clients recognise this refusal by gRPC's own words (docs/reference/errors.md).
absl::Status MessageReader::TooLarge(size_t bytes, size_t bytes_max, bool words_of_go) {
  return absl::ResourceExhaustedError(absl::StrCat(words_of_go ? "grpc: received" : "Received",
                                                   api::PhraseOf(api::Reason::kMessageTooLarge),
                                                   bytes, " vs. ", bytes_max, ")"));
}

bool MessageReader::IsTooLarge(const absl::Status& status) {
  return absl::IsResourceExhausted(status) && api::IsBecause(status, api::Reason::kMessageTooLarge);
}

absl::Status MessageReader::TooLarge(size_t bytes) const {
  return TooLarge(bytes, message_bytes_max_, words_of_go_);
}

void MessageReader::UseDecoder(std::unique_ptr<BodyDecoder> decoder) {
  decoder_ = std::move(decoder);
  if (std::exchange(ended_, false)) End();
}

void MessageReader::Split(absl::string_view bytes, bool last) {
  if (ended_) return;
  std::vector<absl::Cord> texts;
  status_ = decoder_->Split(bytes, last, message_bytes_max_, &texts);
  ended_ = last || !status_.ok();
  for (absl::Cord& text : texts) {
    waiting_bytes_ += text.size() + kMessageOverheadBytes;
    messages_.push_back({std::move(text), decoder_->is_packed()});
  }
}

std::optional<absl::Cord> MessageReader::Decode(absl::Cord text) {
  absl::StatusOr<absl::Cord> message = decoder_->Convert(std::move(text));
  if (message.ok() && message->size() <= message_bytes_max_) return *std::move(message);
  Fail(message.ok() ? TooLarge(message->size()) : message.status());
  return std::nullopt;
}

void MessageReader::Append(absl::string_view bytes, ReadBlock* block) {
  if (decoder_ != nullptr) return Split(bytes, /*last=*/false);
  while (!bytes.empty() && !ended_) {
    if (prefix_size_ < prefix_.size()) {
      prefix_[prefix_size_++] = static_cast<uint8_t>(bytes.front());
      bytes.remove_prefix(1);
      if (prefix_size_ < prefix_.size()) continue;
      BeginBody();
      if (ended_) return;
    }
    const absl::string_view piece = bytes.substr(0, length_ - body_.size());
    bytes.remove_prefix(piece.size());
    AppendToBody(piece, block);
    if (body_.size() < length_) return;
    waiting_bytes_ += length_ + kMessageOverheadBytes;
    messages_.push_back({std::exchange(body_, absl::Cord()), prefix_[0] == 1});
    prefix_size_ = 0;
  }
}

size_t MessageReader::MeasureNext(size_t known_bytes_min,
                                  std::optional<uint64_t> body_bytes) const {
  if (HasMessage()) return messages_[next_].bytes.size();
  if (ended_) return 0;
  if (decoder_ == nullptr) return prefix_size_ == prefix_.size() ? length_ : 0;
  if (decoder_->bytes() <= known_bytes_min) return 0;
  return std::min<uint64_t>(body_bytes.value_or(UINT64_MAX),
                            BodyDecoder::kTextBytesPerByte * message_bytes_max_);
}

void MessageReader::BeginBody() {
  length_ = 0;
  for (size_t i = 1; i < prefix_.size(); ++i) length_ = (length_ << 8) | prefix_[i];
  kept_bytes_ = 0;
  last_block_ = nullptr;
  if (prefix_[0] > 1) {
    status_ = absl::InternalError("these bytes are no gRPC message; use a gRPC client");
  } else if (length_ > message_bytes_max_) {
    status_ = TooLarge(length_);
  }
  ended_ = !status_.ok();
}

void MessageReader::AppendToBody(absl::string_view piece, ReadBlock* block) {
  const size_t cost = block->bytes.get() == last_block_ ? 0 : ReadBlock::kBytes;
  if (piece.size() <= kCordChunkBytes) {
    body_.Append(piece);
    kept_bytes_ += piece.size();
  } else if (kept_bytes_ + cost > 2 * (body_.size() + piece.size())) {
    body_.Append(std::string(piece));
    kept_bytes_ += piece.size();
  } else {
    body_.Append(absl::MakeCordFromExternal(piece, [held = block->bytes] {}));
    block->shared = true;
    last_block_ = block->bytes.get();
    kept_bytes_ += cost;
  }
}

void MessageReader::End() {
  if (decoder_ != nullptr) return Split({}, /*last=*/true);
  if (!std::exchange(ended_, true) && prefix_size_ > 0) {
    status_ = absl::InternalError("the stream ended inside a message; send the whole message");
  }
}

void MessageReader::Discard() {
  ended_ = true;
  messages_.clear();
  body_.Clear();
  unpacker_.reset();
  decoder_.reset();
  next_ = waiting_bytes_ = 0;
}

void MessageReader::Fail(absl::Status status) {
  Discard();
  status_ = std::move(status);
}

bool MessageReader::Unpack(Encoding encoding) {
  if (!HasMessage() || !messages_[next_].compressed) return false;
  if (encoding != Encoding::kZlib) {
    Fail(Unsupported(encoding));
    return false;
  }
  Message& message = messages_[next_];
  if (message.bytes.empty()) return false;
  if (unpacker_ == nullptr) {
    unpacker_ = std::make_unique<Unpacker>(message.bytes, message_bytes_max_);
  }
  switch (unpacker_->Step()) {
    case Unpacker::Progress::kUnfinished:
      return true;
    case Unpacker::Progress::kTooLarge:
      Fail(TooLarge(unpacker_->unpacked_bytes()));
      break;
    case Unpacker::Progress::kCorrupt:
      Fail(decoder_ != nullptr
               ? absl::InvalidArgumentError("the body is not packed as Content-Encoding says")
               : absl::InternalError("a message cannot be decompressed; send it uncompressed"));
      break;
    case Unpacker::Progress::kDone:
      waiting_bytes_ = waiting_bytes_ - message.bytes.size() + unpacker_->kept_bytes();
      message = {unpacker_->TakePlain(), false};
      unpacker_.reset();
      break;
  }
  return false;
}

std::optional<absl::Cord> MessageReader::Take(Encoding encoding) {
  while (Unpack(encoding)) {
  }
  if (!HasMessage()) return std::nullopt;
  Message message = std::move(messages_[next_++]);
  waiting_bytes_ -= message.bytes.size() + kMessageOverheadBytes;
  if (!HasMessage()) {
    messages_.clear();
    next_ = 0;
  }
  if (decoder_ != nullptr) return Decode(std::move(message.bytes));
  return std::move(message.bytes);
}

}  // namespace rasputin::server
