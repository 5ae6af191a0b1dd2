// See sample_backup.h.

#include "tests/sim/collections/sample_backup.h"

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/sample_batch.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::sim::collections {

void ScanCells(Stage* stage, timeseries::v1::ScanRequest request, ScannedCells so_far,
               std::function<void(const ScannedCells*)> done) {
  stage->Call(Rpc::kTimeseriesScan, request,
              [stage, request, cells = std::move(so_far), done](const Reply& reply) mutable {
                if (!reply.ok()) return done(nullptr);
                const auto page = Parse<timeseries::v1::ScanResponse>(reply.body);
                for (const timeseries::v1::Cell& cell : page.cells()) {
                  const std::string key = kv::CellKey(*api::SeriesKey(cell), cell.time_ms(),
                                                      static_cast<int>(cell.level()));
                  if (!cells.emplace(key, cell).second)
                    stage->Violate("Each Value Once", "a scan has a cell twice");
                }
                if (page.next_page_token().empty()) return done(&cells);
                request.set_page_token(page.next_page_token());
                ScanCells(stage, request, std::move(cells), done);
              });
}

SampleBackup::SampleBackup(Stage* stage, backup::v1::Cursor cursor, std::function<void(Then)> work,
                           Judge judge, Then done)
    : stage_(stage),
      cursor_(std::move(cursor)),
      work_(std::move(work)),
      judge_(std::move(judge)),
      done_(std::move(done)),
      rounds_left_(stage->random.Between(1, 5)) {}

void SampleBackup::Poll(uint64_t until) {
  backup::v1::ReadChangesRequest request;
  *request.add_cursors() = cursor_;
  request.set_until(until);
  request.set_hold_ms(2000);
  stage_->Call(Rpc::kBackupReadChanges, request, [self = shared_from_this()](const Reply& reply) {
    if (!reply.ok()) return self->done_();
    self->OnPolled(Parse<backup::v1::ReadChangesResponse>(reply.body));
  });
}

void SampleBackup::OnPolled(const backup::v1::ReadChangesResponse& response) {
  const backup::v1::CursorResult& result = response.results(0);
  if (result.code() != 0) return done_();
  if (cursor_.after() == 0) {
    cursor_.set_after(result.floor());
    return Poll(result.floor());
  }
  if (!result.complete() || response.until() < cursor_.after()) return done_();
  changes_.insert(changes_.end(), result.changes().begin(), result.changes().end());
  // The journal is read anyway at times, to see whether the poll has told the truth.
  expects_no_entry_ = base_.has_value() && !result.journal_changed();
  if (expects_no_entry_ && stage_->random.Chance(0.5)) return Scan(response.until());
  backup::v1::ReadJournalRequest request;
  request.set_collection(cursor_.collection());
  request.set_collection_id(cursor_.collection_id());
  request.set_after(cursor_.after());
  request.set_until(response.until());
  // A backup that is continued asks for the series again.
  request.set_with_series(!base_.has_value() || (!expects_no_entry_ && stage_->random.Chance(0.2)));
  ReadJournal(request);
}

void SampleBackup::ReadJournal(backup::v1::ReadJournalRequest request) {
  stage_->Call(Rpc::kBackupReadJournal, request,
               [this, self = shared_from_this(), request](const Reply& reply) mutable {
                 if (reply.code == absl::StatusCode::kInvalidArgument)
                   stage_->Violate("Errors", reply.message);
                 if (!reply.ok()) return done_();
                 const auto page = Parse<backup::v1::ReadJournalResponse>(reply.body);
                 if (expects_no_entry_ && !page.entries().empty())
                   stage_->Violate("Changes", "a poll has missed a change of the journal");
                 for (const backup::v1::JournalEntry& entry : page.entries()) {
                   const std::pair<uint32_t, uint64_t> run(entry.lane(), entry.run());
                   runs_[run].try_emplace(entry.number(), entry.batch());
                   if (entry.ends_run()) runs_.erase(run);
                 }
                 request.set_page_token(page.next_page_token());
                 request.page_token().empty() ? Scan(request.until()) : ReadJournal(request);
               });
}

// Further samples come before the scan, which must not see them.
void SampleBackup::Scan(uint64_t at) {
  cursor_.set_after(at);
  timeseries::v1::ScanRequest request;
  request.set_collection(cursor_.collection());
  request.set_at(at);
  if (!base_.has_value()) {
    request.set_without_journal(true);
    return ScanCells(stage_, request, {},
                     [this, self = shared_from_this(), at](const ScannedCells* cells) {
                       if (cells == nullptr) return done_();
                       base_ = *cells;
                       Scan(at);
                     });
  }
  work_([this, self = shared_from_this(), request] {
    ScanCells(stage_, request, {}, [this, self](const ScannedCells* cells) {
      if (cells == nullptr) return done_();
      judge_(*this, *cells);
      if (rounds_left_-- == 0 || stage_->ending) return done_();
      Poll(0);
    });
  });
}

std::vector<std::pair<std::string, uint64_t>> SampleBackup::WaitingSamples() const {
  std::vector<std::pair<std::string, uint64_t>> samples;
  for (const auto& [run, batches] : runs_) {
    std::vector<absl::string_view> series;
    const size_t first = samples.size();
    for (const auto& [number, bytes] : batches) {
      const api::SampleBatch batch = api::SampleBatch::Open(bytes).value();
      if (batch.is_erasure()) {
        const auto is_erased = [&batch](const auto& sample) {
          return std::count(batch.spelled.begin(), batch.spelled.end(), sample.first) > 0;
        };
        samples.erase(std::remove_if(samples.begin() + static_cast<ptrdiff_t>(first), samples.end(),
                                     is_erased),
                      samples.end());
        continue;
      }
      const auto known = static_cast<uint32_t>(series.size());
      series.insert(series.end(), batch.spelled.begin(), batch.spelled.end());
      const auto take = [&](uint32_t id, uint64_t time_ms, absl::string_view) {
        samples.emplace_back(series[id], time_ms);
      };
      if (!batch.ForEachSample(known, take))
        stage_->Violate("Changes", "a saved batch names a series that was not saved");
    }
  }
  return samples;
}

}  // namespace rasputin::sim::collections
