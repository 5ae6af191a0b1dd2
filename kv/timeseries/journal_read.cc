// See journal_read.h.

#include "kv/timeseries/journal_read.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/read_cache.h"
#include "kv/timeseries/journal_commands.h"
#include "kv/timeseries/journal_entries.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/run_views.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_filter.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::JournalPage;
using storage::v1::JournalRead;

// One read adds about this many bytes of batches to views, which takes a few milliseconds.
constexpr int64_t kCatchUpBytes = 384 << 10;
constexpr int64_t kCaughtRowBytes = 64;
constexpr int64_t kSamplesPerStep = 64;

// Makes the pieces of one run.
class PieceList {
 public:
  PieceList(const JournalRead& request, const timeseries::v1::QueryRequest& query,
            JournalPage* page)
      : read_(request.read()),
        levels_(read_.levels()),
        start_(read_.start()),
        // A cell counts in a query as a whole, and none is longer than the last level's.
        from_ms_(levels_.StartOf(
            levels_.LevelFor(query.from_ms(), read_.now_ms()) == 0 ? 0 : levels_.last(),
            query.from_ms() - std::min(query.from_ms(), read_.look_back_ms()))),
        to_ms_(query.to_ms() == 0 || query.to_ms() > kCellTimeMaxMs
                   ? kNeverMs
                   : query.to_ms() + levels_.IntervalMs(levels_.last())),
        hands_over_(request.run() != 0),
        page_(page),
        bytes_left_(request.bytes_max()),
        steps_left_(read_.kind() == Read::KIND_METRICS ? INT32_MAX : read_.steps_max()) {}

  // Returns the key from which on pieces are missing, or no bytes.
  std::string Fill(absl::string_view end, SeriesFilter* filter, RunView* view) {
    const absl::string_view first = SeriesOf(start_);
    for (std::string from = first.empty() ? start_ : std::string(first); from < end;) {
      const std::string stop = view->Select(from, end, filter, &steps_left_,
                                            [this](const auto& series) { return Take(series); });
      if (!resume_key_.empty()) return resume_key_;
      // A list of metrics must not go on within one.
      if (!IsListed(stop)) return listed_metric_.empty() ? stop : std::string(MetricOf(stop));
      from = ItemEnd(api::Unescaped(MetricOf(stop)));
    }
    return "";
  }

 private:
  using Read = storage::v1::TimeseriesRead;

  bool IsFull() const { return has_pieces_ && bytes_left_ <= 0; }
  bool IsListed(absl::string_view series) const {
    return !listed_metric_.empty() && absl::StartsWith(series, listed_metric_);
  }

  bool Take(const RunView::Series& series) {
    if (IsListed(series.key())) return false;
    if (IsFull() || (steps_left_ <= 0 && series.key() > start_)) return false;
    series.Read(&samples_);
    steps_left_ -= static_cast<int64_t>(samples_.size()) / kSamplesPerStep;
    absl::Span<const api::Sample> rest = samples_;
    // These kinds ask only whether a series exists.
    if (read_.kind() == Read::KIND_SERIES || read_.kind() == Read::KIND_METRICS) {
      if (rest.empty()) return true;
      AddPiece(series.key(), rest.last(1));
      if (read_.kind() == Read::KIND_METRICS) listed_metric_ = std::string(MetricOf(series.key()));
      return true;
    }
    rest = rest.subspan(CountBefore(rest, std::max(from_ms_, FirstMs(series.key()))));
    rest = rest.first(CountBefore(rest, to_ms_));
    for (uint64_t block_ms = kNeverMs; !rest.empty();) {
      const uint64_t start_ms = levels_.StartOf(levels_.last(), rest[0].time_ms);
      // [C-14] The page of a query must not end within a block.
      if (IsFull() && (hands_over_ || start_ms != block_ms)) {
        resume_key_ = CellKey(series.key(), hands_over_ ? rest[0].time_ms : start_ms, 0);
        return false;
      }
      block_ms = start_ms;
      const size_t count = std::min(
          CountBefore(rest, start_ms + levels_.IntervalMs(levels_.last())), api::kPackedSamplesMax);
      AddPiece(series.key(), rest.first(count));
      rest.remove_prefix(count);
    }
    return true;
  }

  static size_t CountBefore(absl::Span<const api::Sample> samples, uint64_t time_ms) {
    return std::partition_point(samples.begin(), samples.end(),
                                [time_ms](api::Sample one) { return one.time_ms < time_ms; }) -
           samples.begin();
  }

  // A scan that goes on within a block needs the block's piece again.
  uint64_t FirstMs(absl::string_view series) const {
    if (!absl::StartsWith(start_, series)) return 0;
    const uint64_t time_ms = ReadFixed64(start_.substr(series.size()) + std::string(8, '\0'));
    return hands_over_ ? time_ms : levels_.StartOf(levels_.last(), time_ms);
  }

  void AddPiece(absl::string_view series, absl::Span<const api::Sample> samples) {
    storage::v1::SamplePiece* const piece = page_->add_pieces();
    const uint64_t block_ms = levels_.StartOf(levels_.last(), samples[0].time_ms);
    piece->set_key(CellKey(series, block_ms, levels_.last()));
    piece->set_samples(api::PackSamples(samples));
    // Constant samples take no bytes, but they take time.
    bytes_left_ -= static_cast<int64_t>(piece->key().size() +
                                        std::max(piece->samples().size(), 2 * samples.size()));
    has_pieces_ = true;
  }

  const Read& read_;
  const CellLevels levels_;
  const std::string& start_;
  const uint64_t from_ms_;
  const uint64_t to_ms_;
  const bool hands_over_;
  JournalPage* const page_;
  int64_t bytes_left_;
  int64_t steps_left_;
  bool has_pieces_ = false;
  std::string listed_metric_;
  std::string resume_key_;
  std::vector<api::Sample> samples_;
};

class JournalReading {
 public:
  JournalReading(const RangeScope& scope, const JournalRead& request, const Engine& engine)
      : scope_(scope), request_(request), engine_(engine) {}

  JournalPage& page() { return page_; }

  absl::Status ListLanes() {
    const uint64_t id = scope_.collection_id;
    const std::string last = LaneStart(kLanesMax);
    const std::string end =
        DataKey(id, scope_.end.empty() ? last : std::min(last, std::string(scope_.end)));
    const auto start_of = [&](uint32_t lane) {
      return DataKey(id, std::max(LaneStart(lane), std::string(scope_.start)));
    };
    if (start_of(request_.first_lane()) >= end) return absl::OkStatus();
    const auto rows = engine_.NewIterator(start_of(request_.first_lane()), end);
    for (uint32_t next = request_.first_lane(); next < kLanesMax && start_of(next) < end;) {
      rows->Seek(start_of(next));
      const absl::string_view row = rows->Valid() ? rows->value() : "";
      if (!rows->Valid() || !rows->status().ok()) break;
      storage::v1::JournalLane& lane = *page_.add_lanes();
      if (absl::Status status = DecodeLane(row, &lane); !status.ok()) return status;
      if (UserKeyOf(rows->key()) != LaneKey(lane.number())) return DamagedSeriesRow();
      next = request_.run() == 0 ? lane.number() + 1 : kLanesMax;
    }
    if (!rows->status().ok()) return rows->status();
    UseViews([this](RunViews& views) {
      for (const auto& lane : page_.lanes()) views.DropOver(scope_.collection_id, lane);
      page_.set_view_bytes_max(views.bytes_max());
    });
    return absl::OkStatus();
  }

  absl::Status ListPieces(const timeseries::v1::QueryRequest& query, SeriesFilter* filter) {
    const std::string& given_end = request_.read().end();
    std::string end = given_end.empty() ? std::string(kJournalStart) : given_end;
    for (const storage::v1::JournalLane& lane : page_.lanes()) {
      for (const storage::v1::JournalRun& run : lane.runs()) {
        if (!IsWanted(lane, run) || page_.catches_up()) continue;
        const absl::StatusOr<uint32_t> batches =
            at() == 0 ? run.batches() : CountBatches(scope_, lane.number(), run, at(), engine_);
        if (!batches.ok()) return batches.status();
        if (*batches == 0) continue;
        const RunViews::Name name(scope_.collection_id, lane.number(), run.id(), run.epoch(),
                                  *batches == run.batches() ? 0 : *batches);
        if (absl::Status status = CatchUp(name, *batches); !status.ok()) return status;
        UseViews([&](RunViews& views) {
          RunView& view = views.Open(name, request_.run() != 0);
          // A view that is ahead of these rows has samples that a read of the past must not see.
          if (view.batches() < *batches || (at() != 0 && view.batches() > *batches))
            return page_.set_catches_up(true);
          std::string stop = PieceList(request_, query, &page_).Fill(end, filter, &view);
          if (!stop.empty() && stop < end) page_.set_resume_key(end = std::move(stop));
        });
      }
    }
    page_.clear_lanes();
    Order();
    return absl::OkStatus();
  }

 private:
  uint64_t at() const { return request_.read().at(); }

  template <typename Work>
  void UseViews(Work work) {
    scope_.read_cache->Use<RunViews>(work);
  }

  // [C-54]
  bool IsWanted(const storage::v1::JournalLane& lane, const storage::v1::JournalRun& run) const {
    if (request_.run() != 0)
      return lane.number() == request_.first_lane() && run.id() == request_.run();
    return run.handed_over() == 0 || (at() != 0 && run.handed_over() > at());
  }

  // The rows are read outside of the cache's lock, so another read may add them first.
  absl::Status CatchUp(const RunViews::Name& name, uint32_t batches) {
    const bool hands_over = request_.run() != 0;
    uint32_t next = 0;
    UseViews([&](RunViews& views) { next = views.Open(name, hands_over).batches(); });
    if (next >= batches) return absl::OkStatus();
    const auto key_of = [&](uint32_t number) {
      return DataKey(scope_.collection_id, BatchKey(std::get<1>(name), std::get<2>(name), number));
    };
    const auto rows = engine_.NewIterator(key_of(next), key_of(batches));
    for (rows->Seek(key_of(next)); next < batches && bytes_left_ > 0; rows->Next(), ++next) {
      const absl::string_view bytes = rows->Valid() ? rows->value() : "";
      if (!rows->status().ok()) return rows->status();
      RowView row;
      bool is_sound = rows->Valid() && rows->key() == key_of(next) && DecodeRow(bytes, &row).ok();
      UseViews([&](RunViews& views) {
        RunView& view = views.Open(name, hands_over);
        if (is_sound && view.batches() == next && !(is_sound = view.Add(row.payload)))
          views.Drop(name);
      });
      if (!is_sound) return DamagedSeriesRow();
      bytes_left_ -= kCaughtRowBytes + static_cast<int64_t>(bytes.size());
    }
    UseViews([&](RunViews& views) { views.Shrink(name); });
    return absl::OkStatus();
  }

  void Order() {
    auto& pieces = *page_.mutable_pieces();
    if (page_.catches_up()) return pieces.Clear();
    const auto is_before = [](const auto* a, const auto* b) { return a->key() < b->key(); };
    if (!std::is_sorted(pieces.pointer_begin(), pieces.pointer_end(), is_before))
      std::stable_sort(pieces.pointer_begin(), pieces.pointer_end(), is_before);
    const std::string& end = page_.resume_key();
    while (request_.run() == 0 && !end.empty() && !pieces.empty() && pieces.rbegin()->key() >= end)
      pieces.RemoveLast();
  }

  const RangeScope& scope_;
  const JournalRead& request_;
  const Engine& engine_;
  int64_t bytes_left_ = kCatchUpBytes;
  JournalPage page_;
};

}  // namespace

absl::StatusOr<Outcome> ReadJournal(const RangeScope& scope, const absl::Cord& body,
                                    const Engine& engine) {
  JournalRead request;
  timeseries::v1::QueryRequest query;
  if (!request.ParseFromString(std::string(body)) || request.first_lane() >= kLanesMax ||
      !query.ParseFromString(request.read().query()) || scope.read_cache == nullptr ||
      (request.has_read() && !CellLevels(request.read().levels()).AreValid())) {
    return Outcome{OutcomeCode::kInvalidArgument,
                   {},
                   "a read of a journal is malformed: check that all nodes run the same version"};
  }
  absl::StatusOr<SeriesFilter> filter =
      SeriesFilter::Make(query.conditions(), request.read().prometheus_names());
  if (!filter.ok())
    return Outcome{OutcomeCode::kInvalidArgument, {}, std::string(filter.status().message())};
  std::vector<uint64_t> versions = {request.read().at()};
  if (request.has_entries()) versions = {request.entries().after(), request.entries().until()};
  for (const uint64_t at : versions) {
    // This finds no row, and only judges the version.
    absl::StatusOr<RowRead> judged = ReadRowAt(scope, kJournalStart, at, engine);
    if (!judged.ok()) return judged.status();
    if (judged->refusal.has_value()) return *std::move(judged->refusal);
  }

  JournalReading reading(scope, request, engine);
  absl::Status status = reading.ListLanes();
  if (status.ok() && request.has_read()) status = reading.ListPieces(query, &*filter);
  if (status.ok() && request.has_entries())
    status = ListEntries(scope, request, engine, &reading.page());
  if (!status.ok()) return status;
  const uint64_t version = std::max(scope.clock, scope.floor);
  reading.page().set_is_bypassed(IsBypassed(scope, version));
  reading.page().set_horizon(JournalHorizon(scope, version));
  return Outcome{OutcomeCode::kOk, absl::Cord(reading.page().SerializeAsString()), {}};
}

}  // namespace rasputin::kv
