// See series.h.

#include "api/timeseries/series.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/utf8.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"

namespace rasputin::api {
namespace {

constexpr absl::string_view kClosing("\0\1", 2);

// Returns false if the text is not UTF-8.
bool AppendText(absl::string_view text, std::string* key) {
  bool is_plain = true;
  for (const char byte : text) is_plain &= static_cast<int8_t>(byte) > 0;
  if (is_plain) {
    key->append(text.data(), text.size());
  } else {
    for (const char byte : text) {
      key->push_back(byte);
      if (byte == '\0') key->push_back('\xff');
    }
  }
  for (const char byte : kClosing) key->push_back(byte);
  return is_plain || IsUtf8(text);
}

}  // namespace

absl::StatusOr<std::string> SeriesKey(const timeseries::v1::Cell& cell) {
  LabelViews labels;
  labels.reserve(cell.labels().size());
  for (const auto& label : cell.labels()) labels.emplace_back(label.first, label.second);
  return SeriesKey(cell.metric(), &labels);
}

absl::StatusOr<std::string> SeriesKey(absl::string_view metric, LabelViews* labels) {
  if (metric.empty()) return absl::InvalidArgumentError("give the metric a name");
  if (metric.size() > kMetricBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("give the metric a name of at most ", kMetricBytesMax, " bytes"));
  }
  size_t bytes = metric.size();
  for (const auto& [name, value] : *labels) {
    if (name.empty()) return absl::InvalidArgumentError("give each label a name");
    bytes += name.size() + value.size();
  }
  labels->erase(std::remove_if(labels->begin(), labels->end(),
                               [](const auto& label) { return label.second.empty(); }),
                labels->end());
  if (bytes > kSeriesBytesMax || labels->size() > kLabelsMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a series has ", bytes, " bytes and ", labels->size(), " labels; at most ", kSeriesBytesMax,
        " bytes and ", kLabelsMax, " labels are allowed: use fewer or shorter labels"));
  }
  const auto is_disorder = [](const auto& a, const auto& b) { return a.first >= b.first; };
  if (std::adjacent_find(labels->begin(), labels->end(), is_disorder) != labels->end()) {
    std::sort(labels->begin(), labels->end());
    if (std::adjacent_find(labels->begin(), labels->end(), is_disorder) != labels->end())
      return absl::InvalidArgumentError("give a series each label only once");
  }
  std::string key;
  key.reserve(bytes + 2 * kClosing.size() * (labels->size() + 1));
  bool is_text = AppendText(metric, &key);
  for (const auto& [name, value] : *labels) {
    is_text = is_text && AppendText(name, &key) && AppendText(value, &key);
  }
  if (!is_text) return absl::InvalidArgumentError("write the metric and its labels in UTF-8");
  key.append(kClosing.data(), kClosing.size());
  return key;
}

absl::string_view TakeEscaped(absl::string_view* in) {
  const size_t end = in->find(kClosing);
  if (end == absl::string_view::npos) return {};
  const absl::string_view escaped = in->substr(0, end + kClosing.size());
  in->remove_prefix(escaped.size());
  return escaped;
}

std::string Unescaped(absl::string_view escaped) {
  std::string text;
  for (size_t i = 0; i + kClosing.size() < escaped.size(); i += escaped[i] == '\0' ? 2 : 1) {
    text.push_back(escaped[i]);
  }
  return text;
}

bool ParseCellPosition(absl::string_view position, timeseries::v1::Cell* cell) {
  const size_t size =
      ForEachLabel(position, [cell](absl::string_view name, absl::string_view value) {
        (*cell->mutable_labels())[Unescaped(name)] = Unescaped(value);
      });
  if (size == 0 || position.size() != size + kCellSuffixBytes) return false;
  uint64_t time_ms = 0;
  for (const char byte : position.substr(size, 8))
    time_ms = time_ms << 8 | static_cast<uint8_t>(byte);
  cell->set_time_ms(time_ms);
  cell->set_level(static_cast<uint8_t>(position.back()));
  return true;
}

std::string SerializeInOrder(const google::protobuf::MessageLite& message) {
  std::string bytes(message.ByteSizeLong(), '\0');
  google::protobuf::io::ArrayOutputStream array(bytes.data(), static_cast<int>(bytes.size()));
  google::protobuf::io::CodedOutputStream out(&array);
  out.SetSerializationDeterministic(true);
  message.SerializeWithCachedSizes(&out);
  out.Trim();
  return bytes;
}

}  // namespace rasputin::api
