// See holds.h.

#include "server/front/history/holds.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"
#include "kv/history/history_start.h"
#include "range/types/formats.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/version_time.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// A shorter hold would need too many renewals.
constexpr Duration kLastsMin = std::chrono::milliseconds(300);
// A renewal is tried for at least this long, which is longer than an election.
constexpr Duration kSendDurationMin = std::chrono::seconds(10);
// The ends of promises are rounded up to this fraction of the renewal period.
constexpr int kEndsPerPeriod = 60;
// Readers that finish within this time share their commands.
constexpr Duration kReleasePause = std::chrono::seconds(1);
// No version of a range is further ahead of a store's clock [T-2].
constexpr Duration kAheadMax = std::chrono::seconds(60);
// A subscription or a watch may begin this far in the future.
constexpr Duration kPositionAheadMax = std::chrono::hours(1);
// This is the year 2200. A time in nanoseconds, which a caller may mistake for a version, is later.
constexpr uint64_t kPlausibleVersionMax = uint64_t{7'258'118'400'000} << 16;

// The seed differs for each start. The top bit keeps the number apart from MergeGuard's.
uint64_t HolderOf(uint64_t seed, StoreId store) {
  return (seed ^ (store.value() * 0x9e3779b97f4a7c15)) | uint64_t{1} << 63;
}

std::string Seconds(Duration time) {
  return absl::StrCat(std::chrono::ceil<std::chrono::seconds>(time).count(), " s");
}

RangeAnswer HistoryGone(uint64_t horizon, std::string message) {
  RangeAnswer answer = RefusedAnswer(Outcome::kHistoryGone, std::move(message));
  answer.response.body = api::BigEndian(horizon, sizeof(horizon));
  return answer;
}

// [T-40] After a rewind, a position far ahead is one that the range has given up. A subscriber that
// waited for its time to come again would miss all changes until then.
bool IsDisowned(uint64_t position, const RangeCloser::Result& closed) {
  return closed.start.Disowns(position) ||
         (closed.start.cause == kv::HistoryStart::Cause::kRewound &&
          position > closed.floor + VersionsIn(kAheadMax));
}

}  // namespace

struct Holds::Hold {
  HoldFor reader = HoldFor::kSnapshot;
  bool running = false;  // Its books count the reader.
  bool ended = false;    // An operator has ended it.
  std::vector<CollectionInterval> intervals;
  uint64_t from = 0;
  bool is_snapshot = false;
  Duration period{};
  Duration duration{};  // Each renewal covers the next period, and then the time that it lasts.
  Instant renew_at;
  Instant deadline;     // Take answers by then.
  Done done;            // This is null once Take has answered.
  bool wished = false;  // The hold is among the wishes of its books.
  std::optional<Instant> stalled_since;
  bool lapsed = false;  // A renewal was left out because the client was stalled.
};

// What this node needs of one collection's history.
struct Holds::Book {
  void Expire(Instant now) { promises.erase(promises.begin(), promises.upper_bound(now)); }

  // Maps an instant to the lowest version that must stay readable until then.
  std::map<Instant, uint64_t> promises;
  // The holds that are being taken. They become promises only if they succeed.
  std::multiset<uint64_t> wished_from;
  std::multiset<Duration> wished_durations;
  std::map<HoldFor, uint64_t> running;      // Counts the readers, and has no zeros.
  Instant snapshot_until = Instant::min();  // A client may be reading a snapshot until then.
  uint64_t ended_before = 0;
};

Holds::Holds(const FrontOptions* options, StorePort* store, ClusterVersion* cluster_version,
             Dispatcher* dispatcher, RangeCloser* closer)
    : options_(options->history),
      holder_(HolderOf(options->seed, dispatcher->self())),
      store_(store),
      cluster_version_(cluster_version),
      dispatcher_(dispatcher),
      closer_(closer) {}

Holds::~Holds() = default;

Holds::Hold* Holds::Find(HoldId id) const {
  const auto found = holds_.find(id);
  return found == holds_.end() ? nullptr : found->second.get();
}

Holds::Book& Holds::BookOf(uint64_t collection) {
  std::unique_ptr<Book>& book = books_[collection];
  if (book == nullptr) book = std::make_unique<Book>();
  return *book;
}

Duration Holds::AgeOf(const ClockReading& now, uint64_t version) const {
  return TimeBetween(version, store_->ClockVersion(now));
}

bool Holds::IsTooOld(const ClockReading& now, uint64_t version) const {
  return AgeOf(now, version) > options_.hold_age_max;
}

HoldId Holds::Take(const ClockReading& now, HoldFor reader,
                   std::vector<CollectionInterval> intervals, uint64_t from, Duration lasts,
                   Instant deadline, Done done) {
  const HoldId id = next_id_++;
  Hold& hold = *(holds_[id] = std::make_unique<Hold>());
  hold.intervals = std::move(intervals);
  hold.from = from;
  hold.reader = reader;
  hold.is_snapshot = from == 0;
  lasts = std::max(lasts, kLastsMin);
  hold.period = std::min(options_.renewal_period, lasts / 3);
  hold.duration = hold.period + lasts;
  hold.deadline = deadline;
  hold.done = std::move(done);
  cluster_version_->Require(now, range::kTransactionsClusterVersion, deadline,
                            [this, id, deadline](const ClockReading& when, RangeAnswer answer) {
                              if (Find(id) == nullptr) return;
                              if (answer.response.outcome != Outcome::kOk) {
                                return Fail(when, id, std::move(answer));
                              }
                              Begin(when, id, deadline);
                            });
  return id;
}

void Holds::Begin(const ClockReading& now, HoldId id, Instant deadline) {
  Hold& hold = *Find(id);
  if (hold.is_snapshot) hold.from = store_->ClockVersion(now);
  // A version that is too old for a hold may still lie within the retention.
  SetWished(&hold, !IsTooOld(now, hold.from));
  SetRunning(&hold, true);
  hold.renew_at = now.boot + hold.period;
  renewals_.emplace(hold.renew_at, id);
  WatchRenewals(now);

  RangeCloser::Request request;
  request.at = hold.is_snapshot ? hold.from : 0;
  request.await_locks = hold.is_snapshot;
  request.hold = [this](const ClockReading& when, uint64_t of) { return JointHold(when, of); };
  closer_->Close(
      now, hold.intervals, std::move(request), deadline,
      [this, id](const ClockReading& when, RangeAnswer answer, RangeCloser::Result result) {
        if (Find(id) == nullptr) return;
        if (answer.response.outcome != Outcome::kOk) return Fail(when, id, std::move(answer));
        if (LearnEnds(when, result.ended_before)) Send(when, Find(id)->intervals, 0);
        if (const Hold& taken = *Find(id); !taken.is_snapshot && IsDisowned(taken.from, result)) {
          const kv::Outcome gone = result.start.Refuse(taken.from, result.horizon);
          return Refuse(when, id, HistoryGone(gone.version, gone.message));
        }
        OnClosed(when, id, result.floor, result.horizon, result.floors_differ);
      });
}

void Holds::OnClosed(const ClockReading& now, HoldId id, uint64_t floor, uint64_t horizon,
                     bool floors_differ) {
  Hold& hold = *Find(id);
  SetWished(&hold, false);
  if (hold.is_snapshot) hold.from = floor;
  if (hold.from < horizon) {
    RangeAnswer gone = HistoryGone(horizon, "");
    Explain(now, id, hold.from, &gone);
    return Refuse(now, id, std::move(gone));
  }
  if (hold.is_snapshot && floors_differ) {
    // [T-18] Otherwise a write that begins after the answer could get a version below it.
    SetWished(&hold, true);
    RangeCloser::Request request;
    request.at = floor;
    request.hold = [this](const ClockReading& when, uint64_t of) { return JointHold(when, of); };
    auto closed = [=, this](const ClockReading& when, RangeAnswer answer, RangeCloser::Result) {
      if (Find(id) == nullptr) return;
      if (answer.response.outcome != Outcome::kOk) return Fail(when, id, std::move(answer));
      OnClosed(when, id, floor, horizon, /*floors_differ=*/false);
    };
    return closer_->Close(now, hold.intervals, std::move(request), hold.deadline, closed);
  }
  if (!IsTooOld(now, hold.from)) Promise(now, hold);
  std::exchange(hold.done, nullptr)(now, RangeAnswer(), hold.from);
}

void Holds::Refuse(const ClockReading& now, HoldId id, RangeAnswer answer) {
  Hold* hold = Find(id);
  // Without this, a client that asks again and again would keep all history from now on.
  SetWished(hold, false);
  Send(now, hold->intervals, 0);
  Fail(now, id, std::move(answer));
}

void Holds::Fail(const ClockReading& now, HoldId id, RangeAnswer answer) {
  const Done done = std::move(Find(id)->done);
  Release(id);
  done(now, std::move(answer), 0);
}

void Holds::SetWished(Hold* hold, bool wished) {
  if (std::exchange(hold->wished, wished) == wished) return;
  for (const CollectionInterval& interval : hold->intervals) {
    Book& book = BookOf(interval.collection);
    if (wished) {
      book.wished_from.insert(hold->from);
      book.wished_durations.insert(hold->duration);
    } else {
      book.wished_from.erase(book.wished_from.find(hold->from));
      book.wished_durations.erase(book.wished_durations.find(hold->duration));
    }
  }
}

void Holds::SetRunning(Hold* hold, bool running) {
  if (std::exchange(hold->running, running) == running) return;
  for (const CollectionInterval& interval : hold->intervals) {
    std::map<HoldFor, uint64_t>& counts = BookOf(interval.collection).running;
    if (running) {
      ++counts[hold->reader];
    } else if (--counts.at(hold->reader) == 0) {
      counts.erase(hold->reader);
    }
  }
}

bool Holds::LearnEnds(const ClockReading& now, const std::map<uint64_t, uint64_t>& ended_before) {
  bool is_news = false;
  for (const auto& [collection, before] : ended_before) {
    const auto book = books_.find(collection);
    if (book == books_.end() || before == book->second->ended_before) continue;
    // After a rewind [T-60], a later end has a lower version.
    const uint64_t known = book->second->ended_before;
    if (before < known && CheckNotAhead(now, known).ok()) continue;
    is_news = true;
    book->second->ended_before = before;
    auto& promises = book->second->promises;
    for (auto promise = promises.begin(); promise != promises.end();) {
      promise = promise->second < before ? promises.erase(promise) : std::next(promise);
    }
    if (promises.empty()) book->second->snapshot_until = Instant::min();
    for (const auto& [id, hold] : holds_) {
      // Only snapshots have several intervals, and they are not renewed.
      if (hold->done != nullptr || hold->intervals[0].collection != collection) continue;
      if (hold->from >= before) continue;
      hold->ended = true;
      SetRunning(hold.get(), false);
    }
  }
  return is_news;
}

void Holds::Promise(const ClockReading& now, const Hold& hold) {
  const Duration step = options_.renewal_period / kEndsPerPeriod;
  Instant end = now.boot + hold.duration + step;
  end -= end.time_since_epoch() % step;
  for (const CollectionInterval& interval : hold.intervals) {
    Book& book = BookOf(interval.collection);
    if (hold.reader == HoldFor::kSnapshot) {
      book.snapshot_until = std::max(book.snapshot_until, std::min(end, now.boot + UseDuration()));
    }
    uint64_t& from = book.promises.try_emplace(end, hold.from).first->second;
    from = std::min(from, hold.from);
  }
}

storage::v1::HoldRequest Holds::JointHold(const ClockReading& now, uint64_t collection) {
  Book& book = BookOf(collection);
  book.Expire(now.boot);
  const bool wishes = !book.wished_from.empty();
  uint64_t from = wishes ? *book.wished_from.begin() : UINT64_MAX;
  Duration duration = wishes ? *book.wished_durations.rbegin() : Duration::zero();
  for (const auto& [end, version] : book.promises) {
    from = std::min(from, version);
    duration = std::max(duration, end - now.boot);
  }
  storage::v1::HoldRequest request;
  request.set_holder(holder_);
  request.set_sequence(next_sequence_++);
  request.set_from(from);
  request.set_duration_ms(WholeMs(duration));
  if (cluster_version_->in_force() < range::kIntegrityClusterVersion) return request;
  storage::v1::HoldReaders& readers = *request.mutable_readers();
  readers.set_store_id(dispatcher_->self().value());
  for (const auto& [reader, count] : book.running) {
    if (reader == HoldFor::kScan) readers.set_scans(count);
    if (reader == HoldFor::kSubscription) readers.set_subscriptions(count);
  }
  const Duration of_snapshots = std::max(book.snapshot_until, now.boot) - now.boot;
  request.set_in_use_ms(WholeMs(book.running.empty() ? of_snapshots : UseDuration()));
  return request;
}

void Holds::Send(const ClockReading& now, const std::vector<CollectionInterval>& intervals,
                 uint64_t at) {
  RangeCloser::Request request;
  request.at = at;
  request.hold = [this](const ClockReading& when, uint64_t of) { return JointHold(when, of); };
  closer_->Close(now, intervals, std::move(request),
                 now.boot + std::max(kSendDurationMin, options_.renewal_period),
                 [this, intervals](const ClockReading& when, const RangeAnswer&,
                                   const RangeCloser::Result& result) {
                   if (LearnEnds(when, result.ended_before)) Send(when, intervals, 0);
                 });
}

void Holds::WatchRenewals(const ClockReading& now) {
  if (renewals_.empty() || renewals_.begin()->first >= timer_at_) return;
  timer_at_ = renewals_.begin()->first;
  dispatcher_->After(now, timer_at_ - now.boot, [this, at = timer_at_](const ClockReading& when) {
    if (at != timer_at_) return;
    timer_at_ = Instant::max();
    if (!renewals_.empty() && renewals_.begin()->first <= when.boot) Renew(when);
    for (auto book = books_.begin(); book != books_.end();) {
      book->second->Expire(when.boot);
      const bool used = !book->second->promises.empty() || !book->second->running.empty();
      book = used ? std::next(book) : books_.erase(book);
    }
    WatchRenewals(when);
  });
}

// Holds that are nearly due come along, so that there are at most two rounds in a period.
void Holds::Renew(const ClockReading& now) {
  const Instant soon = now.boot + Find(renewals_.begin()->second)->period / 2;
  std::vector<HoldId> due;
  while (!renewals_.empty() && renewals_.begin()->first <= soon) {
    due.push_back(renewals_.extract(renewals_.begin()).value().second);
  }
  std::vector<CollectionInterval> intervals;
  for (const HoldId id : due) {
    Hold& hold = *Find(id);
    hold.renew_at = now.boot + hold.period;
    renewals_.emplace(hold.renew_at, id);
    const bool stalled =
        now.boot - hold.stalled_since.value_or(now.boot) > options_.subscription_hold;
    hold.lapsed |= stalled;
    if (stalled || hold.ended || IsTooOld(now, hold.from)) continue;
    if (hold.done == nullptr) Promise(now, hold);
    intervals.insert(intervals.end(), hold.intervals.begin(), hold.intervals.end());
  }
  if (!intervals.empty()) Send(now, intervals, 0);
}

void Holds::Advance(HoldId id, uint64_t from) {
  Hold* hold = Find(id);
  if (hold == nullptr || hold->done != nullptr || from <= hold->from) return;
  hold->from = from;
  // A subscriber that gets on has not needed what an operator has ended.
  hold->ended = false;
  SetRunning(hold, true);
}

void Holds::SetStalled(const ClockReading& now, HoldId id, bool stalled) {
  Hold* hold = Find(id);
  if (hold == nullptr || stalled == hold->stalled_since.has_value()) return;
  hold->stalled_since = stalled ? std::optional(now.boot) : std::nullopt;
}

void Holds::Release(HoldId id) {
  Hold* hold = Find(id);
  if (hold == nullptr) return;
  SetWished(hold, false);
  if (hold->running && hold->reader != HoldFor::kSnapshot) {
    released_.insert(released_.end(), hold->intervals.begin(), hold->intervals.end());
  }
  SetRunning(hold, false);
  renewals_.erase({hold->renew_at, id});
  holds_.erase(id);
}

void Holds::Run(const ClockReading& now) {
  if (released_.empty() || now.boot < next_release_) return;
  next_release_ = now.boot + kReleasePause;
  const std::vector<CollectionInterval> intervals = std::exchange(released_, {});
  if (cluster_version_->in_force() >= range::kIntegrityClusterVersion) Send(now, intervals, 0);
}

void Holds::Close(const ClockReading& now, CollectionInterval interval, uint64_t at,
                  Instant deadline, Dispatcher::Done done) {
  RangeCloser::Request request;
  request.at = at;
  closer_->Close(now, {std::move(interval)}, std::move(request), deadline,
                 [done = std::move(done)](const ClockReading& when, RangeAnswer answer,
                                          RangeCloser::Result) { done(when, std::move(answer)); });
}

absl::Status Holds::CheckNotAhead(const ClockReading& now, uint64_t version) const {
  const Duration ahead = TimeBetween(store_->ClockVersion(now), version);
  if (ahead <= kAheadMax) return absl::OkStatus();
  const std::string text = absl::StrCat("version ", version, " lies ", Seconds(ahead));
  if (version > kPlausibleVersionMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(text, " in the future: use a version that this cluster has given"));
  }
  return absl::UnavailableError(
      absl::StrCat(text, " in the future by the clock of store ", dispatcher_->self().value(),
                   ": if the cluster gave this version, try again, and set the clock that is "
                   "wrong; not executed"));
}

// The close shows the floors and the leaders' clocks. No position that the ranges gave is higher.
void Holds::CheckPosition(const ClockReading& now, const CollectionInterval& interval,
                          uint64_t after, Instant deadline, Dispatcher::Done done) {
  const auto judge = [after](uint64_t present) {
    RangeAnswer answer;
    if (after <= present + VersionsIn(kPositionAheadMax)) return answer;
    answer.response.outcome = Outcome::kInvalidArgument;
    answer.response.message =
        absl::StrCat("`after` is ", after, ", which lies in the future; the present is ", present,
                     ": pass a version or a mark that this cluster has given");
    return answer;
  };
  RangeAnswer by_clock = judge(store_->ClockVersion(now));
  if (by_clock.response.outcome == Outcome::kOk || after > kPlausibleVersionMax) {
    return done(now, std::move(by_clock));
  }
  closer_->Close(now, {interval}, {}, deadline,
                 [judge, after, done = std::move(done)](
                     const ClockReading& when, RangeAnswer answer, RangeCloser::Result result) {
                   if (answer.response.outcome != Outcome::kOk) {
                     return done(when, std::move(answer));
                   }
                   if (!IsDisowned(after, result)) return done(when, judge(result.floor));
                   const kv::Outcome gone = result.start.Refuse(after, result.horizon);
                   done(when, HistoryGone(gone.version, gone.message));
                 });
}

HistoryName Holds::NameOf(uint64_t collection) const {
  return {store_->manifest().cluster_id(), collection};
}

bool Holds::GivesNames() const {
  return cluster_version_->in_force() >= range::kRecoveryClusterVersion;
}

RangeAnswer Holds::CheckProlonging(const ClockReading& now, uint64_t version, Duration lasts,
                                   uint64_t retention_ms) const {
  if (!IsTooOld(now, version) || WholeMs(AgeOf(now, version) + lasts) <= retention_ms) return {};
  return HistoryGone(
      store_->ClockVersion(now) - VersionsIn(options_.hold_age_max),
      absl::StrCat("the snapshot is ", Seconds(AgeOf(now, version)),
                   " old, and none is prolonged beyond ", Seconds(options_.hold_age_max),
                   " (--history-age-max-seconds), so that its history cannot fill the disk: begin "
                   "with a new snapshot, or raise the flag or the collection's --history"));
}

void Holds::Explain(const ClockReading& now, HoldId id, uint64_t version,
                    RangeAnswer* answer) const {
  if (answer->response.outcome != Outcome::kHistoryGone) return;
  if (kv::HistoryStart::IsRefusal(answer->response.message)) return;
  const Hold* hold = Find(id);
  std::string why;
  if (hold != nullptr && hold->ended) {
    why = "an operator has ended its hold";
  } else if (hold != nullptr && hold->lapsed) {
    why = absl::StrCat("the client took nothing for more than ",
                       Seconds(options_.subscription_hold), " (--subscription-hold-seconds)");
  } else if (IsTooOld(now, version)) {
    why = absl::StrCat("no snapshot or subscription may lag by more than ",
                       Seconds(options_.hold_age_max), " (--history-age-max-seconds)");
  } else if (hold != nullptr && hold->done == nullptr) {
    why =
        "its hold could not be renewed in time, or ranges merged as it was taken, or an operator "
        "or a full disk has ended it";
  } else {
    why = absl::StrCat("it is kept for ", Seconds(options_.snapshot_hold),
                       " after a snapshot, and for ", Seconds(options_.subscription_hold),
                       " after a subscriber has left, unless an operator or a lack of disk space "
                       "ends that, and none is older than its collection");
  }
  answer->response.message =
      absl::StrCat("the history at version ", version, ", ", Seconds(AgeOf(now, version)),
                   " ago, is gone: ", why,
                   "; begin with a new snapshot, and keep more with `rasputin collection update "
                   "NAME --history TIME`");
}

}  // namespace rasputin::server
