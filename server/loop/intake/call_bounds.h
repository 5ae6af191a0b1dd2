// Limits how many client calls a node has at a time, and the total size of their requests.
//
// A follower is a call that follows keys or the directory for as long as its client likes. At most
// half of the calls may be followers, so that there is room for other calls. Only calls() is
// thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>

namespace rasputin::server {

class CallBounds {
 public:
  enum class Breach : uint8_t { kCalls = 1, kFollowers = 2, kBytes = 3 };

  // Sets the limits, before the first call arrives. Both must be at least 1.
  void Set(uint64_t calls_max, uint64_t bytes_max) {
    calls_max_ = calls_max;
    bytes_max_ = bytes_max;
  }
  uint64_t calls_max() const { return calls_max_; }
  // Followers get half of the calls, but at least one.
  uint64_t followers_max() const { return std::max<uint64_t>(calls_max_ / 2, 1); }
  uint64_t bytes_max() const { return bytes_max_; }

  // Returns the limit that one more call would exceed, if any. The first call may have any size.
  std::optional<Breach> BreachOf(bool follows, uint64_t bytes) const {
    if (calls() >= calls_max_) return Breach::kCalls;
    if (follows && followers_ >= followers_max()) return Breach::kFollowers;
    if (bytes_ > 0 && bytes_ + bytes > bytes_max_) return Breach::kBytes;
    return std::nullopt;
  }
  // A message of a pipeline counts as one call for each operation.
  void Enter(bool follows, uint64_t bytes, uint64_t calls = 1) {
    calls_ += calls;
    followers_ += follows ? 1 : 0;
    bytes_ += bytes;
  }
  // Gives back what Enter has taken, at once or in parts.
  void Leave(bool follows, uint64_t bytes, uint64_t calls = 1) {
    calls_ -= calls;
    followers_ -= follows ? 1 : 0;
    bytes_ -= bytes;
  }
  // Any thread may call this.
  uint64_t calls() const { return calls_.load(); }

 private:
  std::atomic<uint64_t> calls_{0};
  uint64_t followers_ = 0;
  uint64_t bytes_ = 0;
  uint64_t calls_max_ = 65536;
  uint64_t bytes_max_ = 512 << 20;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_
