// See roll_up_job.h.

#include "server/front/services/timeseries/roll_up_job.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_counts.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/ports/value_sketch.h"
#include "server/front/services/timeseries/metric_census.h"
#include "server/front/services/timeseries/series_pass.h"
#include "server/front/services/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

// After a pass, even a range that keeps changing is left alone for this long for each series, times
// the number of such ranges. So all passes of a store take less than a hundredth of a core.
constexpr Duration kPausePerSeries = std::chrono::milliseconds(1);
// This bounds the effect of a clock that is set meanwhile, and how long ended series still count.
constexpr Duration kPassPauseMax = std::chrono::hours(1);
// A visit asks about this many other ranges for each period that passes.
constexpr int kQuestionsPerPeriod = 4;
constexpr Duration kCountsDuration = std::chrono::seconds(2);
constexpr Duration kNotesSweepPeriod = std::chrono::minutes(1);
constexpr size_t kLargeMetricsMax = 256;

std::string EncodeLevels(const type::v1::Collection& collection) {
  storage::v1::RollUpCommand command;
  *command.mutable_levels() = LevelsOf(collection);
  return command.SerializeAsString();
}

}  // namespace

// What the job remembers of one generation of a range.
struct RollUpJob::Notes {
  uint64_t generation = 0;
  std::string collection;
  // These describe the last pass. Without a change, the next one comes at `due`.
  uint64_t floor = 0;
  std::string levels;
  Instant due = Instant::min();
  Instant paused_until = Instant::min();
  MetricCensus::Metrics large;  // What it has found for the metrics that were large then.

  kv::MetricTable counts;  // Those of the last visit.
  // The shared metrics had these counts when the other ranges last gave a full answer.
  std::optional<kv::MetricTable> asked;
  Instant next_questions = Instant::min();
};

// Finds the right counts, and sends them to the range if it has others.
class RollUpJob::Visit {
 public:
  Visit(RollUpJob* job, UpkeepRange range, std::shared_ptr<Notes> notes)
      : job_(job),
        range_(std::move(range)),
        notes_(std::move(notes)),
        shared_(SharedMetrics(range_.start, range_.end)),
        large_from_(SeriesWarning(job_->options_->timeseries.metric_series_max).least_series()) {}

  // Returns the time until the next visit.
  Task<Duration> Run() {
    bool needs_pass = WantsPass() && job_->now().boot >= notes_->paused_until;
    if (!needs_pass) {
      RangeCall call = ReadOfCounts(range_.start);
      call.pinned = range_.descriptor;
      const auto page =
          co_await job_->dispatcher_->Ask<storage::v1::TimeseriesPage>(std::move(call));
      if (!page.ok()) co_return period();
      found_ = seen_ = kv::MetricTable(page->metric_counts());
      needs_pass = page->counts_are_inherited() || HasChangedMuch();
    }
    if (needs_pass) {
      std::optional<PassResult> result =
          co_await RunSeriesPass(job_->options_, job_->store_, job_->counters_, job_->scheduler_,
                                 job_->dispatcher_, job_->meta_, &range_);
      if (!result.has_value()) co_return period();
      PlanNextPass(*result);
      seen_ = std::move(result->seen);
      inherited_ = result->counts_are_inherited;
      TakeCensus(std::move(result->metrics));
    }
    if (WantsAnswers() && job_->now().boot >= notes_->next_questions) co_await AskOthers();
    NoteCounts();
    if (found_.counts() == seen_.counts() && !inherited_) co_return Rest();
    const RangeAnswer corrected = co_await job_->dispatcher_->Send(Correction());
    if (corrected.ok()) co_return Rest();
    if (census_.has_value()) notes_->due = Instant::min();
    co_return period();
  }

 private:
  // A part of a metric's keys that lies in other ranges.
  struct Interval {
    std::string metric;
    std::string start;
    std::string end;
  };

  Duration period() const { return job_->options_->upkeep_period; }
  bool IsLarge(const kv::MetricTable::Count& count) const { return count.total() >= large_from_; }
  bool WantsPass() const {
    return job_->now().boot >= notes_->due || range_.floor != notes_->floor ||
           EncodeLevels(range_.collection) != notes_->levels;
  }

  RangeCall ReadOfCounts(const std::string& key) const {
    storage::v1::TimeseriesRead read;
    read.set_kind(storage::v1::TimeseriesRead::KIND_COUNTS);
    *read.mutable_levels() = LevelsOf(range_.collection);
    return ItemRead(kv::Operation::kTimeseriesRead, range_.collection.id(), key,
                    absl::Cord(read.SerializeAsString()), job_->now().boot + kCountsDuration);
  }

  // A warning must name the right label, so a large metric that has changed much ends the pause.
  bool HasChangedMuch() const {
    for (const auto& [metric, count] : found_.counts()) {
      if (!IsLarge(count)) continue;
      const auto known = notes_->large.find(metric);
      if (known == notes_->large.end() || count.series > 2 * known->second.series ||
          2 * count.series < known->second.series) {
        return true;
      }
    }
    return false;
  }

  void PlanNextPass(const PassResult& result) {
    const uint64_t now_ms = job_->store_->ClockVersion(job_->now()) >> 16;
    const uint64_t longest_ms = kPassPauseMax / std::chrono::milliseconds(1);
    notes_->due =
        result.due_ms == kv::kNeverMs && result.metrics.empty()
            ? Instant::max()
            : job_->now().boot +
                  std::chrono::milliseconds(
                      std::clamp(result.due_ms, now_ms + 1, now_ms + longest_ms) - now_ms);
    notes_->floor = range_.floor;
    notes_->levels = EncodeLevels(range_.collection);
    notes_->paused_until = job_->now().boot;  // The range is not one of the others that pause.
    notes_->paused_until = job_->now().boot + job_->PauseAfterPass(result.series);
  }

  void TakeCensus(MetricCensus::Metrics metrics) {
    census_ = std::move(metrics);
    found_ = {};
    for (const auto& [metric, counted] : *census_) found_.Set(metric, {counted.series, 0});
    for (const std::string& metric : shared_) {
      const auto counted = census_->find(metric);
      const uint64_t series = counted == census_->end() ? 0 : counted->second.series;
      const kv::MetricTable::Count before = seen_.Of(metric);
      found_.Set(metric, {series, inherited_ ? before.total() - std::min(before.total(), series)
                                             : before.elsewhere});
    }
  }

  // A metric that stays the same here needs no answers, unless a limit or a warning depends on
  // them.
  bool WantsAnswers() const {
    return std::any_of(shared_.begin(), shared_.end(), [this](const std::string& metric) {
      const kv::MetricTable::Count count = found_.Of(metric);
      return !notes_->asked.has_value() || IsLarge(count) ||
             notes_->asked->Of(metric).series != count.series;
    });
  }

  std::vector<Interval> IntervalsElsewhere() const {
    std::vector<Interval> intervals;
    for (const std::string& metric : shared_) {
      const std::string end = kv::ItemEnd(api::Unescaped(metric));
      if (metric < range_.start) intervals.push_back({metric, metric, range_.start});
      if (!range_.end.empty() && range_.end < end) intervals.push_back({metric, range_.end, end});
    }
    return intervals;
  }

  Task<> AskOthers() {
    std::map<std::string, uint64_t> sums;  // By metric.
    int questions = 0;
    bool is_full = true;
    for (std::vector<Interval> left = IntervalsElsewhere(); !left.empty(); left.pop_back()) {
      const Interval& interval = left.back();
      for (std::optional<std::string> from = interval.start; from.has_value();) {
        ++questions;
        const auto page =
            co_await job_->dispatcher_->Ask<storage::v1::TimeseriesPage>(ReadOfCounts(*from));
        if (page.ok() && !page->counts_are_inherited()) {
          sums[interval.metric] +=
              kv::MetricTable(page->metric_counts()).Of(interval.metric).series;
        } else {
          is_full = false;
        }
        if (!page.ok()) break;
        from = KeyAfterRange(page.descriptor, interval.end);
      }
    }
    // Answers with a gap may only raise a count.
    for (const std::string& metric : shared_) {
      const kv::MetricTable::Count count = found_.Of(metric);
      const uint64_t sum = sums[metric];
      found_.Set(metric, {count.series, is_full ? sum : std::max(sum, count.elsewhere)});
    }
    notes_->asked = is_full ? std::optional(found_) : std::nullopt;
    notes_->next_questions = job_->now().boot + period() * (questions / kQuestionsPerPeriod);
  }

  void NoteCounts() {
    notes_->counts = found_;
    if (!census_.has_value()) return;
    notes_->large.clear();
    for (const auto& [metric, count] : found_.counts()) {
      if (IsLarge(count)) notes_->large[metric] = std::move((*census_)[metric]);
    }
  }

  RangeCall Correction() const {
    storage::v1::RollUpCommand command;
    *command.mutable_levels() = LevelsOf(range_.collection);
    *command.mutable_census()->mutable_seen() = seen_.ToList();
    *command.mutable_census()->mutable_found() = found_.ToList();
    RangeCall call = ItemWrite(kv::Operation::kRollUp, range_.collection.id(), range_.start,
                               absl::Cord(command.SerializeAsString()), std::nullopt,
                               job_->now().boot + kCountsDuration);
    call.pinned = range_.descriptor;
    return call;
  }

  Duration Rest() const {
    Instant next = std::max(WantsPass() ? job_->now().boot : notes_->due, notes_->paused_until);
    if (WantsAnswers()) next = std::min(next, notes_->next_questions);
    if (next == Instant::max()) return Duration::max();
    return std::max<Instant>(next, job_->now().boot + std::chrono::milliseconds(1)) -
           job_->now().boot;
  }

  RollUpJob* const job_;
  const UpkeepRange range_;
  const std::shared_ptr<Notes> notes_;
  const MetricNames shared_;
  const uint64_t large_from_;
  kv::MetricTable seen_;
  kv::MetricTable found_;
  bool inherited_ = false;
  std::optional<MetricCensus::Metrics> census_;  // It is set if the visit has made a pass.
};

RollUpJob::RollUpJob(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                     FrontCounters* counters, Dispatcher* dispatcher, MetaClient* meta,
                     const CellSender* sender, Upkeep* upkeep)
    : FrontPart(parts),
      options_(options),
      self_(self),
      store_(store),
      counters_(counters),
      dispatcher_(dispatcher),
      meta_(meta),
      journal_(parts, options, self, store, counters, sender) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_TIMESERIES,
                 [this](UpkeepRange range) { return VisitRange(std::move(range)); });
}

Task<Duration> RollUpJob::VisitRange(UpkeepRange range) {
  if (now().boot >= next_sweep_) {
    next_sweep_ = now().boot + kNotesSweepPeriod;
    for (auto entry = notes_.begin(); entry != notes_.end();)
      entry = Leads(now(), entry->first) ? std::next(entry) : notes_.erase(entry);
  }
  std::shared_ptr<Notes>& notes = notes_[range.descriptor.range_id()];
  if (notes == nullptr || notes->generation != range.descriptor.generation()) {
    notes = std::make_shared<Notes>();
    notes->generation = range.descriptor.generation();
  }
  notes->collection = range.collection.name();
  journal_.Visit(range);
  Visit visit(this, std::move(range), notes);
  co_return co_await visit.Run();
}

bool RollUpJob::Leads(const ClockReading& now, uint64_t range_id) const {
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, RangeId(range_id));
  return replica.has_value() && replica->leader_store == self_ && !replica->descriptor.dropped();
}

Duration RollUpJob::PauseAfterPass(uint64_t series) const {
  const Duration alone = kPausePerSeries * static_cast<int64_t>(series);
  if (alone <= options_->upkeep_period) return Duration::zero();
  const int64_t others = std::count_if(notes_.begin(), notes_.end(), [this](const auto& entry) {
    return entry.second->paused_until > now().boot;
  });
  return std::min(kPassPauseMax, std::min(kPassPauseMax, alone) * (1 + others));
}

std::vector<inspection::v1::LargeMetric> RollUpJob::ListLargeMetrics(
    const ClockReading& now) const {
  const uint64_t series_max = options_->timeseries.metric_series_max;
  std::vector<inspection::v1::LargeMetric> list;
  for (const auto& [range_id, notes] : notes_) {
    if (notes->large.empty() || !Leads(now, range_id)) continue;
    for (const auto& [metric, counted] : notes->large) {
      const uint64_t series = notes->counts.Of(metric).total();
      if (series < SeriesWarning(series_max).least_series()) continue;
      inspection::v1::LargeMetric& large = list.emplace_back();
      large.set_collection(notes->collection);
      large.set_metric(api::Unescaped(metric));
      large.set_series(series);
      large.set_series_max(series_max);
      for (const auto& [name, sketch] : counted.labels) {
        inspection::v1::LargeMetric::Label* const label = large.add_labels();
        label->set_name(api::Unescaped(name));
        label->mutable_hashes()->Add(sketch.hashes().begin(), sketch.hashes().end());
      }
    }
  }
  std::stable_sort(list.begin(), list.end(), [](const auto& one, const auto& other) {
    return one.series() > other.series();
  });
  list.resize(std::min(list.size(), kLargeMetricsMax));
  return list;
}

}  // namespace rasputin::server
