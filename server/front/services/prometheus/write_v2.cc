// See write_v2.h.

#include "server/front/services/prometheus/write_v2.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {
namespace {

using RequestV2 = prometheus::WriteRequestV2;

// One byte can stand for a long symbol, so a small message could fill the memory.
constexpr size_t kTranslatedWriteBytesMax = 32 << 20;

absl::Status MalformedWriteV2() {
  return absl::InvalidArgumentError(
      "the message is no io.prometheus.write.v2.Request: give each label two references that lie "
      "within `symbols`, and use no field of remote write 1.0");
}

class WriteTranslator {
 public:
  // The message must be well-formed, have this many symbols, and outlive the translator.
  WriteTranslator(absl::string_view message, size_t symbols) : message_(message) {
    symbols_.reserve(symbols);
    for (api::FlatFields fields(message); fields.Next();) {
      if (fields.tag() != api::BytesTag(RequestV2::kSymbolsFieldNumber)) continue;
      symbols_.push_back({static_cast<uint32_t>(fields.bytes().data() - message.data()),
                          static_cast<uint32_t>(fields.bytes().size())});
    }
  }

  absl::Status AddSeries(absl::string_view series) {
    using From = RequestV2::Series;
    using To = prometheus::TimeSeries;
    series_.clear();
    api::FlatFields fields(series);
    while (fields.Next() && HasRoom()) {
      bool is_sound = true;
      if (fields.tag() == api::BytesTag(From::kLabelsRefsFieldNumber)) {
        is_sound = AddReferences(fields.bytes());
      } else if (fields.tag() == api::NumberTag(From::kLabelsRefsFieldNumber)) {
        is_sound = AddReference(fields.number());
      } else if (fields.tag() == api::BytesTag(From::kSamplesFieldNumber)) {
        AddField(To::kSamplesFieldNumber, fields.bytes(), &series_);
      } else if (fields.tag() == api::BytesTag(From::kHistogramsFieldNumber)) {
        AddField(To::kHistogramsFieldNumber, fields.bytes(), &series_);
      } else if (fields.tag() == api::BytesTag(From::kExemplarsFieldNumber)) {
        AddField(To::kExemplarsFieldNumber, "", &series_);
      }
      if (!is_sound) return MalformedWriteV2();
    }
    if (!HasRoom()) {
      return absl::InvalidArgumentError(
          absl::StrCat("with its labels spelled out, a write has more than ",
                       kTranslatedWriteBytesMax, " bytes: lower max_samples_per_send"));
    }
    if (!fields.ok() || name_ != nullptr) return MalformedWriteV2();
    AddField(prometheus::WriteRequest::kTimeseriesFieldNumber, series_, &request_);
    return absl::OkStatus();
  }

  absl::Cord Finish() { return absl::Cord(std::move(request_)); }

 private:
  // A message can have millions of them, so they are half as large as a string_view.
  struct Symbol {
    uint32_t offset = 0;
    uint32_t size = 0;
  };

  absl::string_view TextOf(const Symbol& symbol) const {
    return message_.substr(symbol.offset, symbol.size);
  }

  static void AddField(uint32_t field, absl::string_view bytes, std::string* out) {
    kv::AppendBytesHeader(field, bytes.size(), out);
    out->append(bytes.data(), bytes.size());
  }

  bool HasRoom() const { return request_.size() + series_.size() <= kTranslatedWriteBytesMax; }

  bool AddReferences(absl::string_view packed) {
    const char* const end = packed.data() + packed.size();
    for (const char* at = packed.data(); at != end && HasRoom();) {
      uint64_t reference = 0;
      at = api::DecodeVarint(at, end, /*bytes_max=*/10, &reference);
      if (at == nullptr || !AddReference(reference)) return false;
    }
    return true;
  }

  bool AddReference(uint64_t reference) {
    if (reference >= symbols_.size()) return false;
    if (name_ == nullptr) {
      name_ = &symbols_[reference];
      return true;
    }
    label_.clear();
    AddField(prometheus::Label::kNameFieldNumber, TextOf(*std::exchange(name_, nullptr)), &label_);
    AddField(prometheus::Label::kValueFieldNumber, TextOf(symbols_[reference]), &label_);
    AddField(prometheus::TimeSeries::kLabelsFieldNumber, label_, &series_);
    return true;
  }

  const absl::string_view message_;
  std::vector<Symbol> symbols_;
  const Symbol* name_ = nullptr;  // This label awaits its value.
  std::string label_;
  std::string series_;
  std::string request_;
};

}  // namespace

absl::Status TranslateWriteV2(absl::Cord* message) {
  constexpr uint64_t kSeriesV2Tag = api::BytesTag(RequestV2::kTimeseriesFieldNumber);
  const absl::string_view bytes = message->Flatten();
  size_t symbols = 0;
  bool has_v1 = false;
  bool has_v2 = false;
  api::FlatFields fields(bytes);
  while (fields.Next()) {
    symbols += fields.tag() == api::BytesTag(RequestV2::kSymbolsFieldNumber) ? 1 : 0;
    has_v1 |= fields.tag() == api::BytesTag(prometheus::WriteRequest::kTimeseriesFieldNumber);
    has_v2 |= fields.tag() == kSeriesV2Tag;
  }
  if (symbols == 0 && !has_v2) return absl::OkStatus();
  if (!fields.ok() || has_v1) return MalformedWriteV2();
  WriteTranslator translator(bytes, symbols);
  for (fields = api::FlatFields(bytes); fields.Next();) {
    if (fields.tag() != kSeriesV2Tag) continue;
    if (absl::Status status = translator.AddSeries(fields.bytes()); !status.ok()) return status;
  }
  *message = translator.Finish();
  return absl::OkStatus();
}

}  // namespace rasputin::server
