// Walks the encoded fields beside their descriptors; see strict_request.h.

#include "server/front/calls/strict_request.h"

#include <cstdint>
#include <set>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format.h"
#include "google/protobuf/wire_format_lite.h"

namespace rasputin::server {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormat;
using google::protobuf::internal::WireFormatLite;

namespace {

constexpr char kBetweenNodes[] = "rasputin.peer.v1";

// Numbers of a repeated field may come one by one or packed.
bool HasTypeOf(const FieldDescriptor& field, uint32_t tag) {
  const WireFormatLite::WireType type = WireFormatLite::GetTagWireType(tag);
  return type == WireFormat::WireTypeForFieldType(field.type()) ||
         (field.is_packable() && type == WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
}

absl::Status CheckFields(const Descriptor& type, absl::string_view encoded) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(encoded.data()),
                                               static_cast<int>(encoded.size()));
  std::set<int> seen;
  while (const uint32_t tag = input.ReadTag()) {
    const int number = WireFormatLite::GetTagFieldNumber(tag);
    const FieldDescriptor* field = type.FindFieldByNumber(number);
    if (field == nullptr || !HasTypeOf(*field, tag)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "field ", number, " of ", type.name(), " is unknown to this server or has a wrong type: ",
          api::PhraseOf(api::Reason::kUnknownField)));
    }
    if (!field->is_repeated() && !seen.insert(number).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("field ", number, " of ", type.name(), " is given more than once"));
    }
    if (field->message_type() == nullptr) {
      if (!WireFormatLite::SkipField(&input, tag)) break;
      continue;
    }
    uint32_t size = 0;
    if (!input.ReadVarint32(&size)) break;
    const auto begin = static_cast<size_t>(input.CurrentPosition());
    if (size > encoded.size() - begin) break;
    absl::Status within = CheckFields(*field->message_type(), encoded.substr(begin, size));
    if (!within.ok() || !input.Skip(static_cast<int>(size))) return within;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ParseRequest(absl::string_view encoded, google::protobuf::Message* request) {
  const Descriptor& type = *request->GetDescriptor();
  if (!request->ParseFromArray(encoded.data(), static_cast<int>(encoded.size()))) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the bytes are not a ", type.name(),
        ": check that client and server agree on the protos of ", type.file()->package()));
  }
  if (type.file()->package() == kBetweenNodes) return absl::OkStatus();
  return CheckFields(type, encoded);
}

}  // namespace rasputin::server
