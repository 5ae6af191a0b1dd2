// See sample_journal.h.

#include "client/cli/backup/sample_journal.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/sample_batch.h"
#include "api/timeseries/series.h"

namespace rasputin::client::backup {
namespace {

// A run is unpacked in passes, each for some of its series. A pass takes this much of its bytes,
// which become at most 32 MiB of samples.
constexpr size_t kUnpackedTogetherBytes = 4 << 20;

}  // namespace

bool ParseSeries(absl::string_view series, timeseries::v1::Cell* cell) {
  cell->set_metric(api::Unescaped(api::TakeEscaped(&series)));
  return api::ParseCellPosition(absl::StrCat(series, std::string(api::kCellSuffixBytes, '\0')),
                                cell);
}

absl::Span<const api::Sample> FirstBlock(absl::Span<const api::Sample> samples,
                                         const type::v1::CollectionOptions& options) {
  samples = samples.subspan(0, api::kPackedSamplesMax);
  const uint64_t block_ms = options.levels().empty() ? 0 : options.levels().rbegin()->interval_ms();
  if (block_ms == 0) return samples;
  const auto is_in_block = [block = samples[0].time_ms / block_ms, block_ms](api::Sample sample) {
    return sample.time_ms / block_ms == block;
  };
  return samples.first(std::ranges::partition_point(samples, is_in_block) - samples.begin());
}

SampleJournalSaver::SampleJournalSaver(const BackupClient* backups,
                                       const type::v1::Collection& collection)
    : backups_(backups) {
  request_.set_collection(collection.name());
  request_.set_collection_id(collection.id());
  request_.set_with_series(true);
}

absl::Status SampleJournalSaver::Save(uint64_t after, uint64_t to, const AddRecord& add) {
  request_.set_after(after);
  request_.set_until(to);
  do {
    const auto page = backups_->ReadJournal(request_);
    if (!page.ok()) return page.status();
    for (const service::JournalEntry& entry : page->entries()) {
      const uint64_t version = std::max(entry.version(), std::min(after + 1, to));
      if (absl::Status status = add(MakeRecord("", version, entry)); !status.ok()) return status;
    }
    request_.set_page_token(page->next_page_token());
  } while (!request_.page_token().empty());
  request_.set_with_series(false);
  return absl::OkStatus();
}

absl::Status WaitingSamples::Add(const Record& record) {
  service::JournalEntry entry;
  if (!entry.ParseFromString(record.value())) return MalformedRecordError();
  if (entry.ends_run()) {
    runs_.erase({entry.lane(), entry.run()});
  } else {
    runs_[{entry.lane(), entry.run()}].try_emplace(entry.number(),
                                                   std::move(*entry.mutable_batch()));
  }
  return absl::OkStatus();
}

// Of two samples with one time, that of the older run stays.
absl::Status WaitingSamples::Drain(const Visitor& visit) {
  while (!runs_.empty()) {
    const auto oldest = std::min_element(
        runs_.begin(), runs_.end(),
        [](const auto& a, const auto& b) { return a.first.second < b.first.second; });
    if (absl::Status status = DrainRun(oldest->second, visit); !status.ok()) return status;
    runs_.erase(oldest);
  }
  return absl::OkStatus();
}

absl::Status WaitingSamples::DrainRun(const Batches& batches, const Visitor& visit) {
  std::vector<api::SampleBatch> opened;
  std::vector<absl::string_view> series;
  absl::flat_hash_set<absl::string_view> erased;
  size_t bytes = 0;
  for (const auto& [number, encoded] : batches) {
    std::optional<api::SampleBatch> batch = api::SampleBatch::Open(encoded);
    if (!batch.has_value()) return MalformedRecordError();
    if (batch->is_erasure()) {  // [C-55] It follows all samples of the run.
      erased.insert(batch->spelled.begin(), batch->spelled.end());
      continue;
    }
    series.insert(series.end(), batch->spelled.begin(), batch->spelled.end());
    bytes += batch->samples.size();
    opened.push_back(*std::move(batch));
  }
  const size_t per_pass = 1 + series.size() / (1 + bytes / kUnpackedTogetherBytes);
  for (size_t first = 0; first < series.size(); first += per_pass) {
    std::vector<std::vector<api::Sample>> samples(per_pass);
    const auto take = [&](uint32_t id, uint64_t time_ms, absl::string_view number) {
      if (id - first < per_pass)
        samples[id - first].push_back({time_ms, api::CellCursor(number).NumberBits()});
    };
    uint32_t known = 0;
    for (const api::SampleBatch& batch : opened) {
      if (!batch.ForEachSample(known, take)) return MalformedRecordError();
      known += static_cast<uint32_t>(batch.spelled.size());
    }
    for (size_t i = 0; i < per_pass; ++i) {
      if (samples[i].empty() || erased.contains(series[first + i])) continue;
      api::SortSamples(&samples[i]);
      if (absl::Status status = visit(series[first + i], samples[i]); !status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
