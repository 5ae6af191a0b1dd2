// See keyspace_feed.h.

#include "server/front/etcd/watch/keyspace_feed.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

// A window shrinks to the second size while half of the node's memory for watches is taken, so that
// the windows of many keyspaces keep no new watch out.
constexpr uint64_t kFeedWindowBytes = 32 << 20;
constexpr uint64_t kFeedWindowBytesMin = 1 << 20;
constexpr uint64_t kFeedBatchesBytes = 8 << 20;

// Estimates a watch, and an interval with the copies of its bounds.
constexpr uint64_t kFeedWatchBytes = 512;
uint64_t MemoryOfInterest(const storage::v1::KeyspaceInterval& keys) {
  return 512 + 2 * (keys.start().size() + keys.end().size());
}

}  // namespace

KeyspaceFeed::KeyspaceFeed(const ClockReading& now, const WatchContext& context)
    : WatchContext(context),
      window_(&counters().bytes),
      probe_(now, context,
             [this] {
               if (position() == 0) follower_.Start(probe_.revision());
             }),
      follower_(context, this),
      rows_(context, [this](uint64_t serial, std::shared_ptr<const WatchBatch> batch) {
        OnRows(serial, std::move(batch));
      }) {}

KeyspaceFeed::~KeyspaceFeed() {
  CHECK(watches_.empty());
  interests_.EraseIf([this](absl::string_view, const Interest& interest) {
    counters().bytes -= MemoryOfInterest(interest.keys);
    return true;
  });
}

void KeyspaceFeed::Add(const storage::v1::KeyspaceInterval& keys, Watch* watch) {
  CHECK(position() != 0 && watch->next != 0 && watch->state == Watch::State::kReady);
  Interest& interest = interests_.At(keys.start(), keys.end());
  if (interest.serial == 0) {
    interest.serial = next_serial_++;
    interest.keys = keys;
    interest.last_news = position();
    counters().bytes += MemoryOfInterest(keys);
  }
  ++interest.watches;
  watch->interest = &interest;
  watch->serial = next_serial_++;
  watches_.emplace_hint(watches_.end(), watch->serial, watch);
  wanting_previous_ += watch->view.wants_previous();
  ++counters().watches;
  counters().bytes += kFeedWatchBytes;
}

void KeyspaceFeed::Remove(Watch* watch) {
  Interest& interest = *watch->interest;
  if (watch->state == Watch::State::kParked) {
    interest.parked.back()->parked_at = watch->parked_at;
    interest.parked[watch->parked_at] = interest.parked.back();
    interest.parked.pop_back();
  }
  has_unused_interests_ |= --interest.watches == 0;
  CHECK_EQ(watches_.erase(watch->serial), 1u);
  wanting_previous_ -= watch->view.wants_previous();
  --counters().watches;
  counters().bytes -= kFeedWatchBytes;
}

std::shared_ptr<const WatchBatch> KeyspaceFeed::Take(Watch* watch, uint64_t until, int64_t* steps) {
  CHECK(watch->state == Watch::State::kReady && until <= position());
  Interest& interest = *watch->interest;
  std::shared_ptr<const WatchBatch> batch = std::exchange(watch->loaded, nullptr);
  if (batch == nullptr && watch->next <= until) {
    if (window_.Covers(watch->next, watch->view)) {
      batch = BatchFromWindow(*watch, until, steps);
    } else {
      watch->state = Watch::State::kLoading;
      rows_.Ask(watch->serial, KeyOfBatch(interest.serial, watch->next, watch->view), interest.keys,
                watch->view, watch->next, until);
      return nullptr;
    }
  }
  if (batch != nullptr && !batch->ends_watch()) {
    CHECK_LE(batch->through, until);
    watch->next = batch->through + 1;
  }
  if (watch->next > position()) {
    watch->state = Watch::State::kParked;
    watch->parked_at = interest.parked.size();
    interest.parked.push_back(watch);
  }
  return batch;
}

std::shared_ptr<const WatchBatch> KeyspaceFeed::BatchFromWindow(const Watch& watch, uint64_t until,
                                                                int64_t* steps) {
  const Interest& interest = *watch.interest;
  const WatchBatchKey key = KeyOfBatch(interest.serial, watch.next, watch.view);
  const auto shared = batches_.find(key);
  if (shared != batches_.end() && shared->second->through <= until) return shared->second;
  auto batch = std::make_shared<WatchBatch>(&counters().bytes);
  const uint64_t last = std::min(until, interest.last_news);
  if (watch.next <= last) {
    *steps -= static_cast<int64_t>(
        window_.Fill(interest.keys, watch.view, watch.next, last, batch.get()));
  }
  if (watch.next > last || batch->through == last) batch->through = until;
  if (interest.watches > 1) {
    if (batch_bytes_ > kFeedBatchesBytes) ForgetBatches();
    batch_bytes_ += 2 * sizeof(WatchBatch) + batch->events().size();
    batches_[key] = batch;
  }
  return batch;
}

uint64_t KeyspaceFeed::Unpark(Interest* interest, uint64_t revision) {
  const uint64_t woken = interest->parked.size();
  for (Watch* watch : interest->parked) {
    watch->next = std::max(watch->next, revision);
    watch->state = Watch::State::kReady;
    watch->wake();
  }
  interest->parked.clear();
  return woken;
}

uint64_t KeyspaceFeed::OnEvents(std::vector<WatchEvent> events, uint64_t through,
                                bool with_previous) {
  uint64_t woken = 0;
  for (const WatchEvent& event : events) {
    interests_.ForEachAt(event.key, [&](Interest& interest) {
      interest.last_news = event.revision;
      woken += Unpark(&interest, event.revision);
    });
  }
  TrimWindow();  // The new events stay in any case.
  window_.Append(std::move(events), through, with_previous);
  ReportAdvance();
  return woken;
}

void KeyspaceFeed::OnGap(uint64_t through) {
  for (const auto& [serial, watch] : watches_) Unpark(watch->interest, position() + 1);
  window_.SkipTo(through);
  ReportAdvance();
}

void KeyspaceFeed::OnRows(uint64_t serial, std::shared_ptr<const WatchBatch> batch) {
  const auto found = watches_.find(serial);
  if (found == watches_.end()) return;
  Watch& watch = *found->second;
  CHECK(watch.state == Watch::State::kLoading);
  watch.loaded = std::move(batch);
  watch.state = Watch::State::kReady;
  watch.wake();
}

void KeyspaceFeed::TrimWindow() {
  const bool is_short = counters().bytes > limits().memory_bytes / 2;
  window_.Trim(is_short ? kFeedWindowBytesMin : kFeedWindowBytes);
}

void KeyspaceFeed::ForgetBatches() {
  batches_.clear();
  batch_bytes_ = 0;
}

void KeyspaceFeed::ReportAdvance() {
  ForgetBatches();
  ++advances_;
  for (const auto& wake : std::exchange(awaiting_advance_, {})) wake();
}

void KeyspaceFeed::Tick() {
  probe_.Refresh();
  TrimWindow();
  ReportAdvance();
  if (std::exchange(has_unused_interests_, false)) {
    interests_.EraseIf([this](absl::string_view, const Interest& interest) {
      if (interest.watches == 0) counters().bytes -= MemoryOfInterest(interest.keys);
      return interest.watches == 0;
    });
  }
  const uint64_t newest = Shown();
  uint64_t lowest = newest;
  for (const auto& [serial, watch] : watches_) {
    // A batch that still waits for its client can be read again.
    if (IsMemoryFull()) watch->loaded.reset();
    const bool is_parked = watch->state == Watch::State::kParked;
    lowest = std::min(lowest, std::max(watch->next - 1, is_parked ? position() : 0));
  }
  KeyspaceReport& report = keyspaces_->ReportOf(keyspace_);
  report.watches = watches_.size();
  report.watch_lag = newest - lowest;
}

}  // namespace rasputin::server
