// See subscriptions.h.

#include "server/front/changes/subscriptions.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/changes/change.h"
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

}  // namespace

struct Subscriptions::Feed {
  Feed(uint64_t id, const ChangePosition& from, uint64_t* node_bytes)
      : id(id), log(from, node_bytes), foremost(from) {}

  const uint64_t id;
  Topics::iterator topic;
  std::shared_ptr<IntervalReader> reader;
  ChangeLog log;
  ChangePosition foremost;    // The position of the fastest subscriber, who sets the pace.
  bool spans_ranges = false;  // The reader did so at the last Fill.
  std::map<CallId, Subscriber*> subscribers;
};

struct Subscriptions::Subscriber {
  CallId id = 0;
  Request request;
  HoldId hold = 0;
  ChangePosition position;  // Its version is 0 until the hold is taken.
  Feed* feed = nullptr;
  // With `by_key` over several ranges, this takes the place of the feed for good. Only it knows
  // which changes above `position` were sent.
  std::shared_ptr<IntervalReader> own_reader;
  bool ready = false;          // The client can take a response.
  bool awaits_resume = false;  // The last response is with the transport.
  bool queued = false;
  bool mark_due = false;
  Instant sent_at;
  int quiet_ticks = 0;
  // The size of the last response, until it is written or the next tick comes.
  uint64_t unwritten_bytes = 0;
  Duration least_lag{};  // The lowest age of its mark since it last waited for the cluster.
  Instant least_lag_at;
};

Subscriptions::Subscriptions(const ChangeContext* context, Page page, Ended ended)
    : context_(context), page_(std::move(page)), ended_(std::move(ended)) {}

Subscriptions::~Subscriptions() = default;

Subscriptions::Subscriber* Subscriptions::Find(CallId id) {
  const auto found = subscribers_.find(id);
  return found == subscribers_.end() ? nullptr : found->second.get();
}

void Subscriptions::Start(const ClockReading& now, CallId id, Request request, Instant deadline) {
  const SubscriptionOptions& options = context_->options();
  if (subscribers_.size() >= options.subscriptions_max || context_->IsMemoryFull()) {
    const std::string message = absl::StrCat(
        "this node has ", subscribers_.size(), " subscriptions with ", context_->counters->bytes,
        " bytes; the limits are ", options.subscriptions_max, " and ", options.memory_bytes,
        ": subscribe at another node, or to fewer and wider intervals");
    return ended_(id, RefusedAnswer(Outcome::kOverloaded, message));
  }
  Subscriber* subscriber = (subscribers_[id] = std::make_unique<Subscriber>()).get();
  subscriber->id = id;
  subscriber->request = std::move(request);
  ++context_->counters->open;
  context_->counters->bytes += MemoryOf(subscriber->request);
  // Cancel releases the hold, after which this is not called.
  auto done = [this, subscriber](const ClockReading& when, RangeAnswer answer, uint64_t mark) {
    Outcome& outcome = answer.response.outcome;
    if (outcome == Outcome::kOk) return OnHeld(when, subscriber, mark);
    // The deadline was not the client's, who may succeed at another node.
    if (outcome == Outcome::kDeadlineExceeded) outcome = Outcome::kNotLeader;
    End(subscriber, answer);
  };
  subscriber->hold = context_->holds->Take(
      now, HoldFor::kSubscription, {subscriber->request.interval}, subscriber->request.after,
      context_->hold(), std::min(deadline, now.boot + options.unavailable_after), std::move(done));
}

void Subscriptions::OnHeld(const ClockReading& now, Subscriber* subscriber, uint64_t mark) {
  subscriber->least_lag = context_->holds->AgeOf(now, mark);
  subscriber->least_lag_at = now.boot;
  change::v1::SubscribeResponse first;
  first.set_complete_to(mark);
  first.set_history(std::exchange(subscriber->request.history, {}));
  Send(now, subscriber,
       {absl::Cord(first.SerializeAsString()), ChangePosition::After(mark), 0, mark});
  TickLater(now);
}

void Subscriptions::Resume(CallId id) {
  Subscriber* subscriber = Find(id);
  if (subscriber == nullptr || !subscriber->awaits_resume) return;
  subscriber->awaits_resume = false;
  subscriber->ready = true;
  subscriber->quiet_ticks = 0;
  unwritten_bytes_ -= std::exchange(subscriber->unwritten_bytes, 0);
  Enqueue(subscriber);
}

void Subscriptions::Cancel(CallId id) {
  Subscriber* subscriber = Find(id);
  if (subscriber == nullptr) return;
  Detach(subscriber);
  context_->holds->Release(subscriber->hold);
  unwritten_bytes_ -= subscriber->unwritten_bytes;
  --context_->counters->open;
  context_->counters->bytes -= MemoryOf(subscriber->request);
  subscribers_.erase(id);
}

void Subscriptions::End(Subscriber* subscriber, const RangeAnswer& failure) {
  ended_(subscriber->id, failure);
  Cancel(subscriber->id);
}

void Subscriptions::EndAfterFailure(const ClockReading& now, Subscriber* subscriber,
                                    RangeAnswer failure) {
  context_->holds->Explain(now, subscriber->hold, subscriber->position.mark(), &failure);
  End(subscriber, failure);
}

void Subscriptions::Attach(Subscriber* subscriber) {
  const Request& request = subscriber->request;
  const CollectionInterval& keys = request.interval;
  const auto topic =
      subscriber->feed != nullptr
          ? subscriber->feed->topic
          : topics_.try_emplace({keys.collection, keys.start, keys.end, request.keys_only}).first;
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
    feeds_[id] = std::make_unique<Feed>(id, subscriber->position, &context_->counters->bytes);
    feed = topic->second[id] = feeds_[id].get();
    feed->topic = topic;
    feed->reader = std::make_shared<IntervalReader>(
        context_, keys, request.keys_only, IntervalReader::Order::kByVersion, subscriber->position,
        [this, id] { active_feeds_.insert(id); });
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
  reader.Shed(/*always=*/false);
  feed->log.Append(std::move(changes), reader.Position());
  const bool divided = !feed->spans_ranges && reader.spans_ranges();
  feed->spans_ranges = reader.spans_ranges();
  if (!feed->log.HasNews(before) && !divided && !reader.failure().has_value()) return;
  for (const auto& [id, subscriber] : feed->subscribers) Enqueue(subscriber);
}

void Subscriptions::Enqueue(Subscriber* subscriber) {
  if (!subscriber->ready || std::exchange(subscriber->queued, true)) return;
  queue_.push_back(subscriber->id);
}

bool Subscriptions::HasWork() const {
  return !active_feeds_.empty() || (!queue_.empty() && unwritten_bytes_ < kUnwrittenBytesMax);
}

void Subscriptions::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  std::map<const IntervalReader*, bool> behind;  // Asking a reader takes a step for each range.
  for (const auto& [id, subscriber] : subscribers_) {
    if (++examined > WaitTally::kExaminedMax) break;
    const IntervalReader* reader =
        subscriber->feed != nullptr ? subscriber->feed->reader.get() : subscriber->own_reader.get();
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
    } else if (known->second && since_sent > context_->mark_period()) {
      wait.waits_for = "a range to send earlier changes";
    } else {
      wait.idle = true;
    }
    tally->Add(wait);
  }
  tally->AddUnexamined(admin::v1::WAITER_SUBSCRIPTION, subscribers_.size());
}

bool Subscriptions::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  for (const uint64_t id : active_feeds_) Fill(feeds_.at(id).get());
  while (!queue_.empty() && unwritten_bytes_ < kUnwrittenBytesMax) {
    Subscriber* subscriber = Find(queue_.front());
    queue_.pop_front();
    if (subscriber == nullptr) continue;
    subscriber->queued = false;
    Serve(now, subscriber);
  }
  for (const uint64_t id : std::exchange(active_feeds_, {})) {
    Feed& feed = *feeds_.at(id);
    const bool alone = feed.subscribers.size() == 1 && feed.topic->second.size() == 1;
    feed.log.Trim(feed.foremost, alone ? 0 : context_->options().shared_bytes);
    // Subscribers who lose changes here read them again when they are ready.
    if (context_->IsMemoryFull()) feed.log.Trim(feed.log.end(), 0);
    if (feed.log.Covers(feed.foremost) && !feed.log.HasNews(feed.foremost)) feed.reader->Read(now);
  }
  return true;
}

uint64_t Subscriptions::ResponseBytes() const {
  const uint64_t share = kUnwrittenBytesMax / 2 / subscribers_.size();
  return std::min(std::max(share, kResponseBytesMin), context_->options().response_bytes);
}

void Subscriptions::Serve(const ClockReading& now, Subscriber* subscriber) {
  if (subscriber->own_reader != nullptr) return ServeByKey(now, subscriber);
  Attach(subscriber);
  Feed& feed = *subscriber->feed;
  if (subscriber->request.by_key && feed.spans_ranges) {
    Detach(subscriber);
    subscriber->own_reader = std::make_shared<IntervalReader>(
        context_, subscriber->request.interval, subscriber->request.keys_only,
        IntervalReader::Order::kByKey, subscriber->position, [this, subscriber] {
          if (!subscriber->ready) subscriber->own_reader->Shed(/*always=*/false);
          Enqueue(subscriber);
        });
    return ServeByKey(now, subscriber);
  }
  active_feeds_.insert(feed.id);
  if (subscriber->mark_due || feed.log.HasNews(subscriber->position)) {
    Send(now, subscriber,
         feed.log.ResponseAt(subscriber->position, ResponseBytes(),
                             context_->options().response_bytes_max));
  } else if (feed.reader->failure().has_value()) {
    return EndAfterFailure(now, subscriber, *feed.reader->failure());
  }
  if (feed.foremost < subscriber->position) feed.foremost = subscriber->position;
}

void Subscriptions::ServeByKey(const ClockReading& now, Subscriber* subscriber) {
  IntervalReader& reader = *subscriber->own_reader;
  const std::vector<kv::EncodedChange> changes = reader.TakeByKey(ResponseBytes());
  if (changes.empty() && reader.failure().has_value()) {
    return EndAfterFailure(now, subscriber, *reader.failure());
  }
  reader.Shed(/*always=*/false);
  reader.Read(now);
  if (changes.empty() && !subscriber->mark_due) return;
  ChangeResponse response;
  response.next = reader.Position();
  response.changes = changes.size();
  response.highest_version = response.next.mark();
  std::string bytes;
  for (const kv::EncodedChange& change : changes) {
    bytes += change.bytes;
    response.highest_version = std::max(response.highest_version, change.position.version);
  }
  response.bytes = kv::ToSubscribeResponse(std::move(bytes), response.next.mark(), false);
  Send(now, subscriber, response);
}

void Subscriptions::Send(const ClockReading& now, Subscriber* subscriber,
                         const ChangeResponse& response) {
  subscriber->position = response.next;
  subscriber->ready = false;
  subscriber->mark_due = false;
  subscriber->quiet_ticks = 0;
  subscriber->sent_at = now.boot;
  subscriber->unwritten_bytes = response.bytes.size();
  unwritten_bytes_ += response.bytes.size();
  context_->counters->changes_sent += response.changes;
  if (!context_->order->AppliesTo(subscriber->request.interval.collection)) {
    return Write(subscriber, response.bytes);
  }
  context_->order->WhenPast(
      now, response.highest_version,
      [this, id = subscriber->id, bytes = response.bytes](const ClockReading&) {
        if (Subscriber* waiting = Find(id); waiting != nullptr) Write(waiting, bytes);
      });
}

void Subscriptions::Write(Subscriber* subscriber, const absl::Cord& response) {
  subscriber->awaits_resume = true;
  if (page_(subscriber->id, response)) Resume(subscriber->id);
}

void Subscriptions::TickLater(const ClockReading& now) {
  if (subscribers_.empty() || std::exchange(ticking_, true)) return;
  context_->dispatcher->After(now, context_->mark_period() / 2,
                              [this](const ClockReading& when) { Tick(when); });
}

void Subscriptions::Tick(const ClockReading& now) {
  for (auto next = subscribers_.begin(); next != subscribers_.end();) {
    Subscriber* subscriber = (next++)->second.get();
    if (subscriber->position.version != 0) Review(now, subscriber);
  }
  for (const auto& [feed_id, feed] : feeds_) {
    const ChangePosition* hindmost = &feed->foremost;
    for (const auto& [id, subscriber] : feed->subscribers) {
      if (subscriber->position < *hindmost) hindmost = &subscriber->position;
    }
    feed->log.Trim(*hindmost, 0);
  }
  ticking_ = false;
  TickLater(now);
}

void Subscriptions::Review(const ClockReading& now, Subscriber* subscriber) {
  const uint64_t mark = subscriber->position.mark();
  const Duration lag = context_->holds->AgeOf(now, mark);
  const IntervalReader* reader =
      subscriber->feed != nullptr ? subscriber->feed->reader.get() : subscriber->own_reader.get();
  // A client that was ready for a whole tick is not slow, even if a range owes it changes.
  const bool waits_for_cluster = subscriber->ready && !subscriber->queued && reader != nullptr &&
                                 (!reader->IsBehind() || subscriber->quiet_ticks > 0);
  if (waits_for_cluster || lag < subscriber->least_lag) {
    subscriber->least_lag = lag;
    subscriber->least_lag_at = now.boot;
  }
  // A lag that grows faster than time passes comes from a step of the wall clock.
  const Duration lost = std::min(lag - subscriber->least_lag, now.boot - subscriber->least_lag_at);
  const bool stalled =
      subscriber->awaits_resume && now.boot - subscriber->sent_at > context_->hold();
  const bool retained =
      static_cast<uint64_t>(lag / std::chrono::milliseconds(1)) < subscriber->request.retention_ms;
  if (stalled || (lost > context_->hold() && !retained)) {
    ++context_->counters->too_slow;
    const std::string message = absl::StrCat(
        "the subscriber is too slow: it is ", Seconds(lag), " behind, and took its last response ",
        Seconds(now.boot - subscriber->sent_at), " ago; history is held for ",
        Seconds(context_->hold()),
        " (--subscription-hold-seconds): begin with a new snapshot, and read faster");
    return End(subscriber, RefusedAnswer(Outcome::kHistoryGone, message));
  }
  context_->holds->Advance(subscriber->hold, mark);
  // A client that does not read must not make the others pause.
  unwritten_bytes_ -= std::exchange(subscriber->unwritten_bytes, 0);
  if (++subscriber->quiet_ticks < 2) return;
  // A mark that waited for a slow client would take the place of its changes, each time anew.
  subscriber->mark_due = subscriber->ready;
  if (subscriber->ready) return Enqueue(subscriber);
  Detach(subscriber);
  if (subscriber->own_reader != nullptr) subscriber->own_reader->Shed(/*always=*/true);
}

}  // namespace rasputin::server
