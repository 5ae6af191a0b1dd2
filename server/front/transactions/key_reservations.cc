// See key_reservations.h.

#include "server/front/transactions/key_reservations.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "api/route/full_key.h"
#include "kv/pairs/request_parser.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

constexpr Duration kDeferredFor = std::chrono::milliseconds(10);
constexpr Duration kReservationSlack = std::chrono::milliseconds(100);
// Beyond this, a ticket goes without a reservation.
constexpr size_t kReservationsMax = 256;

// A commit with a reservation of its own passes, or two of them could wait for each other.
std::vector<std::string> DeferrableKeysOf(const range::RangeRequest& request) {
  using kv::Operation;
  const absl::Cord& body = request.body;
  std::vector<std::string> keys;
  kv::ParsedRequest batch;
  storage::v1::Transaction whole;
  if (kv::HasTrait(request.operation, kv::Trait::kOneSequence)) {
    keys.push_back(request.first_key);
  } else if (request.operation == Operation::kBatch &&
             kv::ParseRequest(request.operation, body, &batch).ok()) {
    for (const kv::ParsedOperation& one : batch.operations) {
      if (one.kind == Operation::kGet) continue;
      keys.push_back(api::FullKey(api::CollectionOf(request.first_key),
                                  std::string(body.Subcord(one.key.offset, one.key.size))));
    }
  } else if (request.operation == Operation::kCommit && whole.ParseFromString(std::string(body)) &&
             whole.turn() == 0) {
    for (const auto* branch : {&whole.operations(), &whole.otherwise()}) {
      for (const storage::v1::TxnOperation& one : *branch) {
        if (kv::Writes(one)) keys.push_back(one.key());
      }
    }
  }
  return keys;
}

}  // namespace

Instant KeyReservations::Reservation::ForgottenAt() const {
  const Duration lost =
      defers_since > ends ? Duration() : std::max(ends - defers_since, 2 * kDeferredFor);
  return std::max(ends + lost, wanted_until);
}

Duration KeyReservations::DurationFor(uint64_t ran_ms) {
  const std::chrono::milliseconds ran(std::min<uint64_t>(ran_ms, kDurationMax.count()));
  return std::min<Duration>(kReservationSlack + 4 * ran, kDurationMax);
}

void KeyReservations::Forget(Instant now) {
  std::erase_if(reservations_, [now](const Reservation& one) { return now >= one.ForgottenAt(); });
}

// Reservations that overlap end together, or else they could keep a key from its writers for ever.
std::optional<Duration> KeyReservations::Reserve(Instant now, const storage::v1::TxnTurn& wanted) {
  Forget(now);
  const Duration ran =
      std::chrono::milliseconds(std::min<uint64_t>(wanted.ran_ms(), kDurationMax.count()));
  Reservation made{wanted.key(), wanted.is_interval() ? wanted.end() : wanted.key() + '\0',
                   wanted.shared(), now + DurationFor(wanted.ran_ms())};
  Reservation* same = nullptr;
  for (Reservation& other : reservations_) {
    if (other.start >= made.end || made.start >= other.end) continue;
    if (now >= other.ends) return other.ForgottenAt() - now;
    const bool has_room = other.shared && made.shared && now + ran + ran / 8 < other.ends;
    if (!has_room && other.tickets.count(wanted.number()) == 0) return 2 * kDeferredFor;
    made.ends = std::min(made.ends, other.ends);
    if (other.start == made.start && other.end == made.end) same = &other;
  }
  if (same == nullptr && reservations_.size() < kReservationsMax)
    same = &reservations_.emplace_back(std::move(made));
  if (same != nullptr) same->tickets.insert(wanted.number());
  return std::nullopt;
}

void KeyReservations::Release(Instant now, uint64_t ticket) {
  for (Reservation& one : reservations_) {
    if (one.tickets.erase(ticket) != 0 && one.tickets.empty()) one.ends = std::min(one.ends, now);
  }
}

// Without `wanted_until`, two keys that are reserved alternately would shut out a write of both.
bool KeyReservations::Defers(Instant now, absl::Span<const std::string> keys) {
  const auto is_written = [&](const Reservation& one) {
    return absl::c_any_of(
        keys, [&](const std::string& key) { return one.start <= key && key < one.end; });
  };
  if (absl::c_none_of(reservations_,
                      [&](const Reservation& one) { return now < one.ends && is_written(one); }))
    return false;
  for (Reservation& one : reservations_) {
    if (!is_written(one)) continue;
    one.defers_since = std::min(one.defers_since, now);
    one.wanted_until = now + 4 * kDeferredFor;
  }
  return true;
}

// A prepare must not wait, because the reader may need the other keys of its attempt. An answer
// without a vote ends that attempt, and does not count as a no [T-12].
std::optional<range::Response> KeyReservations::DeferPrepare(Instant now, const absl::Cord& body) {
  storage::v1::TxnPart part;
  if (!part.ParseFromString(std::string(body)) || part.turn() != 0) return std::nullopt;
  storage::v1::TxnVotes deferred;
  for (const storage::v1::TxnParticipant& one : part.participants()) {
    if (one.has_write() && Defers(now, absl::MakeSpan(&one.key(), 1)))
      deferred.add_objections()->set_member(one.member());
  }
  if (deferred.objections().empty()) return std::nullopt;
  range::Response response;
  if (part.of_group()) response.body = deferred.SerializeAsString();
  return response;
}

std::optional<range::Response> KeyReservations::Defer(Instant now,
                                                      const range::RangeRequest& request) {
  if (reservations_.empty() || !kv::IsWrite(request.operation)) return std::nullopt;
  Forget(now);
  const std::string& last_key = std::max(request.first_key, request.last_key);
  const auto is_in_reach = [&](const Reservation& one) {
    return now < one.ends && one.start <= last_key && request.first_key < one.end;
  };
  if (absl::c_none_of(reservations_, is_in_reach)) return std::nullopt;
  if (request.operation == kv::Operation::kPrepare) return DeferPrepare(now, request.body);
  const std::vector<std::string> keys = DeferrableKeysOf(request);
  if (!Defers(now, keys)) return std::nullopt;
  range::Response refusal = range::Refuse(
      range::Outcome::kLocked, "a transaction had its turn on the key: try again; not executed");
  refusal.retry_after = kDeferredFor;
  const auto is_reserved = [&](const std::string& key) {
    return absl::c_any_of(reservations_, [&](const Reservation& one) {
      return now < one.ends && one.start <= key && key < one.end;
    });
  };
  storage::v1::TxnComparison place;
  place.set_key(*absl::c_find_if(keys, is_reserved));
  refusal.body = place.SerializeAsString();
  return refusal;
}

}  // namespace rasputin::server
