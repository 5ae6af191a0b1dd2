// Writes an encoded message as JSON in short steps, while the message is still arriving.
//
// The text is that of protobuf's own printer with the protos' field names, which needs the whole
// message and converts it in one go. Only the types of fields that etcd's answers have are known.
//
// A message that is wholly there when its turn comes may be encoded in any valid way. Any other
// must have each field once, and the elements of a repeated one in a row. Its fields are written in
// the order in which they come. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_JSON_PRINTER_H_
#define RASPUTIN_SERVER_NET_GATEWAY_JSON_PRINTER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/wire/cord_fields.h"
#include "google/protobuf/descriptor.h"

namespace rasputin::server {

class JsonPrinter {
 public:
  enum class Progress : uint8_t { kHasMore, kNeedsInput, kDone, kMalformed };

  // `bytes` is the size of the whole message.
  JsonPrinter(const google::protobuf::Descriptor* type, uint64_t bytes)
      : type_(type), message_bytes_(bytes) {}

  // Takes the next bytes of the message, which may end anywhere.
  void Append(absl::Cord bytes) { input_.Append(std::move(bytes)); }
  // Appends text until `json` has about `bytes_wanted`. It must not follow kDone or kMalformed.
  Progress Print(size_t bytes_wanted, std::string* json);
  // Returns the size of the remaining text, or nullopt if the message is incomplete or malformed.
  std::optional<uint64_t> MeasureRest() const;

 private:
  // A message that has begun.
  struct Level {
    const google::protobuf::Descriptor* type;
    uint64_t bytes_left;
    const google::protobuf::FieldDescriptor* last_field = nullptr;
    uint64_t seen_fields = 0;  // It has a bit for each field's index.
  };

  uint64_t available() const { return input_.size() - at_; }
  // These write to `json_`, and return kHasMore if printing can go on.
  Progress Step();
  Progress Enter(const google::protobuf::Descriptor* type, uint64_t bytes);
  Progress PrintField(Level* level);
  Progress PrintName(Level* level, const google::protobuf::FieldDescriptor* field);
  Progress PrintValue(const google::protobuf::FieldDescriptor& field, uint64_t number);
  Progress PrintText(uint64_t bytes);
  Progress PrintBase64();
  // Returns whether the next `bytes` have the fields of `type` as protobuf would write them.
  bool IsInOrder(const google::protobuf::Descriptor& type, uint64_t bytes) const;

  const google::protobuf::Descriptor* type_;
  uint64_t message_bytes_;
  absl::Cord input_;
  std::vector<Level> levels_;
  std::optional<uint64_t> base64_bytes_left_;  // It is set inside a field of bytes.
  std::optional<uint64_t> unwritten_bytes_;    // If it is set, base64 is only counted here.

  // These are valid during Print.
  std::optional<api::CordBytes> bytes_;
  uint64_t at_ = 0;  // This much of `input_` has been read.
  std::string* json_ = nullptr;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_JSON_PRINTER_H_
