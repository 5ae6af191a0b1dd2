// Bounds the memory that the large results of one message of a pipeline take.
//
// A request of a few bytes can have a result of megabytes. A large result counts until its bytes
// are released, which happens when the network has taken them. Each running operation counts like
// the largest result so far.
//
// The class is not thread-safe. The bytes may be released in any thread, even after the budget is
// destroyed.

#ifndef RASPUTIN_SERVER_CALLS_RESULT_BUDGET_H_
#define RASPUTIN_SERVER_CALLS_RESULT_BUDGET_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/strings/cord.h"

namespace rasputin::server {

class ResultBudget {
 public:
  static constexpr uint64_t kBytesMax = 32 << 20;
  // Smaller results need no counting, because a message has at most 1,024.
  static constexpr uint64_t kLargeBytesMin = kBytesMax / 1024;

  // Starts to count a large result, and returns the same bytes without a copy.
  absl::Cord Count(absl::Cord result);
  // Returns true if one more operation may start beside `running` others.
  bool HasRoom(uint64_t running) const { return held() + running * largest_ < kBytesMax; }
  // Returns true if results were so much larger than expected that no more should be kept.
  bool IsOverdrawn() const { return held() >= 2 * kBytesMax; }

 private:
  uint64_t held() const { return held_ == nullptr ? 0 : held_->load(); }

  std::shared_ptr<std::atomic<uint64_t>> held_;  // This is null until the first large result.
  uint64_t largest_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_CALLS_RESULT_BUDGET_H_
