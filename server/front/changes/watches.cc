// See watches.h.

#include "server/front/changes/watches.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {
namespace {

using range::Outcome;

// A client's deadline began before its request left, so an answer needs a whole round trip to beat
// it. A watch without news therefore ends so much earlier, or after a third of a short time.
constexpr Duration kRoundTripReserve = std::chrono::milliseconds(700);

// Estimates a watch with its request, which copies the bounds several times.
uint64_t MemoryOf(const CollectionInterval& interval) {
  return 1024 + 4 * (interval.start.size() + interval.end.size());
}

}  // namespace

void Watches::Start(const ClockReading& now, CallId id, CollectionInterval interval, uint64_t after,
                    Instant deadline) {
  const SubscriptionOptions& options = context_->options();
  if (context_->counters->watches >= options.watches_max || context_->IsMemoryFull()) {
    const std::string message = absl::StrCat(
        "this node has ", context_->counters->watches, " watches, and ", context_->counters->bytes,
        " bytes for them and its subscriptions; the limits are ", options.watches_max, " and ",
        options.memory_bytes, ": watch at another node, or fewer and wider intervals");
    return ended_(id, RefusedAnswer(Outcome::kOverloaded, message));
  }
  ++context_->counters->watches;
  context_->counters->bytes += MemoryOf(interval);
  Watch& watch = watches_[id];
  watch.pieces.push_back({interval.start, interval.end, std::nullopt, false, std::nullopt});
  if (after != 0) watch.pieces[0].unchanged_to = after;
  watch.interval = std::move(interval);
  watch.deadline = deadline;
  watch.waits_until = deadline - std::min((deadline - now.boot) / 3 * 2, kRoundTripReserve);
  Ask(now, id, 0);
}

void Watches::StartForeign(const ClockReading& now, CallId id, const CollectionInterval& interval,
                           Instant deadline) {
  CloseAndAnswer(now, id, interval, context_->store->ClockVersion(now), 1, deadline);
}

void Watches::CountWaits(WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [id, watch] : watches_) {
    if (++examined > WaitTally::kExaminedMax) break;
    tally->Add({admin::v1::WAITER_WATCH, "a change", watch.interval.collection, 0, {}, true});
  }
  tally->AddUnexamined(admin::v1::WAITER_WATCH, watches_.size());
}

void Watches::Cancel(CallId id) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  --context_->counters->watches;
  context_->counters->bytes -= MemoryOf(found->second.interval);
  watches_.erase(found);
}

void Watches::Ask(const ClockReading& now, CallId id, size_t index) {
  const Watch& watch = watches_.at(id);
  const Piece& piece = watch.pieces[index];
  // The first answer comes early, so that a late last one is not taken for a missing leader.
  const Duration left = (watch.waits_until - now.boot) / (piece.answered ? 1 : 2);
  const Duration extra = ExtraWait(watches_.size() + watch.pieces.size(), id + index);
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
  call.first_key = client::FullKey(watch.interval.collection, piece.start);
  call.repeatable = true;
  call.extra_wait = extra;
  call.deadline =
      std::min(watch.deadline, now.boot + wait + 2 * context_->front_options->attempt_wait);
  context_->dispatcher->Send(now, std::move(call),
                             [this, id, index](const ClockReading& when, RangeAnswer answer) {
                               if (watches_.count(id) != 0) OnAnswer(when, id, index, answer);
                             });
}

void Watches::OnAnswer(const ClockReading& now, CallId id, size_t index,
                       const RangeAnswer& answer) {
  if (answer.response.outcome != Outcome::kOk) return OnFailure(now, id, index, answer);
  storage::v1::WatchResult result;
  if (!result.ParseFromString(std::string(answer.response.body))) {
    return OnFailure(now, id, index,
                     RefusedAnswer(Outcome::kDataLoss, "a store sent a malformed answer"));
  }
  Watch& watch = watches_.at(id);
  const bool divided = !result.range_end().empty();
  if (result.changed()) {
    const bool spans_ranges = divided || watch.pieces.size() > 1;
    return OnChanged(now, id, result.version(), result.needs_close() || spans_ranges);
  }
  if (divided) {
    watch.pieces.push_back(watch.pieces[index]);
    watch.pieces.back().start = watch.pieces[index].end = result.range_end();
    Ask(now, id, watch.pieces.size() - 1);
  }
  Piece& piece = watch.pieces[index];
  piece.unchanged_to = std::max(piece.unchanged_to.value_or(0), result.version());
  piece.answered = true;
  piece.failing_since.reset();
  if (now.boot >= watch.waits_until) return OnPieceDone(now, id);
  Ask(now, id, index);
}

void Watches::OnFailure(const ClockReading& now, CallId id, size_t index, RangeAnswer answer) {
  Watch& watch = watches_.at(id);
  Piece& piece = watch.pieces[index];
  // An overloaded leader is there, and no other node would fare better.
  if (answer.response.outcome == Outcome::kOverloaded) piece.failing_since.reset();
  if (!piece.failing_since.has_value()) piece.failing_since = now.boot;
  const bool unavailable = now.boot >= *piece.failing_since + context_->options().unavailable_after;
  const Duration pause = RetryPause(ExtraWait(watches_.size(), id));
  if (IsNotExecuted(answer.response.outcome) && !unavailable) {
    if (now.boot + pause < watch.waits_until) {
      return context_->dispatcher->After(now, pause, [this, id, index](const ClockReading& when) {
        if (watches_.count(id) != 0) Ask(when, id, index);
      });
    }
    if (piece.answered) return OnPieceDone(now, id);
  }
  if (unavailable && answer.response.outcome == Outcome::kDeadlineExceeded) {
    answer = RefusedAnswer(Outcome::kNotLeader, {});
  }
  Cancel(id);
  ended_(id, answer);
}

// The client will read, and then watch after `version`. Without the close, a range with a slow
// clock could give a lower version to a write that follows the read, and nobody would report it.
void Watches::OnChanged(const ClockReading& now, CallId id, uint64_t version, bool needs_close) {
  const Watch watch = watches_.at(id);
  Cancel(id);
  const uint64_t collection = watch.interval.collection;
  const uint64_t unchanged_to = UnchangedTo(watch);
  if (!needs_close) return Answer(now, id, collection, true, std::max(version, unchanged_to));
  CloseAndAnswer(now, id, watch.interval, version, unchanged_to, watch.deadline);
}

void Watches::CloseAndAnswer(const ClockReading& now, CallId id, const CollectionInterval& interval,
                             uint64_t version, uint64_t unchanged_to, Instant deadline) {
  const uint64_t collection = interval.collection;
  context_->holds->Close(
      now, interval, version, std::min(deadline, now.boot + context_->front_options->attempt_wait),
      [this, id, collection, version, unchanged_to](const ClockReading& when, RangeAnswer answer) {
        const bool closed = answer.response.outcome == Outcome::kOk;
        Answer(when, id, collection, true, closed ? std::max(version, unchanged_to) : unchanged_to);
      });
}

void Watches::OnPieceDone(const ClockReading& now, CallId id) {
  Watch& watch = watches_.at(id);
  if (++watch.pieces_done < watch.pieces.size()) return;
  Answer(now, id, watch.interval.collection, false, UnchangedTo(watch));
  Cancel(id);
}

uint64_t Watches::UnchangedTo(const Watch& watch) {
  uint64_t lowest = std::numeric_limits<uint64_t>::max();
  for (const Piece& piece : watch.pieces) lowest = std::min(lowest, piece.unchanged_to.value_or(0));
  return std::max<uint64_t>(lowest, 1);  // As the next `after`, 0 would skip to its own time.
}

void Watches::Answer(const ClockReading& now, CallId id, uint64_t collection, bool changed,
                     uint64_t version) {
  change::v1::WatchResponse response;
  response.set_changed(changed);
  response.set_version(version);
  if (context_->holds->GivesNames()) {
    response.set_history(context_->holds->NameOf(collection).ToString());
  }
  RangeAnswer answer;
  answer.response.body = absl::Cord(response.SerializeAsString());
  if (!changed || !context_->order->AppliesTo(collection)) return ended_(id, answer);
  context_->order->WhenPast(now, version,
                            [this, id, answer](const ClockReading&) { ended_(id, answer); });
}

}  // namespace rasputin::server
