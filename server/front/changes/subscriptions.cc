// See subscriptions.h.

#include "server/front/changes/subscriptions.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/changes/change.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "rasputin/change/v1/change.pb.h"
#include "server/front/changes/change_log.h"
#include "server/front/changes/interval_reader.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {
namespace {

using kv::ChangePosition;
using range::Outcome;

// The client port counts a shared response once for each stream, and ends streams when they hold
// too much. So responses shrink as subscribers grow in number, and pause above this sum.
constexpr uint64_t kUnwrittenBytesMax = 32 << 20;
constexpr uint64_t kResponseBytesMin = 4 << 10;
constexpr Duration kSlowClientAfter = std::chrono::seconds(1);

std::string Seconds(Duration duration) {
  return absl::StrCat(std::chrono::duration_cast<std::chrono::seconds>(duration).count(), " s");
}

// Estimates a subscriber with a feed of its own, which copies the bounds several times.
uint64_t MemoryOf(const Subscriptions::Request& request) {
  return 4096 + 8 * (request.interval.start.size() + request.interval.end.size());
}

// [C-61] A subscriber that knows no baselines would take them for trims to 0.
bool IsBaseline(const kv::EncodedChange& change) {
  const std::optional<kv::LogKeyParts> key = kv::ParseLogKey(change.position.key);
  return key.has_value() && key->row == kv::LogRow::kBaseline;
}

// [T-122] Removes the previous values that the subscriber has never had.
void HideExpiredBy(uint64_t origin, absl::Cord* bytes) {
  change::v1::SubscribeResponse response;
  const absl::string_view flat = bytes->Flatten();
  CHECK(response.ParseFromArray(flat.data(), static_cast<int>(flat.size())));
  bool hidden = false;
  for (change::v1::Change& change : *response.mutable_changes()) {
    if (change.previous().expires() == 0 || change.previous().expires() > origin) continue;
    change.clear_previous();
    hidden = true;
  }
  if (hidden) *bytes = response.SerializeAsString();
}

}  // namespace

struct Subscriptions::Feed {
  Feed(uint64_t id, const ChangePosition& from, uint64_t* node_bytes)
      : id(id), log(from, node_bytes), foremost(from) {}

  const uint64_t id;
  Topics::iterator topic;
  std::unique_ptr<IntervalReader> reader;
  ChangeLog log;
  ChangePosition foremost;    // The position of the fastest subscriber, who sets the pace.
  bool spans_ranges = false;  // The reader did so at the last Fill.
  bool hides_baselines = false;
  std::map<CallId, Subscriber*> subscribers;
};

struct Subscriptions::Subscriber {
  Subscriber(CallId id, Request wanted, ProtectedTimestamps* protections, Duration lasts)
      : id(id),
        request(std::move(wanted)),
        protection(protections, ProtectionFor::kSubscription,
                   {request.interval, request.also_held.value_or(request.interval)}, lasts,
                   request.late_samples) {}

  // Returns null if the subscriber has none at present.
  const IntervalReader* reader() const {
    return feed != nullptr ? feed->reader.get() : own_reader.get();
  }

  const CallId id;
  Request request;
  ProtectedTimestamps::Protection protection;
  ChangePosition position;  // Its version is 0 until the history is protected.
  Feed* feed = nullptr;
  // With `by_key` over several ranges, this takes the place of the feed for good. Only it knows
  // which changes above `position` were sent.
  std::unique_ptr<IntervalReader> own_reader;
  bool ready = false;          // The client can take a response.
  bool awaits_resume = false;  // The last response is with the transport.
  bool queued = false;
  bool checkpoint_due = false;
  Instant sent_at;
  int quiet_ticks = 0;
  // The size of the last response, until it is written or the next tick comes.
  uint64_t unwritten_bytes = 0;
  Duration least_lag{};  // The lowest age of its checkpoint since it last waited for the cluster.
  Instant least_lag_at;
};

Subscriptions::Subscriptions(const ChangeContext& context, Positions* positions, Page page,
                             Ended ended)
    : ChangeContext(context),
      positions_(positions),
      page_(std::move(page)),
      ended_(std::move(ended)) {
  tasks_.Spawn(KeepServing());
}

Subscriptions::~Subscriptions() = default;

Subscriptions::Subscriber* Subscriptions::Find(CallId id) {
  const auto found = subscribers_.find(id);
  return found == subscribers_.end() ? nullptr : found->second.get();
}

Task<RangeAnswer> Subscriptions::Add(CallId id, Request request, Instant deadline) {
  if (subscribers_.size() >= options().subscriptions_max || IsMemoryFull()) {
    const std::string message = absl::StrCat(
        "this node has ", subscribers_.size(), " subscriptions with ", counters().bytes,
        " bytes; the limits are ", options().subscriptions_max, " and ", options().memory_bytes,
        ": subscribe at another node, or to fewer and wider intervals");
    co_return RefusedAnswer(Outcome::kOverloaded, message);
  }
  ++counters().open;
  counters().bytes += MemoryOf(request);
  subscribers_[id] =
      std::make_unique<Subscriber>(id, std::move(request), protections_, protection_duration());
  Subscriber* const subscriber = Find(id);

  deadline = std::min(deadline, scheduler_->now().boot + options().unavailable_after);
  const uint64_t renames = router_->renames();
  FeedPosition& from = subscriber->request.from;
  co_await positions_->Prepare();
  AnswerOr<uint64_t> checkpoint =
      co_await subscriber->protection.Take(from.history.version, deadline);
  // The deadline was not the client's, who may succeed at another node.
  if (checkpoint.outcome() == Outcome::kDeadlineExceeded)
    checkpoint.response.outcome = Outcome::kNotLeader;
  if (!checkpoint.ok()) co_return checkpoint;
  // The checkpoint may belong to the new history, in which no range would ever refuse it.
  if (router_->StandingOf(subscriber->request.interval.collection).since > renames) {
    co_return RefusedAnswer(Outcome::kNotLeader,
                            "the collection has just been swapped or closed: subscribe again");
  }

  subscriber->least_lag = protections_->AgeOf(scheduler_->now(), *checkpoint);
  subscriber->least_lag_at = scheduler_->now().boot;
  change::v1::SubscribeResponse first;
  first.set_complete_to(*checkpoint);
  first.set_history(protections_->NameOf(subscriber->request.interval.collection).ToString());
  if (from.origin == 0) from.origin = *checkpoint;
  Send(subscriber,
       {absl::Cord(first.SerializeAsString()), ChangePosition::After(*checkpoint), 0, *checkpoint});
  if (!std::exchange(ticking_, true)) tasks_.Spawn(KeepTicking());
  co_return RangeAnswer();
}

void Subscriptions::OnReady(CallId id) {
  Subscriber* subscriber = Find(id);
  if (subscriber == nullptr || !subscriber->awaits_resume) return;
  subscriber->awaits_resume = false;
  subscriber->ready = true;
  subscriber->quiet_ticks = 0;
  FreeUnwritten(subscriber);
  Enqueue(subscriber);
}

void Subscriptions::Remove(CallId id) {
  Subscriber* subscriber = Find(id);
  if (subscriber == nullptr) return;
  Detach(subscriber);
  FreeUnwritten(subscriber);
  --counters().open;
  counters().bytes -= MemoryOf(subscriber->request);
  subscribers_.erase(id);
}

void Subscriptions::End(Subscriber* subscriber, const RangeAnswer& failure) {
  ended_(subscriber->id, failure);
  Remove(subscriber->id);
}

void Subscriptions::EndAfterFailure(Subscriber* subscriber, RangeAnswer failure) {
  protections_->Explain(scheduler_->now(), &subscriber->protection,
                        subscriber->position.checkpoint(), &failure);
  End(subscriber, failure);
}

void Subscriptions::Attach(Subscriber* subscriber) {
  const Request& request = subscriber->request;
  const CollectionInterval& keys = request.interval;
  const auto topic = subscriber->feed != nullptr
                         ? subscriber->feed->topic
                         : topics_
                               .try_emplace({keys.collection, keys.start, keys.end, request.parts,
                                             request.hides_baselines})
                               .first;
  Feed* feed = nullptr;
  for (const auto& [id, other] : topic->second) {
    if (!other->log.Covers(subscriber->position)) continue;
    if (other == subscriber->feed) return;
    if (other->reader->failure().has_value()) continue;
    feed = other;
    break;
  }
  if (feed == nullptr) {
    const uint64_t id = next_feed_++;
    feeds_[id] = std::make_unique<Feed>(id, subscriber->position, &counters().bytes);
    feed = topic->second[id] = feeds_[id].get();
    feed->topic = topic;
    feed->hides_baselines = request.hides_baselines;
    const auto wake = [this, id] {
      active_feeds_.insert(id);
      work_.NotifyAll();
    };
    feed->reader = std::make_unique<IntervalReader>(
        *this, keys, request.parts, IntervalReader::Order::kByVersion, subscriber->position, wake);
  }
  Detach(subscriber);
  subscriber->feed = feed;
  feed->subscribers[subscriber->id] = subscriber;
}

void Subscriptions::Detach(Subscriber* subscriber) {
  Feed* feed = std::exchange(subscriber->feed, nullptr);
  if (feed == nullptr) return;
  feed->subscribers.erase(subscriber->id);
  if (!feed->subscribers.empty()) return;
  const uint64_t id = feed->id;
  feed->topic->second.erase(id);
  if (feed->topic->second.empty()) topics_.erase(feed->topic);
  active_feeds_.erase(id);
  feeds_.erase(id);
}

void Subscriptions::Fill(Feed* feed) {
  IntervalReader& reader = *feed->reader;
  const ChangePosition before = feed->log.end();
  std::vector<kv::EncodedChange> changes = reader.TakeInOrder();
  if (feed->hides_baselines) std::erase_if(changes, IsBaseline);
  reader.Shed(/*always=*/false);
  feed->log.Append(std::move(changes), reader.Position());
  const bool divided = !feed->spans_ranges && reader.spans_ranges();
  feed->spans_ranges = reader.spans_ranges();
  if (!feed->log.HasNews(before) && !divided && !reader.failure().has_value()) return;
  for (const auto& [id, subscriber] : feed->subscribers) Enqueue(subscriber);
}

void Subscriptions::ReadOn(Feed* feed) {
  ChangeLog& log = feed->log;
  const bool alone = feed->subscribers.size() == 1 && feed->topic->second.size() == 1;
  log.Trim(feed->foremost, alone ? 0 : options().shared_bytes);
  // Subscribers who lose changes here read them again when they are ready.
  if (IsMemoryFull()) log.Trim(log.end(), 0);
  if (log.Covers(feed->foremost) && !log.HasNews(feed->foremost)) feed->reader->Read();
}

void Subscriptions::Enqueue(Subscriber* subscriber) {
  if (!subscriber->ready || std::exchange(subscriber->queued, true)) return;
  queue_.push_back(subscriber->id);
  work_.NotifyAll();
}

void Subscriptions::FreeUnwritten(Subscriber* subscriber) {
  unwritten_bytes_ -= std::exchange(subscriber->unwritten_bytes, 0);
  if (MayServeNext()) work_.NotifyAll();
}

bool Subscriptions::MayServeNext() const {
  return !queue_.empty() && unwritten_bytes_ < kUnwrittenBytesMax;
}

void Subscriptions::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  std::map<const IntervalReader*, bool> behind;  // Asking a reader takes a step for each range.
  for (const auto& [id, subscriber] : subscribers_) {
    if (++examined > WaitTally::kExaminedMax) break;
    const IntervalReader* reader = subscriber->reader();
    const auto [known, added] = behind.try_emplace(reader, false);
    if (added && reader != nullptr) known->second = reader->IsBehind();
    WaitTally::Entry wait{admin::v1::WAITER_SUBSCRIPTION, "new changes",
                          subscriber->request.interval.collection};
    const Duration since_sent = now.boot - subscriber->sent_at;
    if (subscriber->position.version == 0) {
      wait.waits_for = "its ranges to keep the history that it needs";
    } else if (subscriber->awaits_resume && since_sent > kSlowClientAfter) {
      wait.waits_for = "its client to read what was sent";
      wait.waited = since_sent;
    } else if (known->second && since_sent > checkpoint_period()) {
      wait.waits_for = "a range to send earlier changes";
    } else {
      wait.idle = true;
    }
    tally->Add(wait);
  }
  tally->AddUnexamined(admin::v1::WAITER_SUBSCRIPTION, subscribers_.size());
}

Task<> Subscriptions::KeepServing() {
  while (true) {
    while (active_feeds_.empty() && !MayServeNext()) co_await work_.Wait();
    // All tasks that are ready run first, so that their news share the round.
    co_await scheduler_->Sleep(Duration::zero());
    for (const uint64_t id : active_feeds_) Fill(feeds_.at(id).get());
    while (MayServeNext()) {
      Subscriber* subscriber = Find(queue_.front());
      queue_.pop_front();
      if (subscriber == nullptr) continue;
      subscriber->queued = false;
      Serve(subscriber);
    }
    for (const uint64_t id : active_feeds_) ReadOn(feeds_.at(id).get());
    active_feeds_.clear();
  }
}

uint64_t Subscriptions::ResponseBytes() const {
  const uint64_t share = kUnwrittenBytesMax / 2 / subscribers_.size();
  return std::min(std::max(share, kResponseBytesMin), options().response_bytes);
}

void Subscriptions::Serve(Subscriber* subscriber) {
  if (subscriber->own_reader != nullptr) return ServeByKey(subscriber);
  Attach(subscriber);
  Feed& feed = *subscriber->feed;
  if (subscriber->request.by_key && feed.spans_ranges) {
    Detach(subscriber);
    subscriber->own_reader = std::make_unique<IntervalReader>(
        *this, subscriber->request.interval, subscriber->request.parts,
        IntervalReader::Order::kByKey, subscriber->position, [this, subscriber] {
          if (!subscriber->ready) subscriber->own_reader->Shed(/*always=*/false);
          Enqueue(subscriber);
        });
    return ServeByKey(subscriber);
  }
  active_feeds_.insert(feed.id);
  if (subscriber->checkpoint_due || feed.log.HasNews(subscriber->position)) {
    Send(subscriber,
         feed.log.ResponseAt(subscriber->position, ResponseBytes(), options().response_bytes_max));
  } else if (feed.reader->failure().has_value()) {
    return EndAfterFailure(subscriber, *feed.reader->failure());
  }
  if (feed.foremost < subscriber->position) feed.foremost = subscriber->position;
}

void Subscriptions::ServeByKey(Subscriber* subscriber) {
  IntervalReader& reader = *subscriber->own_reader;
  std::vector<kv::EncodedChange> changes = reader.TakeByKey(ResponseBytes());
  if (changes.empty() && reader.failure().has_value()) {
    return EndAfterFailure(subscriber, *reader.failure());
  }
  reader.Shed(/*always=*/false);
  reader.Read();
  if (changes.empty() && !subscriber->checkpoint_due) return;
  if (subscriber->request.hides_baselines) std::erase_if(changes, IsBaseline);
  ChangeResponse response;
  response.next = reader.Position();
  response.changes = changes.size();
  response.highest_version = response.next.checkpoint();
  std::string bytes;
  for (const kv::EncodedChange& change : changes) {
    bytes += change.bytes;
    response.highest_version = std::max(response.highest_version, change.position.version);
  }
  response.bytes = kv::ToSubscribeResponse(std::move(bytes), response.next.checkpoint(), false);
  Send(subscriber, response);
}

void Subscriptions::Send(Subscriber* subscriber, const ChangeResponse& response) {
  subscriber->position = response.next;
  subscriber->ready = false;
  subscriber->checkpoint_due = false;
  subscriber->quiet_ticks = 0;
  subscriber->sent_at = scheduler_->now().boot;
  subscriber->unwritten_bytes = response.bytes.size();
  unwritten_bytes_ += response.bytes.size();
  counters().changes_sent += response.changes;
  absl::Cord bytes = response.bytes;
  FeedPosition& position = subscriber->request.from;
  if (subscriber->request.parts.previous) HideExpiredBy(position.origin, &bytes);
  position.history =
      positions_->NameOf(subscriber->request.interval.collection, response.next.checkpoint());
  std::string field;
  kv::AppendBytesField(change::v1::SubscribeResponse::kPositionFieldNumber, position.ToString(),
                       &field);
  bytes.Append(field);
  const bool waits =
      order_->AppliesTo(subscriber->request.interval.collection) &&
      order_->WaitFor(scheduler_->now(), response.highest_version) > Duration::zero();
  if (!waits) return Write(subscriber, bytes);
  tasks_.Spawn(WriteWhenPast(subscriber->id, response.highest_version, std::move(bytes)));
}

Task<> Subscriptions::WriteWhenPast(CallId id, uint64_t version, absl::Cord response) {
  co_await order_->WhenPast(version);
  if (Subscriber* subscriber = Find(id)) Write(subscriber, response);
}

void Subscriptions::Write(Subscriber* subscriber, const absl::Cord& response) {
  subscriber->awaits_resume = true;
  if (page_(subscriber->id, response)) OnReady(subscriber->id);
}

Task<> Subscriptions::KeepTicking() {
  while (!subscribers_.empty()) {
    co_await scheduler_->Sleep(checkpoint_period() / 2);
    for (auto next = subscribers_.begin(); next != subscribers_.end();) {
      Subscriber* subscriber = (next++)->second.get();
      if (subscriber->position.version != 0) Review(subscriber);
    }
    for (const auto& [feed_id, feed] : feeds_) {
      const ChangePosition* hindmost = &feed->foremost;
      for (const auto& [id, subscriber] : feed->subscribers) {
        if (subscriber->position < *hindmost) hindmost = &subscriber->position;
      }
      feed->log.Trim(*hindmost, 0);
    }
  }
  ticking_ = false;
}

void Subscriptions::Review(Subscriber* subscriber) {
  const uint64_t checkpoint = subscriber->position.checkpoint();
  const Duration lag = protections_->AgeOf(scheduler_->now(), checkpoint);
  const IntervalReader* reader = subscriber->reader();
  // A client that was ready for a whole tick is not slow, even if a range owes it changes.
  const bool waits_for_cluster = subscriber->ready && !subscriber->queued && reader != nullptr &&
                                 (!reader->IsBehind() || subscriber->quiet_ticks > 0);
  if (waits_for_cluster || lag < subscriber->least_lag) {
    subscriber->least_lag = lag;
    subscriber->least_lag_at = scheduler_->now().boot;
  }
  // A lag that grows faster than time passes comes from a step of the wall clock.
  const Duration lost =
      std::min(lag - subscriber->least_lag, scheduler_->now().boot - subscriber->least_lag_at);
  const bool stalled = subscriber->awaits_resume &&
                       scheduler_->now().boot - subscriber->sent_at > protection_duration();
  const bool retained =
      static_cast<uint64_t>(lag / std::chrono::milliseconds(1)) < subscriber->request.retention_ms;
  if (stalled || (lost > protection_duration() && !retained)) {
    ++counters().too_slow;
    const std::string message = absl::StrCat(
        "the subscriber is too slow: it is ", Seconds(lag), " behind, and took its last response ",
        Seconds(scheduler_->now().boot - subscriber->sent_at), " ago; history is held for ",
        Seconds(protection_duration()),
        " (--subscription-hold-seconds): begin with a new snapshot, and read faster");
    return End(subscriber, RefusedAnswer(Outcome::kHistoryGone, message));
  }
  subscriber->protection.Advance(checkpoint);
  // A client that does not read must not make the others pause.
  FreeUnwritten(subscriber);
  if (++subscriber->quiet_ticks < 2) return;
  // A checkpoint that waited for a slow client would take the place of its changes, each time anew.
  subscriber->checkpoint_due = subscriber->ready;
  if (subscriber->ready) return Enqueue(subscriber);
  Detach(subscriber);
  if (subscriber->own_reader != nullptr) subscriber->own_reader->Shed(/*always=*/true);
}

}  // namespace rasputin::server
