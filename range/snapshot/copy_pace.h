// Chooses the rate at which a store sends and stages snapshots, from how the store fares.
//
// The rate grows by half in each interval that has used it, and halves in each one that was slow.
// It stays between its start and its ceiling, and outlasts the transfers. Senders and receivers
// each have their own pace: a receiver that stages slowly acknowledges late, and the window then
// holds its sender back. The class is a function of its inputs, and is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_COPY_PACE_H_
#define RASPUTIN_RANGE_SNAPSHOT_COPY_PACE_H_

#include <chrono>
#include <cstdint>
#include <optional>

#include "consensus/core/types.h"
#include "range/snapshot/token_bucket.h"

namespace rasputin::range {

class CopyPace {
 public:
  static constexpr consensus::Duration kInterval = std::chrono::milliseconds(50);

  // Both rates are bytes per second, and positive (CHECK). A lower ceiling also lowers the start.
  CopyPace(uint64_t start, uint64_t ceiling, consensus::Instant now);

  uint64_t bytes_per_second() const { return rate_; }
  uint64_t bytes_per_second_min() const { return start_; }
  // Returns a full bucket with the present rate.
  TokenBucket NewBucket(consensus::Instant now) const { return {rate_, start_ / 4, now}; }

  void OnCopied(uint64_t bytes) { copied_bytes_ += bytes; }
  void OnTurn(consensus::Duration took) { turns_.Add(took); }
  // The log has records that are not durable. The time until OnSynced counts as one sync.
  void OnUnsynced(consensus::Instant now);
  void OnSynced(consensus::Instant now);

  bool IsCopying() const { return copied_bytes_ > 0; }
  bool IsDue(consensus::Instant now) const { return now >= began_ + kInterval; }
  // Ends the interval, which must be due (CHECK). `throttled` says that the engine delays writes.
  void Review(consensus::Instant now, bool throttled);

 private:
  // Compares the durations of one interval with the usual ones. Each counts by its length, as it
  // does for a request that arrives at a random time, so a few long ones are not averaged away.
  class Durations {
   public:
    void Add(consensus::Duration took);
    bool AreSlow() const;
    // With `are_usual`, the interval's durations move the usual one.
    void EndInterval(bool are_usual);

   private:
    double sum_ = 0;  // These are in seconds.
    double sum_of_squares_ = 0;
    std::optional<double> usual_;
  };

  const uint64_t start_;
  const uint64_t ceiling_;
  uint64_t rate_;
  consensus::Instant began_;  // The present interval began then.
  uint64_t copied_bytes_ = 0;
  Durations turns_;
  Durations syncs_;
  std::optional<consensus::Instant> unsynced_since_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_COPY_PACE_H_
