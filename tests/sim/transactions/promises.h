// Remembers which history the cluster has promised to keep, and judges each HISTORY_GONE.
//
// It allows the one exception of [T-6]: a merge may cut a hold on only one of its two ranges that
// was taken while the merge was under way. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_PROMISES_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_PROMISES_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

class Promises {
 public:
  struct Hold {
    Span span;
    uint64_t from = 0;
    uint64_t until = 0;  // The promise ends when a log reaches this version.
    RealTime asked = 0;
    RealTime given = 0;
  };

  explicit Promises(Stage* stage);

  void Add(const Hold& hold) { holds_.push_back(hold); }
  // Promises a retention for the versions from now on. 0 ends the promise.
  void SetRetention(RealTime retention);
  void OnMergeAsked(uint64_t left_range) { merges_asked_.emplace(left_range, stage_->now()); }
  // An end of holds voids the promises that were asked for before it is known to be done.
  void OnEndAsked() { ++open_ends_; }
  void OnEnded() {
    --open_ends_;
    ended_at_ = stage_->now();
  }
  // Takes the reply to a call that began at `asked` and needed the span at `version`.
  void Check(const Reply& reply, const Span& span, uint64_t version, RealTime asked);

 private:
  struct Merge {
    std::string border;
    RealTime asked;
    RealTime done;
  };

  void OnDescriptor(const range::RangeDescriptor& range);
  bool MayBeCut(const Hold& hold) const;

  Stage* const stage_;
  std::vector<Hold> holds_;
  int open_ends_ = 0;
  RealTime ended_at_ = 0;
  RealTime retention_ = 0;
  uint64_t retained_from_ = 0;
  std::map<uint64_t, RealTime> merges_asked_;  // The key is the id of the left range.
  std::map<uint64_t, range::RangeDescriptor> ranges_;
  std::vector<Merge> merges_;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_PROMISES_H_
