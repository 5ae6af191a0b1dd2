// Implements otlp_json.h with the events of nlohmann's parser, which builds no tree.

#include "server/net/gateway/otlp_json.h"

#include <cmath>
#include <cstdint>
#include <limits>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/descriptor.h"
#include "otlp/otlp.pb.h"

namespace rasputin::server {
namespace {

using google::protobuf::FieldDescriptor;

// Protobuf reads 100 levels of messages.
constexpr size_t kMessageDepthMax = 100;

enum WireType : uint8_t { kVarintWire = 0, kFixed64Wire = 1, kBytesWire = 2 };

void PutVarint(uint64_t value, std::string* into) {
  for (; value >= 0x80; value >>= 7) into->push_back(static_cast<char>(value | 0x80));
  into->push_back(static_cast<char>(value));
}

// A number of JSON, in each of the types that can hold it.
struct JsonNumber {
  static JsonNumber Of(int64_t value) {
    if (value >= 0) return Of(static_cast<uint64_t>(value));
    return {static_cast<double>(value), value, std::nullopt};
  }
  static JsonNumber Of(uint64_t value) {
    JsonNumber number{static_cast<double>(value), std::nullopt, value};
    if (value >> 63 == 0) number.whole = static_cast<int64_t>(value);
    return number;
  }
  // JavaScript writes large whole numbers as 1.7e+18.
  static JsonNumber Of(double value) {
    JsonNumber number;
    if (value == std::floor(value) && value >= -0x1p63 && value < 0x1p64) {
      number = value < 0 ? Of(static_cast<int64_t>(value)) : Of(static_cast<uint64_t>(value));
    }
    number.real = value;
    return number;
  }

  double real = 0;
  std::optional<int64_t> whole;
  std::optional<uint64_t> natural;
};

// Its public methods are the events of the parser, which stops when one returns false.
class OtlpWriter final : public nlohmann::json::json_sax_t {
 public:
  explicit OtlpWriter(size_t bytes_max) : bytes_max_(bytes_max) {}

  absl::StatusOr<std::string> TakeResult() {
    if (!status_.ok()) return status_;
    return std::move(message_);
  }

  bool null() override { return !open_.empty() || Mismatch(); }
  bool boolean(bool value) override {
    if (Skips()) return true;
    return TypeOfValue() == FieldDescriptor::TYPE_BOOL ? Put(kVarintWire, value) : Mismatch();
  }
  bool number_integer(int64_t value) override { return Skips() || Put(JsonNumber::Of(value)); }
  bool number_unsigned(uint64_t value) override { return Skips() || Put(JsonNumber::Of(value)); }
  bool number_float(double value, const std::string&) override {
    return Skips() || Put(JsonNumber::Of(value));
  }
  bool string(std::string& text) override { return Skips() || PutText(text); }
  bool binary(binary_t&) override { return false; }

  bool start_object(size_t) override {
    namespace otlp = opentelemetry::proto::collector::metrics::v1;
    if (Skips()) return ++skipped_depth_ > 0;
    if (!open_.empty() && TypeOfValue() != FieldDescriptor::TYPE_MESSAGE) return Mismatch();
    if (open_.size() == kMessageDepthMax) {
      return Fail(absl::StrCat("nest at most ", kMessageDepthMax, " objects"));
    }
    open_.push_back({open_.empty() ? otlp::ExportMetricsServiceRequest::descriptor()
                                   : open_.back().field->message_type(),
                     message_.size()});
    return true;
  }
  bool key(std::string& name) override {
    if (skipped_depth_ > 0) return true;
    Open& object = open_.back();
    object.field = nullptr;
    for (int i = 0; i < object.type->field_count() && object.field == nullptr; ++i) {
      const FieldDescriptor* field = object.type->field(i);
      if (field->json_name() == name || field->name() == name) object.field = field;
    }
    // An export of other signals, or any other object, must not pass for one without metrics.
    if (open_.size() == 1) (object.field == nullptr ? has_others_ : has_metrics_) = true;
    return true;
  }
  bool end_object() override {
    if (skipped_depth_ > 0) return --skipped_depth_ >= 0;
    const size_t begin = open_.back().begin;
    open_.pop_back();
    if (open_.empty()) return has_metrics_ || !has_others_ || Fail("it has no resourceMetrics");
    message_.insert(begin, Head(kBytesWire, message_.size() - begin));
    return Fits();
  }
  bool start_array(size_t) override {
    if (Skips()) return ++skipped_depth_ > 0;
    if (open_.empty() || !open_.back().field->is_repeated()) return Mismatch();
    return !std::exchange(open_.back().in_array, true) || Mismatch();
  }
  bool end_array() override {
    if (skipped_depth_ > 0) return --skipped_depth_ >= 0;
    open_.back().in_array = false;
    return true;
  }
  bool parse_error(size_t place, const std::string&, const nlohmann::json::exception&) override {
    return Fail(absl::StrCat("it is no valid JSON at byte ", place));
  }

 private:
  // An object that has not ended yet.
  struct Open {
    const google::protobuf::Descriptor* type = nullptr;
    size_t begin = 0;                        // Its fields stand in `message_` from here on.
    const FieldDescriptor* field = nullptr;  // It is that of the last key, or null if unknown.
    bool in_array = false;
  };

  bool Skips() const {
    return skipped_depth_ > 0 || (!open_.empty() && open_.back().field == nullptr);
  }
  // Returns nullopt where only an array or the outermost object may stand.
  std::optional<FieldDescriptor::Type> TypeOfValue() const {
    if (open_.empty() || open_.back().field->is_repeated() != open_.back().in_array) {
      return std::nullopt;
    }
    return open_.back().field->type();
  }

  bool PutText(const std::string& text) {
    const std::optional<FieldDescriptor::Type> type = TypeOfValue();
    if (type == FieldDescriptor::TYPE_STRING) return PutBytes(text);
    if (type == FieldDescriptor::TYPE_BYTES) {
      std::string bytes;
      return absl::Base64Unescape(text, &bytes) || absl::WebSafeBase64Unescape(text, &bytes)
                 ? PutBytes(bytes)
                 : Mismatch();
    }
    if (type == FieldDescriptor::TYPE_ENUM) {
      const auto* named = open_.back().field->enum_type()->FindValueByName(text);
      if (named != nullptr) return Put(JsonNumber::Of(int64_t{named->number()}));
    }
    // Numbers of 64 bits, NaN and the infinities come as strings.
    if (uint64_t natural = 0; absl::SimpleAtoi(text, &natural)) return Put(JsonNumber::Of(natural));
    if (int64_t whole = 0; absl::SimpleAtoi(text, &whole)) return Put(JsonNumber::Of(whole));
    double real = 0;
    return absl::SimpleAtod(text, &real) ? Put(JsonNumber::Of(real)) : Mismatch();
  }

  bool Put(const JsonNumber& number) {
    const std::optional<FieldDescriptor::Type> type = TypeOfValue();
    const int64_t whole = number.whole.value_or(std::numeric_limits<int64_t>::max());
    const bool is_small = whole == static_cast<int32_t>(whole);
    const auto bits = static_cast<uint64_t>(whole);
    switch (type.value_or(FieldDescriptor::TYPE_GROUP)) {
      case FieldDescriptor::TYPE_DOUBLE:
        return Put(kFixed64Wire, absl::bit_cast<uint64_t>(number.real));
      case FieldDescriptor::TYPE_FIXED64:
        return number.natural.has_value() ? Put(kFixed64Wire, *number.natural) : Mismatch();
      case FieldDescriptor::TYPE_SFIXED64:
        return number.whole.has_value() ? Put(kFixed64Wire, bits) : Mismatch();
      case FieldDescriptor::TYPE_UINT64:
        return number.natural.has_value() ? Put(kVarintWire, *number.natural) : Mismatch();
      case FieldDescriptor::TYPE_INT64:
        return number.whole.has_value() ? Put(kVarintWire, bits) : Mismatch();
      case FieldDescriptor::TYPE_UINT32:
        return bits >> 32 == 0 ? Put(kVarintWire, bits) : Mismatch();
      case FieldDescriptor::TYPE_ENUM:
      case FieldDescriptor::TYPE_INT32:
        return is_small ? Put(kVarintWire, bits) : Mismatch();
      case FieldDescriptor::TYPE_SINT32:
        return is_small ? Put(kVarintWire, whole < 0 ? ~(bits << 1) : bits << 1) : Mismatch();
      default:
        return Mismatch();
    }
  }

  // Returns the tag of the present field, and its number or length.
  std::string Head(WireType wire, uint64_t value) const {
    std::string head;
    PutVarint(static_cast<uint64_t>(open_.back().field->number()) << 3 | wire, &head);
    if (wire != kFixed64Wire) {
      PutVarint(value, &head);
      return head;
    }
    for (int shift = 0; shift < 64; shift += 8) head.push_back(static_cast<char>(value >> shift));
    return head;
  }
  bool Put(WireType wire, uint64_t value) {
    message_ += Head(wire, value);
    return Fits();
  }
  bool PutBytes(const std::string& bytes) {
    absl::StrAppend(&message_, Head(kBytesWire, bytes.size()), bytes);
    return Fits();
  }

  bool Fits() {
    if (message_.size() > bytes_max_) status_ = absl::OutOfRangeError("the export is too large");
    return status_.ok();
  }
  bool Mismatch() {
    if (open_.empty()) return Fail("it must be one object");
    const FieldDescriptor& field = *open_.back().field;
    return Fail(absl::StrCat("its field ", field.json_name(), " must have ",
                             field.is_repeated() ? "an array of the type " : "the type ",
                             field.message_type() != nullptr ? "object" : field.type_name()));
  }
  bool Fail(absl::string_view why) {
    status_ = absl::InvalidArgumentError(absl::StrCat("the body is no export of metrics: ", why));
    return false;
  }

  const size_t bytes_max_;
  std::string message_;
  std::vector<Open> open_;
  int64_t skipped_depth_ = 0;  // It counts the open objects and arrays of an unknown field.
  bool has_metrics_ = false;
  bool has_others_ = false;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<std::string> ReadOtlpJson(absl::string_view json, size_t bytes_max) {
  OtlpWriter writer(bytes_max);
  nlohmann::json::sax_parse(json.data(), json.data() + json.size(), &writer);
  return writer.TakeResult();
}

}  // namespace rasputin::server
