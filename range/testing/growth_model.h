// Models one collection of keys whose ranges are split and merged by the real deciders.
//
// A range is only a size, a share of the requests and a set of stores. In each round, every store
// carries out a few verdicts, which rest on the number of ranges at the round's start. No range has
// to reach an age, so only the thresholds keep it from oscillating. The class is deterministic and
// not thread-safe.

#ifndef RASPUTIN_RANGE_TESTING_GROWTH_MODEL_H_
#define RASPUTIN_RANGE_TESTING_GROWTH_MODEL_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "range/load/merge_decider.h"
#include "range/load/review.h"
#include "range/load/split_rules.h"

namespace rasputin::range {

class GrowthModel {
 public:
  explicit GrowthModel(uint64_t seed);

  // Replaces all ranges by equal ones, which are spread over the stores in turn.
  void Cut(uint64_t bytes, uint64_t ranges);
  // Writes until the collection holds `bytes`, with a round after each few hundredths.
  void Fill(uint64_t bytes, bool ascending);
  // Gives the newest store its first replica and leadership.
  void AddStore();
  // Runs rounds until twenty in a row change nothing. Returns false if that does not happen.
  bool Settle();
  // Returns the number of splits and merges that it made.
  uint64_t Round();

  uint64_t ranges() const { return ranges_.size(); }

  SplitRules rules;
  uint64_t stores = 3;
  bool grows = true;               // The cluster version allows it.
  uint64_t other_ranges = 0;       // Each store holds so many of other collections.
  double requests_per_second = 0;  // They are spread like the data.
  bool writes = true;              // Otherwise the requests only read.
  // In each round, every store is somewhere between these parts of its limit.
  double saturation_min = 0.1;
  double saturation_max = 0.1;
  double size_error = 0;  // Each estimate of a size is off by up to this part.

  uint64_t rounds = 0;
  uint64_t splits = 0;
  uint64_t merges = 0;
  uint64_t copied_bytes = 0;  // Alignments have moved so much.

 private:
  struct Range {
    double bytes = 0;
    uint64_t leader = 0;
    uint64_t first_store = 0;  // The other two replicas are on the stores that follow it.
  };

  double Draw(double least, double most);
  RangeDescriptor Describe(size_t index) const;
  type::v1::RangeLoad Measure(size_t index, const LedLoad& store);
  LedLoad LoadOf(uint64_t store) const;
  const type::v1::ProcessorLoad* PeakOf(uint64_t store) const;
  // Returns what the reviews of one store have in common.
  RangeReview BeginReview(uint64_t store, uint64_t known_ranges) const;
  void SplitSome(uint64_t store, const RangeReview& common);
  void MergeOne(uint64_t store, RangeReview review);

  std::mt19937_64 random_;
  std::vector<Range> ranges_ = {Range()};
  double total_bytes_ = 0;
  std::map<uint64_t, type::v1::ProcessorLoad> processors_;  // The key is the number of a store.
  std::map<uint64_t, std::deque<type::v1::ProcessorLoad>> last_minutes_;  // A round is a second.
  std::map<uint64_t, size_t> cursors_;  // A store's search for a merge goes on at this range.
};

// Grows, upgrades and strains collections. Returns what is wrong with the outcome, or "".
std::string RunGrowth(uint64_t seed);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_GROWTH_MODEL_H_
