// Notes which intervals a revision touches that is too large for the window of events.
//
// It keeps the events of each interval while they are few. So most watches either sleep through
// such a revision or get their part from memory, and only the rest reads rows. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LARGE_REVISION_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LARGE_REVISION_H_

#include <cstdint>
#include <map>
#include <vector>

#include "server/front/services/etcd/watch/watch_batch.h"

namespace rasputin::server {

template <typename Interval>
class LargeRevision {
 public:
  struct Share {
    Interval* interval = nullptr;
    bool is_whole = true;  // Otherwise `events` is empty.
    std::vector<WatchEvent> events;
    uint64_t bytes = 0;
  };

  // The object counts its size in `*memory_bytes`, which must outlive it.
  explicit LargeRevision(uint64_t* memory_bytes) : memory_bytes_(memory_bytes) {}
  LargeRevision(const LargeRevision&) = delete;
  LargeRevision& operator=(const LargeRevision&) = delete;
  ~LargeRevision() {
    for (auto& [serial, share] : shares_) GiveUp(&share);
  }

  // With null, the interval is touched by events that are not kept.
  void Touch(Interval* interval, const WatchEvent* event) {
    Share& share = shares_[interval->serial];
    share.interval = interval;
    if (event == nullptr || share.bytes > kShareBytesMax) GiveUp(&share);
    if (!share.is_whole) return;
    share.events.push_back(*event);
    share.bytes += event->MemoryBytes();
    *memory_bytes_ += event->MemoryBytes();
  }
  void Forget(const Interval& interval) {
    if (auto entry = shares_.extract(interval.serial)) GiveUp(&entry.mapped());
  }
  const std::map<uint64_t, Share>& shares() const { return shares_; }

 private:
  static constexpr uint64_t kShareBytesMax = 1 << 20;

  void GiveUp(Share* share) {
    *memory_bytes_ -= share->bytes;
    *share = {share->interval, /*is_whole=*/false, {}, 0};
  }

  uint64_t* const memory_bytes_;
  std::map<uint64_t, Share> shares_;  // The key is the serial number of the interval.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LARGE_REVISION_H_
