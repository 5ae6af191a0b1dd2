// See legacy_samples.h.

#include "client/cli/backup/legacy_samples.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "client/cli/archive/pruning.h"
#include "client/versions.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

using timeseries::v1::Cell;

size_t HashOfBlock(absl::string_view series, uint64_t block) { return absl::HashOf(series, block); }

bool HasSampleWithin(const Cell& cell, uint64_t first_ms, uint64_t last_ms) {
  api::Histogram histogram;
  return histogram.AddEncoded(api::SplitExact(cell.histogram().exact()).stored) &&
         std::ranges::any_of(histogram.samples(), [&](const api::Sample& sample) {
           return first_ms <= sample.time_ms && sample.time_ms <= last_ms;
         });
}

size_t HashOfPlace(const Cell& cell) {
  return absl::HashOf(api::SeriesKey(cell).value_or(""), cell.time_ms(), cell.level());
}

std::string SeriesText(absl::string_view series, uint64_t time_ms) {
  Cell cell;
  ParseSeries(series, &cell);
  cell.set_time_ms(time_ms);
  return CellText(cell);
}

}  // namespace

LegacySamples::LegacySamples(const Manifest& manifest, const SavedCollection& saved,
                             const Base& base, uint64_t checkpoint)
    : collection_(&saved.collection()),
      rows_at_(VersionOfRows(saved, base)),
      // The end of a run would have come by then, and with it all batches.
      may_lack_batches_(!base.has_batches() &&
                        (saved.number() < base.next_number() || saved.has_legacy()) &&
                        checkpoint < rows_at_ + VersionAtMs(kRunsEndedMs)) {
  // A history has a name once no node of version 0.4.0 is left, and older copies have ended then.
  const bool may_be_old = manifest.history().empty() || HasEnded(saved);
  const auto& levels = collection_->options().levels();
  if (levels.empty() || !may_be_old || checkpoint <= rows_at_) return;
  block_ms_ = levels.rbegin()->interval_ms();
  keep_ms_ = levels.rbegin()->keep_ms();
}

// The restore itself reports malformed records.
void LegacySamples::Add(const Record& record) {
  may_lack_batches_ &= !IsJournalRecord(record);
  if (block_ms_ == 0) return;
  if (may_lack_batches_) NoteChangedCell(record);
  if (!IsJournalRecord(record)) return AddCell(record);
  if (record.version() <= rows_at_) waiting_.Add(record).IgnoreError();
}

// A base has few samples outside the last level, and few changes of plain values are in that level.
void LegacySamples::NoteChangedCell(const Record& record) {
  Cell cell;
  if (record.deleted() || !ParseCell(record, &cell)) return;
  const bool is_change = record.version() > rows_at_;
  const bool is_last = static_cast<int>(cell.level()) + 1 == collection_->options().levels_size();
  const bool has_samples = HasPackedSamples(cell);
  has_samples_ |= has_samples;
  if (is_last ? is_change : has_samples) changed_.try_emplace(HashOfPlace(cell));
  has_changed_cells_ |= is_change && changed_.contains(HashOfPlace(cell));
}

void LegacySamples::Compare(const Record& record) {
  Cell cell;
  if (!must_compare() || !ParseCell(record, &cell)) return;
  const auto found = changed_.find(HashOfPlace(cell));
  if (found == changed_.end()) return;
  std::erase_if(found->second, [&](const std::string& state) {
    Cell earlier;
    return record.deleted() || !earlier.ParseFromString(state) || !HasPackedSamples(earlier) ||
           CoversSamples(cell, earlier);
  });
  if (!record.deleted()) found->second.push_back(record.value());
}

void LegacySamples::FindWaitingBlocks() {
  const auto note = [this](absl::string_view series, const std::vector<api::Sample>& samples) {
    for (const api::Sample& sample : samples) {
      Block& block = blocks_[HashOfBlock(series, sample.time_ms / block_ms_)];
      block.first_ms = std::min(block.first_ms, sample.time_ms);
      block.last_ms = std::max(block.last_ms, sample.time_ms);
    }
    return absl::OkStatus();
  };
  if (!waiting_.Drain(note).ok()) waiting_ = {};
}

void LegacySamples::AddCell(const Record& record) {
  FindWaitingBlocks();
  Cell cell;
  if (blocks_.empty() || !ParseCell(record, &cell)) return;
  const std::pair place(api::SeriesKey(cell).value_or(""), cell.time_ms() / block_ms_);
  const auto found = blocks_.find(HashOfBlock(place.first, place.second));
  if (found == blocks_.end()) return;
  Block& block = found->second;
  const size_t position = absl::HashOf(cell.time_ms(), cell.level());
  const uint64_t version = record.version();
  if (version <= rows_at_) {
    if (HasSampleWithin(cell, block.first_ms, block.last_ms)) block.doubtful.push_back(position);
    return;
  }
  // A roll-up deletes and writes in one version.
  if (record.deleted()) {
    const bool has_expired = keep_ms_ != 0 && cell.time_ms() + keep_ms_ < MsOfVersion(version);
    if (block.written_at != version && !has_expired) deletions_.try_emplace(place, version);
  } else {
    block.written_at = version;
    const auto deletion = deletions_.find(place);
    if (deletion != deletions_.end() && deletion->second == version) deletions_.erase(deletion);
  }
  // A change has the whole cell, so it replaces what the base has shown there.
  block.doubtful.erase(std::remove(block.doubtful.begin(), block.doubtful.end(), position),
                       block.doubtful.end());
  if (block.doubtful.empty()) deletions_.erase(place);
}

void LegacySamples::Report(Restored* result) const {
  for (const auto& [place, states] : changed_) {
    Cell cell;
    if (states.size() < 2 || !cell.ParseFromString(states.front())) continue;
    result->incomplete = true;
    result->left_out.push_back(absl::StrCat(
        "REPLACED SAMPLES MAY COME BACK in '", collection_->name(), "', such as those of ",
        CellText(cell), ", because version 0.4.0 has made this copy; if `Record` ",
        "with `replace` has taken samples away, repeat that call or choose a later restore point"));
    break;
  }
  std::map<absl::string_view, uint64_t> first_ms;  // By series.
  for (const auto& [place, version] : deletions_) {
    first_ms.try_emplace(place.first, blocks_.at(HashOfBlock(place.first, place.second)).first_ms);
  }
  if (first_ms.empty()) return;
  result->incomplete = true;
  result->left_out.push_back(absl::StrCat(
      "DELETED SAMPLES MAY COME BACK in ", first_ms.size(), " series of '", collection_->name(),
      "', such as ", SeriesText(first_ms.begin()->first, first_ms.begin()->second),
      ", because version 0.4.0 has made this copy; check these series, and delete "
      "one again only if its newer samples may go too"));
}

}  // namespace rasputin::client::backup
