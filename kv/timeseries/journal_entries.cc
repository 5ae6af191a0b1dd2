// See journal_entries.h.

#include "kv/timeseries/journal_entries.h"

#include <cstdint>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/format/key.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/storage/v1/journal.pb.h"

namespace rasputin::kv {
namespace {

// In the budget of a page, an entry weighs this much besides its batch.
constexpr int64_t kEntryBytes = 64;

struct StoredBatch {
  uint64_t version = 0;
  std::string bytes;
};

absl::StatusOr<StoredBatch> LoadBatch(const RangeScope& scope, uint32_t lane, uint64_t run,
                                      uint32_t number, const Engine& engine) {
  const auto bytes = engine.Get(DataKey(scope.collection_id, BatchKey(lane, run, number)));
  if (!bytes.ok()) return bytes.status();
  RowView row;
  if (!bytes->has_value() || !DecodeRow(**bytes, &row).ok()) return DamagedSeriesRow();
  return StoredBatch{row.version, std::string(row.payload)};
}

class EntryList {
 public:
  EntryList(const RangeScope& scope, const storage::v1::JournalRead& request, const Engine& engine,
            storage::v1::JournalPage* page)
      : scope_(scope),
        read_(request.entries()),
        engine_(engine),
        page_(page),
        bytes_left_(request.bytes_max()) {}

  absl::Status AddRun(uint32_t lane, const storage::v1::JournalRun& run) {
    const auto from = std::make_tuple(read_.from().lane(), read_.from().run());
    const auto place = std::make_tuple(lane, run.id());
    if (place < from || page_->has_next_entry()) return absl::OkStatus();
    const absl::StatusOr<uint32_t> first = CountBatches(scope_, lane, run, read_.after(), engine_);
    const absl::StatusOr<uint32_t> end = CountBatches(scope_, lane, run, read_.until(), engine_);
    if (!first.ok() || !end.ok()) return first.ok() ? end.status() : first.status();
    const bool goes_on = run.handed_over() == 0 || run.handed_over() > read_.after();
    uint32_t number = read_.with_series() && goes_on ? 0 : *first;
    if (place == from && read_.from().number() > number) number = read_.from().number();
    for (; number < *end; ++number) {
      if (bytes_left_ <= 0) {
        page_->mutable_next_entry()->set_lane(lane);
        page_->mutable_next_entry()->set_run(run.id());
        page_->mutable_next_entry()->set_number(number);
        return absl::OkStatus();
      }
      if (absl::Status status = AddBatch(lane, run.id(), number); !status.ok()) return status;
    }
    if (run.handed_over() > read_.after() && run.handed_over() <= read_.until())
      Add(lane, run.id(), run.handed_over())->set_ends_run(true);
    return absl::OkStatus();
  }

 private:
  absl::Status AddBatch(uint32_t lane, uint64_t run, uint32_t number) {
    absl::StatusOr<StoredBatch> batch = LoadBatch(scope_, lane, run, number, engine_);
    if (!batch.ok()) return batch.status();
    bytes_left_ -= kEntryBytes + static_cast<int64_t>(batch->bytes.size());
    backup::v1::JournalEntry* const entry = Add(lane, run, batch->version);
    entry->set_number(number);
    entry->mutable_batch()->swap(batch->bytes);
    return absl::OkStatus();
  }

  backup::v1::JournalEntry* Add(uint32_t lane, uint64_t run, uint64_t version) {
    backup::v1::JournalEntry* const entry = page_->add_entries();
    entry->set_lane(lane);
    entry->set_run(run);
    entry->set_version(version);
    return entry;
  }

  const RangeScope& scope_;
  const storage::v1::EntriesRead& read_;
  const Engine& engine_;
  storage::v1::JournalPage* const page_;
  int64_t bytes_left_;
};

}  // namespace

absl::StatusOr<uint32_t> CountBatches(const RangeScope& scope, uint32_t lane,
                                      const storage::v1::JournalRun& run, uint64_t at,
                                      const Engine& engine) {
  if (run.last_version() <= at) return run.batches();
  uint32_t low = 0;
  for (uint32_t high = run.batches() - 1; low < high;) {
    const uint32_t middle = low + (high - low) / 2;
    const absl::StatusOr<StoredBatch> batch = LoadBatch(scope, lane, run.id(), middle, engine);
    if (!batch.ok()) return batch.status();
    if (batch->version <= at) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

absl::Status ListEntries(const RangeScope& scope, const storage::v1::JournalRead& request,
                         const Engine& engine, storage::v1::JournalPage* page) {
  EntryList list(scope, request, engine, page);
  for (const storage::v1::JournalLane& lane : page->lanes()) {
    for (const storage::v1::JournalRun& run : lane.runs()) {
      if (absl::Status status = list.AddRun(lane.number(), run); !status.ok()) return status;
    }
  }
  page->clear_lanes();
  return absl::OkStatus();
}

}  // namespace rasputin::kv
