// Limits how many client calls a node has at a time, the total size of their requests, and the
// memory of those that wait for long.
//
// A follower is a call that follows keys or the directory for as long as its client likes. At most
// half of the calls may be followers, so that there is room for other calls. The followers of
// etcd's API are bounded by their memory alone, because some clients open one for each key. Only
// the two gauges are thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>

namespace rasputin::server {

class CallBounds {
 public:
  enum class Breach : uint8_t { kCalls = 1, kFollowers = 2, kBytes = 3, kWaitingBytes = 4 };

  // What a call takes of the limits.
  struct Claim {
    bool follows() const { return waiting_bytes != 0; }
    bool is_small() const { return bytes <= 16 << 10; }
    bool is_large_of_etcd() const { return of_etcd && !is_small(); }

    uint64_t bytes = 0;          // The size of its request.
    uint64_t waiting_bytes = 0;  // The memory of a follower. It is 0 for any other call.
    bool of_etcd = false;
    uint64_t calls = 1;  // A message of a pipeline counts as one call for each operation.
  };

  // Sets the limits, before the first call arrives. Each must be at least 1.
  void Set(uint64_t calls_max, uint64_t bytes_max, uint64_t waiting_bytes_max) {
    calls_max_ = calls_max;
    bytes_max_ = bytes_max;
    waiting_bytes_max_ = waiting_bytes_max;
  }
  uint64_t calls_max() const { return calls_max_; }
  // Followers get half of the calls, but at least one.
  uint64_t followers_max() const { return std::max<uint64_t>(calls_max_ / 2, 1); }
  uint64_t bytes_max() const { return bytes_max_; }
  uint64_t waiting_bytes_max() const { return waiting_bytes_max_; }
  // Returns how many further calls fit.
  uint64_t room() const { return calls_max_ - std::min(counted_, calls_max_); }
  uint64_t counted() const { return counted_; }

  // Returns the limit that one more call would exceed, if any. The first call may have any size,
  // and so may the first large one of etcd. A burst of etcd's calls fills each place as it becomes
  // free, so it leaves a quarter to others.
  std::optional<Breach> BreachOf(const Claim& claim) const {
    if (claim.follows() && waiting_bytes() >= waiting_bytes_max_) return Breach::kWaitingBytes;
    if (claim.follows() && claim.of_etcd) return std::nullopt;
    if (counted_ >= calls_max_ - (claim.of_etcd ? calls_max_ / 4 : 0)) return Breach::kCalls;
    if (claim.follows() && followers_ >= followers_max()) return Breach::kFollowers;
    if (claim.is_large_of_etcd() && large_of_etcd_ == 0) return std::nullopt;
    const uint64_t spared = !claim.of_etcd ? 0 : bytes_max_ / (claim.is_small() ? 8 : 4);
    if (bytes_ > 0 && bytes_ + claim.bytes > bytes_max_ - spared) return Breach::kBytes;
    return std::nullopt;
  }
  void Enter(const Claim& claim) { Add(claim, 1); }
  // Gives back what Enter has taken, at once or in parts.
  void Leave(const Claim& claim) { Add(claim, ~uint64_t{0}); }

  uint64_t calls() const { return calls_.load(); }
  uint64_t waiting_bytes() const { return waiting_bytes_.load(std::memory_order_relaxed); }

 private:
  // `sign` is 1 or, modulo 2^64, -1.
  void Add(const Claim& claim, uint64_t sign) {
    calls_ += sign * claim.calls;
    if (claim.follows()) waiting_bytes_ += sign * (claim.waiting_bytes + claim.bytes);
    if (claim.follows() && claim.of_etcd) return;
    counted_ += sign * claim.calls;
    followers_ += claim.follows() ? sign : 0;
    large_of_etcd_ += claim.is_large_of_etcd() ? sign : 0;
    bytes_ += sign * claim.bytes;
  }

  std::atomic<uint64_t> calls_{0};
  std::atomic<uint64_t> waiting_bytes_{0};
  uint64_t counted_ = 0;  // These four leave out the followers of etcd's API.
  uint64_t followers_ = 0;
  uint64_t large_of_etcd_ = 0;
  uint64_t bytes_ = 0;
  uint64_t calls_max_ = 65536;
  uint64_t bytes_max_ = 512 << 20;
  uint64_t waiting_bytes_max_ = uint64_t{1} << 40;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_CALL_BOUNDS_H_
