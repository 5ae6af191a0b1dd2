// See keyspace_feed.h.

#include "server/front/services/etcd/watch/keyspace_feed.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

// A window shrinks to the second size while half of the node's memory for events is taken, so that
// the windows of many keyspaces leave room for batches.
constexpr uint64_t kFeedWindowBytes = 32 << 20;
constexpr uint64_t kFeedWindowBytesMin = 1 << 20;
constexpr uint64_t kFeedBatchesBytes = 8 << 20;

// Estimates a watch, and an interval with the copies of its bounds.
constexpr uint64_t kFeedWatchBytes = 224;
uint64_t MemoryOfInterest(const storage::v1::KeyspaceInterval& keys) {
  return 352 + 2 * (keys.start().size() + keys.end().size());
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

KeyspaceFeed::~KeyspaceFeed() { CHECK(interests_.empty()); }

void KeyspaceFeed::Enter(Watch* watch, std::vector<Watch*>* list) {
  watch->index = list->size();
  list->push_back(watch);
}

void KeyspaceFeed::Leave(const Watch& watch, std::vector<Watch*>* list) {
  CHECK((*list)[watch.index] == &watch);
  list->back()->index = watch.index;
  (*list)[watch.index] = list->back();
  list->pop_back();
}

void KeyspaceFeed::Add(const storage::v1::KeyspaceInterval& keys, Watch* watch) {
  CHECK(position() != 0 && watch->next != 0 && watch->state == Watch::State::kReady);
  Interest& interest = interests_.At(keys.start(), keys.end());
  if (interest.serial == 0) {
    interest.serial = next_serial_++;
    interest.keys = keys;
    interest.last_news = position();
    counters().etcd_watch_bytes += MemoryOfInterest(keys);
    if (large_.has_value()) large_->Touch(&interest, nullptr);  // It has missed the beginning.
  }
  ++interest.watches;
  watch->interest = &interest;
  watch->serial = next_serial_++;
  Enter(watch, &awake_);
  wanting_previous_ += watch->view.wants_previous();
  ++watches_;
  ++counters().watches;
  counters().etcd_watch_bytes += kFeedWatchBytes;
}

void KeyspaceFeed::Remove(Watch* watch) {
  Interest& interest = *watch->interest;
  Leave(*watch, watch->state == Watch::State::kParked ? &interest.parked : &awake_);
  if (watch->state == Watch::State::kLoading) loading_.erase(watch->serial);
  wanting_previous_ -= watch->view.wants_previous();
  --watches_;
  --counters().watches;
  counters().etcd_watch_bytes -= kFeedWatchBytes;
  if (--interest.watches != 0) return;
  counters().etcd_watch_bytes -= MemoryOfInterest(interest.keys);
  if (large_.has_value()) large_->Forget(interest);
  interests_.Erase(interest.keys.start(), interest.keys.end());
}

std::shared_ptr<const WatchBatch> KeyspaceFeed::Take(Watch* watch, uint64_t until, int64_t* steps) {
  CHECK(watch->state == Watch::State::kReady && until <= position());
  Interest& interest = *watch->interest;
  std::shared_ptr<const WatchBatch> batch = std::exchange(watch->loaded, nullptr);
  if (batch == nullptr && watch->next <= until) {
    if (!watch->piece.has_value() && window_.Covers(watch->next, watch->view)) {
      batch = BatchFromWindow(*watch, until, steps);
    } else {
      watch->state = Watch::State::kLoading;
      loading_.emplace(watch->serial, watch);
      rows_.Ask(watch->serial, interest.serial, interest.keys, watch->view, watch->next, until,
                watch->piece);
      return nullptr;
    }
  }
  if (batch != nullptr && !batch->ends_watch()) {
    CHECK_LE(batch->through, until);
    watch->next = batch->through + 1;
    watch->piece.reset();
    if (batch->dropped_bytes != 0 || batch->next_piece != 0) watch->piece = batch->next_piece;
  }
  if (watch->next > position()) {
    watch->state = Watch::State::kParked;
    Leave(*watch, &awake_);
    Enter(watch, &interest.parked);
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
    Enter(watch, &awake_);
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

void KeyspaceFeed::OnLargeRevision(const std::vector<WatchEvent>& events, bool is_complete,
                                   bool with_previous) {
  if (!large_.has_value()) large_.emplace(&counters().bytes);
  for (const WatchEvent& event : events) {
    interests_.ForEachAt(event.key, [&](Interest& interest) {
      large_->Touch(&interest, IsMemoryFull() ? nullptr : &event);
    });
  }
  if (!is_complete) return;
  window_.SkipTo(position() + 1);
  for (const auto& [serial, share] : large_->shares()) {
    if (share.is_whole) HandOut(share, with_previous);
    share.interval->last_news = position();
    Unpark(share.interval, position());
  }
  large_.reset();
  ReportAdvance();
}

void KeyspaceFeed::HandOut(const LargeRevision<Interest>::Share& share, bool with_previous) {
  std::map<WatchBatchKey, std::shared_ptr<WatchBatch>> batches;
  for (Watch* watch : share.interval->parked) {
    if (watch->next > position() || (watch->view.wants_previous() && !with_previous)) continue;
    std::shared_ptr<WatchBatch>& batch = batches[KeyOfBatch(0, position(), watch->view)];
    if (batch == nullptr) {
      batch = std::make_shared<WatchBatch>(&counters().bytes);
      for (const WatchEvent& event : share.events) batch->Add(event, watch->view);
      batch->through = position();
    }
    watch->loaded = batch;
  }
}

void KeyspaceFeed::OnGap(uint64_t through) {
  large_.reset();
  interests_.EraseIf([this](absl::string_view, Interest& interest) {
    Unpark(&interest, position() + 1);
    return false;
  });
  window_.SkipTo(through);
  ReportAdvance();
}

void KeyspaceFeed::OnRows(uint64_t serial, std::shared_ptr<const WatchBatch> batch) {
  const auto entry = loading_.extract(serial);
  if (entry.empty()) return;
  Watch& watch = *entry.mapped();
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
  const uint64_t newest = Shown();
  uint64_t lowest = watches_ > awake_.size() ? std::min(newest, position()) : newest;
  for (Watch* watch : awake_) {
    // A batch that still waits for its client can be read again.
    if (IsMemoryFull()) watch->loaded.reset();
    lowest = std::min(lowest, watch->next - 1);
  }
  KeyspaceReport& report = keyspaces_->ReportOf(keyspace_);
  report.watches = watches_;
  report.watch_lag = newest - lowest;
}

}  // namespace rasputin::server
