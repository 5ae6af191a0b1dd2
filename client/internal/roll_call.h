// Asks a client's endpoints for their cluster, and keeps requests back while they differ [L-37].
//
// Each question has a thread, which exists only meanwhile. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ROLL_CALL_H_
#define RASPUTIN_CLIENT_INTERNAL_ROLL_CALL_H_

#include <grpcpp/channel.h>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/client_options.h"
#include "client/internal/tls/credentials.h"
#include "client/status.h"

namespace rasputin::client {

// Returns the id of the node's cluster, or 0 if it answers without telling one.
absl::StatusOr<uint64_t> AskForCluster(const std::shared_ptr<grpc::Channel>& channel,
                                       std::chrono::nanoseconds timeout,
                                       const Cancellation* cancellation);

// Takes addresses with the ids of their clusters, and ignores those with 0. Returns
// FAILED_PRECONDITION if the ids differ.
absl::Status CheckOneCluster(const std::vector<std::pair<std::string, uint64_t>>& clusters);

class RollCall {
 public:
  using Clock = std::chrono::steady_clock;

  enum class Verdict { kAdmitted, kWaiting, kSilent, kRefused, kMixed };

  // A request that is about to be sent on an established connection to one of `addresses`.
  struct Visit {
    std::vector<std::string> addresses;
    std::string address;
    std::shared_ptr<grpc::Channel> channel;
    CredentialsPtr credentials;
    Clock::time_point since;         // It has waited for a verdict since then.
    Clock::time_point others_until;  // It cannot wait longer for the other addresses.
  };

  explicit RollCall(ClientInterceptors interceptors) : interceptors_(std::move(interceptors)) {}
  ~RollCall();

  // Objects with the same endpoints and credentials share their answers, so that a thousand
  // pipelines ask once. The result is null if the options name a cluster.
  static std::shared_ptr<RollCall> For(const ClientOptions& options);

  // Returns false while the endpoints differ, or their answers are still awaited.
  bool IsCalm();
  // Returns whether a request may go to this address without Check.
  bool Admits(const std::string& address);
  // Asks the endpoints if that is due, and waits at most `patience`. The last two verdicts set
  // `refusal`.
  Verdict Check(const Visit& visit, Clock::duration patience, CallError* refusal);

 private:
  struct Entry {
    bool open = false;
    absl::StatusOr<uint64_t> cluster;  // It has the last id, or else the last failure.
    Clock::time_point ended;
    std::future<void> question;
  };

  void Ask(Entry* entry, std::shared_ptr<grpc::Channel> channel);
  // The caller of these holds `mutex_`.
  Verdict Judge(const Visit& visit);
  void BeginRound(const Visit& visit, Clock::time_point now);
  void Compare();
  bool AwaitsOthers() const { return open_ > 0 && Clock::now() < others_until_; }

  const ClientInterceptors interceptors_;
  Cancellation closing_;
  std::mutex mutex_;
  std::condition_variable answered_;
  std::vector<std::string> addresses_;  // These are compared.
  absl::Status mixed_;
  size_t open_ = 0;
  Clock::time_point round_began_;
  bool heard_ = false;  // An endpoint has told its cluster in this round.
  Clock::time_point others_until_;
  std::map<std::string, Entry> entries_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ROLL_CALL_H_
