// Keeps the gRPC channels to each node and chooses a connected one for a call [L-1] [L-12].
//
// gRPC only makes progress on a connection while some thread waits for it, and otherwise every 5 s
// (gRPC's issue 28866). Callers that may block should therefore use Connect. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_
#define RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_

#include <grpcpp/channel.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cancellation.h"
#include "client/client_options.h"
#include "client/internal/address_book.h"
#include "client/internal/channels.h"
#include "client/internal/fork_guard.h"
#include "client/internal/learned_channel.h"
#include "client/internal/lookout.h"
#include "client/internal/roll_call.h"
#include "client/internal/tls/credential_source.h"
#include "client/internal/tls/credentials.h"
#include "client/internal/tls/diagnosis.h"
#include "client/status.h"

namespace rasputin::client {

class Endpoints {
 public:
  struct Connection {
    std::shared_ptr<grpc::Channel> channel;  // It is null if no node was reached.
    CredentialsPtr credentials;              // The channel was made with these.
    Diagnosis::Finding finding;              // It may explain why no node was reached.
    bool learned = false;                    // The node is none of the endpoints.
    // The roll call keeps the request back [L-37]. With a channel, this is its node's answer.
    std::optional<CallError> refusal{};
  };

  // There must be at least one endpoint (CHECK).
  explicit Endpoints(const ClientOptions& options);

  // Waits for a connected channel. It chooses `preferred` if that is not empty and connects soon,
  // and otherwise the first configured address that connects. A node that comes back during the
  // wait is noticed at once. Returns null if no channel has connected by `until`.
  std::shared_ptr<grpc::Channel> Connect(const std::string& preferred,
                                         std::chrono::steady_clock::time_point until);
  // Works like Connect and says more. Both give up early if the credentials fit no endpoint. A call
  // that is `waiting` has its place on the channel for as long as it holds a copy of the pointer.
  // With a referral, `preferred` is chosen only if it is an endpoint or proves its cluster [L-18].
  Connection Reach(const std::string& preferred, std::chrono::steady_clock::time_point until,
                   const Cancellation* cancellation = nullptr, bool waiting = false,
                   const Referral* referral = nullptr);
  // Gives the first lookups of names a short time, after which `size` counts their addresses.
  void AwaitNames(const WaitOptions& wait);
  // Returns a channel to each endpoint, the present one first, and connects none. There are none
  // without usable credentials.
  std::vector<std::shared_ptr<grpc::Channel>> Channels();
  // Returns the address of a channel from Connect, or "" if it has been replaced.
  std::string AddressOf(const grpc::Channel* channel);
  // Returns whether the user has named this address.
  bool IsEndpoint(const std::string& address);
  // Makes calls without a preferred node start with the next address.
  void Advance();
  // Makes them stay with this channel's node, because those before it are silent or far.
  void PassOverTo(const grpc::Channel* channel);
  // Makes them avoid `address`, however many calls report that it has failed [L-1].
  void MoveOnFrom(const std::string& address);
  // Moves on after a call has failed on this channel. A balancer may lead the next connection to
  // another node, so later calls get a new one.
  void Leave(const grpc::Channel* channel);
  // Returns the configured addresses, separated by commas.
  std::string ToString() const;
  // See AddressBook::BlameNames.
  std::string BlameNames();
  // Each address of a name counts.
  size_t size() const { return size_; }
  std::vector<std::string> NodeAddresses();
  const std::vector<std::string>& addresses() const { return addresses_; }
  const std::string& tag() const { return options_.tag; }
  // When this source gives other credentials, all channels are made anew. Calls keep their own.
  CredentialSource& credentials() { return source_; }
  // Says whether this process may use the channels.
  const ForkGuard& fork_guard() const { return fork_guard_; }
  // Returns ClientOptions::on_wait, which may be empty.
  const std::function<void(const std::string&)>& on_wait() const { return options_.on_wait; }
  // Returns null if there is no other endpoint to go to, or if attempts have no limit.
  Lookout* lookout() {
    return size_ > 1 && options_.attempt_time_max.count() != 0 ? &lookout_ : nullptr;
  }
  const ClientLogger& logger() const { return logger_; }
  // These tell the logger about a call to these endpoints.
  void NoteFailure(absl::string_view cause, std::chrono::steady_clock::time_point since) const {
    logger_.OnFailure(text_, cause, since, std::chrono::steady_clock::now());
  }
  void NoteAnswer() const { logger_.OnAnswer(text_); }

 private:
  struct Lane {
    std::shared_ptr<grpc::Channel> channel;
    std::chrono::steady_clock::time_point made;
    bool waiting = false;                       // It carries the calls that wait, and only those.
    std::shared_ptr<LearnedChannel> learned{};  // It is set for an address with a referral.
    // Before this time, a call that fails does not replace it.
    std::chrono::steady_clock::time_point kept_until = made + kConnectionAgeMin;
  };

  struct Node {
    std::vector<std::shared_ptr<Lane>> lanes;
    bool late = false;  // The last wait for this node failed, so it gets no head start.
  };

  struct Candidates {
    std::vector<std::shared_ptr<grpc::Channel>> channels;  // They are tried in this order.
    bool late = false;                                     // This concerns the first one.
    CredentialsPtr credentials;
    bool any_node = false;                      // The call prefers none.
    uint64_t edition = 0;                       // They come from this edition of the book.
    std::shared_ptr<LearnedChannel> learned{};  // It is preferred, but was not ready.
  };

  // The caller of these three holds `mutex_`.
  std::shared_ptr<Lane> LaneTo(const std::string& address, bool waiting, const Referral* referral);
  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address, bool waiting);
  void UpdateBook(std::chrono::steady_clock::time_point now);
  absl::StatusOr<Candidates> CandidatesFor(const std::string& preferred, bool waiting);
  // Returns no channel if the node is not ready after its head start, and adds it to `others`.
  Connection ReachLearned(const std::string& address, const Referral& referral, bool waiting,
                          const WaitOptions& wait, Candidates* others);
  // Has the names looked up again, and returns whether there is a newer edition of the book.
  bool FindsOtherAddresses(uint64_t edition);
  // Returns no value if there are other credentials or addresses to try.
  std::optional<Connection> Await(const Candidates& candidates, const WaitOptions& wait);
  // Returns null if there is nothing to compare.
  RollCall* Roll();
  // Waits for the roll call. Returns no value if another endpoint should be tried.
  std::optional<Connection> Admit(Connection connection, const WaitOptions& wait);
  std::optional<Lookout::Standbys> StandbysFor(const grpc::Channel* channel);
  void SetLate(const grpc::Channel* channel, bool late);
  // Keeps the connections the longer, the longer a call has waited for one of them.
  void NoteWait(std::chrono::steady_clock::duration waited);

  const ForkGuard fork_guard_;
  const ClientOptions options_;
  const std::vector<std::string> addresses_;
  const std::string text_;
  ClientLogger logger_;
  CredentialSource source_;
  Diagnosis diagnosis_;
  std::mutex mutex_;
  CredentialsPtr credentials_;  // All channels of `nodes_` were made with these.
  AddressBook book_;
  uint64_t edition_ = 0;  // It counts the changes of the book's addresses.
  std::atomic<size_t> size_;
  std::atomic<bool> settled_{false};  // AwaitNames has nothing more to wait for.
  std::map<std::string, Node> nodes_;
  std::once_flag roll_once_;
  std::shared_ptr<RollCall> roll_;
  Lookout lookout_;  // It comes last, because its threads use the other members.
};

// Adds the default port where it is missing [L-1], and leaves alone what it does not understand.
std::vector<std::string> FullAddresses(std::vector<std::string> endpoints);

// Returns whether anything accepts a TCP connection at HOST:PORT. It waits at most `timeout`, plus
// the time to resolve the name.
bool AcceptsConnections(const std::string& address, std::chrono::milliseconds timeout);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_
