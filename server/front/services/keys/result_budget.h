// Bounds the memory that the large results of one Pipeline stream take.
//
// A request of a few bytes can have a result of megabytes. A large result counts until its bytes
// are released, which happens when the network has taken them. Each running operation counts with
// the size that was expected when it started.
//
// The class is not thread-safe. The bytes may be released in any thread, even after the budget is
// destroyed.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_RESULT_BUDGET_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_RESULT_BUDGET_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/strings/cord.h"

namespace rasputin::server {

class ResultBudget {
 public:
  static constexpr uint64_t kBytesMax = 32 << 20;
  // Smaller results need no counting, because a stream has at most 4,096 under way.
  static constexpr uint64_t kLargeBytesMin = kBytesMax / 1024;

  // Starts to count a large result, and returns the same bytes without a copy.
  absl::Cord Count(absl::Cord result);
  // Lowers the expected size, so that one large result does not slow a stream down for ever.
  void NoteSmallResult() { expected_bytes_ -= expected_bytes_ / 64; }
  uint64_t expected_bytes() const { return expected_bytes_; }
  // Returns true if one more operation may start beside others that expect `reserved_bytes`.
  bool HasRoom(uint64_t reserved_bytes) const { return held() + reserved_bytes < kBytesMax; }
  // Returns true if results were so much larger than expected that no more should be kept.
  bool IsOverdrawn() const { return held() >= 2 * kBytesMax; }

 private:
  uint64_t held() const { return held_ == nullptr ? 0 : held_->load(); }

  std::shared_ptr<std::atomic<uint64_t>> held_;  // This is null until the first large result.
  uint64_t expected_bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_RESULT_BUDGET_H_
