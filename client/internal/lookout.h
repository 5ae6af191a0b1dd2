// Notices a node that has frozen or vanished, long before an attempt times out [L-35].
//
// One thread times the calls of all channels, and exists only while there are some. Each channel
// that has fallen quiet is examined on a further thread. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_LOOKOUT_H_
#define RASPUTIN_CLIENT_INTERNAL_LOOKOUT_H_

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "client/cancellation.h"

namespace rasputin::client {

class Lookout {
 public:
  using Clock = std::chrono::steady_clock;
  using Channel = std::shared_ptr<grpc::Channel>;

  // On a slow network, a health check would wait behind a larger request.
  static constexpr size_t kWatchedBytesMax = 64 << 10;
  static constexpr size_t kStandbysMax = 5;

  // These channels need not be connected yet.
  struct Standbys {
    Channel fresh;                // It is a new one to the address of the quiet channel.
    std::vector<Channel> others;  // They lead to the next endpoints, which may be the same node.
  };

  // They are called on the lookout's threads.
  struct Ports {
    // Returns no value if the client must stay with this channel.
    std::function<std::optional<Standbys>(const grpc::Channel*)> standbys_for;
    std::function<void(const grpc::Channel*)> move_to;
  };

  Lookout(Clock::duration attempt_time_max, Ports ports);
  // No attempt may be under way.
  ~Lookout();

  // Runs an attempt, and ends it with UNAVAILABLE if its node falls silent. It may have been
  // executed then.
  grpc::Status Watch(const Channel& channel, grpc::ClientContext* context,
                     const std::function<grpc::Status()>& attempt);
  // Runs an attempt that moves many bytes, and so explains any silence of its channel.
  grpc::Status Transfer(const Channel& channel, const std::function<grpc::Status()>& attempt);

 private:
  struct Watched {
    grpc::ClientContext* context;
    bool abandoned = false;
  };

  struct Line {
    std::weak_ptr<grpc::Channel> channel;
    std::list<Watched> calls;
    size_t transfers = 0;
    // The channel then had its last answer, or got a call while it had none.
    Clock::time_point quiet_since;
    bool examined = false;
    std::thread examiner;
  };

  // The caller holds `mutex_`.
  Line& LineOf(const Channel& channel);
  void Patrol(Clock::time_point first_due);
  void Examine(Line* line, Channel channel, Clock::time_point since);
  // Returns the channel of a node that answers while this one is silent, or null.
  Channel Convict(const Channel& channel, const std::function<bool()>& is_quiet) const;

  const Clock::duration patience_;
  const Ports ports_;
  Cancellation closing_;
  std::mutex mutex_;
  std::map<const grpc::Channel*, Line> lines_;
  bool patrols_ = false;
  std::thread patrol_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_LOOKOUT_H_
