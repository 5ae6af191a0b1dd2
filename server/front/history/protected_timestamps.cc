// See protected_timestamps.h.

#include "server/front/history/protected_timestamps.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "api/wire/big_endian.h"
#include "kv/history/history_start.h"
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
constexpr Duration kHoldAheadMax = std::chrono::seconds(60);
// A subscription or a watch may begin this far in the future.
constexpr Duration kPositionAheadMax = std::chrono::hours(1);
// This is the year 2200. A time in nanoseconds, which a caller may mistake for a version, is later.
constexpr uint64_t kPlausibleVersionMax = uint64_t{7'258'118'400'000} << 16;

// The seed differs for each start. The top bit keeps the number apart from MergeGuard's.
uint64_t HolderOf(uint64_t seed, StoreId store) {
  return (seed ^ (store.value() * 0x9e3779b97f4a7c15)) | uint64_t{1} << 63;
}

Instant RoundDown(Instant time, Duration step) { return time - time.time_since_epoch() % step; }

std::string SecondsText(Duration time) {
  return absl::StrCat(std::chrono::ceil<std::chrono::seconds>(time).count(), " s");
}

RangeAnswer HistoryGone(uint64_t horizon, std::string message,
                        api::Reason reason = api::Reason::kNone) {
  RangeAnswer answer = RefusedAnswer(Outcome::kHistoryGone, std::move(message), reason);
  answer.response.body = api::BigEndian(horizon, sizeof(horizon));
  return answer;
}

// [T-40] After a rewind, a position far ahead is one that the range has given up. A subscriber that
// waited for its time to come again would miss all changes until then.
bool IsDisowned(uint64_t position, const RangeCloser::Result& closed) {
  return closed.start.Disowns(position) ||
         (closed.start.cause == kv::HistoryStart::Cause::kRewound &&
          position > closed.floor + VersionsIn(kHoldAheadMax));
}

RangeAnswer RefuseDisowned(uint64_t position, const RangeCloser::Result& closed) {
  const kv::Outcome gone = closed.start.Refuse(position, closed.horizon);
  return HistoryGone(gone.version, gone.message, gone.reason);
}

RangeAnswer JudgePosition(uint64_t after, uint64_t present) {
  if (after <= present + VersionsIn(kPositionAheadMax)) return {};
  return RefusedAnswer(
      Outcome::kInvalidArgument,
      absl::StrCat("`after` is ", after, ", which lies in the future; the present is ", present,
                   ": pass a version or a mark that this cluster has given"));
}

}  // namespace

ProtectedTimestamps::Protection::Protection(ProtectedTimestamps* protections, ProtectionFor reader,
                                            std::vector<CollectionInterval> intervals,
                                            Duration lasts, bool late_samples)
    : protections_(protections),
      reader_(reader),
      intervals_(std::move(intervals)),
      late_samples_(late_samples),
      period_(std::min(protections->history_.renewal_period, std::max(lasts, kLastsMin) / 3)),
      duration_(period_ + std::max(lasts, kLastsMin)) {}

void ProtectedTimestamps::Protection::Advance(uint64_t from) {
  if (!taken_ || from <= from_) return;
  from_ = from;
  // A subscriber that gets on has not needed what an operator has ended.
  ended_ = false;
  protections_->SetRunning(this, true);
}

void ProtectedTimestamps::Protection::SetStalled(const ClockReading& now, bool stalled) {
  if (stalled == stalled_since_.has_value()) return;
  stalled_since_ = stalled ? std::optional(now.boot) : std::nullopt;
  if (!stalled && promise_.has_value()) protections_->SetRunning(this, true);
}

void ProtectedTimestamps::Protection::LingerFor(Duration time) {
  CHECK(reader_ == ProtectionFor::kScan && intervals_.size() == 1);
  lingers_ = time;
}

ProtectedTimestamps::ProtectedTimestamps(PartList* parts, const FrontOptions* options, StoreId self,
                                         StorePort* store, RangeCloser* closer)
    : FrontPart(parts),
      options_(options),
      self_(self),
      store_(store),
      holder_(HolderOf(options_->seed, self_)),
      closer_(closer) {
  tasks_.Spawn(KeepRenewing());
  tasks_.Spawn(KeepReportingReleases());
}

Duration ProtectedTimestamps::AgeOf(const ClockReading& now, uint64_t version) const {
  return TimeBetween(version, store_->ClockVersion(now));
}

bool ProtectedTimestamps::IsTooOld(const ClockReading& now, uint64_t version) const {
  return AgeOf(now, version) > history_.hold_age_max;
}

Task<AnswerOr<uint64_t>> ProtectedTimestamps::Take(Protection* protection, uint64_t from,
                                                   Instant deadline) {
  CHECK(!protection->renewal_.has_value()) << "only a protection that has failed is taken again";
  const bool is_snapshot = from == 0;
  protection->from_ = is_snapshot ? store_->ClockVersion(now()) : from;
  // A version that is too old for a protected timestamp may still lie within the retention.
  SetWished(protection, !IsTooOld(now(), protection->from_));
  SetRunning(protection, true);
  const Instant renew_at = now().boot + protection->period_;
  protection->renewal_ = renewals_.emplace(renew_at, protection);
  if (renew_at < next_round_) {
    next_round_ = renew_at;
    round_moved_.NotifyAll();
  }

  const RangeAnswer answer = co_await Place(protection, is_snapshot, deadline);
  if (!answer.ok()) {
    Release(protection);
    co_return answer;
  }
  SetWished(protection, false);
  if (!IsTooOld(now(), protection->from_)) MakePromise(protection);
  protection->taken_ = true;
  co_return protection->from_;
}

Task<RangeAnswer> ProtectedTimestamps::Place(Protection* protection, bool is_snapshot,
                                             Instant deadline) {
  RangeCloser::Request request = ProtectingRequest(is_snapshot ? protection->from_ : 0);
  request.await_locks = is_snapshot;
  const auto closed = co_await closer_->Close(protection->intervals_, std::move(request), deadline);
  if (!closed.ok()) co_return closed;
  const uint64_t version = is_snapshot ? std::max(protection->from_, closed->complete_at) : 0;
  const RangeAnswer settled = Settle(protection, version, *closed);
  if (!settled.ok()) co_return settled;

  // [T-18] Otherwise a write that begins after the answer could get a version below it.
  std::vector<CollectionInterval> behind;
  for (const auto& [interval, floor] : closed->floors) {
    if (floor < version) behind.push_back(interval);
  }
  if (behind.empty()) co_return RangeAnswer();
  SetWished(protection, true);
  co_return co_await closer_->Close(std::move(behind), ProtectingRequest(version), deadline);
}

RangeAnswer ProtectedTimestamps::Settle(Protection* protection, uint64_t snapshot,
                                        const RangeCloser::Result& closed) {
  if (LearnEnds(closed.ended_before)) tasks_.Spawn(Send(protection->intervals_));
  SetWished(protection, false);
  const bool is_snapshot = snapshot != 0;
  if (is_snapshot) protection->from_ = snapshot;

  RangeAnswer refusal;
  if (!is_snapshot && IsDisowned(protection->from_, closed)) {
    refusal = RefuseDisowned(protection->from_, closed);
  } else if (protection->from_ < closed.horizon) {
    refusal = HistoryGone(closed.horizon, "");
    Explain(now(), protection, protection->from_, &refusal);
  }
  // This takes the protected timestamp back from the ranges. Without it, a client that asks again
  // and again would keep all history from now on.
  if (!refusal.ok()) tasks_.Spawn(Send(protection->intervals_));
  return refusal;
}

Task<AnswerOr<RangeCloser::Result>> ProtectedTimestamps::Poll(uint64_t collection, uint64_t after,
                                                              uint64_t until, Duration lasts,
                                                              Instant deadline) {
  SweepBooks();
  Protection protection(this, ProtectionFor::kBackup, {{collection, "", ""}}, lasts,
                        /*late_samples=*/true);
  const bool begins = after == 0;
  if (begins) until = std::max(until, store_->ClockVersion(now()));
  protection.from_ = begins ? until : after;
  SetWished(&protection, !IsTooOld(now(), protection.from_));
  SetRunning(&protection, true);
  RangeCloser::Request request = ProtectingRequest(until);
  request.await_locks = true;
  const auto polled = co_await closer_->Close(protection.intervals_, std::move(request), deadline);
  if (!polled.ok()) co_return polled;
  const RangeAnswer settled = Settle(&protection, begins ? polled->floor : 0, *polled);
  if (!settled.ok()) co_return settled;
  if (!IsTooOld(now(), protection.from_)) MakePromise(&protection);
  co_return polled;
}

void ProtectedTimestamps::Release(Protection* protection) {
  SetWished(protection, false);
  const std::optional<Promise> promise = std::exchange(protection->promise_, std::nullopt);
  if (promise.has_value()) {
    ended_scans_.push_back({protection->intervals_[0].collection, *promise,
                            std::min(protection->lingers_, protection->duration_)});
  }
  const bool is_counted = protection->reader_ == ProtectionFor::kScan ||
                          protection->reader_ == ProtectionFor::kSubscription;
  if (promise.has_value() || (protection->running_ && is_counted)) {
    released_.insert(released_.end(), protection->intervals_.begin(), protection->intervals_.end());
    has_released_.NotifyAll();
  }
  SetRunning(protection, false);
  if (protection->renewal_.has_value()) renewals_.erase(*protection->renewal_);
  protection->renewal_.reset();
}

void ProtectedTimestamps::SetWished(Protection* protection, bool wished) {
  if (std::exchange(protection->wished_, wished) == wished) return;
  for (const CollectionInterval& interval : protection->intervals_) {
    Book& book = books_[interval.collection];
    if (!protection->late_samples_) book.prompt_wishes += wished ? 1 : -1;
    if (wished) {
      book.wished_from.insert(protection->from_);
      book.wished_durations.insert(protection->duration_);
    } else {
      book.wished_from.erase(book.wished_from.find(protection->from_));
      book.wished_durations.erase(book.wished_durations.find(protection->duration_));
    }
  }
}

void ProtectedTimestamps::SetRunning(Protection* protection, bool running) {
  if (std::exchange(protection->running_, running) == running) return;
  std::set<uint64_t> collections;
  for (const CollectionInterval& interval : protection->intervals_) {
    if (!collections.insert(interval.collection).second) continue;
    std::map<ProtectionFor, uint64_t>& counts = books_[interval.collection].running;
    if (running) {
      ++counts[protection->reader_];
    } else if (--counts.at(protection->reader_) == 0) {
      counts.erase(protection->reader_);
    }
  }
}

void ProtectedTimestamps::MakePromise(Protection* protection) {
  // Polls are frequent and wait for no renewal, so those of a whole period share a promise.
  const bool polls = protection->reader_ == ProtectionFor::kBackup;
  const Duration step = polls ? protection->period_ : history_.renewal_period / kEndsPerPeriod;
  const Instant end =
      RoundDown(now().boot + protection->duration_ + (polls ? Duration() : step), step);
  const Instant in_use_until = std::min(end, now().boot + UseDuration());
  const Promise promise = {end, protection->from_};
  for (const CollectionInterval& interval : protection->intervals_) {
    Book& book = books_[interval.collection];
    if (protection->reader_ == ProtectionFor::kSnapshot) {
      book.snapshot_until = std::max(book.snapshot_until, in_use_until);
    }
    if (polls) book.backup_until = std::max(book.backup_until, in_use_until);
    if (!protection->late_samples_) book.prompt_until = std::max(book.prompt_until, end);
    if (protection->reader_ != ProtectionFor::kScan) {
      book.Add(promise);
      continue;
    }
    if (protection->promise_.has_value()) Withdraw(interval.collection, *protection->promise_);
    protection->promise_ = promise;
    book.scan_promises.insert(promise);
  }
}

bool ProtectedTimestamps::Withdraw(uint64_t collection, const Promise& promise) {
  std::multiset<Promise>& promises = books_[collection].scan_promises;
  const auto found = promises.find(promise);
  if (found == promises.end()) return false;
  promises.erase(found);
  return true;
}

void ProtectedTimestamps::ShortenEndedScans() {
  const Duration step = history_.renewal_period / kEndsPerPeriod;
  for (const EndedScan& scan : std::exchange(ended_scans_, {})) {
    if (!Withdraw(scan.collection, scan.promise)) continue;
    const Instant end = RoundDown(now().boot + scan.lingers + step, step);
    books_[scan.collection].Add({std::min(end, scan.promise.first), scan.promise.second});
  }
}

bool ProtectedTimestamps::LearnEnds(const std::map<uint64_t, uint64_t>& ended_before) {
  bool is_news = false;
  for (const auto& [collection, before] : ended_before) {
    const auto found = books_.find(collection);
    if (found == books_.end() || before == found->second.ended_before) continue;
    Book& book = found->second;
    // After a rewind [T-60], a later end has a lower version.
    if (before < book.ended_before && CheckNotAhead(now(), book.ended_before).ok()) continue;
    is_news = true;
    book.ended_before = before;
    const auto is_ended = [&](const auto& promise) { return promise.second < book.ended_before; };
    std::erase_if(book.promises, is_ended);
    std::erase_if(book.scan_promises, is_ended);
    if (book.promises.empty()) book.snapshot_until = book.backup_until = Instant::min();
    book.prompt_until = Instant::min();
    for (const auto& [renew_at, protection] : renewals_) {
      // Only snapshots have several intervals, and they are not renewed.
      if (!protection->taken_ || protection->intervals_[0].collection != collection) continue;
      if (protection->from_ >= before) {
        if (!protection->late_samples_)
          book.prompt_until = std::max(book.prompt_until, now().boot + protection->duration_);
        continue;
      }
      protection->ended_ = true;
      protection->promise_.reset();
      SetRunning(protection, false);
    }
  }
  return is_news;
}

storage::v1::HoldRequest ProtectedTimestamps::JointProtection(uint64_t collection) {
  const Instant present = now().boot;
  Book& book = books_[collection];
  book.Expire(present);
  const bool wishes = !book.wished_from.empty();
  uint64_t from = wishes ? *book.wished_from.begin() : UINT64_MAX;
  Duration duration = wishes ? *book.wished_durations.rbegin() : Duration::zero();
  const auto keep = [&](const Promise& promise) {
    from = std::min(from, promise.second);
    duration = std::max(duration, promise.first - present);
  };
  absl::c_for_each(book.promises, keep);
  absl::c_for_each(book.scan_promises, keep);
  storage::v1::HoldRequest request;
  request.set_holder(holder_);
  request.set_sequence(next_sequence_++);
  request.set_from(from);
  request.set_duration_ms(WholeMs(duration));
  storage::v1::HoldReaders& readers = *request.mutable_readers();
  readers.set_store_id(self_.value());
  for (const auto& [reader, count] : book.running) {
    if (reader == ProtectionFor::kScan) readers.set_scans(count);
    if (reader == ProtectionFor::kSubscription) readers.set_subscriptions(count);
  }
  readers.set_backup(book.running.contains(ProtectionFor::kBackup) || book.backup_until > present);
  request.set_late_samples(book.prompt_wishes == 0 && book.prompt_until <= present);
  const Duration expected = std::max({book.snapshot_until, book.backup_until, present}) - present;
  request.set_in_use_ms(WholeMs(book.running.empty() ? expected : UseDuration()));
  return request;
}

RangeCloser::Request ProtectedTimestamps::ProtectingRequest(uint64_t at) {
  RangeCloser::Request request;
  request.at = at;
  request.hold = [this](uint64_t collection) { return JointProtection(collection); };
  return request;
}

Task<> ProtectedTimestamps::Send(std::vector<CollectionInterval> intervals) {
  while (true) {
    const Instant deadline = now().boot + std::max(kSendDurationMin, history_.renewal_period);
    const auto closed = co_await closer_->Close(intervals, ProtectingRequest(0), deadline);
    if (!LearnEnds(closed->ended_before)) co_return;
  }
}

Task<> ProtectedTimestamps::KeepRenewing() {
  while (true) {
    while (now().boot < next_round_) co_await round_moved_.Wait(next_round_);
    if (!renewals_.empty() && renewals_.begin()->first <= now().boot) RenewDue();
    SweepBooks();
    next_round_ = renewals_.empty() ? Instant::max() : renewals_.begin()->first;
  }
}

void ProtectedTimestamps::SweepBooks() {
  if (now().boot < next_sweep_) return;
  next_sweep_ = now().boot + history_.renewal_period;
  for (auto& [collection, book] : books_) book.Expire(now().boot);
  std::erase_if(books_, [](const auto& entry) {
    const Book& book = entry.second;
    return book.promises.empty() && book.scan_promises.empty() && book.running.empty();
  });
}

// Holds that are nearly due come along, so that there are at most two rounds in a period.
void ProtectedTimestamps::RenewDue() {
  const Instant present = now().boot;
  const Instant soon = present + renewals_.begin()->second->period_ / 2;
  std::vector<Protection*> due;
  while (!renewals_.empty() && renewals_.begin()->first <= soon) {
    due.push_back(renewals_.extract(renewals_.begin()).mapped());
  }
  std::vector<CollectionInterval> intervals;
  for (Protection* protection : due) {
    protection->renewal_ = renewals_.emplace(present + protection->period_, protection);
    const bool stalled =
        present - protection->stalled_since_.value_or(present) > history_.subscription_hold;
    const bool lapses = stalled && protection->reader_ != ProtectionFor::kScan;
    if (stalled && !lapses) SetRunning(protection, false);
    protection->lapsed_ |= lapses;
    if (lapses || protection->ended_ || IsTooOld(now(), protection->from_)) continue;
    if (protection->taken_) MakePromise(protection);
    intervals.insert(intervals.end(), protection->intervals_.begin(), protection->intervals_.end());
  }
  if (!intervals.empty()) tasks_.Spawn(Send(std::move(intervals)));
}

Task<> ProtectedTimestamps::KeepReportingReleases() {
  Instant next_report = Instant::min();
  while (true) {
    while (released_.empty()) co_await has_released_.Wait();
    co_await SleepUntil(next_report);
    next_report = now().boot + kReleasePause;
    ShortenEndedScans();
    tasks_.Spawn(Send(std::move(released_)));
    released_.clear();
  }
}

Task<RangeAnswer> ProtectedTimestamps::Close(CollectionInterval interval, uint64_t at,
                                             Instant deadline) {
  std::vector<CollectionInterval> intervals = {std::move(interval)};
  RangeCloser::Request request;
  request.at = at;
  co_return co_await closer_->Close(std::move(intervals), std::move(request), deadline);
}

absl::Status ProtectedTimestamps::CheckNotAhead(const ClockReading& now, uint64_t version) const {
  const Duration ahead = TimeBetween(store_->ClockVersion(now), version);
  if (ahead <= kHoldAheadMax) return absl::OkStatus();
  const std::string text = absl::StrCat("version ", version, " lies ", SecondsText(ahead));
  if (version > kPlausibleVersionMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(text, " in the future: use a version that this cluster has given"));
  }
  return absl::UnavailableError(
      absl::StrCat(text, " in the future by the clock of store ", self_.value(), ": ",
                   api::PhraseOf(api::Reason::kVersionAhead),
                   ", try again, and set the clock that is wrong; not executed"));
}

Task<RangeAnswer> ProtectedTimestamps::CheckPosition(CollectionInterval interval, uint64_t after,
                                                     Instant deadline) {
  const RangeAnswer by_clock = JudgePosition(after, store_->ClockVersion(now()));
  if (by_clock.ok() || after > kPlausibleVersionMax) co_return by_clock;
  // The close shows the floors and the leaders' clocks. No position that the ranges gave is higher.
  std::vector<CollectionInterval> intervals = {std::move(interval)};
  const RangeCloser::Request only_ask;
  const auto closed = co_await closer_->Close(std::move(intervals), only_ask, deadline);
  if (!closed.ok()) co_return closed;
  if (IsDisowned(after, *closed)) co_return RefuseDisowned(after, *closed);
  co_return JudgePosition(after, closed->floor);
}

HistoryName ProtectedTimestamps::NameOf(uint64_t collection) const {
  return {store_->manifest().cluster_id(), collection};
}

RangeAnswer ProtectedTimestamps::CheckProlonging(const ClockReading& now, uint64_t version,
                                                 Duration lasts, uint64_t retention_ms) const {
  if (!IsTooOld(now, version) || WholeMs(AgeOf(now, version) + lasts) <= retention_ms) return {};
  return HistoryGone(
      store_->ClockVersion(now) - VersionsIn(history_.hold_age_max),
      absl::StrCat("the snapshot is ", SecondsText(AgeOf(now, version)),
                   " old, and none is prolonged beyond ", SecondsText(history_.hold_age_max),
                   " (--history-age-max-seconds), so that its history cannot fill the disk: begin "
                   "with a new snapshot, or raise the flag or the collection's --history"));
}

void ProtectedTimestamps::Explain(const ClockReading& now, const Protection* protection,
                                  uint64_t version, RangeAnswer* answer) const {
  if (answer->outcome() != Outcome::kHistoryGone) return;
  const api::Reason reason = answer->response.reason;
  if (reason == api::Reason::kOtherHistory || reason == api::Reason::kSwapped) return;
  std::string why;
  if (protection != nullptr && protection->ended_) {
    why = "an operator has ended its hold";
  } else if (protection != nullptr && protection->lapsed_) {
    why = absl::StrCat("the client took nothing for more than ",
                       SecondsText(history_.subscription_hold), " (--subscription-hold-seconds)");
  } else if (IsTooOld(now, version)) {
    why = absl::StrCat("no scan, snapshot or subscription may lag by more than ",
                       SecondsText(history_.hold_age_max), " (--history-age-max-seconds)");
  } else if (protection != nullptr && protection->taken_) {
    why =
        "its hold could not be renewed in time, or ranges merged as it was taken, or an operator "
        "or a full disk has ended it";
  } else {
    why = absl::StrCat("it is kept for ", SecondsText(history_.snapshot_hold),
                       " after a snapshot or a short scan, and for ",
                       SecondsText(history_.subscription_hold),
                       " after a subscriber has left or a long scan broke, unless an operator or a "
                       "lack of disk space ends that, and none is older than its collection");
  }
  answer->response.message =
      absl::StrCat("the history at version ", version, ", ", SecondsText(AgeOf(now, version)),
                   " ago, is gone: ", why,
                   "; begin with a new snapshot, and keep more with `rasputin collection update "
                   "NAME --history TIME`");
}

}  // namespace rasputin::server
