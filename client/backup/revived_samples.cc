// See revived_samples.h.

#include "client/backup/revived_samples.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "client/backup/item_copier.h"

namespace rasputin::client::backup {

using timeseries::v1::Cell;

// A history has a name once no node of version 0.4.0 is left, and the older copy is then
// interrupted.
RevivedSamples::RevivedSamples(const Manifest& manifest, const SavedCollection& saved,
                               uint64_t rows_at)
    : collection_(&saved.collection()), rows_at_(rows_at) {
  const auto& levels = collection_->options().levels();
  if (!levels.empty() && (manifest.history().empty() || saved.interrupted()))
    block_ms_ = levels.rbegin()->interval_ms();
}

// The restore itself reports malformed records.
void RevivedSamples::Add(const Record& record) {
  if (block_ms_ == 0) return;
  if (!IsJournalRecord(record)) return AddCell(record);
  if (record.version() <= rows_at_) waiting_.Add(record).IgnoreError();
}

RevivedSamples::Place RevivedSamples::PlaceOf(const Cell& cell, uint64_t time_ms) const {
  const std::map<std::string, std::string> labels(cell.labels().begin(), cell.labels().end());
  const auto format = [](std::string* text, const auto& label) {
    absl::StrAppend(text, absl::CEscape(label.first), "=\"", absl::CEscape(label.second), "\"");
  };
  return {absl::StrCat(absl::CEscape(cell.metric()), "{", absl::StrJoin(labels, ",", format), "}"),
          time_ms / block_ms_};
}

void RevivedSamples::FindWaitingBlocks() {
  const auto note = [this](absl::string_view series, const std::vector<api::Sample>& samples) {
    Cell cell;
    if (!ParseSeries(series, &cell)) return absl::OkStatus();
    Place place = PlaceOf(cell, 0);
    for (const api::Sample& sample : samples) {
      place.second = sample.time_ms / block_ms_;
      blocks_.try_emplace(place);
    }
    return absl::OkStatus();
  };
  if (!waiting_.Drain(note).ok()) waiting_ = {};
}

void RevivedSamples::AddCell(const Record& record) {
  FindWaitingBlocks();
  Cell cell;
  if (blocks_.empty() || !ParseCell(record, &cell)) return;
  const auto found = blocks_.find(PlaceOf(cell, cell.time_ms()));
  if (found == blocks_.end()) return;
  Block& block = found->second;
  const std::pair position(cell.time_ms(), cell.level());
  const uint64_t version = record.version();
  if (version <= rows_at_) {
    block.doubtful.insert(position);
  } else if (record.deleted()) {
    block.doubtful.erase(position);
    if (block.deleted_at == 0 && block.written_at != version) block.deleted_at = version;
  } else {
    // A roll-up deletes and writes in one version.
    if (block.deleted_at == version) block.deleted_at = 0;
    block.written_at = version;
    // A restore adds a later write to the samples of the base.
    if (block.deleted_at == 0) block.doubtful.erase(position);
  }
}

void RevivedSamples::Report(Restored* result) const {
  std::set<absl::string_view> series;
  for (const auto& [place, block] : blocks_) {
    if (block.deleted_at != 0 && !block.doubtful.empty()) series.insert(place.first);
  }
  if (series.empty()) return;
  result->incomplete = true;
  result->left_out.push_back(
      absl::StrCat("DELETED SAMPLES COME BACK in ", series.size(), " series of '",
                   collection_->name(), "', such as ", *series.begin(),
                   ", because version 0.4.0 has made this copy; repeat that deletion, or choose "
                   "a restore point of a later copy"));
}

}  // namespace rasputin::client::backup
