// See change_server.h.
//
// Each request is a Waiter until it is answered. A waiter is either in one of two queues, or waits
// for a job, or is parked at the Interest of its interval, where a change finds it.

#include "range/changes/change_server.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/changes/change.h"
#include "kv/changes/row_slice.h"
#include "kv/changes/watched_interval.h"
#include "kv/collection_type.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "kv/history/change_sink.h"
#include "kv/history/row_reader.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "kv/types/table.h"
#include "range/changes/catch_ups.h"
#include "range/changes/change_jobs.h"
#include "range/changes/change_ring.h"
#include "range/changes/interval_map.h"
#include "rasputin/storage/v1/changes.pb.h"

namespace rasputin::range {
namespace {

using consensus::ClockReading;
using consensus::Duration;
using consensus::Instant;
using kv::ChangePosition;
using std::chrono::microseconds;

// An interest outlives its last request by this much, so that a repeated watch finds it.
constexpr Duration kInterestKeptFor = std::chrono::seconds(5);
constexpr Duration kSweepPeriod = std::chrono::seconds(2);
// A request keeps its memory for at most this long, even if its client has gone.
constexpr microseconds kLongestWait = std::chrono::seconds(30);
// The requests that need no long search get this many steps in a turn (kv/changes/row_slice.h).
constexpr int64_t kQuickSteps = 4000;
constexpr int64_t kQuickWatchSteps = 32;
// Each job holds at most one answer.
constexpr int kChangeJobsMax = 16;
// A request that waits for the disk beyond its `wait_us` is looked at this often.
constexpr Duration kOverduePeriod = std::chrono::milliseconds(100);
constexpr uint64_t kNoNews = ~uint64_t{0};

Response HistoryGone(const kv::Outcome& refusal) {
  Response response = Refuse(Outcome::kHistoryGone, refusal.message, refusal.reason);
  std::string body;
  kv::AppendFixed64(refusal.version, &body);
  response.body = body;
  return response;
}

Response HistoryGone(uint64_t horizon) { return HistoryGone(kv::RefuseHistoryGone(horizon)); }

// [T-4] Returns the version up to which the interval will not change any more.
uint64_t CheckpointOf(const kv::RangeScope& scope, absl::string_view start, absl::string_view end) {
  const kv::Lock* lock =
      scope.locks == nullptr ? nullptr : scope.locks->LowestWriteLock(start, end);
  return lock == nullptr ? scope.floor : std::min(scope.floor, lock->version - 1);
}

}  // namespace

class ChangeServer::Impl {
 public:
  Impl(const ChangeOptions& options, const kv::Engine* engine, Reply reply, Readers* readers)
      : options_(options),
        engine_(engine),
        reply_(std::move(reply)),
        readers_(readers != nullptr ? readers : &own_readers_),
        catch_ups_(options.catch_up_bytes) {
    ring_memory_.bytes_max = options.ring_bytes;
  }

  void Submit(const ClockReading& now, ChangeSource* source, Request request);
  void OnApplied(ChangeSource* source);
  void OnSplit(RangeId parent, ChangeSource* child);
  void Forget(RangeId range);
  absl::Status Run(const ClockReading& now, uint64_t clock_version, bool stalled);
  Instant NextDeadline() const;
  ChangeCounters counters() const;

 private:
  struct Waiter;
  using Waiters = std::map<uint64_t, Waiter*>;  // The key is the waiter's id.

  struct Interest {
    Waiters readers;   // They stay when they are woken, to learn of the lowest new version.
    Waiters watchers;  // They leave when they are woken.
    std::optional<kv::WatchedInterval> watched;
    Instant used_at;
    uint64_t bytes = 0;
  };

  struct RangeState final : kv::ChangeSink {
    void OnChange(absl::string_view key, const kv::RowView& row, bool deleted,
                  absl::string_view before) override;

    Impl* server = nullptr;
    ChangeSource* source = nullptr;
    std::string end;  // The range ended here at the last OnApplied.
    // After a split, and until the next Run, the ring is complete up to this key.
    std::optional<std::string> end_before_split;
    std::optional<ChangeRing> ring;  // It exists while the window is open.
    IntervalMap<Interest> interests;
    Waiters waiters;
    Waiters awaiting_checkpoints;  // Every batch wakes these.
  };

  struct Waiter {
    bool is_watch() const { return request.operation == kv::Operation::kWatch; }

    uint64_t id = 0;
    Request request;
    storage::v1::ChangesRead read;
    storage::v1::WatchRead watch;
    std::string start;
    std::string end;
    bool cut = false;  // The request reaches beyond `end`, where the range ends.
    ChangePosition from;
    // If this is set, the interval has no change from `from` up to this version, exclusive.
    std::optional<uint64_t> first_news;
    RangeState* range = nullptr;
    Interest* interest = nullptr;
    bool queued = false;  // It is in the quick queue.
    Instant until;
    Instant timeout;  // Its place in `timeouts_`. This is `until`, unless that has passed.
    uint64_t bytes = 0;
    // It waits for its own job even beyond `until`, or a slow disk would let it never get on.
    bool has_job = false;
    bool behind_jobs = false;             // It is in `behind_jobs_`.
    bool loaded = false;                  // A job has loaded the rows for its next update.
    std::unique_ptr<CaughtUp> caught_up;  // A job has read this from `from` on.
  };

  struct Turn {
    ClockReading now;
    uint64_t clock_version = 0;
    bool searches = false;  // Long searches of the engine are allowed.
    int64_t steps = 0;
  };

  RangeState* StateOf(ChangeSource* source);
  void OnNewEnd(RangeState* range, const kv::RangeScope& scope);
  Interest* InterestOf(const Turn& turn, const Waiter& waiter);
  template <typename Erases>
  void EraseInterests(RangeState* range, const Erases& erases);
  void Sweep(Instant now);

  void SetUntil(Waiter* waiter, Instant until);
  void SetTimeout(Waiter* waiter, Instant timeout);
  void Wake(Waiter* waiter);
  void Unpark(Waiter* waiter);
  absl::Status Drain(std::deque<uint64_t>* queue, Turn* turn);
  // These answer the waiter, park it, or queue it for a search.
  absl::Status ServeChanges(Waiter* waiter, Turn* turn);
  absl::Status ServeWatch(Waiter* waiter, Turn* turn);
  // Starts a job for the waiter, and returns true unless that must wait for other jobs.
  bool CatchUp(Waiter* waiter, uint64_t checkpoint, const kv::ChangePage& page, Turn* turn);
  // Returns false if the update needs the disk. The waiter then waits for a job.
  absl::StatusOr<bool> UpdateWatch(Waiter* waiter, std::optional<kv::WatchedInterval>* watched,
                                   Turn* turn);
  void StartJob(Waiter* waiter, std::unique_ptr<Job> job);
  void QueueBehindJobs(Waiter* waiter);
  // Returns the job's waiter, or null if that was answered meanwhile.
  Waiter* OnJobDone(uint64_t id);
  int64_t SliceSteps() const {
    return std::max<int64_t>(static_cast<int64_t>(options_.slice_rows), 1);
  }
  template <typename Result>
  void Succeed(Waiter* waiter, Result* result);
  void Finish(Waiter* waiter, Response response);

  const ChangeOptions options_;
  const kv::Engine* const engine_;
  const Reply reply_;
  InlineReaders own_readers_;
  Readers* const readers_;
  int jobs_ = 0;
  ChangeRing::Memory ring_memory_;
  CatchUps catch_ups_;
  std::map<RangeId, RangeState> ranges_;
  std::set<RangeId> just_split_;
  uint64_t next_id_ = 1;
  std::map<uint64_t, Waiter> waiters_;
  std::set<std::pair<Instant, uint64_t>> timeouts_;
  std::deque<uint64_t> quick_queue_;
  std::deque<uint64_t> search_queue_;
  std::deque<uint64_t> behind_jobs_;  // These go on searching when any job is done.
  uint64_t waiting_bytes_ = 0;        // The memory of waiters and interests.
  Instant sweep_at_ = Instant::max();
  bool stalled_ = false;
  ChangeCounters counters_;
};

void ChangeServer::Impl::RangeState::OnChange(absl::string_view key, const kv::RowView& row,
                                              bool deleted, absl::string_view before) {
  const kv::RangeScope& scope = source->scope();
  const bool hidden = kv::RoleOfRow(scope.item_type, key) == kv::RowRole::kHidden;
  kv::RowView former;
  const bool expired = deleted && !before.empty() && kv::DecodeRow(before, &former).ok() &&
                       former.ExpiredAt(row.version);
  if (ring.has_value() && !hidden) {
    const auto add = [&](absl::string_view changed, uint64_t version, std::string value) {
      ring->Add({{version, std::string(changed)},
                 deleted,
                 std::move(value),
                 row.expires,
                 row.lease_id,
                 row.transaction,
                 expired,
                 std::string(ring->has_previous() ? before : "")});
    };
    if (deleted) {
      add(key, row.version, {});
    } else if (!kv::TypeOf(scope).ListChanges(key, row, add).ok()) {
      ring.reset();  // The catch-up that takes its place reports the malformed row.
    }
  }
  interests.ForEachAt(key, [&](Interest& interest) {
    if (hidden && !(interest.watched.has_value() && interest.watched->is_one_key())) return;
    // A watch reports an expiry at its own version, and so only once.
    if (interest.watched.has_value())
      interest.watched->OnChange(expired ? kv::RowHeader{former.expires} : kv::RowHeader(row));
    for (const auto& [id, reader] : interest.readers) {
      reader->first_news = std::min(*reader->first_news, row.version);
      server->Wake(reader);
    }
    while (!interest.watchers.empty()) {
      Waiter* watcher = interest.watchers.begin()->second;
      server->Unpark(watcher);
      server->Wake(watcher);
    }
  });
}

ChangeServer::Impl::RangeState* ChangeServer::Impl::StateOf(ChangeSource* source) {
  const auto [at, is_new] = ranges_.try_emplace(RangeId(source->scope().range_id));
  RangeState* range = &at->second;
  if (is_new) {
    range->server = this;
    range->source = source;
    range->end = std::string(source->scope().end);
    source->SetChangeSink(range);
  }
  return range;
}

void ChangeServer::Impl::OnApplied(ChangeSource* source) {
  const kv::RangeScope scope = source->scope();
  const bool open = scope.window != nullptr && scope.window->IsOpen(scope.floor);
  if (!open && scope.changes == nullptr) return;
  RangeState* range = StateOf(source);
  if (scope.end != range->end) OnNewEnd(range, scope);
  for (const auto& [id, waiter] : std::exchange(range->awaiting_checkpoints, {})) Wake(waiter);
  if (open) {
    if (!range->ring.has_value()) range->ring.emplace(scope.range_id, scope.floor, &ring_memory_);
    range->ring->Settle();
  } else if (range->ring.has_value()) {
    range->ring.reset();
    sweep_at_ = Instant::min();
  }
}

void ChangeServer::Impl::OnNewEnd(RangeState* range, const kv::RangeScope& scope) {
  if (EndsBefore(range->end, scope.end)) {
    range->ring.reset();  // It lacks the changes of the absorbed keys.
    range->end_before_split.reset();
  } else if (!range->end_before_split.has_value()) {
    range->end_before_split = range->end;
    just_split_.insert(RangeId(scope.range_id));
  }
  range->end = std::string(scope.end);
  catch_ups_.ForgetRange(scope.range_id);
  for (const auto& [id, waiter] : range->waiters) {
    Unpark(waiter);
    Wake(waiter);
  }
  // These would miss changes, and be trusted again after a merge.
  EraseInterests(
      range, [&](absl::string_view end, const Interest&) { return EndsBefore(scope.end, end); });
}

void ChangeServer::Impl::OnSplit(RangeId parent, ChangeSource* child) {
  OnApplied(child);
  const kv::RangeScope scope = child->scope();
  const auto left = ranges_.find(parent);
  const auto right = ranges_.find(RangeId(scope.range_id));
  if (left == ranges_.end() || right == ranges_.end()) return;
  const std::optional<std::string>& known_to = left->second.end_before_split;
  if (!known_to.has_value() || EndsBefore(*known_to, scope.end)) return;
  if (left->second.source->scope().collection_id != scope.collection_id) return;
  if (!left->second.ring.has_value() || !right->second.ring.has_value()) return;
  right->second.ring->Inherit(*left->second.ring, scope.start);
}

void ChangeServer::Impl::Forget(RangeId range) {
  catch_ups_.ForgetRange(range.value());
  const auto at = ranges_.find(range);
  if (at == ranges_.end()) return;
  while (!at->second.waiters.empty()) {
    Finish(at->second.waiters.begin()->second,
           Refuse(Outcome::kNotLeader, "the replica has left this store"));
  }
  EraseInterests(&at->second, [](absl::string_view, const Interest&) { return true; });
  at->second.source->SetChangeSink(nullptr);
  just_split_.erase(range);
  ranges_.erase(at);
}

ChangeServer::Impl::Interest* ChangeServer::Impl::InterestOf(const Turn& turn,
                                                             const Waiter& waiter) {
  Interest& interest = waiter.range->interests.At(waiter.start, waiter.end);
  if (interest.bytes == 0) {
    interest.bytes = 2 * sizeof(Interest) + 3 * (waiter.start.size() + waiter.end.size());
    waiting_bytes_ += interest.bytes;
  }
  interest.used_at = turn.now.boot;
  return &interest;
}

template <typename Erases>
void ChangeServer::Impl::EraseInterests(RangeState* range, const Erases& erases) {
  range->interests.EraseIf([&](absl::string_view end, const Interest& interest) {
    if (!erases(end, interest)) return false;
    waiting_bytes_ -= interest.bytes;
    return true;
  });
}

void ChangeServer::Impl::Sweep(Instant now) {
  catch_ups_.ForgetUnused(now);
  for (auto next = ranges_.begin(); next != ranges_.end();) {
    auto& [id, range] = *next++;
    EraseInterests(&range, [&](absl::string_view, const Interest& interest) {
      return interest.readers.empty() && interest.watchers.empty() &&
             now >= interest.used_at + kInterestKeptFor;
    });
    if (!range.ring.has_value() && range.interests.empty() && range.waiters.empty()) Forget(id);
  }
  sweep_at_ = waiting_bytes_ == 0 && catch_ups_.empty() ? Instant::max() : now + kSweepPeriod;
}

void ChangeServer::Impl::Submit(const ClockReading& now, ChangeSource* source, Request request) {
  Completion* completion = request.completion;
  if (waiting_bytes_ >= options_.waiting_bytes) {
    return reply_(completion,
                  Refuse(Outcome::kOverloaded,
                         absl::StrCat("watches and subscriptions take their limit of ",
                                      options_.waiting_bytes,
                                      " bytes at a store: use fewer and wider intervals")));
  }
  Waiter made;
  const std::string body(std::exchange(request.body, {}));
  made.request = std::move(request);
  const bool is_watch = made.is_watch();
  const bool parsed = is_watch ? made.watch.ParseFromString(body)
                               : made.read.ParseFromString(body) && made.read.from_version() != 0;
  made.start = is_watch ? made.watch.start() : made.read.start();
  made.end = is_watch ? made.watch.end() : made.read.end();
  const kv::RangeScope scope = source->scope();
  made.cut = EndsBefore(scope.end, made.end);
  if (made.cut) made.end = std::string(scope.end);
  if (!parsed || made.start < scope.start || !IsBeforeEnd(made.start, made.end)) {
    return reply_(completion,
                  Refuse(Outcome::kInvalidArgument, "the request for changes is malformed"));
  }
  const uint64_t wait_us = is_watch ? made.watch.wait_us() : made.read.wait_us();
  Duration wait = microseconds(std::min<uint64_t>(wait_us, kLongestWait.count()));
  // Retries may have used up time. An answer at the deadline would count as a failure.
  if (now.boot + wait >= made.request.deadline) wait = (made.request.deadline - now.boot) / 2;
  // The asker must learn at once of the next range, and of what "now" is.
  if (made.cut || made.watch.from_now()) wait = Duration::zero();

  const uint64_t id = next_id_++;
  Waiter* waiter = &waiters_.emplace_hint(waiters_.end(), id, std::move(made))->second;
  waiter->id = id;
  waiter->from = {waiter->read.from_version(), waiter->read.from_key()};
  waiter->bytes = 2 * sizeof(Waiter) + 3 * body.size();
  waiter->range = StateOf(source);
  waiter->range->waiters[id] = waiter;
  waiting_bytes_ += waiter->bytes;
  sweep_at_ = std::min(sweep_at_, now.boot + kSweepPeriod);
  SetUntil(waiter, now.boot + wait);
  Wake(waiter);
  completion->OnWaiting();
}

void ChangeServer::Impl::SetUntil(Waiter* waiter, Instant until) {
  waiter->until = until;
  SetTimeout(waiter, until);
}

void ChangeServer::Impl::SetTimeout(Waiter* waiter, Instant timeout) {
  timeouts_.erase({waiter->timeout, waiter->id});
  waiter->timeout = timeout;
  timeouts_.insert({timeout, waiter->id});
}

void ChangeServer::Impl::Wake(Waiter* waiter) {
  if (!std::exchange(waiter->queued, true)) quick_queue_.push_back(waiter->id);
}

void ChangeServer::Impl::Unpark(Waiter* waiter) {
  waiter->range->awaiting_checkpoints.erase(waiter->id);
  waiter->first_news.reset();
  if (Interest* interest = std::exchange(waiter->interest, nullptr); interest != nullptr) {
    (waiter->is_watch() ? interest->watchers : interest->readers).erase(waiter->id);
  }
}

absl::Status ChangeServer::Impl::Run(const ClockReading& now, uint64_t clock_version,
                                     bool stalled) {
  stalled_ = stalled;
  while (!timeouts_.empty() && timeouts_.begin()->first <= now.boot) {
    Waiter* waiter = &waiters_.at(timeouts_.begin()->second);
    if (stalled) {
      Finish(waiter, Refuse(Outcome::kOverloaded,
                            "the storage engine is stalled by compaction; retry later"));
    } else if ((waiter->has_job || waiter->behind_jobs) && now.boot >= waiter->request.deadline) {
      Finish(waiter, Refuse(Outcome::kDeadlineExceeded,
                            "the deadline passed while the request waited for the disk"));
    } else {
      SetTimeout(waiter, now.boot + kOverduePeriod);
      Wake(waiter);
    }
  }
  if (now.boot >= sweep_at_) Sweep(now.boot);
  if (stalled) return absl::OkStatus();
  for (const RangeId id : std::exchange(just_split_, {})) ranges_.at(id).end_before_split.reset();
  Turn turn{now, clock_version, /*searches=*/false, kQuickSteps};
  if (absl::Status status = Drain(&quick_queue_, &turn); !status.ok()) return status;
  turn.searches = true;
  turn.steps = SliceSteps();
  absl::Status status = Drain(&search_queue_, &turn);
  if (!own_readers_.HasDone()) return status;
  for (const std::unique_ptr<Job>& job : own_readers_.TakeDone()) status.Update(job->Finish(now));
  turn = {now, clock_version, /*searches=*/false, kQuickSteps};
  return status.ok() ? Drain(&quick_queue_, &turn) : status;
}

absl::Status ChangeServer::Impl::Drain(std::deque<uint64_t>* queue, Turn* turn) {
  while (!queue->empty() && turn->steps > 0) {
    const auto at = waiters_.find(queue->front());
    queue->pop_front();
    if (at == waiters_.end()) continue;
    Waiter* waiter = &at->second;
    waiter->queued = false;
    const bool leader_only = waiter->is_watch() || waiter->read.leader_only();
    if (auto refusal =
            waiter->range->source->RefuseChanges(turn->now, waiter->request, leader_only);
        refusal.has_value()) {
      Finish(waiter, *std::move(refusal));
    } else if (!waiter->has_job) {
      kv::ValueWatch watch;
      absl::Status status =
          waiter->is_watch() ? ServeWatch(waiter, turn) : ServeChanges(waiter, turn);
      if (!status.ok()) {
        if (watch.failure().ok()) return status;
        Finish(waiter, waiter->range->source->RefuseUnreadable(watch));
      }
    }
    turn->steps -= kv::kSeekSteps;
  }
  return absl::OkStatus();
}

absl::Status ChangeServer::Impl::ServeChanges(Waiter* waiter, Turn* turn) {
  const kv::RangeScope scope = waiter->range->source->scope();
  std::optional<ChangeRing>& ring = waiter->range->ring;
  const storage::v1::ChangesRead& read = waiter->read;
  if (read.previous() && ring.has_value() && !ring->has_previous())
    ring.emplace(scope.range_id, scope.floor, &ring_memory_, /*has_previous=*/true);
  // [T-40] A pending start refuses nobody, because this may be a follower that lags. It has no
  // change of the new history either. `waiter->from` would not do, since it moves with the
  // checkpoint.
  if (const kv::HistoryStart start = kv::StartOf(scope);
      !start.pending() && start.Disowns(read.from_version() - 1)) {
    Finish(waiter, HistoryGone(start.Refuse(read.from_version() - 1, kv::HorizonOf(scope))));
    return absl::OkStatus();
  }
  const uint64_t checkpoint = CheckpointOf(scope, waiter->start, waiter->end);
  ChangePosition& from = waiter->from;
  if (waiter->first_news.has_value()) {
    from = std::max(from, ChangePosition{std::min(*waiter->first_news, checkpoint + 1), {}});
  }
  Unpark(waiter);
  if (const uint64_t horizon = kv::HorizonOf(scope); from.checkpoint() < horizon) {
    Finish(waiter, HistoryGone(horizon));
    return absl::OkStatus();
  }
  kv::ChangePage new_page(read.bytes_wanted(), options_.answer_bytes_max,
                          {read.keys_only(), read.previous()}, scope.item_type != nullptr);
  const std::unique_ptr<CaughtUp> caught_up = std::move(waiter->caught_up);
  kv::ChangePage& page = caught_up != nullptr ? caught_up->page : new_page;
  if (caught_up != nullptr) {
    if (caught_up->unread.has_value()) caught_up->unread->Report();
    if (!caught_up->next.ok()) return caught_up->next.status();
    from = *caught_up->next;
    counters_.history_reads += !page.bytes().empty();
  } else if (from.version <= checkpoint && ring.has_value() && ring->Covers(from)) {
    from = ring->Read(waiter->start, waiter->end, from, checkpoint, &page, &turn->steps);
    turn->steps -= kv::StepsOfBytes(page.bytes().size());
    counters_.ring_reads += !page.bytes().empty();
  } else if (from.version <= checkpoint && turn->searches) {
    if (!CatchUp(waiter, checkpoint, page, turn)) QueueBehindJobs(waiter);
    if (waiter->has_job || turn->now.boot < waiter->until) return absl::OkStatus();
  }
  const bool more = from.version <= checkpoint;
  const bool new_checkpoint =
      from.version > read.from_version() && (read.wants_marks() || !read.from_key().empty());
  if (!page.bytes().empty() || (new_checkpoint && !more) || turn->now.boot >= waiter->until) {
    storage::v1::ChangesResult result;
    result.set_changes(std::move(page.bytes()));
    result.set_next_version(from.version);
    // A position within a version makes the subscriber's response partial.
    if (page.EndsWith(from.version) || from.version == read.from_version()) {
      result.set_next_key(from.key);
    }
    result.set_floor(scope.floor);
    result.set_more(more);
    Succeed(waiter, &result);
  } else if (more) {
    search_queue_.push_back(waiter->id);
  } else if (read.wants_marks() || from.version <= scope.floor) {
    // Changes may be waiting behind a lock, and an aborted transaction frees them without a write.
    waiter->range->awaiting_checkpoints[waiter->id] = waiter;
  } else {
    waiter->first_news = kNoNews;
    waiter->interest = InterestOf(*turn, *waiter);
    waiter->interest->readers[waiter->id] = waiter;
  }
  return absl::OkStatus();
}

bool ChangeServer::Impl::CatchUp(Waiter* waiter, uint64_t checkpoint, const kv::ChangePage& page,
                                 Turn* turn) {
  if (jobs_ >= kChangeJobsMax) return false;
  std::optional<CatchUps::Loan> lent = catch_ups_.Lend(
      waiter->range->source->scope(), waiter->start, waiter->end, waiter->from, checkpoint);
  if (!lent.has_value()) return false;
  const auto done = [this, id = waiter->id](Instant now, CatchUps::Loan loan, CaughtUp result) {
    catch_ups_.TakeBack(now, std::move(loan), result.next);
    counters_.rows_searched += result.steps;
    if (Waiter* reader = OnJobDone(id))
      reader->caught_up = std::make_unique<CaughtUp>(std::move(result));
  };
  StartJob(waiter, std::make_unique<CatchUpJob>(*engine_, *std::move(lent), waiter->from, page,
                                                SliceSteps(), done));
  // A turn starts one slice, so that catch-ups take no more of the processors than of a turn.
  turn->steps = 0;
  return true;
}

absl::StatusOr<bool> ChangeServer::Impl::UpdateWatch(Waiter* waiter,
                                                     std::optional<kv::WatchedInterval>* watched,
                                                     Turn* turn) {
  const kv::RangeScope& scope = waiter->range->source->scope();
  if (!(*watched)->searching() && (*watched)->next_expiry() > scope.floor) return true;
  const int64_t allowed = turn->searches ? turn->steps : kQuickWatchSteps;
  int64_t left = allowed;
  const kv::WatchedInterval before = **watched;
  // After a load the update may wait, so that it ends however small the cache is.
  std::optional<kv::NoWait> no_wait;
  if (!std::exchange(waiter->loaded, false)) no_wait.emplace();
  const absl::Status status = (*watched)->Update(scope, *engine_, &left);
  const bool refused = no_wait.has_value() && no_wait->refused();
  no_wait.reset();
  turn->steps -= allowed - left;
  if (!refused) {
    counters_.rows_searched += static_cast<uint64_t>(allowed - left);
    if (!status.ok()) return status;
    return true;
  }
  watched->emplace(before);
  if (jobs_ >= kChangeJobsMax) {
    QueueBehindJobs(waiter);
    return false;
  }
  const auto done = [this, id = waiter->id] {
    if (Waiter* watcher = OnJobDone(id)) watcher->loaded = true;
  };
  StartJob(waiter, std::make_unique<WatchLoadJob>(engine_, scope, before,
                                                  std::max(SliceSteps(), kQuickWatchSteps), done));
  return false;
}

void ChangeServer::Impl::StartJob(Waiter* waiter, std::unique_ptr<Job> job) {
  ++jobs_;
  waiter->has_job = true;
  readers_->Start(waiter->range->source->scope().collection_id, std::move(job));
}

void ChangeServer::Impl::QueueBehindJobs(Waiter* waiter) {
  if (!std::exchange(waiter->behind_jobs, true)) behind_jobs_.push_back(waiter->id);
}

ChangeServer::Impl::Waiter* ChangeServer::Impl::OnJobDone(uint64_t id) {
  --jobs_;
  for (const uint64_t behind : std::exchange(behind_jobs_, {})) {
    const auto at = waiters_.find(behind);
    if (at == waiters_.end()) continue;
    at->second.behind_jobs = false;
    search_queue_.push_back(behind);
  }
  const auto at = waiters_.find(id);
  if (at == waiters_.end()) return nullptr;
  at->second.has_job = false;
  Wake(&at->second);
  return &at->second;
}

absl::Status ChangeServer::Impl::ServeWatch(Waiter* waiter, Turn* turn) {
  Unpark(waiter);
  const kv::RangeScope scope = waiter->range->source->scope();
  Interest* interest = InterestOf(*turn, *waiter);
  if (!interest->watched.has_value()) interest->watched.emplace(scope, waiter->start, waiter->end);
  const absl::StatusOr<bool> updated = UpdateWatch(waiter, &interest->watched, turn);
  if (!updated.ok()) return updated.status();
  if (!*updated) return absl::OkStatus();
  const kv::WatchedInterval& watched = *interest->watched;

  storage::v1::WatchResult result;
  if (waiter->watch.from_now()) {
    result.set_version(CheckpointOf(scope, waiter->start, waiter->end));
  } else if (watched.changed_at() > waiter->watch.after()) {
    result.set_changed(true);
    result.set_version(scope.floor);
  } else if (kv::StartOf(scope).Disowns(waiter->watch.after()) &&
             (watched.changed_at() != waiter->watch.after() || turn->now.boot >= waiter->until)) {
    // [T-40] A client that always passes the version of its value gets this answer again and again,
    // so it gets it slowly. The close ends a pending start.
    result.set_changed(true);
    result.set_needs_close(kv::StartOf(scope).pending());
    result.set_version(std::max(scope.floor, result.needs_close() ? turn->clock_version : 0));
  } else if (watched.next_expiry() <= turn->clock_version) {
    result.set_changed(true);
    result.set_version(turn->clock_version);
    result.set_needs_close(true);
  } else if (turn->now.boot >= waiter->until) {
    if (!watched.searching()) result.set_version(CheckpointOf(scope, waiter->start, waiter->end));
  } else if (watched.searching()) {
    search_queue_.push_back(waiter->id);
    return absl::OkStatus();
  } else {
    const uint64_t expires_in_ms = ((watched.next_expiry() - turn->clock_version) >> 16) + 1;
    if (const microseconds in(expires_in_ms * 1000); in < kLongestWait) {
      SetUntil(waiter, std::min<Instant>(waiter->until, turn->now.boot + in));
    }
    waiter->interest = interest;
    interest->watchers[waiter->id] = waiter;
    return absl::OkStatus();
  }
  Succeed(waiter, &result);
  return absl::OkStatus();
}

template <typename Result>
void ChangeServer::Impl::Succeed(Waiter* waiter, Result* result) {
  if (waiter->cut) result->set_range_end(waiter->end);
  Response response;
  response.body = absl::Cord(result->SerializeAsString());
  response.leader_store = waiter->range->source->LeaderStore();
  Finish(waiter, std::move(response));
}

void ChangeServer::Impl::Finish(Waiter* waiter, Response response) {
  const uint64_t id = waiter->id;
  Unpark(waiter);
  reply_(waiter->request.completion, std::move(response));
  waiting_bytes_ -= waiter->bytes;
  timeouts_.erase({waiter->timeout, id});
  waiter->range->waiters.erase(id);
  waiters_.erase(id);
}

Instant ChangeServer::Impl::NextDeadline() const {
  if (!stalled_ && (!quick_queue_.empty() || !search_queue_.empty())) return Instant::min();
  return timeouts_.empty() ? sweep_at_ : std::min(sweep_at_, timeouts_.begin()->first);
}

ChangeCounters ChangeServer::Impl::counters() const {
  ChangeCounters counters = counters_;
  counters.ring_bytes = ring_memory_.bytes;
  counters.catch_up_bytes = catch_ups_.bytes();
  counters.waiting = waiters_.size();
  return counters;
}

ChangeServer::ChangeServer(const ChangeOptions& options, const kv::Engine* engine, Reply reply,
                           Readers* readers)
    : impl_(std::make_unique<Impl>(options, engine, std::move(reply), readers)) {}
ChangeServer::~ChangeServer() = default;

void ChangeServer::Submit(const ClockReading& now, ChangeSource* source, Request request) {
  impl_->Submit(now, source, std::move(request));
}
void ChangeServer::OnApplied(ChangeSource* source) { impl_->OnApplied(source); }
void ChangeServer::OnSplit(RangeId parent, ChangeSource* child) { impl_->OnSplit(parent, child); }
void ChangeServer::Forget(RangeId range) { impl_->Forget(range); }
absl::Status ChangeServer::Run(const ClockReading& now, uint64_t clock_version, bool stalled) {
  return impl_->Run(now, clock_version, stalled);
}
Instant ChangeServer::NextDeadline() const { return impl_->NextDeadline(); }
ChangeCounters ChangeServer::counters() const { return impl_->counters(); }

}  // namespace rasputin::range
