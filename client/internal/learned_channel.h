// A channel to an address that a node has named, which may lead to another cluster [L-18].
//
// It is ready once the node there has answered a lookup with the expected cluster id. Each call
// carries that id, so a node of another cluster refuses it after a reconnection too. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_LEARNED_CHANNEL_H_
#define RASPUTIN_CLIENT_INTERNAL_LEARNED_CHANNEL_H_

#include <grpcpp/channel.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "client/client_options.h"
#include "client/internal/tls/credentials.h"
#include "client/status.h"

namespace rasputin::client {

// Says which cluster has named an address, and for which key. The caller may look that key up.
struct Referral {
  uint64_t cluster_id = 0;  // With 0, the cluster has not told its id.
  const std::string* collection = nullptr;
  const std::string* key = nullptr;
};

class LearnedChannel {
 public:
  using Clock = std::chrono::steady_clock;

  // Begins the check. The cluster id must not be 0 (CHECK).
  LearnedChannel(const Credentials& credentials, const std::string& address,
                 const Referral& referral, const ClientInterceptors& interceptors = {});
  ~LearnedChannel();

  // Returns whether calls may use the channel. It waits at most `patience` for the check.
  bool IsReady(Clock::duration patience = {});
  bool IsBeingChecked() const { return state_ == State::kChecking; }
  // Returns whether the channel was ready, and has lost its connection since.
  bool IsLost() const { return state_ == State::kLost; }
  // Returns whether IsReady has found it useless for good, and a new channel is worth a try.
  bool IsSpent(Clock::time_point now) const;

  uint64_t cluster_id() const { return cluster_id_; }
  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }

 private:
  enum class State : uint8_t { kChecking, kReady, kLost, kUnanswered, kStranger };
  struct Check;

  const Clock::time_point made_ = Clock::now();
  const uint64_t cluster_id_;
  const std::unique_ptr<Check> check_;
  std::shared_ptr<grpc::Channel> channel_;
  std::atomic<State> state_{State::kChecking};
};

// Returns how an error on such a channel counts. If the node belongs to another cluster or serves
// nobody, the call avoids it and goes on at the endpoints.
CallError WeighAsLearned(CallError error);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_LEARNED_CHANNEL_H_
