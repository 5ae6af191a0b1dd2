// See label_page.h.

#include "kv/timeseries/label_page.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/series.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr absl::string_view kNoText("\0\1", 2);
constexpr size_t kEndBytes = 4;

size_t NumberBytes(size_t values) { return values < 256 ? 1 : 2; }

void AppendLittleEndian(size_t number, size_t bytes, std::string* out) {
  for (; bytes > 0; --bytes, number >>= 8) out->push_back(static_cast<char>(number));
}

size_t ReadLittleEndian(const char* at, size_t bytes) {
  size_t number = 0;
  while (bytes-- > 0) number = number << 8 | static_cast<uint8_t>(at[bytes]);
  return number;
}

class ColumnWriter {
 public:
  void Set(size_t place, absl::string_view value) {
    if (value != last_) {
      const auto [entry, is_new] = by_value_.try_emplace(value, by_value_.size() + 1);
      if (is_new) {
        texts_.append(value.data(), value.size());
        AppendLittleEndian(texts_.size(), kEndBytes, &ends_);
      }
      last_ = value;
      last_number_ = entry->second;
    }
    numbers_.resize(place);
    numbers_.push_back(last_number_);
  }

  void AppendTo(size_t series, std::string* out) {
    AppendVarint(by_value_.size(), out);
    AppendVarint(texts_.size(), out);
    absl::StrAppend(out, ends_, texts_);
    numbers_.resize(series);
    for (const uint16_t number : numbers_)
      AppendLittleEndian(number, NumberBytes(by_value_.size()), out);
  }

 private:
  absl::flat_hash_map<absl::string_view, uint16_t> by_value_;
  absl::string_view last_;
  uint16_t last_number_ = 0;
  std::string ends_;
  std::string texts_;
  std::vector<uint16_t> numbers_;
};

}  // namespace

std::string LabelPage::Encode(absl::Span<const absl::string_view> series) {
  CHECK_LE(series.size(), kSeriesMax);
  ColumnWriter metrics;
  std::map<absl::string_view, ColumnWriter> labels;
  for (size_t place = 0; place < series.size(); ++place) {
    absl::string_view position = series[place];
    metrics.Set(place, api::TakeEscaped(&position));
    api::ForEachLabel(position, [&](absl::string_view name, absl::string_view value) {
      labels[name].Set(place, value);
    });
  }
  std::string bytes;
  AppendVarint(series.size(), &bytes);
  metrics.AppendTo(series.size(), &bytes);
  for (auto& [name, column] : labels) {
    AppendVarint(name.size(), &bytes);
    bytes.append(name.data(), name.size());
    column.AppendTo(series.size(), &bytes);
  }
  return bytes;
}

std::optional<LabelPage> LabelPage::Open(absl::string_view bytes) {
  api::CellCursor in(bytes);
  LabelPage page;
  page.size_ = in.Varint();
  const auto read_column = [&](Column* column) {
    column->values = std::min<uint64_t>(in.Varint(), page.size_);
    const uint64_t text_bytes = in.Varint();
    column->ends = in.Bytes(column->values * kEndBytes);
    column->texts = in.Bytes(text_bytes);
    column->numbers = in.Bytes(page.size_ * NumberBytes(column->values));
  };
  if (page.size_ > kSeriesMax) return std::nullopt;
  read_column(&page.metrics_);
  while (!in.AtEnd()) {
    page.names_.push_back(in.SizedBytes());
    read_column(&page.labels_.emplace_back());
  }
  if (!in.ok()) return std::nullopt;
  return page;
}

absl::string_view LabelPage::Column::Value(size_t number) const {
  if (number == 0) return kNoText;
  const size_t begin =
      number == 1 ? 0 : ReadLittleEndian(&ends[(number - 2) * kEndBytes], kEndBytes);
  const size_t end = ReadLittleEndian(&ends[(number - 1) * kEndBytes], kEndBytes);
  return absl::ClippedSubstr(texts, begin, end - begin);
}

size_t LabelPage::Column::NumberAt(size_t place) const {
  return std::min(values, values < 256 ? static_cast<uint8_t>(numbers[place])
                                       : ReadLittleEndian(&numbers[2 * place], 2));
}

std::vector<uint16_t> LabelPage::Column::PlacesOf(absl::string_view value) const {
  std::vector<uint16_t> places;
  size_t number = 1;
  while (number <= values && Value(number) != value) ++number;
  if (number > values) return places;
  const size_t width = NumberBytes(values);
  for (size_t at = 0; (at = numbers.find(static_cast<char>(number), at)) != numbers.npos; ++at) {
    if (at % width == 0 && NumberAt(at / width) == number) places.push_back(at / width);
  }
  return places;
}

std::vector<uint16_t> LabelPage::Select(SeriesFilter* filter) const {
  std::vector<uint16_t> places(size_);
  std::iota(places.begin(), places.end(), 0);
  filter->ForEachTest(names_, [&](std::optional<size_t> name, SeriesFilter::ValueTest test) {
    if (!name.has_value() && !test.accepts(kNoText)) places.clear();
    if (!name.has_value() || places.empty()) return;
    const Column& column = labels_[*name];
    if (!test.only.empty()) {
      std::vector<uint16_t> found = column.PlacesOf(test.only);
      if (places.size() < size_) {
        std::erase_if(found, [&places](uint16_t place) {
          return !std::binary_search(places.begin(), places.end(), place);
        });
      }
      return places.swap(found);
    }
    enum Verdict : uint8_t { kOpen, kAccepted, kRefused };
    std::vector<Verdict> verdicts(column.values + 1, kOpen);
    std::erase_if(places, [&](uint16_t place) {
      const size_t number = column.NumberAt(place);
      if (verdicts[number] == kOpen)
        verdicts[number] = test.accepts(column.Value(number)) ? kAccepted : kRefused;
      return verdicts[number] == kRefused;
    });
  });
  return places;
}

std::string LabelPage::SeriesAt(size_t place) const {
  std::string series(metrics_.Value(metrics_.NumberAt(place)));
  for (size_t i = 0; i < labels_.size(); ++i) {
    const size_t number = labels_[i].NumberAt(place);
    if (number != 0) absl::StrAppend(&series, names_[i], labels_[i].Value(number));
  }
  absl::StrAppend(&series, kNoText);
  return series;
}

}  // namespace rasputin::kv
