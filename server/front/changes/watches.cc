// See watches.h.

#include "server/front/changes/watches.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::WatchResult;

// A client's deadline began before its request left, so an answer needs a whole round trip to beat
// it. A watch without news therefore ends this much earlier, or after a third of a short time.
constexpr Duration kRoundTripReserve = std::chrono::milliseconds(700);

// Estimates a watch with its request, which copies the bounds several times.
uint64_t MemoryOfWatch(const CollectionInterval& interval) {
  return 1024 + 4 * (interval.start.size() + interval.end.size());
}

}  // namespace

// The part of an interval that lies in one range.
struct Watches::Piece {
  std::string start;
  std::string end;
  std::optional<uint64_t> unchanged_to;  // It is empty until "now" has a version.
  bool answered = false;
  std::optional<Instant> failing_since;
};

// A watch counts against the limits of the node for as long as this exists.
struct Watches::Watch {
  Watch(Watches* owner, CallId id, const CollectionInterval& interval)
      : owner(owner),
        id(id),
        collection(interval.collection),
        bytes(MemoryOfWatch(interval)),
        pieces({{interval.start, interval.end, std::nullopt, false, std::nullopt}}),
        polls(owner->scheduler_) {
    owner->waiting_[id] = collection;
    ++owner->counters().watches;
    owner->counters().bytes += bytes;
  }
  ~Watch() {
    owner->waiting_.erase(id);
    --owner->counters().watches;
    owner->counters().bytes -= bytes;
  }

  uint64_t UnchangedTo() const {
    uint64_t lowest = std::numeric_limits<uint64_t>::max();
    for (const Piece& piece : pieces) lowest = std::min(lowest, piece.unchanged_to.value_or(0));
    return std::max<uint64_t>(lowest, 1);  // As the next `after`, 0 would skip to its own time.
  }
  void EndWith(AnswerOr<WatchResult> change_or_failure) {
    news = std::make_unique<AnswerOr<WatchResult>>(std::move(change_or_failure));
    polls.Cancel();
  }

  Watches* const owner;
  const CallId id;
  const uint64_t collection;
  const uint64_t bytes;
  const uint64_t renames = owner->router_->renames();
  Instant waits_until;  // This leaves time for the last answers before `deadline`.
  Instant deadline;
  std::vector<Piece> pieces;
  std::unique_ptr<AnswerOr<WatchResult>> news;  // It stays null if the time passes without any.
  TaskGroup polls;
};

Task<RangeAnswer> Watches::Await(CallId id, CollectionInterval interval, uint64_t after,
                                 Instant deadline) {
  if (waiting_.size() >= options().watches_max || IsMemoryFull()) co_return RefuseAtLimit();
  auto watch = std::make_unique<Watch>(this, id, interval);
  if (after != 0) watch->pieces[0].unchanged_to = after;
  watch->deadline = deadline;
  watch->waits_until =
      deadline - std::min((deadline - scheduler_->now().boot) / 3 * 2, kRoundTripReserve);
  watch->polls.Spawn(Poll(watch.get(), 0));
  co_await watch->polls.Join();

  const uint64_t unchanged_to = watch->UnchangedTo();
  if (watch->news == nullptr)
    co_return Encode(interval.collection, /*changed=*/false, unchanged_to);
  if (!watch->news->ok()) co_return *watch->news;
  const WatchResult& found = watch->news->value;
  const uint64_t version = found.version();
  const bool spans_ranges = !found.range_end().empty() || watch->pieces.size() > 1;
  const bool closes = found.needs_close() || spans_ranges;
  watch.reset();
  co_return co_await AnswerChanged(std::move(interval), version, unchanged_to, closes, deadline);
}

Task<RangeAnswer> Watches::AnswerForeign(CollectionInterval interval, Instant deadline) {
  co_return co_await AnswerChanged(std::move(interval), store_->ClockVersion(scheduler_->now()),
                                   /*unchanged_to=*/1, /*closes=*/true, deadline);
}

void Watches::CountWaits(WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [id, collection] : waiting_) {
    if (++examined > WaitTally::kExaminedMax) break;
    tally->Add({admin::v1::WAITER_WATCH, "a change", collection, 0, {}, true});
  }
  tally->AddUnexamined(admin::v1::WAITER_WATCH, waiting_.size());
}

Task<> Watches::Poll(Watch* watch, size_t index) {
  while (true) {
    const Promise<RangeAnswer> promise = Send(*watch, index);
    RangeAnswer* const answer = co_await promise.Peek(Instant::max());
    const std::optional<Duration> pause = OnAnswer(watch, index, answer);
    if (!pause.has_value()) co_return;
    if (*pause > Duration::zero()) co_await scheduler_->Sleep(*pause);
  }
}

std::optional<Duration> Watches::OnAnswer(Watch* watch, size_t index, RangeAnswer* answer) {
  const AnswerOr<WatchResult> result = DecodeAnswer<WatchResult>(std::move(*answer));
  if (!result.ok()) return OnFailure(watch, &watch->pieces[index], result);
  if (result->changed()) {
    watch->EndWith(result);
    return std::nullopt;
  }
  if (!result->range_end().empty()) {
    watch->pieces.push_back(watch->pieces[index]);
    watch->pieces.back().start = watch->pieces[index].end = result->range_end();
    watch->polls.Spawn(Poll(watch, watch->pieces.size() - 1));
  }
  Piece& piece = watch->pieces[index];
  piece.unchanged_to = std::max(piece.unchanged_to.value_or(0), result->version());
  piece.answered = true;
  piece.failing_since.reset();
  if (scheduler_->now().boot >= watch->waits_until) return std::nullopt;
  return Duration::zero();
}

Promise<RangeAnswer> Watches::Send(const Watch& watch, size_t index) const {
  const Piece& piece = watch.pieces[index];
  // The first answer comes early, so that a late last one is not taken for a missing leader.
  const Duration left = (watch.waits_until - scheduler_->now().boot) / (piece.answered ? 1 : 2);
  const Duration extra = ExtraWait(waiting_.size() + watch.pieces.size(), watch.id + index);
  const Duration wait = std::clamp(left, Duration::zero(), range::kWaitMax + extra);
  storage::v1::WatchRead read;
  read.set_start(piece.start);
  read.set_end(piece.end);
  read.set_after(piece.unchanged_to.value_or(0));
  read.set_from_now(!piece.unchanged_to.has_value());
  read.set_wait_us(std::chrono::ceil<std::chrono::microseconds>(wait).count());

  RangeCall call;
  call.operation = kv::Operation::kWatch;
  call.body = absl::Cord(read.SerializeAsString());
  call.first_key = api::FullKey(watch.collection, piece.start);
  // With a version, the range itself tells that its history has changed.
  if (read.from_now()) call.renames = watch.renames;
  call.repeatable = true;
  call.extra_wait = extra;
  call.deadline =
      std::min(watch.deadline, scheduler_->now().boot + wait + 2 * options_->attempt_wait);
  return dispatcher_->Post(std::move(call));  // Ask would keep more memory for each waiting watch.
}

std::optional<Duration> Watches::OnFailure(Watch* watch, Piece* piece, RangeAnswer failure) {
  // An overloaded leader is there, and no other node would fare better.
  if (failure.outcome() == Outcome::kOverloaded) piece->failing_since.reset();
  if (!piece->failing_since.has_value()) piece->failing_since = scheduler_->now().boot;
  const bool unavailable =
      scheduler_->now().boot >= *piece->failing_since + options().unavailable_after;
  const bool needs_name = failure.fenced && !piece->unchanged_to.has_value();
  if (IsNotExecuted(failure.outcome()) && !unavailable && !needs_name) {
    const Duration pause = RetryPause(ExtraWait(waiting_.size(), watch->id));
    if (scheduler_->now().boot + pause < watch->waits_until) return pause;
    if (piece->answered) return std::nullopt;
  }
  if (unavailable && failure.outcome() == Outcome::kDeadlineExceeded) {
    failure = RefusedAnswer(failure.outcome(), failure.response.message);
    Restate(Outcome::kNotLeader, "", &failure.response);
  }
  watch->EndWith(std::move(failure));
  return std::nullopt;
}

// The client will read, and then watch after `version`. Without the close, a range with a slow
// clock could give a lower version to a write that follows the read, and nobody would report it.
Task<RangeAnswer> Watches::AnswerChanged(CollectionInterval interval, uint64_t version,
                                         uint64_t unchanged_to, bool closes, Instant deadline) {
  uint64_t shown = std::max(version, unchanged_to);
  if (closes) {
    deadline = std::min(deadline, scheduler_->now().boot + options_->attempt_wait);
    const RangeAnswer closed = co_await protections_->Close(interval, version, deadline);
    if (!closed.ok()) shown = unchanged_to;
  }
  if (order_->AppliesTo(interval.collection)) co_await order_->WhenPast(shown);
  co_return Encode(interval.collection, /*changed=*/true, shown);
}

RangeAnswer Watches::Encode(uint64_t collection, bool changed, uint64_t version) const {
  change::v1::WatchResponse response;
  response.set_changed(changed);
  response.set_version(version);
  response.set_history(protections_->NameOf(collection).ToString());
  RangeAnswer answer;
  answer.response.body = absl::Cord(response.SerializeAsString());
  return answer;
}

RangeAnswer Watches::RefuseAtLimit() const {
  const std::string message = absl::StrCat(
      "this node has ", waiting_.size(), " watches, and ", counters().bytes,
      " bytes for them and its subscriptions; the limits are ", options().watches_max, " and ",
      options().memory_bytes, ": watch at another node, or fewer and wider intervals");
  return RefusedAnswer(Outcome::kOverloaded, message);
}

}  // namespace rasputin::server
