// See lock_queue.h.

#include "range/replica/lock_queue.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/replica/refusals.h"
#include "range/replica/request_claims.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using kv::Operation;

constexpr consensus::Duration kFullRetryAfter = std::chrono::milliseconds(50);
// This covers what the store and the front end keep of a request besides its body.
constexpr uint64_t kBytesPerRequest = 1 << 10;

}  // namespace

LockQueue::~LockQueue() {
  for (const Waiting& request : waiting_) totals_->bytes -= request.bytes;
}

void LockQueue::Submit(Instant now, PendingRequest write, Proceed proceed,
                       std::vector<Answer>* answers) {
  kv::Claims claims = ClaimsOf(write, scope_->locks, scope_->floor);
  if (claims.claims.empty()) {
    Request& request = write.request;
    if (request.operation == Operation::kPrepare && !waiting_.empty() &&
        FirstOvertaken(LocksAskedBy(request.body), waiting_.end()) != waiting_.end()) {
      MakeYield(&request.body);
    }
    proceed(std::move(write));
    return;
  }
  Waiting request{std::move(write), std::move(claims)};
  if (!HoldsUp(now, &request, waiting_.end())) {
    Release(std::move(request), proceed);
  } else if (GivesWay(&request)) {
    MakeYield(&request.pending.request.body);
    proceed(std::move(request.pending));
  } else {
    Insert(now, std::move(request), answers);
  }
}

void LockQueue::Add(Instant now, PendingRequest pending, std::vector<Answer>* answers) {
  kv::Claims claims = ClaimsOf(pending, scope_->locks, scope_->floor);
  Waiting request{std::move(pending), std::move(claims)};
  HoldsUp(now, &request, waiting_.begin());  // This reports the lock.
  if (GivesWay(&request)) OnChange();
  Insert(now, std::move(request), answers);
}

LockQueue::Place LockQueue::FirstOvertaken(const std::vector<kv::Claim>& locks, Place place) const {
  return std::find_if(waiting_.begin(), place, [&locks](const Waiting& request) {
    return Conflict(locks, request.claims.claims);
  });
}

void LockQueue::Insert(Instant now, Waiting request, std::vector<Answer>* answers) {
  PendingRequest& pending = request.pending;
  request.bytes = kBytesPerRequest + pending.request.body.size();
  for (const kv::Claim& claim : request.claims.claims) {
    request.bytes += sizeof(claim) + claim.key.size() + claim.end.size();
  }
  if (waiting_.size() >= kRequestsOfRangeMax || totals_->bytes >= kBytesOfStoreMax) {
    answers->push_back({pending.request.completion, Refusal(request, kFullRetryAfter)});
    return;
  }
  totals_->bytes += request.bytes;
  if (!std::exchange(pending.has_waited, true)) ++totals_->begun;
  pending.request.completion->OnWaiting();
  pending.request.completion->OnPhase(now, Phase::kLocks);
  due_ = std::min(due_, pending.waits_until);
  auto place = waiting_.end();
  while (place != waiting_.begin() && std::prev(place)->pending.arrived > pending.arrived) --place;
  waiting_.insert(place, std::move(request));
}

bool LockQueue::HoldsUpClose(Instant now, uint64_t version) {
  if (scope_->locks == nullptr) return false;
  bool held = false;
  for (const auto& [attempt, rows] : scope_->locks->attempts()) {
    const bool awaited = std::any_of(rows.begin(), rows.end(), [version](const kv::Lock& lock) {
      return lock.kind == kv::LockKind::kWrite && lock.version <= version;
    });
    if (awaited) stale_->OnAwaited(now, RangeId(scope_->range_id), attempt);
    held |= awaited;
  }
  return held;
}

bool LockQueue::HoldsUp(Instant now, Waiting* request, Place place) {
  const Operation operation = request->pending.request.operation;
  if (operation == Operation::kClose) return HoldsUpClose(now, request->pending.at);
  const kv::Claims& claims = request->claims;
  request->behind_rank = 0;
  const kv::LockTable* locks = scope_->locks;
  if (const kv::Lock* lock = locks == nullptr ? nullptr : claims.BlockerIn(*locks, scope_->floor)) {
    stale_->OnAwaited(now, RangeId(scope_->range_id), lock->attempt);
    request->behind_rank = lock->rank;
    return true;
  }
  // A read is executed before any proposal is applied.
  if (!kv::IsWrite(operation)) return false;
  if (claims.BlockerIn(expected_, scope_->floor) != nullptr) return true;
  if (operation != Operation::kPrepare) return false;
  // The requests in front may wait for this very attempt if it has locks here. Otherwise they wait
  // for attempts that are further on in the order of keys, or that have a rank [T-15].
  if (locks != nullptr && locks->IsLockedBy(claims.except)) return false;
  const auto in_front = FirstOvertaken(claims.claims, place);
  if (in_front == place) return false;
  request->behind_rank = in_front->behind_rank;
  return true;
}

// Suppose that A has a rank, holds y and waits for x, which B holds. If B waited for y, or behind a
// batch that waits for y, neither could go on.
bool LockQueue::GivesWay(Waiting* request) {
  const Request& prepare = request->pending.request;
  if (request->behind_rank == 0 || prepare.operation != Operation::kPrepare) return false;
  if (!request->lowest_rank_awaited.has_value()) {
    request->lowest_rank_awaited = LowestRankAwaitedBy(prepare.body);
  }
  return request->behind_rank < *request->lowest_rank_awaited;
}

Response LockQueue::Refusal(const Waiting& request, consensus::Duration retry_after) const {
  Response refusal = RefuseLocked(retry_after);
  // A scan claims the key of the lock itself, which is not its own.
  if (request.pending.request.operation == Operation::kScan) return refusal;
  const kv::Claims& claims = request.claims;
  const kv::Claim* blocked = claims.claims.size() == 1 ? &claims.claims.front() : nullptr;
  claims.BlockerIn(expected_, scope_->floor, &blocked);
  if (scope_->locks != nullptr) claims.BlockerIn(*scope_->locks, scope_->floor, &blocked);
  if (blocked == nullptr) return refusal;
  storage::v1::TxnComparison place;
  place.set_key(CollectionPrefix(scope_->collection_id) + blocked->key);
  if (blocked->kind == kv::LockKind::kInterval) {
    const uint64_t collection = scope_->collection_id + (blocked->end.empty() ? 1 : 0);
    place.mutable_interval()->set_end(CollectionPrefix(collection) + blocked->end);
  }
  refusal.body = place.SerializeAsString();
  return refusal;
}

void LockQueue::Release(Waiting request, Proceed proceed) {
  const bool locks = request.pending.request.operation == Operation::kPrepare;
  const std::optional<consensus::LogPosition> position = proceed(std::move(request.pending));
  if (!locks || !position.has_value()) return;
  size_t number = 0;
  for (kv::Claim& claim : request.claims.claims) {
    kv::Lock lock;
    lock.kind = claim.kind;
    lock.attempt = {position->term.value(), position->index.value()};
    lock.key = std::move(claim.key);
    lock.end = std::move(claim.end);
    lock.row_key =
        absl::StrCat(position->term.value(), "/", position->index.value(), "/", ++number);
    expected_.Add(std::move(lock));
  }
}

void LockQueue::OnProgress(consensus::Term term, consensus::Index applied) {
  const kv::AttemptId unapplied{term.value(), applied.value() + 1};
  while (!expected_.empty()) {
    const kv::AttemptId first = expected_.attempts().begin()->first;
    if (!(first < unapplied)) return;
    expected_.Take(first);
    OnChange();
  }
}

void LockQueue::Run(Instant now, Generation generation, Proceed proceed,
                    std::vector<Answer>* answers) {
  if (now < due_) return;
  due_ = Instant::max();
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    const PendingRequest& pending = it->pending;
    const bool late = now >= pending.waits_until;
    const bool held = !late && pending.request.generation == generation && HoldsUp(now, &*it, it);
    if (held && !GivesWay(&*it)) {
      due_ = std::min(due_, pending.waits_until);
      ++it;
      continue;
    }
    totals_->bytes -= it->bytes;
    if (late) {
      answers->push_back({pending.request.completion, Refusal(*it, {})});
    } else if (held) {
      MakeYield(&it->pending.request.body);
      proceed(std::move(it->pending));
    } else {
      Release(std::move(*it), proceed);
    }
    it = waiting_.erase(it);
  }
}

void LockQueue::RefuseAll(const Response& refusal, std::vector<Answer>* answers) {
  for (const Waiting& request : std::exchange(waiting_, {})) {
    totals_->bytes -= request.bytes;
    answers->push_back({request.pending.request.completion, refusal});
  }
}

}  // namespace rasputin::range
