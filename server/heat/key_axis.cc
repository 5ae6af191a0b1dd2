// See key_axis.h.

#include "server/heat/key_axis.h"

#include <algorithm>

#include "client/route/full_key.h"
#include "server/heat/reported_part.h"

namespace rasputin::server::heat_map {
namespace {

// These are far above what a store sends. They bound the work, and keep sums from overflowing.
constexpr int kReportedColumnsMax = 4096;
constexpr int kReportedPartsMax = 1024;
constexpr uint64_t kReportedTimeMax = uint64_t{1} << 61;

template <typename Value>
void SortUnique(std::vector<Value>* values) {
  std::sort(values->begin(), values->end());
  values->erase(std::unique(values->begin(), values->end()), values->end());
}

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
    if (size < client::kKeyPrefixBytes || size > kShortKeyBytes + 1 || size >= rest.size() ||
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
  EstimateRanges(reports, directory);
}

void KeyAxis::CollectKeys(const std::vector<CheckedReport>& reports,
                          const DirectorySample& directory) {
  for (const RangeRun& run : directory) {
    keys_.emplace_back(run.start_key);
    in_directory_.push_back(client::CollectionOf(run.start_key));
  }
  SortUnique(&in_directory_);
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
      if (begins_load[i]) collections_.push_back(client::CollectionOf(report.keys[i]));
    }
  }
  SortUnique(&collections_);
  for (const uint64_t id : collections_) {
    keys_.emplace_back(spare_.emplace_front(client::KeyPrefix(id)));
    keys_.emplace_back(spare_.emplace_front(EndOfCollection(id)));
  }
  SortUnique(&keys_);
}

// A slice that some store has seen as one range counts as one. The other ranges of a run of the
// directory are spread evenly over its other slices.
void KeyAxis::EstimateRanges(const std::vector<CheckedReport>& reports,
                             const DirectorySample& directory) {
  std::vector<bool> single(slices());
  for (size_t r = 0; r < reports.size(); ++r) {
    for (const heat::v1::ReportedColumn& column : reports[r].message->columns()) {
      for (int i = 0; i + 1 < column.parts_size(); ++i) {
        const ReportedPart part = ReportedPart::Decode(column.parts(i));
        const uint32_t begin = places_[r][part.key];
        const uint32_t end = places_[r][ReportedPart::Decode(column.parts(i + 1)).key];
        if (part.single && part.count > 0 && end == begin + 1) single[begin] = true;
      }
    }
  }
  std::vector<double> ranges(slices());
  for (size_t slice = 0; slice < slices(); ++slice) {
    ranges[slice] = std::binary_search(collections_.begin(), collections_.end(),
                                       client::CollectionOf(keys_[slice]));
  }
  for (size_t i = 0; i < directory.size(); ++i) {
    const uint32_t begin = PlaceOf(directory[i].start_key);
    uint32_t end = PlaceOf(EndOfCollection(client::CollectionOf(directory[i].start_key)));
    if (i + 1 < directory.size()) end = std::min(end, PlaceOf(directory[i + 1].start_key));
    if (end <= begin || directory[i].ranges <= end - begin) continue;
    const auto singles =
        static_cast<double>(std::count(single.begin() + begin, single.begin() + end, true));
    for (uint32_t slice = begin; slice < end; ++slice) {
      if (!single[slice]) ranges[slice] = (directory[i].ranges - singles) / (end - begin - singles);
    }
  }
  ranges_below_.assign(1, 0);
  for (const double count : ranges) ranges_below_.push_back(ranges_below_.back() + count);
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
