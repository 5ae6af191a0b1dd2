// See series_pages.h.

#include "server/front/services/timeseries/series_pages.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "kv/format/key.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_rows.h"
#include "server/front/calls/items.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesRead;

// A page gets about as many pieces as it has steps for.
constexpr uint32_t kStepsPerPiece = 16;

// Returns the beginning of the block in which a key lies, or else the key.
std::string BlockStartOf(const TimeseriesRead& read, const std::string& key) {
  const absl::string_view series = kv::SeriesOf(key);
  if (series.empty() || key.size() < series.size() + sizeof(uint64_t)) return key;
  const kv::CellLevels levels(read.levels());
  const uint64_t time_ms = kv::ReadFixed64(absl::string_view(key).substr(series.size()));
  return kv::CellKey(series, levels.StartOf(levels.last(), time_ms), 0);
}

}  // namespace

CallResult RefuseTornRead() {
  return RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                    "late points have changed a series while it was read: try again, or use a "
                    "shorter span");
}

Task<AnswerOr<storage::v1::TimeseriesPage>> SeriesPages::Read(TimeseriesRead read,
                                                              Instant deadline) {
  const std::string end = read.end();
  if (read.start() != resume_key_) series_floor_ = 0;
  read.set_series_floor(series_floor_);
  if (reads_journal_) {
    if (!HasPiecesFor(read)) {
      auto page = co_await journal_.ReadAll(&read, deadline);
      if (!page.ok()) co_return static_cast<const RangeAnswer&>(page);
      fetched_.Swap(&*page);
      next_piece_ = 0;
    }
    asked_ = read;
    AddPieces(&read);
  }
  RangeCall call = ItemRead(kv::Operation::kTimeseriesRead, collection_, read.start(),
                            absl::Cord(read.SerializeAsString()), deadline);
  call.any_replica = read.at() != 0;
  call.patient_until = patient_until_;
  auto page = co_await dispatcher_->Ask<storage::v1::TimeseriesPage>(std::move(call));
  if (page.ok() && page->resume_key().empty() && read.end() != end)
    page->set_resume_key(read.end());
  if (page.ok()) NoteEnd(*page);
  co_return std::move(page);
}

void SeriesPages::NoteEnd(const storage::v1::TimeseriesPage& page) {
  const absl::string_view series = kv::SeriesOf(page.resume_key());
  if (series.empty() || series.size() == page.resume_key().size()) {
    series_floor_ = 0;
  } else if (series_floor_ == 0 || !absl::StartsWith(resume_key_, series)) {
    series_floor_ = page.floor();
  }
  resume_key_ = page.resume_key();
}

bool SeriesPages::HasPiecesFor(const TimeseriesRead& read) const {
  return asked_.has_value() && read.kind() == asked_->kind() && read.end() == asked_->end() &&
         read.query() == asked_->query() && read.at() == asked_->at() &&
         read.start() >= asked_->start() &&
         (fetched_.resume_key().empty() || read.start() < fetched_.resume_key());
}

void SeriesPages::AddPieces(TimeseriesRead* read) {
  const auto& pieces = fetched_.pieces();
  const std::string first = BlockStartOf(*read, read->start());
  while (next_piece_ < pieces.size() && pieces[next_piece_].key() < first) ++next_piece_;
  if (!fetched_.resume_key().empty()) read->set_end(fetched_.resume_key());
  size_t bytes = 0;
  for (int i = next_piece_; i < pieces.size(); ++i) {
    const std::string& key = pieces[i].key();
    const bool is_full =
        bytes >= options_->timeseries.journal_page_bytes ||
        static_cast<uint32_t>(i - next_piece_) > read->steps_max() / kStepsPerPiece;
    // A list of metrics must not go on within one.
    if (is_full && i > next_piece_ && key != pieces[i - 1].key() &&
        read->kind() != TimeseriesRead::KIND_METRICS) {
      const std::string series = key.substr(0, key.size() - api::kCellSuffixBytes);
      return read->set_end(absl::StartsWith(pieces[i - 1].key(), series) ? BlockStartOf(*read, key)
                                                                         : series);
    }
    bytes += key.size() + pieces[i].samples().size();
    *read->add_pieces() = pieces[i];
  }
}

}  // namespace rasputin::server
