// See log_retention.h.

#include "server/front/calls/log/log_retention.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/log/log_ranges.h"

namespace rasputin::server {
namespace {

using storage::v1::LogHead;
using storage::v1::LogRead;

// Upkeep rounds this up to its period.
constexpr Duration kOnePeriod{1};
// A rest ends after this long, because the wall clock may have stepped.
constexpr uint64_t kRestMaxMs = 600'000;
// A range with many partitions is visited less often. Each period pays for so many pages or trims.
constexpr int64_t kWorkPerPeriod = 16;

// Works like Upkeep::Done. `work` counts the pages and trims.
using VisitDone = std::function<void(const ClockReading& now, Duration rest, int64_t work)>;

// Looks once at all heads of a range. The due partitions of one page are trimmed side by side.
class Visit : public std::enable_shared_from_this<Visit> {
 public:
  Visit(const ClockReading& now, const UpkeepRange& range, VisitDone done, Items* items,
        RecordLogCounters* counters)
      : collection_(range.collection.id()),
        end_(range.end),
        done_(std::move(done)),
        ranges_(items),
        counters_(counters) {
    const type::v1::CollectionOptions& options = range.collection.options();
    const uint64_t now_ms = items->ClockVersion(now) >> 16;
    due_.set_kind(LogRead::KIND_DUE);
    due_.set_key(range.start);
    due_.set_steps_max(items->options().logs.steps_max);
    due_.set_size_bytes(options.retention_bytes());
    if (options.retention_ms() != 0)
      due_.set_time_ms(now_ms - std::min(now_ms, options.retention_ms()));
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
    due_.set_key(answer.result.resume_key());
    under_way_ = answer.result.names_size() + 1;
    work_ += under_way_;
    for (const std::string& key : answer.result.names()) {
      const LogPartition partition{collection_, key};
      ranges_.ReadHead(now, partition, Instant::max(), Then(partition, &Visit::Search));
    }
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
    const LogHead& head = result.head();
    LogRead find = LogRanges::NewRead(LogRead::KIND_FIND, partition, head.oldest().offset(),
                                      head.end().offset());
    const uint64_t total = head.end().size_bytes();
    find.set_time_ms(due_.time_ms());
    if (due_.size_bytes() != 0) find.set_size_bytes(total - std::min(total, due_.size_bytes()));
    if (find.low() == find.high() || (head.oldest().time_ms() >= find.time_ms() &&
                                      head.oldest().size_bytes() >= find.size_bytes())) {
      return Remove(now, partition, result);
    }
    ranges_.Read(now, collection_, find, Instant::max(), Then(partition, &Visit::MoveOldest));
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
    if (due_.key().empty() || (!end_.empty() && due_.key() >= end_))
      return done_(now, rest_, work_);
    NextPage(now);
  }

  const uint64_t collection_;
  const std::string end_;
  const VisitDone done_;
  LogRanges ranges_;
  RecordLogCounters* const counters_;
  LogRead due_;  // Asks for the next page.
  int under_way_ = 0;
  int64_t work_ = 0;
  Duration rest_ = Duration::max();
};

}  // namespace

Upkeep::Job LogRetentionJob(Items* items, RecordLogCounters* counters) {
  const auto pausing = std::make_shared<std::set<uint64_t>>();
  return [items, counters, pausing](const ClockReading& now, const UpkeepRange& range,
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
    std::make_shared<Visit>(now, range, then, items, counters)->NextPage(now);
  };
}

}  // namespace rasputin::server
