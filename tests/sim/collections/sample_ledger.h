// Remembers when samples were sent and deleted, and judges what a reader has found of them.
//
// Each sample has a time and a bucket of its own, so any sum tells which ones it has. Not
// thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_LEDGER_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_LEDGER_H_

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

class SampleLedger {
 public:
  static constexpr size_t kSamplesMax = 900;
  static constexpr RealTime kNever = std::numeric_limits<RealTime>::max();
  using Numbers = std::set<size_t>;

  struct Sample {
    int host = 0;
    uint64_t time_ms = 0;
    RealTime made = 0;
    // These describe the first write of it that was acknowledged.
    RealTime sent = kNever;
    RealTime acknowledged = kNever;
    // This many commands have brought it, apart from handovers, and the last one did so then.
    int commands = 0;
    RealTime applied = 0;
  };

  struct Deletion {
    int host = 0;
    RealTime began = 0;
    RealTime ended = kNever;  // It stays so after a failure.
  };

  // Sample i lies in the bucket kFirstBucket + i of a level that joins four.
  static double ValueOf(size_t number) {
    return std::floor(std::expm1(static_cast<double>(4 * (kFirstBucket + number) + 1) / 100));
  }
  static size_t NumberOfBucket(int bucket, uint32_t joined) {
    return bucket * joined / 4 - kFirstBucket;
  }

  size_t Add(int host, uint64_t time_ms, RealTime now) {
    while (!by_time_.emplace(time_ms, samples.size()).second) ++time_ms;
    samples.push_back({host, time_ms, now});
    return samples.size() - 1;
  }

  std::optional<size_t> NumberAt(uint64_t time_ms) const {
    const auto found = by_time_.find(time_ms);
    return found == by_time_.end() ? std::nullopt : std::optional(found->second);
  }

  // Returns whether a deletion may concern the sample, and it was written twice, or the deletion
  // had begun when it was `scanned`.
  bool RacesWithDeletion(size_t number, RealTime scanned) const {
    const Sample& sample = samples[number];
    return std::ranges::any_of(deletions, [&](const Deletion& deletion) {
      return deletion.host == sample.host && sample.made <= deletion.ended &&
             (sample.commands > 1 || deletion.began <= scanned);
    });
  }

  // Returns what is wrong with a read that has lasted from `asked` to `answered`, or no text.
  std::string Judge(const Numbers& found, RealTime asked, RealTime answered,
                    absl::FunctionRef<bool(const Sample&)> is_selected) const {
    for (size_t number = 0; number < samples.size(); ++number) {
      const Sample& sample = samples[number];
      bool must_be_there = sample.acknowledged < asked && is_selected(sample);
      bool may_be_there = sample.made <= answered && is_selected(sample);
      for (const Deletion& deletion : deletions) {
        if (deletion.host != sample.host) continue;
        must_be_there &= deletion.began > answered || deletion.ended < sample.sent;
        may_be_there &= deletion.ended >= asked || sample.acknowledged >= deletion.began ||
                        sample.applied >= deletion.began;
      }
      if (found.contains(number) ? !may_be_there : must_be_there) {
        return absl::StrCat("sample ", number, " of host ", sample.host, " at ", sample.time_ms,
                            must_be_there ? " was acknowledged, but is missing"
                                          : " is there, but was deleted or not asked for");
      }
    }
    return "";
  }

  std::vector<Sample> samples;
  std::vector<Deletion> deletions;

 private:
  static constexpr size_t kFirstBucket = 150;

  std::map<uint64_t, size_t> by_time_;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_SAMPLE_LEDGER_H_
