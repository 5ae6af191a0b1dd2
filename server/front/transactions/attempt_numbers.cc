// See attempt_numbers.h.

#include "server/front/transactions/attempt_numbers.h"

#include <glog/logging.h>

#include <algorithm>

#include "kv/range_state/session_table.h"

namespace rasputin::server {
namespace {

constexpr size_t kClientIdsMax = 64;

}  // namespace

kv::AttemptId* AttemptNumbers::Choose(uint64_t participants) {
  for (kv::AttemptId& next : next_) {
    const auto oldest = at_work_.lower_bound({next.client_id, 0});
    if (crowded_sequences_ != 0 || oldest == at_work_.end() ||
        oldest->client_id != next.client_id ||
        next.first_sequence + participants <= oldest->first_sequence + kv::kSessionSlots) {
      return &next;
    }
  }
  if (next_.size() == kClientIdsMax) return &next_[random_() % kClientIdsMax];
  // A large attempt also uses the following ids, and none of them may be 0.
  next_.push_back({(random_() >> 1) + 1, 1});
  return &next_.back();
}

kv::AttemptId AttemptNumbers::Begin(uint64_t participants) {
  CHECK_GT(participants, 0u);
  kv::AttemptId* next = Choose(participants);
  const kv::AttemptId attempt = *next;
  next->first_sequence += std::max<uint64_t>(participants, crowded_sequences_);
  CHECK(at_work_.insert(attempt).second) << "[T-9] each attempt has numbers of its own";
  return attempt;
}

}  // namespace rasputin::server
