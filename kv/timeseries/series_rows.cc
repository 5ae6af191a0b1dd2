// See series_rows.h.

#include "kv/timeseries/series_rows.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/timeseries/cell_writer.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/history/window.h"
#include "kv/timeseries/point_chain.h"

namespace rasputin::kv {
namespace {

constexpr char kFormat = 1;
// A head of the first format begins with a time, whose first byte is 0 or 255.
constexpr char kSecondHeadFormat = 2;
constexpr char kThirdHeadFormat = 3;
constexpr char kHeadRunFormat = 4;
constexpr char kByIdentityFormat = 5;
// Only a fence has the stream 0, and no fence has this time.
constexpr absl::string_view kFallPrefix("\0\0\0\0\0\0\0\0\xff\xff\xff\xff\xff\xff\xff\xff", 16);
// No time of a cell begins so, and the key of a stream is longer than that of a cell.
constexpr absl::string_view kStreamsPrefix = "\xfe\x01";

}  // namespace

size_t LabelBytes(absl::string_view position) {
  return api::ForEachLabel(position, [](absl::string_view, absl::string_view) {});
}

absl::string_view SeriesOf(absl::string_view key) {
  absl::string_view position = key;
  const size_t metric_bytes = api::TakeEscaped(&position).size();
  const size_t label_bytes = LabelBytes(position);
  return key.substr(0, label_bytes == 0 ? 0 : metric_bytes + label_bytes);
}

bool IsSeriesKey(absl::string_view key) {
  return !key.empty() && key < kJournalStart && SeriesOf(key).size() == key.size();
}

std::string SeriesEnd(absl::string_view series) { return absl::StrCat(series, "\xff"); }

std::string CellKey(absl::string_view series, uint64_t start_ms, int level) {
  std::string key;
  key.reserve(series.size() + api::kCellSuffixBytes);
  key.append(series.data(), series.size());
  AppendFixed64(start_ms, &key);
  key.push_back(static_cast<char>(level));
  return key;
}

std::string CellsEnd(absl::string_view series) { return absl::StrCat(series, kStreamsPrefix); }

std::string StreamKey(absl::string_view series, uint64_t stream) {
  std::string key = CellsEnd(series);
  AppendFixed64(stream, &key);
  return key;
}

bool IsStreamKey(absl::string_view series, absl::string_view key) {
  return key.substr(series.size(), kStreamsPrefix.size()) == kStreamsPrefix;
}

std::optional<CellPlace> PlaceOfCell(absl::string_view series, absl::string_view key) {
  if (key.size() != series.size() + api::kCellSuffixBytes) return std::nullopt;
  return CellPlace{ReadFixed64(key.substr(series.size())), static_cast<uint8_t>(key.back())};
}

absl::Status DecodeCell(absl::string_view key, absl::string_view payload,
                        timeseries::v1::Cell* cell) {
  cell->set_metric(api::Unescaped(api::TakeEscaped(&key)));
  api::Histogram histogram;
  if (!api::ParseCellPosition(key, cell) || !histogram.AddEncoded(payload))
    return DamagedSeriesRow();
  const bool has_points = !histogram.points().empty();
  if (has_points && !CountPoints(&histogram)) return DamagedSeriesRow();
  timeseries::v1::Histogram* const message = cell->mutable_histogram();
  histogram.ToExactMessage(message);
  if (has_points) message->set_exact(api::JoinExact({histogram.Encode(), payload}));
  return absl::OkStatus();
}

absl::Status DamagedSeriesRow() {
  return absl::DataLossError(
      "a row of a time series is malformed: this program is older, or the data is damaged");
}

void PutHiddenRow(const RangeScope& scope, absl::string_view key, uint64_t version,
                  absl::string_view payload, IndexedBatch* batch) {
  std::string row = EncodeRowHeader({version}, payload.size());
  row.append(payload.data(), payload.size());
  batch->Put(DataKey(scope.collection_id, key), std::move(row));
}

bool KeepsHistory(const RangeScope& scope, uint64_t version) {
  return scope.window != nullptr && scope.window->IsOpen(version);
}

std::optional<StreamLastPoint> StreamLastPoint::Decode(absl::string_view bytes) {
  std::optional<StreamFall> fall;
  if (absl::ConsumePrefix(&bytes, kFallPrefix)) {
    if (bytes.size() < 32) return std::nullopt;
    const uint64_t size = ReadFixed64(bytes.substr(24));
    if (size > bytes.size() - 32) return std::nullopt;
    fall = {ReadFixed64(bytes), ReadFixed64(bytes.substr(8)), ReadFixed64(bytes.substr(16)),
            std::string(bytes.substr(32, size))};
    bytes.remove_prefix(32 + size);
  }
  if (bytes.size() < 16) return std::nullopt;
  return StreamLastPoint{ReadFixed64(bytes), ReadFixed64(bytes.substr(8)),
                         std::string(bytes.substr(16)), std::move(fall)};
}

void StreamLastPoint::AppendTo(std::string* out) const {
  if (fall.has_value()) {
    absl::StrAppend(out, kFallPrefix);
    for (const uint64_t number : {fall->time_ns, fall->until_ns, fall->lasted_ns})
      AppendFixed64(number, out);
    AppendFixed64(fall->total.size(), out);
    out->append(fall->total);
  }
  AppendFixed64(stream, out);
  AppendFixed64(time_ns, out);
  out->append(total);
}

absl::StatusOr<SeriesHead> SeriesHead::Decode(absl::string_view payload) {
  SeriesHead head;
  head.is_by_identity = !payload.empty() && payload[0] == kByIdentityFormat;
  if (head.is_by_identity) payload.remove_prefix(1);
  for (; payload.size() >= 10 && payload[0] == kHeadRunFormat; payload.remove_prefix(10))
    head.runs.emplace_back(static_cast<uint8_t>(payload[1]), ReadFixed64(payload.substr(2)));
  if (payload.size() >= 9 && payload[0] == kThirdHeadFormat) {
    head.packed_until_ms = ReadFixed64(payload.substr(1));
    payload.remove_prefix(9);
  }
  if (payload.size() >= 10 && payload[0] == kSecondHeadFormat) {
    head.newest_ms = ReadFixed64(payload.substr(1));
    const size_t last_point_offset = 10 + size_t{8} * static_cast<uint8_t>(payload[9]);
    if (last_point_offset != payload.size()) {
      std::optional<StreamLastPoint> last_point =
          StreamLastPoint::Decode(absl::ClippedSubstr(payload, last_point_offset));
      if (!last_point.has_value()) return DamagedSeriesRow();
      head.last_point = *std::move(last_point);
    }
    payload = payload.substr(10, last_point_offset - 10);
  }
  if (payload.size() % 8 != 0 || payload.size() / 8 > head.oldest_ms.size())
    return DamagedSeriesRow();
  for (size_t i = 0; i < payload.size() / 8; ++i)
    head.oldest_ms[i] = ReadFixed64(payload.substr(i * 8));
  return head;
}

std::string SeriesHead::Encode() const {
  size_t used = oldest_ms.size();
  while (used > 0 && oldest_ms[used - 1] == kNeverMs) --used;
  std::string payload;
  if (used == 0) return payload;
  payload.reserve(36 + 8 * used + last_point.total.size() + 10 * runs.size());
  if (is_by_identity) payload.push_back(kByIdentityFormat);
  for (const auto& [lane, run] : runs) {
    payload.push_back(kHeadRunFormat);
    payload.push_back(static_cast<char>(lane));
    AppendFixed64(run, &payload);
  }
  if (packed_until_ms != 0) {
    payload.push_back(kThirdHeadFormat);
    AppendFixed64(packed_until_ms, &payload);
  }
  if (newest_ms != kNeverMs) {
    payload.push_back(kSecondHeadFormat);
    AppendFixed64(newest_ms, &payload);
    payload.push_back(static_cast<char>(used));
  }
  for (size_t i = 0; i < used; ++i) AppendFixed64(oldest_ms[i], &payload);
  if (last_point.stream != 0) last_point.AppendTo(&payload);
  return payload;
}

void SeriesHead::NoteRun(uint32_t lane, uint64_t run) {
  const auto known = std::ranges::find(runs, lane, &std::pair<uint32_t, uint64_t>::first);
  if (known == runs.end()) {
    runs.emplace_back(lane, run);
  } else {
    known->second = std::max(known->second, run);
  }
}

uint64_t SeriesHead::DueMs(const CellLevels& levels) const {
  uint64_t due_ms = kNeverMs;
  for (int i = 0; i < levels.size(); ++i) due_ms = std::min(due_ms, levels.DueMs(i, oldest_ms[i]));
  return due_ms;
}

std::string SeriesCountKey(const RangeScope& scope) {
  return RangeRowKey(scope.range_id, kSeriesCountRow);
}

std::string EncodeSeriesCount(const RangeScope& scope, uint64_t count) {
  std::string row(1, kFormat);
  AppendFixed64(count, &row);
  absl::StrAppend(&row, scope.end);
  return row;
}

absl::StatusOr<uint64_t> DecodeSeriesCount(const RangeScope& scope,
                                           const absl::StatusOr<std::optional<std::string>>& row) {
  if (!row.ok()) return row.status();
  if (!row->has_value()) return uint64_t{0};
  const absl::string_view bytes = **row;
  if (bytes.size() < 9 || bytes[0] != kFormat) return DamagedSeriesRow();
  return bytes.substr(9) == scope.end ? ReadFixed64(bytes.substr(1)) : 0;
}

}  // namespace rasputin::kv
