// See log_retention.h.

#include "server/front/services/logs/log_retention.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kv/log/log_keys.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/services/logs/retention_limits.h"

namespace rasputin::server {
namespace {

using storage::v1::LogRead;

// Upkeep rounds this up to its period.
constexpr Duration kOnePeriod{1};
// A rest ends after this long, because the wall clock may have stepped.
constexpr uint64_t kRestMaxMs = 600'000;
// Each period pays for this many pages or trims, so many partitions mean rarer visits.
constexpr int64_t kWorkPerPeriod = 16;
// This many searches for lagging groups count as one trim, since they write nothing.
constexpr int64_t kSearchesPerWork = 4;
// Such a search holds up the trims of its range for at most this long.
constexpr Duration kLagSearchTimeMax = std::chrono::seconds(1);
// Unread records are looked at so often within their retention, even if nothing is written.
constexpr uint64_t kLooksPerRetention = 20;
// One visit gives baselines to at most this many groups, and waits this long for each.
constexpr size_t kBeginsOfVisitMax = 16;
constexpr Duration kBeginTimeMax = std::chrono::seconds(2);
// A range rests for this many periods if it needs baselines that the cluster version forbids.
constexpr int kPeriodsPerVersionCheck = 10;

// Looks once at all heads of a range. The due partitions of one page are trimmed side by side.
class Visit {
 public:
  Visit(const FrontOptions* options, StorePort* store, FrontCounters* counters,
        Scheduler* scheduler, const UpkeepRange* range, LogRanges* ranges, LogGroups* groups,
        GroupMonitor* monitor, LopsidedStreams* lopsided)
      : options_(options),
        store_(store),
        counters_(counters),
        scheduler_(scheduler),
        range_(range),
        ranges_(ranges),
        groups_(groups),
        monitor_(monitor),
        lopsided_(lopsided),
        findings_(range->collection) {
    const uint64_t now_ms = store_->ClockVersion(scheduler_->now()) >> 16;
    trims_ = RetentionLimits::OfTrims(range->collection.options(), now_ms);
    warnings_ = RetentionLimits::OfWarnings(range->collection.options(), now_ms);
  }

  // Returns how long the range may rest.
  Task<Duration> Run() {
    const uint64_t collection = range_->collection.id();
    LogRead due;
    due.set_kind(LogRead::KIND_DUE);
    due.set_key(range_->start);
    due.set_steps_max(options_->logs.steps_max);
    due.set_time_ms(trims_.time_ms);
    due.set_size_bytes(trims_.size_bytes);
    due.set_lag_time_ms(warnings_.time_ms);
    due.set_lag_size_bytes(warnings_.size_bytes);
    do {
      const LogAnswer answer = co_await ranges_->Read(collection, due, Instant::max());
      if (!answer.ok()) co_return kOnePeriod;
      const storage::v1::LogResult& page = answer.result;
      ShortenRest(page);
      work_ += page.names_size() + 1;
      TaskGroup partitions(scheduler_);
      for (const std::string& key : page.names()) partitions.Spawn(Trim({collection, key}));
      for (const storage::v1::LogLag& lag : page.lags()) partitions.Spawn(Judge(&lag));
      for (const storage::v1::LogStandings& one : page.standings()) {
        findings_.Add(one);
        BeginGroups(one, &partitions);
      }
      co_await partitions.Join();
      due.set_key(page.resume_key());
    } while (!due.key().empty() && (range_->end.empty() || due.key() < range_->end));
    work_ += searches_ / kSearchesPerWork;
    co_return std::min(rest_,
                       monitor_->Update(range_->descriptor.range_id(), std::move(findings_)));
  }

  // Counts the pages and trims.
  int64_t work() const { return work_; }

 private:
  void ShortenRest(const storage::v1::LogResult& page) {
    if (!page.names().empty()) {
      rest_ = kOnePeriod;
    } else if (trims_.time_ms != 0 && page.oldest_time_ms() != 0) {
      const uint64_t left_ms = std::min(page.oldest_time_ms() - trims_.time_ms + 1, kRestMaxMs);
      rest_ = std::min<Duration>(rest_, std::chrono::milliseconds(left_ms));
    }
    const uint64_t retention_ms = range_->collection.options().retention_ms();
    if (page.unread() && retention_ms != 0) {
      const uint64_t rest_ms = std::min(retention_ms / kLooksPerRetention + 1, kRestMaxMs);
      rest_ = std::min<Duration>(rest_, std::chrono::milliseconds(rest_ms));
    }
  }

  // [C-59] A group lacks baselines if it is older than they are, or if only commits have moved it.
  void BeginGroups(const storage::v1::LogStandings& standings, TaskGroup* tasks) {
    for (const storage::v1::LogStandings::Group& group : standings.groups()) {
      if (group.has_baseline() || (group.position() == 0 && !group.claimed())) continue;
      if (!groups_->StoresBaselines()) {
        rest_ = std::min(rest_, kPeriodsPerVersionCheck * options_->upkeep_period);
        return;
      }
      rest_ = kOnePeriod;
      const std::string stream =
          kv::ParseLogKey(standings.partition_key()).value_or(kv::LogKeyParts()).stream;
      if (begun_.size() >= kBeginsOfVisitMax || !begun_.emplace(stream, group.name()).second)
        continue;
      ++work_;
      const LogCall call{0, scheduler_->now().boot + kBeginTimeMax, range_->collection.id(),
                         range_->collection.options(), std::nullopt};
      tasks->Spawn(groups_->Begin(call, stream, group.name()));
    }
  }

  // After a failure, the partition is left to the next visit.
  Task<> Trim(LogPartition partition) {
    LogAnswer answer = co_await ranges_->ReadHead(partition, Instant::max());
    if (!answer.ok()) co_return;
    const std::optional<LogRead> find = trims_.SearchIn(partition, answer.result.head());
    if (find.has_value()) {
      const LogAnswer kept = co_await ranges_->Read(partition.collection, *find, Instant::max());
      if (!kept.ok()) co_return;
      ++counters_->logs.retention_trims;
      const bool is_too_large = answer.result.head().oldest().size_bytes() < find->size_bytes();
      answer = co_await ranges_->MoveOldest(partition, kept.result.found(), Instant::max());
      if (!answer.ok()) co_return;
      if (is_too_large) lopsided_->NoteTrim(range_->collection, kv::LogHeadKey(partition.key));
    }
    const storage::v1::LogHead& head = answer.result.head();
    if (head.removed_before() < head.oldest().offset()) co_await ranges_->Remove(partition);
  }

  // After a failed search, the groups that have lost records are still noted.
  Task<> Judge(const storage::v1::LogLag* lag) {
    const LogPartition partition{range_->collection.id(), lag->partition_key()};
    const std::optional<LogRead> find = warnings_.SearchIn(partition, lag->head());
    LogAnswer kept;
    if (find.has_value()) {
      ++searches_;
      kept = co_await ranges_->Read(partition.collection, *find,
                                    scheduler_->now().boot + kLagSearchTimeMax);
      if (!kept.ok()) rest_ = kOnePeriod;
    }
    findings_.warnings().Add(*lag, kept.result.found().offset());
  }

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  const UpkeepRange* const range_;
  LogRanges* const ranges_;
  LogGroups* const groups_;
  GroupMonitor* const monitor_;
  LopsidedStreams* const lopsided_;
  GroupMonitor::Findings findings_;
  RetentionLimits trims_;
  RetentionLimits warnings_;
  std::set<std::pair<std::string, std::string>> begun_;  // It has streams with groups.
  int64_t work_ = 0;
  int64_t searches_ = 0;
  Duration rest_ = Duration::max();
};

}  // namespace

LogRetention::LogRetention(PartList* parts, const FrontOptions* options, StorePort* store,
                           FrontCounters* counters, Upkeep* upkeep, LogRanges* ranges,
                           LogGroups* groups, GroupMonitor* monitor, LopsidedStreams* lopsided)
    : FrontPart(parts),
      options_(options),
      store_(store),
      counters_(counters),
      ranges_(ranges),
      groups_(groups),
      monitor_(monitor),
      lopsided_(lopsided) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_LOG, std::bind_front(&LogRetention::VisitRange, this));
}

Task<Duration> LogRetention::VisitRange(UpkeepRange range) {
  const uint64_t id = range.descriptor.range_id();
  if (pausing_.contains(id)) co_return kOnePeriod;
  Visit visit(options_, store_, counters_, scheduler_, &range, ranges_, groups_, monitor_,
              lopsided_);
  const Duration rest = co_await visit.Run();
  if (visit.work() > kWorkPerPeriod) {
    pausing_.insert(id);
    tasks_.Spawn(EndPause(id, options_->upkeep_period * visit.work() / kWorkPerPeriod));
  }
  co_return rest;
}

Task<> LogRetention::EndPause(uint64_t range_id, Duration pause) {
  co_await Sleep(std::min<Duration>(pause, std::chrono::milliseconds(kRestMaxMs)));
  pausing_.erase(range_id);
}

}  // namespace rasputin::server
