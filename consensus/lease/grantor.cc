// Implementation of grantor.h: the rules of promising, one peer at a time.
//
// Thread-safety and invariants: see the header.

#include "consensus/lease/grantor.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::consensus::lease {

Grantor::Grantor(const Timing& timing, Epoch lowest_accepted, const DualInstant& restart_wait_end)
    : timing_(timing),
      lowest_accepted_(lowest_accepted),
      promised_(lowest_accepted),
      promised_until_(restart_wait_end),
      kept_until_(promised_until_) {}

Grantor::Answer Grantor::OnRequest(const ClockReading& now, const SupportRequest& request,
                                   bool disk_works, Nonce nonce, Epoch durable_lowest) {
  // First, so that a late request cannot revive an epoch whose promise has ended [S-4].
  WithdrawIfEnded(now);
  Answer answer;
  answer.reply.epoch = request.epoch;
  answer.reply.round = request.round;
  answer.reply.nonce = nonce;
  const bool echoed = IsFreshEcho(now, request.echo);
  Issue(now, nonce);

  const bool grants =
      request.epoch.IsSet() && request.epoch >= lowest_accepted_ && echoed && disk_works;
  if (!grants) {
    // Only what is durable is told: the peer makes a higher epoch of its own durable by it [S-5].
    answer.reply.lowest_accepted = durable_lowest;
    return answer;
  }
  // A short request must not cut an earlier promise, on which the holder still counts.
  const DualInstant received = DualInstant::At(now);
  promised_until_ = Later(promised_until_, received.Plus(timing_.PromiseFor(request.length)));
  kept_until_ = Later(promised_until_, received.Plus(timing_.longest_promise()));
  // Granting an epoch withdraws all lower ones [S-5].
  answer.first_of_epoch = promised_ != request.epoch;
  promised_ = lowest_accepted_ = request.epoch;
  answer.reply.supported = true;
  answer.reply.lowest_accepted = lowest_accepted_;
  return answer;
}

void Grantor::GiveUp() { kept_until_ = promised_until_; }

bool Grantor::WithdrawIfEnded(const ClockReading& now) {
  if (!promised_.IsSet() || !kept_until_.EndedForGrantor(now)) return false;
  CHECK(promised_until_.EndedForGrantor(now)) << "[S-4] withdraws what is still promised";
  CHECK_EQ(promised_, lowest_accepted_);
  lowest_accepted_ = promised_.Next();
  promised_ = Epoch();
  return true;
}

// As at its end, so that a restart, a late request and a late answer find what they find there.
bool Grantor::WithdrawEarly(const ClockReading& now) {
  CHECK(!HeardLately(now)) << "a store that asks is not dead";
  if (!promised_.IsSet()) return false;
  CHECK_EQ(promised_, lowest_accepted_);
  lowest_accepted_ = promised_.Next();
  promised_ = Epoch();
  return true;
}

// Each request is answered with a new nonce [S-2], so the newest one tells when the last one came.
bool Grantor::HeardLately(const ClockReading& now) const {
  return !issued_.empty() &&
         !issued_.back().at.Plus(timing_.longest_lease() / 2).EndedForHolder(now);
}

bool Grantor::IsFreshEcho(const ClockReading& now, Nonce echo) const {
  if (!echo.IsSet()) return false;
  const auto issued = std::find_if(issued_.begin(), issued_.end(),
                                   [echo](const Issued& i) { return i.nonce == echo; });
  return issued != issued_.end() &&
         !issued->at.Plus(timing_.longest_lease() / 2).EndedForHolder(now);
}

void Grantor::Issue(const ClockReading& now, Nonce nonce) {
  if (issued_.size() == kNoncesMax) issued_.pop_front();
  issued_.push_back({nonce, DualInstant::At(now)});
}

}  // namespace rasputin::consensus::lease
