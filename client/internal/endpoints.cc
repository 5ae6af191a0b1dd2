// See endpoints.h.

#include "client/internal/endpoints.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "api/route/host_port.h"
#include "client/endpoint_text.h"
#include "client/internal/error_table.h"
#include "client/internal/quiet_thread.h"
#include "client/limits.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;

// A node has this long to connect before the next one is tried as well, as RFC 8305 recommends.
constexpr auto kHeadStart = std::chrono::milliseconds(250);
// Connect blocks on one channel and polls the others at this interval.
constexpr auto kPollInterval = std::chrono::milliseconds(10);
constexpr auto kNamePollInterval = std::chrono::microseconds(200);
// A connection that takes longer counts as a failure in the log.
constexpr auto kSlowConnection = std::chrono::seconds(1);
// In a burst of handshakes, replacing a connection would slow down the others, whose calls would
// then time out too.
constexpr int kKeptPerWait = 10;
constexpr Clock::duration kKeptTimeMax = std::chrono::seconds(10);
// A node takes 1,024 calls on a connection, and lets further ones wait without a word [L-12].
constexpr int64_t kWaitingCallsMax = 500;

// Begins to connect an idle channel, which may start threads of gRPC.
grpc_connectivity_state WakeChannel(const std::shared_ptr<grpc::Channel>& channel) {
  const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/false);
  if (state == GRPC_CHANNEL_READY) return state;
  const BlockedSignals blocked;
  return channel->GetState(/*try_to_connect=*/true);
}

bool IsReady(const std::shared_ptr<grpc::Channel>& channel) {
  return WakeChannel(channel) == GRPC_CHANNEL_READY;
}

bool IsFailing(const std::shared_ptr<grpc::Channel>& channel) {
  return channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_TRANSIENT_FAILURE;
}

// The pointer of a waiting call shares the lane, whose owners thus count its calls.
template <typename Lane>
std::shared_ptr<grpc::Channel> ChannelOfLane(const std::shared_ptr<Lane>& lane) {
  return lane->waiting ? std::shared_ptr<grpc::Channel>(lane, lane->channel.get()) : lane->channel;
}

}  // namespace

std::vector<std::string> FullAddresses(std::vector<std::string> endpoints) {
  for (std::string& endpoint : endpoints) endpoint = ParseEndpoint(endpoint).value_or(endpoint);
  return endpoints;
}

Endpoints::Endpoints(const ClientOptions& options)
    : options_(WithTagHeader(options)),
      addresses_(FullAddresses(options.endpoints)),
      text_(absl::StrJoin(addresses_, ",")),
      logger_(options.logger),
      source_(options.certs_dir, options.token_file, options.secret_file),
      diagnosis_(addresses_),
      book_(addresses_, options.random_first_endpoint),
      size_(book_.size()),
      lookout_(options.attempt_time_max,
               {[this](const grpc::Channel* quiet) { return StandbysFor(quiet); },
                [this](const grpc::Channel* standby) { PassOverTo(standby); }}) {}

std::shared_ptr<Endpoints::Lane> Endpoints::LaneTo(const std::string& address, bool waiting,
                                                   const Referral* referral) {
  std::vector<std::shared_ptr<Lane>>& lanes = nodes_[address].lanes;
  for (const std::shared_ptr<Lane>& lane : lanes) {
    if (lane->waiting == waiting && (!waiting || lane.use_count() <= kWaitingCallsMax)) return lane;
  }
  Lane fresh{nullptr, Clock::now(), waiting};
  if (referral != nullptr) {
    fresh.learned =
        std::make_shared<LearnedChannel>(*credentials_, address, *referral, options_.interceptors);
    fresh.channel = fresh.learned->channel();
  } else {
    fresh.channel = NewChannelWith(*credentials_, address, options_.interceptors);
  }
  return lanes.emplace_back(std::make_shared<Lane>(std::move(fresh)));
}

std::shared_ptr<grpc::Channel> Endpoints::ChannelTo(const std::string& address, bool waiting) {
  return ChannelOfLane(LaneTo(address, waiting, nullptr));
}

void Endpoints::UpdateBook(Clock::time_point now) {
  if (!book_.Update(now)) return;
  ++edition_;
  size_ = book_.size();
  for (auto it = nodes_.begin(); it != nodes_.end();) {
    const bool gone = SplitNamedAddress(it->first).has_value() && !book_.Contains(it->first);
    it = gone ? nodes_.erase(it) : std::next(it);
  }
}

void Endpoints::AwaitNames(const WaitOptions& wait) {
  while (!settled_ && !wait.IsOver()) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      const Clock::time_point now = Clock::now();
      UpdateBook(now);
      if (!book_.IsSettling(now)) settled_ = true;
    }
    if (!settled_) wait.Pause(kNamePollInterval);
  }
}

bool Endpoints::FindsOtherAddresses(uint64_t edition) {
  const std::lock_guard<std::mutex> lock(mutex_);
  book_.Doubt();
  UpdateBook(Clock::now());
  return edition_ != edition;
}

absl::StatusOr<Endpoints::Candidates> Endpoints::CandidatesFor(const std::string& preferred,
                                                               bool waiting) {
  if (absl::Status fits = CheckTag(options_.tag); !fits.ok()) return fits;
  const std::lock_guard<std::mutex> lock(mutex_);
  const Clock::time_point now = Clock::now();
  absl::StatusOr<CredentialsPtr> current = source_.Current(now);
  if (!current.ok()) return current.status();
  if (*current != credentials_) {
    credentials_ = *current;
    nodes_.clear();
  }
  UpdateBook(now);
  std::vector<std::shared_ptr<grpc::Channel>> channels;
  const std::string& first = preferred.empty() ? book_.at(0) : preferred;
  channels.push_back(ChannelTo(first, waiting));
  for (size_t rank = 0; rank < book_.size(); ++rank) {
    if (book_.at(rank) != first) channels.push_back(ChannelTo(book_.at(rank), waiting));
  }
  return Candidates{std::move(channels), nodes_[first].late, *std::move(current), preferred.empty(),
                    edition_};
}

std::shared_ptr<grpc::Channel> Endpoints::Connect(const std::string& preferred,
                                                  Clock::time_point until) {
  return Reach(preferred, until).channel;
}

Endpoints::Connection Endpoints::Reach(const std::string& preferred, Clock::time_point until,
                                       const Cancellation* cancellation, bool waiting,
                                       const Referral* referral) {
  AwaitNames({cancellation, until});
  const bool learned = referral != nullptr && !preferred.empty() && !IsEndpoint(preferred);
  bool any_node = learned;
  while (true) {
    absl::StatusOr<Candidates> candidates = CandidatesFor(any_node ? "" : preferred, waiting);
    if (!candidates.ok())
      return {nullptr, nullptr, {std::string(candidates.status().message()), true}};
    if (learned && referral->cluster_id != 0 && (Roll() == nullptr || Roll()->IsCalm())) {
      Connection direct =
          ReachLearned(preferred, *referral, waiting, {cancellation, until}, &*candidates);
      if (direct.channel != nullptr) return direct;
    }
    std::optional<Connection> connection = Await(*candidates, {cancellation, until});
    if (!connection.has_value()) continue;
    connection = Admit(*std::move(connection), {cancellation, until});
    if (connection.has_value()) return *std::move(connection);
    any_node = true;
  }
}

RollCall* Endpoints::Roll() {
  if (size_ < 2) return nullptr;
  std::call_once(roll_once_, [this] { roll_ = RollCall::For(options_); });
  return roll_.get();
}

std::optional<Endpoints::Connection> Endpoints::Admit(Connection connection,
                                                      const WaitOptions& wait) {
  RollCall* const roll = Roll();
  if (roll == nullptr || connection.channel == nullptr) return connection;
  const std::string address = AddressOf(connection.channel.get());
  if (roll->Admits(address)) return connection;
  const Clock::time_point now = Clock::now();
  const RollCall::Visit visit{NodeAddresses(),        address, connection.channel,
                              connection.credentials, now,     now + (wait.until - now) / 2};
  if (std::count(visit.addresses.begin(), visit.addresses.end(), address) == 0) {
    // The channel was replaced, or it leads to a leader whose name has several addresses.
    if (!address.empty() && roll->IsCalm()) return connection;
    return std::nullopt;
  }
  CallError refusal;
  do {
    const RollCall::Verdict verdict = roll->Check(visit, kPollInterval, &refusal);
    if (verdict == RollCall::Verdict::kAdmitted) return connection;
    if (verdict == RollCall::Verdict::kWaiting) continue;
    if (verdict != RollCall::Verdict::kSilent) {
      if (verdict == RollCall::Verdict::kMixed) connection.channel = nullptr;
      connection.refusal = refusal;
      return connection;
    }
    Leave(connection.channel.get());
    if (!wait.IsOver()) return std::nullopt;
  } while (!wait.IsOver());
  // The node has a connection, so the time for connections does not end the call.
  connection.refusal = {absl::StatusCode::kUnavailable, address + " has not answered in time", {}};
  connection.refusal->detail.emplace().set_reason(v1::ERROR_REASON_STORE_UNREACHABLE);
  return connection;
}

std::vector<std::string> Endpoints::NodeAddresses() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return book_.addresses();
}

Endpoints::Connection Endpoints::ReachLearned(const std::string& address, const Referral& referral,
                                              bool waiting, const WaitOptions& wait,
                                              Candidates* others) {
  std::unique_lock<std::mutex> lock(mutex_);
  const Clock::time_point now = Clock::now();
  Node& node = nodes_[address];
  for (auto it = node.lanes.begin(); it != node.lanes.end();) {
    const LearnedChannel* const old = (*it)->learned.get();
    const bool fits = old != nullptr && old->cluster_id() == referral.cluster_id;
    if (fits && !old->IsSpent(now)) {
      ++it;
      continue;
    }
    node.late = fits && !old->IsLost();
    it = node.lanes.erase(it);
  }
  const std::shared_ptr<Lane> lane = LaneTo(address, waiting, &referral);
  const Clock::time_point until = std::min(wait.until, node.late ? now : lane->made + kHeadStart);
  CredentialsPtr credentials = credentials_;
  lock.unlock();

  for (Clock::duration patience{}; !lane->learned->IsReady(patience);) {
    patience = std::min<Clock::duration>(kPollInterval, until - Clock::now());
    if (patience.count() <= 0 || !lane->learned->IsBeingChecked() || wait.IsCancelled()) {
      others->learned = lane->learned;
      return {};
    }
  }
  return {ChannelOfLane(lane), std::move(credentials), {}, /*learned=*/true};
}

std::optional<Endpoints::Connection> Endpoints::Await(const Candidates& candidates,
                                                      const WaitOptions& wait) {
  const auto& [channels, late, credentials, any_node, edition, learned] = candidates;
  Diagnosis::Finding finding;
  size_t begun = 0;  // The number of channels that have started to connect.
  const Clock::time_point began = Clock::now();
  Clock::time_point next_begins = began;
  while (true) {
    const auto end = channels.begin() + static_cast<ptrdiff_t>(begun);
    const auto ready = std::find_if(channels.begin(), end, IsReady);
    const Clock::time_point now = Clock::now();
    if (ready != end) {
      if (kKeptPerWait * (now - began) > kConnectionAgeMin) NoteWait(now - began);
      const bool passed_over = ready != channels.begin();
      if (passed_over != late) SetLate(channels.front().get(), passed_over);
      // Otherwise a client returns to an earlier endpoint as soon as that gives a connection.
      if (passed_over && any_node && options_.random_first_endpoint) PassOverTo(ready->get());
      return Connection{*ready, credentials, {}};
    }
    if (begun < channels.size() &&
        (now >= next_begins || std::all_of(channels.begin(), end, IsFailing))) {
      next_begins = begun++ == 0 && late ? now : now + kHeadStart;
      continue;
    }
    if (now - began >= kSlowConnection ||
        std::all_of(channels.begin(), channels.end(), IsFailing)) {
      NoteFailure(finding.misfit.empty() ? kNoConnection : finding.misfit, began);
    }
    if (wait.IsOver() || finding.everywhere) return Connection{nullptr, credentials, finding};
    if (learned != nullptr && learned->IsReady()) return std::nullopt;
    Clock::time_point poll_at = std::min(wait.until, now + kPollInterval);
    if (begun < channels.size()) poll_at = std::min(poll_at, next_begins);
    const auto& watched = channels[begun - 1];
    watched->WaitForStateChange(WakeChannel(watched),
                                std::chrono::system_clock::now() + (poll_at - now));
    if (begun < channels.size() || std::any_of(channels.begin(), end, IsReady)) continue;
    if (FindsOtherAddresses(edition)) return std::nullopt;
    if (learned != nullptr && learned->IsSpent(now)) return std::nullopt;
    if (std::none_of(channels.begin(), end, IsFailing)) continue;
    const auto diagnose = [&] {
      const BlockedSignals blocked;
      return diagnosis_.Ask(candidates.credentials);
    };
    if (Diagnosis::Finding found = diagnose(); !found.misfit.empty()) {
      if (source_.OnRefused(credentials, now)) return std::nullopt;
      finding = std::move(found);
    }
  }
}

std::vector<std::shared_ptr<grpc::Channel>> Endpoints::Channels() {
  absl::StatusOr<Candidates> candidates = CandidatesFor("", /*waiting=*/false);
  if (!candidates.ok()) return {};
  return std::move(candidates->channels);
}

std::optional<Lookout::Standbys> Endpoints::StandbysFor(const grpc::Channel* channel) {
  const std::string address = AddressOf(channel);
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto node = nodes_.find(address);
  if (node == nodes_.end()) return std::nullopt;
  for (const std::shared_ptr<Lane>& lane : node->second.lanes) {
    if (lane->channel.get() == channel && Clock::now() < lane->kept_until) return std::nullopt;
  }
  Lookout::Standbys standbys{NewChannelWith(*credentials_, address), {}};
  for (size_t rank = 0; rank < book_.size(); ++rank) {
    if (book_.at(rank) != address && standbys.others.size() < Lookout::kStandbysMax)
      standbys.others.push_back(ChannelTo(book_.at(rank), /*waiting=*/false));
  }
  return standbys;
}

void Endpoints::SetLate(const grpc::Channel* channel, bool late) {
  const std::string address = AddressOf(channel);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (const auto node = nodes_.find(address); node != nodes_.end()) node->second.late = late;
}

void Endpoints::NoteWait(Clock::duration waited) {
  const Clock::time_point until = Clock::now() + std::min(kKeptPerWait * waited, kKeptTimeMax);
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& [address, node] : nodes_) {
    for (const auto& lane : node.lanes) lane->kept_until = std::max(lane->kept_until, until);
  }
}

void Endpoints::PassOverTo(const grpc::Channel* channel) {
  const std::string address = AddressOf(channel);
  const std::lock_guard<std::mutex> lock(mutex_);
  book_.PassOverTo(address, Clock::now());
}

std::string Endpoints::AddressOf(const grpc::Channel* channel) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& [address, node] : nodes_) {
    for (const std::shared_ptr<Lane>& lane : node.lanes) {
      if (lane->channel.get() == channel) return address;
    }
  }
  return "";
}

bool Endpoints::IsEndpoint(const std::string& address) {
  if (std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end()) return true;
  const std::lock_guard<std::mutex> lock(mutex_);
  return book_.Contains(address);
}

void Endpoints::Advance() {
  const std::lock_guard<std::mutex> lock(mutex_);
  book_.MoveOnFrom(book_.at(0), Clock::now());
}

void Endpoints::MoveOnFrom(const std::string& address) {
  const std::lock_guard<std::mutex> lock(mutex_);
  book_.MoveOnFrom(address, Clock::now());
}

void Endpoints::Leave(const grpc::Channel* channel) {
  const std::string address = AddressOf(channel);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!book_.Contains(address)) return;
  const Clock::time_point now = Clock::now();
  book_.MoveOnFrom(address, now);
  std::vector<std::shared_ptr<Lane>>& lanes = nodes_[address].lanes;
  const auto has_failed = [&](const std::shared_ptr<Lane>& lane) {
    return lane->channel.get() == channel && now >= lane->kept_until;
  };
  lanes.erase(std::remove_if(lanes.begin(), lanes.end(), has_failed), lanes.end());
}

std::string Endpoints::ToString() const { return text_; }

std::string Endpoints::BlameNames() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Clock::time_point now = Clock::now();
  UpdateBook(now);
  return book_.BlameNames(now);
}

bool AcceptsConnections(const std::string& address, std::chrono::milliseconds timeout) {
  const std::optional<api::HostPort> where = api::SplitHostPort(address);
  if (!where.has_value()) return false;
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(where->host.c_str(), std::to_string(where->port).c_str(), &wanted, &found) != 0) {
    return false;
  }
  const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  bool accepted = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0;
  if (fd >= 0 && !accepted && errno == EINPROGRESS) {
    pollfd waiting = {fd, POLLOUT, 0};
    int error = 0;
    socklen_t size = sizeof(error);
    accepted = poll(&waiting, 1, static_cast<int>(timeout.count())) == 1 &&
               getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0;
  }
  if (fd >= 0) close(fd);
  freeaddrinfo(found);
  return accepted;
}

}  // namespace rasputin::client
