// Implements json_printer.h with https://protobuf.dev/programming-guides/json.

#include "server/net/gateway/json_printer.h"

#include <algorithm>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/wire/field_head.h"
#include "api/wire/flat_fields.h"
#include "google/protobuf/message.h"
#include "google/protobuf/util/json_util.h"
#include "google/protobuf/wrappers.pb.h"

namespace rasputin::server {
namespace {

using google::protobuf::FieldDescriptor;

// Base64 makes four characters of three bytes, so pieces of this size need no padding.
constexpr uint64_t kBase64PieceBytes = 3 << 12;
constexpr size_t kMeasuredStepBytes = 64 << 10;

// Returns the size of the head at `offset`, or 0 if the `bytes` from there do not begin with one.
size_t ReadHeadAt(const api::CordBytes& input, uint64_t offset, uint64_t bytes,
                  api::FieldHead* head) {
  if (bytes == 0) return 0;
  std::string scratch;
  const absl::string_view text =
      input.View({offset, std::min<uint64_t>(bytes, api::kHeadBytesMax)}, &scratch);
  const char* const end = api::DecodeFieldHead(text.data(), text.data() + text.size(), head);
  return end == nullptr ? 0 : static_cast<size_t>(end - text.data());
}

uint64_t PayloadBytesOf(const api::FieldHead& head) {
  return head.type() == api::WireType::kBytes ? head.number : 0;
}

// Returns nullopt for a field that the printer cannot write.
std::optional<api::WireType> WireTypeOfField(const FieldDescriptor& field) {
  if (field.is_map() || field.is_packable()) return std::nullopt;
  switch (field.type()) {
    case FieldDescriptor::TYPE_MESSAGE:
    case FieldDescriptor::TYPE_BYTES:
    case FieldDescriptor::TYPE_STRING:
      return api::WireType::kBytes;
    case FieldDescriptor::TYPE_INT64:
    case FieldDescriptor::TYPE_UINT64:
    case FieldDescriptor::TYPE_UINT32:
    case FieldDescriptor::TYPE_BOOL:
    case FieldDescriptor::TYPE_ENUM:
      return api::WireType::kVarint;
    default:
      return std::nullopt;
  }
}

bool NeedsNoEscape(char byte) {
  return absl::ascii_isalnum(static_cast<unsigned char>(byte)) ||
         absl::StrContains(" ,-./:_", byte);
}

}  // namespace

JsonPrinter::Progress JsonPrinter::Print(size_t bytes_wanted, std::string* json) {
  bytes_.emplace(input_);
  json_ = json;
  Progress progress = levels_.empty() ? Enter(type_, message_bytes_) : Progress::kHasMore;
  while (progress == Progress::kHasMore && json->size() < bytes_wanted) progress = Step();
  bytes_.reset();
  input_.RemovePrefix(std::exchange(at_, 0));
  return progress;
}

std::optional<uint64_t> JsonPrinter::MeasureRest() const {
  JsonPrinter copy = *this;
  copy.unwritten_bytes_ = 0;
  Progress progress = Progress::kHasMore;
  for (std::string json; progress == Progress::kHasMore; json.clear()) {
    progress = copy.Print(kMeasuredStepBytes, &json);
    *copy.unwritten_bytes_ += json.size();
  }
  return progress == Progress::kDone ? copy.unwritten_bytes_ : std::nullopt;
}

JsonPrinter::Progress JsonPrinter::Step() {
  if (base64_bytes_left_.has_value()) return PrintBase64();
  Level& level = levels_.back();
  if (level.bytes_left > 0) return PrintField(&level);
  if (level.last_field != nullptr && level.last_field->is_repeated()) json_->push_back(']');
  json_->push_back('}');
  levels_.pop_back();
  return levels_.empty() ? Progress::kDone : Progress::kHasMore;
}

JsonPrinter::Progress JsonPrinter::Enter(const google::protobuf::Descriptor* type, uint64_t bytes) {
  if (bytes <= available() && !IsInOrder(*type, bytes)) {
    const std::unique_ptr<google::protobuf::Message> parsed(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
    if (!parsed->ParseFromString(std::string(input_.Subcord(at_, bytes)))) {
      return Progress::kMalformed;
    }
    absl::Cord ordered(parsed->SerializeAsString());
    input_.RemovePrefix(std::exchange(at_, 0) + bytes);
    bytes = ordered.size();
    input_.Prepend(ordered);
    bytes_.emplace(input_);
  }
  levels_.push_back({type, bytes});
  json_->push_back('{');
  return Progress::kHasMore;
}

bool JsonPrinter::IsInOrder(const google::protobuf::Descriptor& type, uint64_t bytes) const {
  const api::CordBytes input = *bytes_;
  const FieldDescriptor* last = nullptr;
  bool has_choice = false;
  for (uint64_t at = at_, end = at_ + bytes; at < end;) {
    api::FieldHead head;
    const size_t head_bytes = ReadHeadAt(input, at, end - at, &head);
    if (head_bytes == 0) return false;
    at += head_bytes + PayloadBytesOf(head);
    const auto number = static_cast<int>(head.field());
    if (last != nullptr && number == last->number() && last->is_repeated()) continue;
    if (last != nullptr && number <= last->number()) return false;
    last = type.FindFieldByNumber(number);
    if (last == nullptr) return false;
    if (last->containing_oneof() != nullptr && std::exchange(has_choice, true)) return false;
  }
  return true;
}

JsonPrinter::Progress JsonPrinter::PrintField(Level* level) {
  api::FieldHead head;
  const size_t head_bytes =
      ReadHeadAt(*bytes_, at_, std::min(level->bytes_left, available()), &head);
  if (head_bytes == 0) {
    const bool is_cut = available() < std::min<uint64_t>(level->bytes_left, api::kHeadBytesMax);
    return is_cut ? Progress::kNeedsInput : Progress::kMalformed;
  }
  const uint64_t bytes = head_bytes + PayloadBytesOf(head);
  if (bytes > level->bytes_left) return Progress::kMalformed;
  const FieldDescriptor* field = level->type->FindFieldByNumber(static_cast<int>(head.field()));
  if (field != nullptr) {
    const std::optional<api::WireType> type = WireTypeOfField(*field);
    if (!type.has_value()) return Progress::kMalformed;
    if (*type != head.type()) field = nullptr;  // Protobuf takes it for an unknown field too.
  }
  const bool is_read_at_once = field == nullptr || field->type() == FieldDescriptor::TYPE_STRING;
  if (is_read_at_once && bytes > available()) return Progress::kNeedsInput;
  level->bytes_left -= bytes;
  const bool is_short = field != nullptr && (field->type() == FieldDescriptor::TYPE_UINT32 ||
                                             field->type() == FieldDescriptor::TYPE_ENUM);
  const uint64_t number = is_short ? static_cast<uint32_t>(head.number) : head.number;
  if (field == nullptr || (number == 0 && !field->is_repeated() && !field->has_presence())) {
    at_ += bytes;
    return Progress::kHasMore;
  }
  at_ += head_bytes;
  const Progress progress = PrintName(level, field);
  return progress == Progress::kHasMore ? PrintValue(*field, number) : progress;
}

JsonPrinter::Progress JsonPrinter::PrintName(Level* level, const FieldDescriptor* field) {
  const FieldDescriptor* const last = std::exchange(level->last_field, field);
  if (last != nullptr && last != field && last->is_repeated()) json_->push_back(']');
  if (last != nullptr) json_->push_back(',');
  if (last == field && field->is_repeated()) return Progress::kHasMore;
  // A client would lose data if a name stood twice in an object.
  const uint64_t bit = uint64_t{1} << (field->index() % 64);
  if ((level->seen_fields & bit) != 0) return Progress::kMalformed;
  level->seen_fields |= bit;
  absl::StrAppend(json_, "\"", field->name(), field->is_repeated() ? "\":[" : "\":");
  return Progress::kHasMore;
}

JsonPrinter::Progress JsonPrinter::PrintValue(const FieldDescriptor& field, uint64_t number) {
  switch (field.type()) {
    case FieldDescriptor::TYPE_MESSAGE:
      return Enter(field.message_type(), number);
    case FieldDescriptor::TYPE_STRING:
      return PrintText(number);
    case FieldDescriptor::TYPE_BYTES:
      json_->push_back('"');
      base64_bytes_left_ = number;
      break;
    case FieldDescriptor::TYPE_INT64:
      absl::StrAppend(json_, "\"", static_cast<int64_t>(number), "\"");
      break;
    case FieldDescriptor::TYPE_UINT64:
      absl::StrAppend(json_, "\"", number, "\"");
      break;
    case FieldDescriptor::TYPE_BOOL:
      json_->append(number != 0 ? "true" : "false");
      break;
    case FieldDescriptor::TYPE_ENUM:
      if (const auto* value = field.enum_type()->FindValueByNumber(static_cast<int32_t>(number))) {
        absl::StrAppend(json_, "\"", value->name(), "\"");
      } else {
        absl::StrAppend(json_, static_cast<int32_t>(number));
      }
      break;
    default:
      absl::StrAppend(json_, number);
  }
  return Progress::kHasMore;
}

// Texts are short and rare, so protobuf checks and escapes all but the plainest.
JsonPrinter::Progress JsonPrinter::PrintText(uint64_t bytes) {
  std::string scratch;
  const absl::string_view text = bytes_->View({std::exchange(at_, at_ + bytes), bytes}, &scratch);
  if (std::all_of(text.begin(), text.end(), NeedsNoEscape)) {
    absl::StrAppend(json_, "\"", text, "\"");
    return Progress::kHasMore;
  }
  char head[api::kFieldHeadBytesMax];
  std::string encoded(head, api::PutField(api::BytesTag(1), bytes, head));
  absl::StrAppend(&encoded, text);
  google::protobuf::StringValue value;
  std::string quoted;
  if (!value.ParseFromString(encoded) ||
      !google::protobuf::util::MessageToJsonString(value, &quoted).ok()) {
    return Progress::kMalformed;
  }
  json_->append(quoted);
  return Progress::kHasMore;
}

JsonPrinter::Progress JsonPrinter::PrintBase64() {
  uint64_t& left = *base64_bytes_left_;
  uint64_t bytes = std::min({left, available(), kBase64PieceBytes});
  if (bytes < left) bytes -= bytes % 3;
  if (bytes == 0 && left > 0) return Progress::kNeedsInput;
  if (unwritten_bytes_.has_value()) {
    *unwritten_bytes_ += (bytes + 2) / 3 * 4;
  } else {
    std::string scratch;
    json_->append(absl::Base64Escape(bytes_->View({at_, bytes}, &scratch)));
  }
  at_ += bytes;
  left -= bytes;
  if (left > 0) return Progress::kHasMore;
  base64_bytes_left_.reset();
  json_->push_back('"');
  return Progress::kHasMore;
}

}  // namespace rasputin::server
