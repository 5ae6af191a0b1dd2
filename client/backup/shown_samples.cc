// See shown_samples.h.

#include "client/backup/shown_samples.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "client/archive/pruning.h"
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

std::string SeriesText(absl::string_view series) {
  Cell cell;
  ParseSeries(series, &cell);
  const std::map<std::string, std::string> labels(cell.labels().begin(), cell.labels().end());
  const auto format = [](std::string* text, const auto& label) {
    absl::StrAppend(text, absl::CEscape(label.first), "=\"", absl::CEscape(label.second), "\"");
  };
  return absl::StrCat(absl::CEscape(cell.metric()), "{", absl::StrJoin(labels, ",", format), "}");
}

}  // namespace

ShownSamples::ShownSamples(const Manifest& manifest, const SavedCollection& saved, const Base& base,
                           uint64_t mark)
    : collection_(&saved.collection()),
      rows_at_(VersionOfRows(saved, base)),
      // The end of a run would have come by then, and with it all batches.
      may_lack_batches_(!base.has_batches() &&
                        (saved.number() < base.next_number() || saved.has_legacy()) &&
                        mark < rows_at_ + VersionAtMs(kRunsEndedMs)) {
  // A history has a name once no node of version 0.4.0 is left, and older copies have ended then.
  const bool may_be_old = manifest.history().empty() || HasEnded(saved);
  const auto& levels = collection_->options().levels();
  if (levels.empty() || !may_be_old || mark <= rows_at_) return;
  block_ms_ = levels.rbegin()->interval_ms();
  keep_ms_ = levels.rbegin()->keep_ms();
}

// The restore itself reports malformed records.
void ShownSamples::Add(const Record& record) {
  may_lack_batches_ &= !IsJournalRecord(record);
  if (block_ms_ == 0) return;
  if (Cell cell; may_lack_batches_ && !has_changed_samples_ && record.version() > rows_at_)
    has_changed_samples_ = ParseCell(record, &cell) && HasPackedSamples(cell);
  if (!IsJournalRecord(record)) return AddCell(record);
  if (record.version() <= rows_at_) waiting_.Add(record).IgnoreError();
}

void ShownSamples::FindWaitingBlocks() {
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

void ShownSamples::AddCell(const Record& record) {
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

void ShownSamples::Report(Restored* result, const ItemCopier::KeyTest& is_wanted) const {
  if (may_lack_batches_ && has_changed_samples_) {
    result->left_out.push_back(absl::StrCat(
        "version 0.4.0 has made this copy of '", collection_->name(),
        "', so if `Record` with `replace` has taken samples away since, repeat that call"));
  }
  std::map<absl::string_view, uint64_t> first_ms;  // By series.
  for (const auto& [place, version] : deletions_) {
    if (is_wanted && !is_wanted(place.first)) continue;
    first_ms.try_emplace(place.first, blocks_.at(HashOfBlock(place.first, place.second)).first_ms);
  }
  if (first_ms.empty()) return;
  result->incomplete = true;
  result->left_out.push_back(absl::StrCat(
      "DELETED SAMPLES MAY COME BACK in ", first_ms.size(), " series of '", collection_->name(),
      "', such as ", SeriesText(first_ms.begin()->first), " at ", first_ms.begin()->second,
      " ms since 1970, because version 0.4.0 has made this copy; check these series, and delete "
      "one again only if its newer samples may go too"));
}

}  // namespace rasputin::client::backup
