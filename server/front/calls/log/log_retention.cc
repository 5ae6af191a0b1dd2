// See log_retention.h.

#include "server/front/calls/log/log_retention.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/log/log_ranges.h"
#include "server/front/calls/log/retention_limits.h"

namespace rasputin::server {
namespace {

using storage::v1::LogRead;

// Upkeep rounds this up to its period.
constexpr Duration kOnePeriod{1};
// A rest ends after this long, because the wall clock may have stepped.
constexpr uint64_t kRestMaxMs = 600'000;
// A range with many partitions is visited less often. Each period pays for so many pages or trims.
constexpr int64_t kWorkPerPeriod = 16;
// So many searches for lagging groups count as one trim, since they write nothing.
constexpr int64_t kSearchesPerWork = 4;
// Such a search holds up the trims of its range for at most this long.
constexpr Duration kLagSearchTimeMax = std::chrono::seconds(1);
// Unread records are looked at so often within their retention, even if nothing is written.
constexpr uint64_t kLooksPerRetention = 20;

// Works like Upkeep::Done. `work` counts the pages and trims.
using VisitDone = std::function<void(const ClockReading& now, Duration rest, int64_t work)>;

// Looks once at all heads of a range. The due partitions of one page are trimmed side by side.
class Visit : public std::enable_shared_from_this<Visit> {
 public:
  Visit(const ClockReading& now, const UpkeepRange& range, VisitDone done, Items* items,
        RecordLogCounters* counters, GroupMonitor* monitor)
      : collection_(range.collection.id()),
        range_id_(range.descriptor.range_id()),
        retention_ms_(range.collection.options().retention_ms()),
        end_(range.end),
        done_(std::move(done)),
        ranges_(items),
        counters_(counters),
        monitor_(monitor),
        findings_(range.collection) {
    const uint64_t now_ms = items->ClockVersion(now) >> 16;
    trims_ = RetentionLimits::OfTrims(range.collection.options(), now_ms);
    warnings_ = RetentionLimits::OfWarnings(range.collection.options(), now_ms);
    due_.set_kind(LogRead::KIND_DUE);
    due_.set_key(range.start);
    due_.set_steps_max(items->options().logs.steps_max);
    due_.set_time_ms(trims_.time_ms);
    due_.set_size_bytes(trims_.size_bytes);
    due_.set_lag_time_ms(warnings_.time_ms);
    due_.set_lag_size_bytes(warnings_.size_bytes);
  }

  void NextPage(const ClockReading& now) {
    ranges_.Read(now, collection_, due_, Instant::max(),
                 [self = shared_from_this()](const ClockReading& when, const LogAnswer& answer) {
                   self->OnPage(when, answer);
                 });
  }

 private:
  using Step = void (Visit::*)(const ClockReading&, const LogPartition&,
                               const storage::v1::LogResult&);

  void OnPage(const ClockReading& now, const LogAnswer& answer) {
    if (!answer.ok()) return done_(now, kOnePeriod, work_);
    const uint64_t oldest_ms = answer.result.oldest_time_ms();
    if (!answer.result.names().empty()) {
      rest_ = kOnePeriod;
    } else if (due_.time_ms() != 0 && oldest_ms != 0) {
      const std::chrono::milliseconds left(std::min(oldest_ms - due_.time_ms() + 1, kRestMaxMs));
      rest_ = std::min<Duration>(rest_, left);
    }
    if (answer.result.unread() && retention_ms_ != 0) {
      const uint64_t rest_ms = std::min(retention_ms_ / kLooksPerRetention + 1, kRestMaxMs);
      rest_ = std::min<Duration>(rest_, std::chrono::milliseconds(rest_ms));
    }
    due_.set_key(answer.result.resume_key());
    under_way_ = answer.result.names_size() + 1;
    work_ += under_way_;
    for (const std::string& key : answer.result.names()) {
      const LogPartition partition{collection_, key};
      ranges_.ReadHead(now, partition, Instant::max(), Then(partition, &Visit::Search));
    }
    for (const storage::v1::LogLag& lag : answer.result.lags()) Judge(now, lag);
    for (const storage::v1::LogStandings& one : answer.result.standings()) findings_.Add(one);
    EndOne(now);
  }

  // After a failure, the partition is left to the next visit.
  LogRanges::Done Then(const LogPartition& partition, Step step) {
    return [self = shared_from_this(), partition, step](const ClockReading& now,
                                                        const LogAnswer& answer) {
      if (!answer.ok() || step == nullptr) return self->EndOne(now);
      ((*self).*step)(now, partition, answer.result);
    };
  }

  void Search(const ClockReading& now, const LogPartition& partition,
              const storage::v1::LogResult& result) {
    const std::optional<LogRead> find = trims_.SearchIn(partition, result.head());
    if (!find.has_value()) return Remove(now, partition, result);
    ranges_.Read(now, collection_, *find, Instant::max(), Then(partition, &Visit::MoveOldest));
  }

  // After a failed search, the groups that have lost records are still noted.
  void Judge(const ClockReading& now, const storage::v1::LogLag& lag) {
    const std::optional<LogRead> find =
        warnings_.SearchIn({collection_, lag.partition_key()}, lag.head());
    if (!find.has_value()) return findings_.warnings().Add(lag, 0);
    ++under_way_;
    ++searches_;
    ranges_.Read(
        now, collection_, *find, now.boot + kLagSearchTimeMax,
        [self = shared_from_this(), lag](const ClockReading& when, const LogAnswer& found) {
          self->findings_.warnings().Add(lag, found.result.found().offset());
          if (!found.ok()) self->rest_ = kOnePeriod;
          self->EndOne(when);
        });
  }

  void MoveOldest(const ClockReading& now, const LogPartition& partition,
                  const storage::v1::LogResult& result) {
    ++counters_->retention_trims;
    ranges_.MoveOldest(now, partition, result.found(), Instant::max(),
                       Then(partition, &Visit::Remove));
  }

  void Remove(const ClockReading& now, const LogPartition& partition,
              const storage::v1::LogResult& result) {
    if (result.head().removed_before() >= result.head().oldest().offset()) return EndOne(now);
    ranges_.Remove(now, partition, result.head(), Then(partition, nullptr));
  }

  void EndOne(const ClockReading& now) {
    if (--under_way_ > 0) return;
    if (!due_.key().empty() && (end_.empty() || due_.key() < end_)) return NextPage(now);
    rest_ = std::min(rest_, monitor_->Update(now, range_id_, std::move(findings_)));
    done_(now, rest_, work_ + searches_ / kSearchesPerWork);
  }

  const uint64_t collection_;
  const uint64_t range_id_;
  const uint64_t retention_ms_;
  const std::string end_;
  const VisitDone done_;
  LogRanges ranges_;
  RecordLogCounters* const counters_;
  GroupMonitor* const monitor_;
  GroupMonitor::Findings findings_;
  RetentionLimits trims_;
  RetentionLimits warnings_;
  LogRead due_;  // Asks for the next page.
  int under_way_ = 0;
  int64_t work_ = 0;
  int64_t searches_ = 0;
  Duration rest_ = Duration::max();
};

}  // namespace

Upkeep::Job LogRetentionJob(Items* items, RecordLogCounters* counters, GroupMonitor* monitor) {
  const auto pausing = std::make_shared<std::set<uint64_t>>();
  return [items, counters, monitor, pausing](const ClockReading& now, const UpkeepRange& range,
                                             const Upkeep::Done& done) {
    const uint64_t id = range.descriptor.range_id();
    if (pausing->count(id) != 0) return done(now, kOnePeriod);
    const auto then = [items, pausing, id, done](const ClockReading& when, Duration rest,
                                                 int64_t work) {
      if (work > kWorkPerPeriod) {
        pausing->insert(id);
        const Duration pause =
            std::min<Duration>(items->options().upkeep_period * work / kWorkPerPeriod,
                               std::chrono::milliseconds(kRestMaxMs));
        items->dispatcher().After(when, pause,
                                  [pausing, id](const ClockReading&) { pausing->erase(id); });
      }
      done(when, rest);
    };
    std::make_shared<Visit>(now, range, then, items, counters, monitor)->NextPage(now);
  };
}

}  // namespace rasputin::server
