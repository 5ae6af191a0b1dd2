// See key_axis.h.

#include "server/front/heat/key_axis.h"

#include <algorithm>

#include "api/route/full_key.h"
#include "server/front/heat/reported_part.h"

namespace rasputin::server::heat_map {
namespace {

// These are far above what a store sends. They bound the work, and keep sums from overflowing.
constexpr int kReportedColumnsMax = 4096;
constexpr int kReportedPartsMax = 1024;
constexpr uint64_t kReportedTimeMax = uint64_t{1} << 61;

bool IsWellFormed(const heat::v1::ReportedColumn& column,
                  const std::vector<absl::string_view>& keys) {
  if (column.start_ms() > kReportedTimeMax || column.duration_ms() == 0 ||
      column.parts_size() > kReportedPartsMax) {
    return false;
  }
  absl::string_view before;
  for (const uint32_t bits : column.parts()) {
    const uint32_t key = ReportedPart::Decode(bits).key;
    if (key >= keys.size() || keys[key] <= before) return false;
    before = keys[key];
  }
  return true;
}

}  // namespace

std::optional<CheckedReport> CheckedReport::Of(const heat::v1::HeatReport& report) {
  if (report.until_ms() == 0 || report.until_ms() > kReportedTimeMax ||
      report.since_ms() > report.until_ms() || report.columns_size() > kReportedColumnsMax) {
    return std::nullopt;
  }
  CheckedReport checked{&report, {}};
  for (absl::string_view rest = report.keys(); !rest.empty();) {
    const size_t size = static_cast<uint8_t>(rest.front());
    if (size < api::kKeyPrefixBytes || size > kShortKeyBytes + 1 || size >= rest.size() ||
        checked.keys.size() == ReportedPart::kKeysMax) {
      return std::nullopt;
    }
    checked.keys.push_back(rest.substr(1, size));
    rest.remove_prefix(1 + size);
  }
  for (const heat::v1::ReportedColumn& column : report.columns()) {
    if (!IsWellFormed(column, checked.keys)) return std::nullopt;
  }
  return checked;
}

KeyAxis::KeyAxis(const std::vector<CheckedReport>& reports, const DirectorySample& directory) {
  CollectKeys(reports, directory);
  for (const CheckedReport& report : reports) {
    std::vector<uint32_t>& places = places_.emplace_back();
    for (const absl::string_view key : report.keys) places.push_back(PlaceOf(key));
  }
  CountRanges(directory);
}

void KeyAxis::CollectKeys(const std::vector<CheckedReport>& reports,
                          const DirectorySample& directory) {
  for (const SampledRange& range : directory) {
    keys_.emplace_back(range.start_key);
    in_directory_.push_back(api::CollectionOf(range.start_key));
  }
  const auto of_directory = static_cast<ptrdiff_t>(keys_.size());
  in_directory_.erase(std::unique(in_directory_.begin(), in_directory_.end()), in_directory_.end());
  collections_ = in_directory_;
  for (const CheckedReport& report : reports) {
    keys_.insert(keys_.end(), report.keys.begin(), report.keys.end());
    // The first key of a collection may only be the end of the collection before it.
    std::vector<bool> begins_load(report.keys.size());
    for (const heat::v1::ReportedColumn& column : report.message->columns()) {
      for (const uint32_t bits : column.parts()) {
        const ReportedPart part = ReportedPart::Decode(bits);
        if (part.count > 0) begins_load[part.key] = true;
      }
    }
    for (size_t i = 0; i < report.keys.size(); ++i) {
      if (begins_load[i]) collections_.push_back(api::CollectionOf(report.keys[i]));
    }
  }
  std::sort(collections_.begin(), collections_.end());
  collections_.erase(std::unique(collections_.begin(), collections_.end()), collections_.end());
  for (const uint64_t id : collections_) {
    keys_.emplace_back(spare_.emplace_front(api::KeyPrefix(id)));
    keys_.emplace_back(spare_.emplace_front(EndOfCollection(id)));
  }
  std::sort(keys_.begin() + of_directory, keys_.end());
  std::inplace_merge(keys_.begin(), keys_.begin() + of_directory, keys_.end());
  keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
}

void KeyAxis::CountRanges(const DirectorySample& directory) {
  ranges_below_.assign(1, 0);
  auto range = directory.begin();
  for (size_t slice = 0; slice < slices(); ++slice) {
    double ranges = 0;
    for (; range != directory.end() && range->start_key == keys_[slice]; ++range) ++ranges;
    if (ranges == 0 && std::binary_search(collections_.begin(), collections_.end(),
                                          api::CollectionOf(keys_[slice]))) {
      ranges = 1;
    }
    ranges_below_.push_back(ranges_below_.back() + ranges);
  }
}

uint32_t KeyAxis::PlaceOf(absl::string_view key) const {
  return static_cast<uint32_t>(std::lower_bound(keys_.begin(), keys_.end(), key) - keys_.begin());
}

std::optional<size_t> KeyAxis::SliceOf(absl::string_view key) const {
  const auto beyond = std::upper_bound(keys_.begin(), keys_.end(), key);
  if (beyond == keys_.begin() || beyond == keys_.end()) return std::nullopt;
  return static_cast<size_t>(beyond - keys_.begin()) - 1;
}

bool KeyAxis::InDirectory(uint64_t collection_id) const {
  return std::binary_search(in_directory_.begin(), in_directory_.end(), collection_id);
}

void KeyAxis::Loads(size_t report, const heat::v1::ReportedColumn& column,
                    std::vector<SliceLoad>* loads) const {
  loads->clear();
  const std::vector<uint32_t>& places = places_[report];
  for (int i = 0; i + 1 < column.parts_size(); ++i) {
    const ReportedPart part = ReportedPart::Decode(column.parts(i));
    if (part.count == 0) continue;
    loads->push_back(
        {places[part.key], places[ReportedPart::Decode(column.parts(i + 1)).key], part.count});
  }
}

}  // namespace rasputin::server::heat_map
