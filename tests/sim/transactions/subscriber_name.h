// The name that several subscribers take from each other [T-125].
//
// It checks that the stored position never passes what was processed, never falls, and is not moved
// by a stream that has lost the name. If the history is gone, it makes another name. It is not
// thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_NAME_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_NAME_H_

#include <cstdint>
#include <deque>
#include <set>
#include <string>

#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

class SubscriberName {
 public:
  // What is known of one name.
  struct Life {
    std::string text;
    uint64_t origin = 0;
    uint64_t stored = 0;           // The stored position is at least this.
    std::set<uint64_t> processed;  // The stored position is one of these.
    RealTime taken_over = -1;      // A stream that was asked for then has had the name since.
  };
  // One stream, and those that resume it.
  struct Claim {
    Life* life = nullptr;
    bool resumes = false;
    uint64_t stored = 0;  // The stored position was at least this when it was asked for.
    RealTime asked = 0;
    RealTime begun = 0;
  };

  explicit SubscriberName(Stage* stage) : stage_(stage) {}

  const Span& span() const { return span_; }
  // Returns the present name, or null while it is being created.
  Life* life() const { return life_; }

  // Repeats its call until that succeeds or the faults are over.
  void Create();
  // The history of the claim's name is gone.
  void Replace(const Claim& claim);
  // A stream is about to be asked for. The name must exist.
  Claim Ask(bool resumes);
  // The stream's first response has this mark.
  void OnBegun(uint64_t mark, Claim* claim);
  void Acknowledge(const Claim& claim, uint64_t mark, const std::string& position);

 private:
  Stage* const stage_;
  const Span span_ = stage_->SomeSpan();
  std::deque<Life> lives_;
  Life* life_ = nullptr;
  int attempts_ = 0;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_NAME_H_
