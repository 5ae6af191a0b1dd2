// Implementation of holder.h: which answers count, and for how long.
//
// Thread-safety and invariants: see the header.

#include "consensus/lease/holder.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::consensus::lease {

void Holder::BeginEpoch(Epoch epoch) {
  CHECK_GT(epoch, epoch_);
  epoch_ = epoch;
  rounds_.clear();
  supports_now_ = false;
}

SupportRequest Holder::Ask(const ClockReading& now) {
  CHECK(epoch_.IsSet());
  const Duration longest = timing_.longest_lease();
  // A round sent D ago earns nothing any more.
  while (!rounds_.empty() &&
         (rounds_.size() == kRoundsMax || rounds_.front().sent.Plus(longest).EndedForHolder(now))) {
    rounds_.pop_front();
  }
  last_round_ = last_round_.Next();
  const bool proves = heard_nonce_.IsSet() && !heard_at_.Plus(longest / 2).EndedForHolder(now);
  const Duration length = timing_.LeaseFor(round_trip());
  CHECK(length <= longest) << "[S-6] a grantor that restarts would not keep such a promise";
  rounds_.push_back({last_round_, DualInstant::At(now), length, proves});
  return {epoch_, last_round_, heard_nonce_, length};
}

Holder::Outcome Holder::OnReply(const ClockReading& now, const SupportReply& reply) {
  Outcome outcome;
  SentRound* round = FindRound(reply.round);
  if (round == nullptr || reply.epoch != epoch_) return outcome;
  const Duration took = now.boot - round->sent.boot;
  round_trip_ = (3 * round_trip_.value_or(took) + took) / 4;
  // Replies overtake each other; the newest nonce is that of the newest round.
  if (reply.nonce.IsSet() && reply.round >= heard_round_) {
    heard_nonce_ = reply.nonce;
    heard_round_ = reply.round;
    heard_at_ = DualInstant::At(now);
  }
  if (!reply.supported) {
    if (reply.lowest_accepted > epoch_) {
      outcome.refused_below = reply.lowest_accepted;
    } else if (reply.nonce.IsSet() && !round->proved_hearing && !round->asked_again) {
      round->asked_again = true;
      outcome.ask_again = true;
    }
    return outcome;
  }
  const DualInstant sent = round->sent;
  outcome.first_of_epoch = supported_epoch_ != epoch_;
  if (!supports_now_) promised_until_ = held_until_ = sent;
  promised_until_ = Later(promised_until_, sent.Plus(round->length));
  held_until_ = Later(held_until_, sent.Plus(timing_.longest_lease()));
  supported_epoch_ = epoch_;
  supports_now_ = true;
  suspended_ = false;
  return outcome;
}

Support Holder::SupportUntil(const DualInstant& write_started) const {
  return {supported_epoch_, LimitByDisk(promised_until_, write_started)};
}

DualInstant Holder::HeldUntil(const DualInstant& write_started) const {
  return LimitByDisk(held_until_, write_started);
}

DualInstant Holder::LimitByDisk(const DualInstant& end, const DualInstant& write_started) const {
  if (!supports_now_) return {};
  return Earlier(end, write_started.Plus(timing_.longest_lease()));
}

void Holder::Suspend() {
  rounds_.clear();
  suspended_ = supports_now_;
}

void Holder::MoveBack(Duration jump) {
  promised_until_ = promised_until_.Plus(-jump);
  held_until_ = held_until_.Plus(-jump);
  for (SentRound& round : rounds_) round.sent = round.sent.Plus(-jump);
}

Holder::SentRound* Holder::FindRound(Round round) {
  const auto found = std::find_if(rounds_.begin(), rounds_.end(),
                                  [round](const SentRound& r) { return r.round == round; });
  return found == rounds_.end() ? nullptr : &*found;
}

}  // namespace rasputin::consensus::lease
