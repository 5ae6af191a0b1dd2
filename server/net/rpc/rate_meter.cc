// See rate_meter.h.

#include "server/net/rpc/rate_meter.h"

#include <algorithm>

namespace rasputin::server {
namespace {

// Libraries come back up to half of the advised time later, and a busy program later still.
constexpr consensus::Duration kTicketGrace = std::chrono::seconds(10);

}  // namespace

void RateMeter::SetRates(uint64_t operations_per_second, uint64_t bytes_per_second) {
  if (operations_per_second == operations_per_second_ && bytes_per_second == bytes_per_second_)
    return;
  *this = RateMeter();
  operations_per_second_ = operations_per_second;
  bytes_per_second_ = bytes_per_second;
}

consensus::Duration RateMeter::CostOf(uint64_t operations, uint64_t bytes) const {
  using Seconds = std::chrono::duration<double>;
  const auto time_of = [](uint64_t amount, uint64_t rate) {
    return Seconds(rate == 0 ? 0 : static_cast<double>(amount) / static_cast<double>(rate));
  };
  const Seconds cost =
      std::max(time_of(operations, operations_per_second_), time_of(bytes, bytes_per_second_));
  return std::chrono::round<consensus::Duration>(std::min<Seconds>(cost, kCostMax));
}

RateMeter::Verdict RateMeter::Admit(consensus::Instant now, const Ask& ask) {
  if (now >= sweeps_at_) {
    std::erase_if(tickets_, [now](const auto& entry) { return entry.second.expires < now; });
    sweeps_at_ = now + kTicketGrace;
  }
  const consensus::Instant turn = std::max(now, spent_at_);
  // Otherwise a flood that has ended would leave a long line of calls that never come back.
  if (turn == now) calls_line_ = {};
  const bool hurries = ask.is_urgent && turn <= now + kCostMax;
  if (!UseTicket(ask) && !hurries && turn > ask.latest) return {false, IssueTicket(now, ask)};
  spent_at_ = std::max(spent_at_, now - kBurst) + ask.cost;
  // The tickets of pipelines would take the whole rate, and must leave room for this call.
  if (!ask.of_pipeline && pipelines_line_ > now) pipelines_line_ += ask.cost;
  return {true, hurries ? now : std::min(turn, ask.latest)};
}

bool RateMeter::UseTicket(const Ask& ask) {
  const auto oldest = tickets_.lower_bound(ask.fingerprint);
  if (oldest == tickets_.end() || oldest->first != ask.fingerprint) return false;
  if (oldest->second.due > ask.latest) return false;
  tickets_.erase(oldest);
  return true;
}

// Tickets follow each other at the rate and behind all that is charged, so their holders cannot
// exceed the limit for long, although none of them is refused.
consensus::Instant RateMeter::IssueTicket(consensus::Instant now, const Ask& ask) {
  consensus::Instant& line = ask.of_pipeline ? pipelines_line_ : calls_line_;
  const consensus::Instant due = std::max(line, spent_at_);
  if (due > now + kAdviceMax) return now + kAdviceMax;
  if (tickets_.size() < kTicketsMax) {
    line = due + ask.cost;
    tickets_.emplace(ask.fingerprint, Ticket{due, due + (due - now) / 2 + kTicketGrace});
  }
  return due;
}

void RateMeter::Correct(consensus::Instant now, consensus::Duration cost) {
  const consensus::Instant before = std::max(spent_at_, now - kBurst);
  spent_at_ = std::min(before + cost, std::max(before, now + kCostMax));
}

}  // namespace rasputin::server
