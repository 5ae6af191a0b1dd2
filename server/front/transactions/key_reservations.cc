// See key_reservations.h.

#include "server/front/transactions/key_reservations.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "client/route/full_key.h"
#include "kv/pairs/request_parser.h"
#include "kv/txn/answer.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::server {
namespace {

constexpr Duration kDeferredFor = std::chrono::milliseconds(10);
// A reservation outlasts a loss by this time and by four more runs of the transaction.
constexpr Duration kReservationSlack = std::chrono::milliseconds(50);
// For so long, a reservation also serves the transactions that wait behind the first one.
constexpr Duration kReservationSharedFor = std::chrono::milliseconds(100);
constexpr Duration kReservationMax = std::chrono::seconds(2);
constexpr size_t kReservationsMax = 4096;

}  // namespace

Instant KeyReservations::Reservation::ForgottenAt() const {
  return ends + std::max<Duration>(ends - began, 2 * kDeferredFor);
}

void KeyReservations::OnLoss(Instant now, const std::string& key, Duration ran_for) {
  if (reservations_.size() >= kReservationsMax && reservations_.count(key) == 0) return;
  const auto [found, is_new] = reservations_.try_emplace(key);
  Reservation& reservation = found->second;
  if (is_new || now >= reservation.ForgottenAt()) {
    reservation.began = now;
  } else if (now >= reservation.ends) {
    return;
  }
  reservation.ends =
      std::min(now + kReservationSlack + 4 * ran_for, reservation.began + kReservationMax);
}

void KeyReservations::OnSuccess(Instant now, const std::string& key, bool others_wait) {
  if (!IsReserved(now, key)) return;
  Reservation& reservation = reservations_.at(key);
  reservation.ends = others_wait ? std::max(now, reservation.began + kReservationSharedFor) : now;
}

bool KeyReservations::IsReserved(Instant now, absl::string_view key) const {
  const auto found = reservations_.find(key);
  return found != reservations_.end() && now < found->second.ends;
}

bool KeyReservations::WritesReservedKey(Instant now, const range::RangeRequest& request) const {
  using kv::Operation;
  const auto any = [](const auto& list, const auto& holds) {
    return std::any_of(list.begin(), list.end(), holds);
  };
  const absl::Cord& body = request.body;
  switch (request.operation) {
    case Operation::kSet:
    case Operation::kDelete:
      return IsReserved(now, request.first_key);
    case Operation::kBatch: {
      kv::ParsedRequest batch;
      if (!kv::ParseRequest(request.operation, body, &batch).ok()) return false;
      const uint64_t collection = client::CollectionOf(request.first_key);
      return any(batch.operations, [&](const kv::ParsedOperation& one) {
        if (one.kind != Operation::kSet && one.kind != Operation::kDelete) return false;
        const std::string key(body.Subcord(one.key.offset, one.key.size));
        return IsReserved(now, client::FullKey(collection, key));
      });
    }
    case Operation::kCommit: {
      storage::v1::Transaction whole;
      if (!whole.ParseFromString(std::string(body))) return false;
      return any(whole.operations(), [&](const storage::v1::TxnOperation& one) {
        return kv::Writes(one) && IsReserved(now, one.key()) &&
               !any(whole.comparisons(), [&](const auto& is) { return is.key() == one.key(); });
      });
    }
    case Operation::kPrepare: {
      storage::v1::TxnPart part;
      if (!part.ParseFromString(std::string(body))) return false;
      return any(part.participants(), [&](const storage::v1::TxnParticipant& one) {
        return one.has_write() && one.comparisons().empty() && IsReserved(now, one.key());
      });
    }
    default:
      return false;
  }
}

std::optional<range::Response> KeyReservations::Defer(Instant now,
                                                      const range::RangeRequest& request) {
  if (reservations_.empty()) return std::nullopt;
  if (now >= next_sweep_) {
    next_sweep_ = now + kReservationMax;
    for (auto it = reservations_.begin(); it != reservations_.end();)
      it = now >= it->second.ForgottenAt() ? reservations_.erase(it) : std::next(it);
  }
  const auto first = reservations_.lower_bound(request.first_key);
  if (first == reservations_.end() ||
      first->first > std::max(request.first_key, request.last_key) ||
      !WritesReservedKey(now, request)) {
    return std::nullopt;
  }
  // A prepare must not wait, because the reader may need the other keys of its attempt. An answer
  // without a vote ends that attempt, and does not count as a no [T-12].
  if (request.operation == kv::Operation::kPrepare) return range::Response();
  range::Response refusal = range::Refuse(
      range::Outcome::kLocked, "a transaction had its turn on the key: try again; not executed");
  refusal.retry_after = kDeferredFor;
  return refusal;
}

}  // namespace rasputin::server
