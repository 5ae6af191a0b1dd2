// Cuts the bytes of one HTTP/2 stream into gRPC messages, and decompresses them.
//
// A large message refers to the blocks into which the socket was read, but it never keeps more than
// twice its own size alive. Everything else is copied. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_READER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_READER_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/translation.h"
#include "server/net/transport/unpacker.h"

namespace rasputin::server {

// The buffer for one read from a socket.
struct ReadBlock {
  static constexpr size_t kBytes = 256 << 10;

  std::shared_ptr<char[]> bytes{new char[kBytes]};
  bool shared = false;  // A message refers to the bytes, so they must never be overwritten.
};

class MessageReader {
 public:
  // The limit applies to a message both before and after decompression.
  explicit MessageReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  // These make and recognise the refusal of a message that exceeds the limit.
  static absl::Status TooLarge(size_t bytes, size_t bytes_max, bool words_of_go = false);
  static bool IsTooLarge(const absl::Status& status);

  // These lower and raise the limit. No byte may have been appended yet.
  void Limit(size_t bytes) { message_bytes_max_ = std::min(message_bytes_max_, bytes); }
  void Allow(size_t bytes) { message_bytes_max_ = std::max(message_bytes_max_, bytes); }
  // Words the refusal of a large message as a server in Go does.
  void UseWordsOfGo() { words_of_go_ = true; }
  // Reads a body that is not gRPC. No byte may have been appended yet.
  void UseDecoder(std::unique_ptr<BodyDecoder> decoder);
  // Takes the next bytes of the stream, which lie inside `block`. It ignores them after an error.
  void Append(absl::string_view bytes, ReadBlock* block);
  // Notes that the stream has ended, which is an error in the middle of a message.
  void End();
  // Drops what it holds, and ignores all that follows.
  void Discard();

  bool HasMessage() const { return next_ < messages_.size(); }
  // Returns whether any byte has come behind the next message.
  bool HasSecondMessage() const {
    return HasMessage() && (next_ + 1 < messages_.size() || prefix_size_ > 0);
  }
  // Returns the size of the next message, or 0 if nothing tells it yet. For a text that is arriving
  // and has more than `known_bytes_min`, that is an upper bound, at most `body_bytes`.
  size_t MeasureNext(size_t known_bytes_min, std::optional<uint64_t> body_bytes) const;
  // Does a short step of decompressing the next message, which spares Take that work. Returns true
  // if more steps remain.
  bool Unpack(Encoding encoding);
  // Returns whether Unpack is at a message that costs the server far more than its sender.
  bool grows_unusually() const { return unpacker_ != nullptr && unpacker_->grows_unusually(); }
  // Returns nullopt if there is no whole message, or if it cannot be decompressed or decoded.
  std::optional<absl::Cord> Take(Encoding encoding);
  // Returns whether all messages were taken and none can follow. status() then says why.
  bool AtEnd() const { return ended_ && !HasMessage(); }
  bool ended() const { return ended_; }
  const absl::Status& status() const { return status_; }
  // Returns roughly how much memory it holds.
  size_t bytes() const {
    return waiting_bytes_ + body_.size() + (unpacker_ == nullptr ? 0 : unpacker_->kept_bytes()) +
           (decoder_ == nullptr ? 0 : decoder_->bytes());
  }

 private:
  struct Message {
    absl::Cord bytes;
    bool compressed = false;
  };

  absl::Status TooLarge(size_t bytes) const;
  void Fail(absl::Status status);
  void Split(absl::string_view bytes, bool last);
  std::optional<absl::Cord> Decode(absl::Cord text);
  void BeginBody();
  void AppendToBody(absl::string_view piece, ReadBlock* block);

  size_t message_bytes_max_;
  absl::InlinedVector<Message, 1> messages_;  // Those before `next_` have been taken.
  size_t next_ = 0;
  size_t waiting_bytes_ = 0;
  bool ended_ = false;
  bool words_of_go_ = false;
  absl::Status status_;
  std::unique_ptr<Unpacker> unpacker_;    // It works on the next message, or is null.
  std::unique_ptr<BodyDecoder> decoder_;  // With it, `messages_` holds texts.

  // These describe the message that is arriving.
  std::array<uint8_t, 5> prefix_{};
  size_t prefix_size_ = 0;
  size_t length_ = 0;
  absl::Cord body_;
  size_t kept_bytes_ = 0;  // The size of its copies, and of the blocks that it refers to.
  const char* last_block_ = nullptr;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_MESSAGE_READER_H_
