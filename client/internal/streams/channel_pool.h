// Lets the pipelines of a process share connections when many of them connect at once.
//
// Otherwise each handshake of a burst takes so long that it is given up and begun again, and none
// ever ends. Only young channels are shared, so a pipeline that replaces its connection soon gets
// another [L-1]. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_CHANNEL_POOL_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_CHANNEL_POOL_H_

#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/functional/function_ref.h"
#include "client/internal/address_book.h"

namespace rasputin::client {

template <typename Channel>
class ChannelPool {
 public:
  using Clock = std::chrono::steady_clock;

  // A few pipelines are faster with a connection each.
  static constexpr int kUnsharedMax = 8;
  static constexpr int kSharersMax = 100;
  static constexpr auto kSharedAgeMax = 10 * kConnectionAgeMin;

  // Channels with equal keys must be interchangeable.
  std::shared_ptr<Channel> Take(const std::string& key, Clock::time_point now,
                                absl::FunctionRef<std::shared_ptr<Channel>()> make) {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto it = bursts_.begin(); it != bursts_.end();) {
      it = now - it->second.taken >= kBurstGap ? bursts_.erase(it) : std::next(it);
    }
    Burst& burst = bursts_[key];
    burst.taken = now;
    std::shared_ptr<Channel> channel = burst.newest.lock();
    if (channel != nullptr && burst.channels > kUnsharedMax && burst.sharers < kSharersMax &&
        now - burst.made < kSharedAgeMax) {
      ++burst.sharers;
      return channel;
    }
    channel = make();
    burst = {channel, now, now, burst.channels + 1, 1};
    return channel;
  }

 private:
  static constexpr std::chrono::seconds kBurstGap{30};

  struct Burst {
    std::weak_ptr<Channel> newest;
    Clock::time_point made;  // The newest channel was made then.
    Clock::time_point taken;
    int64_t channels = 0;
    int sharers = 0;
  };

  std::mutex mutex_;
  std::map<std::string, Burst> bursts_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_CHANNEL_POOL_H_
