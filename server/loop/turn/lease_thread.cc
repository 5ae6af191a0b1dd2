// The loop and its links; see the header.

#include "server/loop/turn/lease_thread.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <set>
#include <utility>

#include "api/text/reason.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/transport/event_queue.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr size_t kPaddingBytes = 10'000;  // This exceeds a jumbo frame.
constexpr std::chrono::seconds kPaddingInterval(5);
constexpr std::chrono::seconds kDoubtFor(20);
// A hundredth of a lease: what is lost of it by looking at intervals does not matter.
constexpr consensus::Duration kPeriodMax = std::chrono::milliseconds(20);
constexpr consensus::Duration kPeriodMin = std::chrono::milliseconds(1);
constexpr consensus::Duration kRefusalLogInterval = std::chrono::seconds(10);
// Peers knock every second.
constexpr consensus::Duration kGreetingMemory = std::chrono::seconds(5);
// [T-100] A stream without leases still tells the time.
constexpr consensus::Duration kClockInterval = std::chrono::milliseconds(250);
constexpr size_t kMessagesQueuedMax = 64;

// The protocol reports a return only if it begins a new epoch. The log must tell of the others too.
void LogReturns(const range::Store::LeaseOutput& output, std::set<consensus::StoreId>* silent) {
  for (const consensus::Event& event : output.events) {
    if (event.type == consensus::EventType::kSupportLost) silent->insert(event.peer_store);
    if (event.type == consensus::EventType::kSupportGained) silent->erase(event.peer_store);
  }
  for (const consensus::lease::LeaseUpdate& update : output.updates) {
    if (silent->count(update.peer) == 0 || update.held_until.EndedForHolder(ReadClocks())) {
      continue;
    }
    silent->erase(update.peer);
    LOG(INFO) << "Store " << update.peer.value() << " answers. event=support-gained";
  }
}

// A pong returns the time of this store's ping. One from the future belongs to a process before the
// machine's restart.
void RecordRoundTrip(const consensus::lease::LeaseMessage& message, PeerMeters* meters) {
  const uint64_t now_us = Now().time_since_epoch() / std::chrono::microseconds(1);
  const uint64_t pong = message.vitals.pong;
  if (pong == 0 || pong > now_us) return;
  meters->Of(message.from).round_trips.Record(std::chrono::microseconds(now_us - pong));
}

}  // namespace

namespace wire = consensus::wire;

void LeaseThread::Link::Send(const consensus::lease::LeaseMessage& message) {
  messages_.push_back(message);
  if (messages_.size() > kMessagesQueuedMax) messages_.pop_front();
}

void LeaseThread::Link::Doubt() { doubted_until_ = Now() + kDoubtFor; }

void LeaseThread::Link::OnDown(const std::string&) {
  is_down_ = true;
  messages_.clear();
  if (Now() < doubted_until_) Doubt();
}

absl::Cord LeaseThread::Link::NextFrame(bool first) {
  const consensus::Instant now = Now();
  if (!first && messages_.empty() && now < tells_clock_at_) return absl::Cord();
  tells_clock_at_ = now + kClockInterval;
  wire::Hello hello = hello_;
  hello.wall_us = static_cast<uint64_t>(std::max<int64_t>(ReadClocks().wall_us, 0));
  if (!first) hello.peer_address.clear();
  absl::Cord frame = wire::EncodeHelloFrame(hello);
  if (now < doubted_until_ && (first || now >= pads_at_)) {
    frame.Append(wire::EncodeLeasePadding(kPaddingBytes));
    pads_at_ = now + kPaddingInterval;
  }
  if (messages_.empty()) return frame;
  const std::vector<consensus::lease::LeaseMessage> messages(messages_.begin(), messages_.end());
  messages_.clear();
  frame.Append(wire::EncodeLeaseFrame(messages));
  return frame;
}

LeaseThread::LeaseThread(Ports ports, const LeaseRules& rules)
    : ports_(std::move(ports)),
      rules_(rules),
      period_(std::min(kPeriodMax, std::max(kPeriodMin, rules.lease_duration / 100))) {}

LeaseThread::~LeaseThread() { Stop(); }

void LeaseThread::Start(EventQueue* queue) {
  queue_ = queue;
  thread_ = std::thread([this] { Run(); });
}

void LeaseThread::Attach(range::Store* store, const std::vector<Peer>& peers,
                         const VersionPort* versions) {
  std::lock_guard<std::mutex> lock(mutex_);
  store_ = store;
  versions_ = versions;
  new_peers_ = peers;
  for (const Peer& peer : peers) known_.insert(peer.hello.to_store);
}

void LeaseThread::SetPeer(const Peer& peer) {
  std::lock_guard<std::mutex> lock(mutex_);
  known_.insert(peer.hello.to_store);
  new_peers_.push_back(peer);
}

void LeaseThread::DropPeer(consensus::StoreId store) {
  std::lock_guard<std::mutex> lock(mutex_);
  known_.erase(store);
  dropped_peers_.push_back(store);
}

void LeaseThread::DoubtPath(consensus::StoreId store) {
  std::lock_guard<std::mutex> lock(mutex_);
  doubted_peers_.insert(store);
}

void LeaseThread::SetLeasePeers(const std::vector<consensus::StoreId>& peers) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (stopping_) return;
  CHECK(store_ != nullptr) << "no turn runs before Attach, or a peer would never be asked";
  store_->SetLeasePeers(peers);
  output_pending_ = true;
}

std::optional<range::Store::LeaseWithdrawal> LeaseThread::Withdraw(consensus::StoreId dead) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (store_ == nullptr) return std::nullopt;
  output_pending_ = true;
  const range::Store::LeaseWithdrawal withdrawal = store_->LeaseWithdraw(ReadClocks(), dead);
  if (store_->log()->HasPending()) ports_.wake_log_writer();
  return withdrawal;
}

std::string LeaseThread::DescribeRollback() {
  std::lock_guard<std::mutex> lock(mutex_);
  return store_ == nullptr ? "" : store_->DescribeRollback();
}

std::optional<wire::Hello> LeaseThread::LastGreetingWithoutStore() {
  std::lock_guard<std::mutex> lock(mutex_);
  if (!storeless_greeting_.has_value() || Now() > storeless_greeting_->first + kGreetingMemory)
    return std::nullopt;
  return storeless_greeting_->second;
}

void LeaseThread::OnLogDurable(const consensus::DualInstant& started, consensus::log::Lsn durable) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (store_ == nullptr) return;
  // Elections wait for a withdrawal to be durable [S-4], so it must not wait for the period.
  if (store_->LeaseLogDurable(ReadClocks(), started, durable)) queue_->Interrupt();
  output_pending_ = true;
}

void LeaseThread::Stop() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
    store_ = nullptr;
  }
  if (!thread_.joinable()) return;
  queue_->Interrupt();
  thread_.join();
}

void LeaseThread::Run() {
  pthread_setname_np(pthread_self(), "leases");
  consensus::Instant period_ends = Now();
  while (!stopping_) {
    const consensus::Instant now = Now();
    queue_->Wait(std::min(period_ends, std::max(leases_due_, now + kPeriodMin)) - now);
    queue_->RunRound();
    ChangeLinks();
    if (queue_->RunDeliveries())
      links_due_ = consensus::Instant::min();  // A stream may have ended.
    DriveLeases();
    queue_->Flush();
    if (Now() < period_ends) continue;
    period_ends = Now() + period_;
    if (ports_.every_period) ports_.every_period();
  }
}

void LeaseThread::ChangeLinks() {
  std::vector<Peer> peers;
  std::vector<consensus::StoreId> dropped;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    peers.swap(new_peers_);
    dropped.swap(dropped_peers_);
    for (const consensus::StoreId store : std::exchange(doubted_peers_, {})) {
      if (const auto link = links_.find(store); link != links_.end()) link->second->Doubt();
    }
    const auto returned = [this](consensus::StoreId store) { return known_.count(store) > 0; };
    dropped.erase(std::remove_if(dropped.begin(), dropped.end(), returned), dropped.end());
  }
  for (const Peer& peer : peers) dropped.push_back(peer.hello.to_store);
  for (const consensus::StoreId store : dropped) {
    const auto old = links_.find(store);
    if (old == links_.end()) continue;
    old->second->stream->Stop();
    ending_.push_back(std::move(old->second));
    links_.erase(old);
  }
  for (const Peer& peer : peers) {
    auto link = std::make_unique<Link>(peer.hello);
    link->stream =
        OutboundStream::Make(peer.address, kLeasesPath, queue_, link.get(), peer.handshaker);
    links_[peer.hello.to_store] = std::move(link);
    links_due_ = consensus::Instant::min();
  }
}

void LeaseThread::DriveLeases() {
  range::Store::LeaseOutput output;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    leases_due_ = consensus::Instant::max();
    if (store_ == nullptr) return;
    const consensus::ClockReading now = ReadClocks();
    if (ports_.loop_busy_since) {
      store_->SetLeaseLoopBusySince(ports_.loop_busy_since(now.boot));
    }
    leases_due_ = store_->NextLeaseDeadline();
    if (received_.empty() && !output_pending_ && now.boot < std::min(leases_due_, links_due_)) {
      return;
    }
    output_pending_ = false;
    for (const consensus::lease::LeaseMessage& message : received_) store_->LeaseStep(now, message);
    received_.clear();
    ReportConnections(now);
    store_->LeaseTick(now);
    output = store_->TakeLeaseOutput();
    leases_due_ = store_->NextLeaseDeadline();
    if (store_->log()->HasPending()) ports_.wake_log_writer();
  }
  for (const consensus::lease::LeaseMessage& message : output.send) {
    const auto link = links_.find(message.to);
    if (link == links_.end()) continue;
    link->second->Send(message);
    if (link->second->is_down()) ++meters_.Of(message.to).send_failures;
  }
  TickLinks();
  for (const consensus::Event& event : output.events) ports_.recorder->Record(event);
  LogReturns(output, &silent_);
  if (std::string text = DescribeRollback(); !text.empty() && text != logged_rollback_) {
    LOG(ERROR) << "A peer is not trusted: " << text
               << ". See docs/operate/disasters.md. event=store-went-back";
    logged_rollback_ = std::move(text);
  }
  if (!output.updates.empty()) ports_.updates(std::move(output.updates));
}

// [S-17] Only a greeting or its receipt counts, because a proxy accepts connections for the dead.
void LeaseThread::ReportConnections(const consensus::ClockReading& now) {
  for (const auto& [peer, link] : links_) {
    const bool is_connected = link->stream->Up() || newest_inbound_.contains(peer);
    if (is_connected ? connected_.insert(peer).second : connected_.erase(peer) != 0) {
      store_->SetLeaseConnected(now, peer, is_connected);
    }
  }
}

void LeaseThread::TickLinks() {
  const consensus::Instant now = Now();
  links_due_ = links_.empty() ? consensus::Instant::max() : now + kClockInterval;
  ending_.erase(std::remove_if(ending_.begin(), ending_.end(),
                               [](const auto& link) { return link->stream->Ended(); }),
                ending_.end());
  for (const auto& [store, link] : links_) {
    link->stream->Tick(now);
    link->stream->Wake();
    links_due_ = std::min(links_due_, link->stream->NextDeadline());
  }
}

absl::Status LeaseThread::Greet(uint64_t stream, const wire::LeaseFrame& frame) {
  const wire::Hello& hello = *frame.hello;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (store_ == nullptr) {
      LOG_IF(INFO, !storeless_greeting_.has_value())
          << "Store " << hello.store << " of cluster " << hello.cluster << " expects store "
          << hello.to_store << " here, which is not open. event=store-expected";
      storeless_greeting_ = {Now(), hello};
      return absl::FailedPreconditionError(api::PhraseOf(api::Reason::kNotJoined));
    }
    const storage::v1::StoreManifest& manifest = store_->manifest();
    const bool is_known = known_.contains(hello.store);
    if (!is_known && hello.cluster.value() == manifest.cluster_id() &&
        hello.to_store.value() == manifest.store_id() && !frame.messages.empty()) {
      store_->LeaseHearStranger(ReadClocks(), frame.messages.back());
      output_pending_ = true;
    }
    const absl::Status status = greetings_.Check(manifest, is_known, hello, Now(), versions_);
    if (!status.ok()) return status;
  }
  if (absl::Status status = CheckLeaseRules(hello.to_store, rules_, hello); !status.ok()) {
    const auto [logged, first] = refusals_logged_.try_emplace(hello.store, Now());
    if (first || Now() - logged->second >= kRefusalLogInterval) {
      logged->second = Now();
      LOG(ERROR) << "The settings of two nodes differ: " << status.message()
                 << ". event=flags-differ";
    }
    return status;
  }
  inbound_[stream] = hello.store;
  newest_inbound_[hello.store] = stream;
  const auto link = links_.find(hello.store);
  if (link != links_.end()) link->second->stream->RetrySoon();
  return absl::OkStatus();
}

absl::Status LeaseThread::OnFrame(uint64_t stream, bool first, const absl::Cord& frame) {
  absl::StatusOr<wire::LeaseFrame> decoded = wire::DecodeLeaseFrame(frame);
  if (!decoded.ok()) return decoded.status();
  if (first) {
    if (!decoded->hello.has_value()) return absl::InvalidArgumentError("no greeting");
    if (absl::Status status = Greet(stream, *decoded); !status.ok()) return status;
  }
  const consensus::StoreId from = inbound_.at(stream);
  if (!Knows(from)) {
    return absl::FailedPreconditionError("the store was taken off the list of stores");
  }
  // Before the messages: a store leads by the support of others, and by then knows their clocks.
  if (decoded->hello.has_value()) ports_.peer_clock(from, Now(), decoded->hello->wall_us);
  for (const consensus::lease::LeaseMessage& message : decoded->messages) {
    if (message.from != from) continue;
    received_.push_back(message);
    RecordRoundTrip(message, &meters_);
  }
  return absl::OkStatus();
}

bool LeaseThread::Knows(consensus::StoreId store) {
  std::lock_guard<std::mutex> lock(mutex_);
  return known_.count(store) > 0;
}

void LeaseThread::OnEnd(uint64_t stream) {
  const auto ended = inbound_.extract(stream);
  if (ended.empty()) return;
  const auto newest = newest_inbound_.find(ended.mapped());
  if (newest != newest_inbound_.end() && newest->second == stream) newest_inbound_.erase(newest);
}

}  // namespace rasputin::server
