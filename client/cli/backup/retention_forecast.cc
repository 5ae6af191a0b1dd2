// See retention_forecast.h.

#include "client/cli/backup/retention_forecast.h"

#include <algorithm>
#include <vector>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "client/cli/backup/item_copier.h"
#include "client/versions.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

std::string KeptText(uint64_t ms) { return absl::FormatDuration(absl::Milliseconds(ms)); }

void Mark(bool is_member, size_t hash, absl::flat_hash_set<size_t>* set) {
  if (is_member) {
    set->insert(hash);
  } else {
    set->erase(hash);
  }
}

}  // namespace

// A quarter lets last night's backup of a log that keeps five days pass.
bool RetentionForecast::IsGraveAge(uint64_t time_ms, uint64_t keep_ms) const {
  const uint64_t quarter_ms = keep_ms / 4 + 1;
  return IsOlder(time_ms, keep_ms) && (IsOlder(MsOfVersion(checkpoint_), quarter_ms) ||
                                       (may_be_foreign_ && IsOlder(time_ms + keep_ms, quarter_ms)));
}

bool RetentionForecast::IsGrave() const {
  const auto by_age = [](const auto& one) { return one.second.grave_end > one.second.first; };
  const auto by_size = [](const auto& one) {
    const Sizes& sizes = one.second;
    if (sizes.kept.empty()) return false;
    const uint64_t first = sizes.kept.front().first;
    return first - std::min(first, sizes.oldest) > sizes.kept.back().end - first;
  };
  return !grave_cells_.empty() || std::ranges::any_of(partitions_, by_age) ||
         (may_be_foreign_ && std::ranges::any_of(sizes_, by_size));
}

void RetentionForecast::Add(const Record& record) {
  if (type_ == type::v1::COLLECTION_TYPE_LOG) return AddEvent(record);
  if (type_ == type::v1::COLLECTION_TYPE_TIMESERIES) return AddCellRecord(record);
  if (record.position() == kObjectBytesPosition) return;
  const bool expired = record.expires() > checkpoint_ && MsOfVersion(record.expires()) <= now_ms_;
  Mark(expired && !record.deleted(), absl::HashOf(record.key()), &removed_);
}

void RetentionForecast::AddSize(const log::v1::Event& event, Sizes* sizes) const {
  constexpr uint64_t kRunsMax = 32;
  constexpr uint64_t kBatchHeadBytes = 4;
  sizes->oldest = std::max(sizes->oldest, event.oldest_offset());
  if (!event.has_batch()) return;
  const uint64_t first = event.batch().first_offset();
  std::deque<Run>& kept = sizes->kept;
  if (kept.empty() || first > kept.back().end) *sizes = {{}, 0, first};
  if (kept.empty() || kept.back().bytes > options_.retention_bytes() / kRunsMax)
    kept.emplace_back().first = first;
  const uint64_t bytes = event.batch().ByteSizeLong() + kBatchHeadBytes;
  kept.back().end = first + event.batch().records_size();
  kept.back().bytes += bytes;
  sizes->kept_bytes += bytes;
  for (; sizes->kept_bytes - kept.front().bytes > options_.retention_bytes(); kept.pop_front())
    sizes->kept_bytes -= kept.front().bytes;
}

void RetentionForecast::AddEvent(const Record& record) {
  if (options_.retention_ms() == 0 && options_.retention_bytes() == 0) return;
  log::v1::Event event;
  if (!event.ParseFromString(record.value())) return;
  const std::pair place(record.key(), event.partition());
  if (options_.retention_bytes() != 0) AddSize(event, &sizes_[place]);
  if (event.has_batch() && IsOlder(event.batch().time_ms(), options_.retention_ms())) {
    const uint64_t first = event.batch().first_offset();
    OldRecords& old = partitions_[place];
    if (first > old.end) old.first = std::max(old.first, first);
    old.end = std::max(old.end, first + event.batch().records_size());
    if (IsGraveAge(event.batch().time_ms(), options_.retention_ms())) old.grave_end = old.end;
  } else if (const auto it = partitions_.find(place); it != partitions_.end()) {
    it->second.first = std::max(it->second.first, event.oldest_offset());
  }
}

// Malformed records are left to the restore, which refuses them.
void RetentionForecast::AddCellRecord(const Record& record) {
  if (options_.levels().empty()) return;
  if (timeseries::v1::Cell cell; ParseCell(record, &cell)) AddCell(cell, record.deleted());
  if (IsJournalRecord(record) && options_.levels().rbegin()->keep_ms() != 0)
    waiting_.Add(record).IgnoreError();
}

void RetentionForecast::AddWaitingSamples() {
  const auto add = [&](absl::string_view series, absl::Span<const api::Sample> samples) {
    const type::v1::Level& last = *options_.levels().rbegin();
    timeseries::v1::Cell cell;
    if (!IsOlder(samples[0].time_ms, last.keep_ms()) || !ParseSeries(series, &cell))
      return absl::OkStatus();
    cell.set_level(options_.levels_size() - 1);
    for (; !samples.empty(); samples.remove_prefix(FirstBlock(samples, options_).size())) {
      const uint64_t block_ms = std::max<uint64_t>(last.interval_ms(), 1);
      cell.set_time_ms(samples[0].time_ms / block_ms * block_ms);
      AddCell(cell, /*is_deleted=*/false);
    }
    return absl::OkStatus();
  };
  waiting_.Drain(add).IgnoreError();
}

void RetentionForecast::AddCell(const timeseries::v1::Cell& cell, bool is_deleted) {
  const auto& levels = options_.levels();
  if (cell.level() >= static_cast<uint32_t>(levels.size())) return;
  const std::map<std::string, std::string> labels(cell.labels().begin(), cell.labels().end());
  const size_t hash = absl::HashOf(cell.metric(), labels, cell.time_ms(), cell.level());
  const auto is_due = [&](const type::v1::Level& level) {
    return !is_deleted && IsOlder(cell.time_ms() + level.interval_ms(), level.keep_ms());
  };
  const bool moves = is_due(levels[static_cast<int>(cell.level())]);
  const bool goes = moves && is_due(*levels.rbegin());
  Mark(goes, hash, &removed_);
  Mark(moves && !goes, hash, &coarsened_);
  // The first of several levels is commonly kept for less than a night.
  const int first = std::max(static_cast<int>(cell.level()), std::min(1, levels.size() - 1));
  const auto is_grave = [&](const type::v1::Level& level) {
    return IsGraveAge(cell.time_ms() + level.interval_ms(), level.keep_ms());
  };
  Mark(moves && std::any_of(levels.begin() + first, levels.end(), is_grave), hash, &grave_cells_);
}

std::string RetentionForecast::Describe() {
  AddWaitingSamples();
  std::vector<std::string> parts;
  uint64_t records = 0;
  for (const auto& [place, old] : partitions_) records += old.end - std::min(old.first, old.end);
  if (records > 0) {
    parts.push_back(absl::StrCat(records, " records that are older than its retention of ",
                                 KeptText(options_.retention_ms())));
  }
  records = 0;
  for (const auto& [place, sizes] : sizes_) {
    if (sizes.kept_bytes > options_.retention_bytes())
      records += sizes.kept.front().end - std::min(sizes.oldest, sizes.kept.front().end);
  }
  if (records > 0)
    parts.push_back(absl::StrCat("up to ", records,
                                 " records that exceed its --retention-bytes of ",
                                 options_.retention_bytes()));
  if (!removed_.empty() && type_ == type::v1::COLLECTION_TYPE_TIMESERIES) {
    parts.push_back(absl::StrCat(removed_.size(), " cells that are older than the ",
                                 KeptText(options_.levels().rbegin()->keep_ms()),
                                 " of its last level"));
  } else if (!removed_.empty()) {
    parts.push_back(absl::StrCat(removed_.size(),
                                 type_ == type::v1::COLLECTION_TYPE_OBJECT ? " objects" : " keys",
                                 " that have expired since the restore point"));
  }
  if (!coarsened_.empty()) {
    parts.push_back(
        absl::StrCat("the detail of ", coarsened_.size(), " cells that move to a coarser level"));
  }
  return absl::StrJoin(parts, ", and ");
}

}  // namespace rasputin::client::backup
