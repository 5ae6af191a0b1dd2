// See set_combiner.h. Field numbers are those of rasputin/kv/v1/kv.proto.

#include "server/front/services/keys/set_combiner.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "api/route/full_key.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "kv/range_state/session_table.h"
#include "server/front/admission/admission.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/conflict_key.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// Larger batches would save little more, and would make the turns of all members longer.
constexpr uint64_t kBatchSetsMax = 256;
constexpr uint64_t kBatchBytesMax = 256 << 10;
// At least this many batches fit within each limit of admission.
constexpr uint64_t kBatchesPerLimit = 4;
// A set loses at most a hundredth of its time to the deadline of another, and at most this much.
constexpr Duration kTimeLostMax = std::chrono::milliseconds(100);
constexpr int kTimeLostDivisor = 100;

uint64_t BatchLimit(uint64_t own, uint64_t range, uint64_t collection, uint64_t node) {
  return std::min(own, std::min({range, collection, node}) / kBatchesPerLimit);
}

// Appends a BatchOperation with a set to a BatchRequest. `own_id` is an encoded field or empty.
void AppendSet(absl::string_view key, absl::string_view value, uint64_t expires_after_ms,
               uint64_t position, absl::string_view own_id, std::string* batch) {
  const size_t expiry_bytes = expires_after_ms == 0 ? 0 : api::FieldHeadBytes(expires_after_ms);
  const size_t set_bytes = api::FieldHeadBytes(key.size()) + key.size() +
                           api::FieldHeadBytes(value.size()) + value.size() + expiry_bytes;
  const size_t position_bytes = position == 0 ? 0 : api::FieldHeadBytes(position);
  char head[3 * api::kFieldHeadBytesMax];
  const auto append_head = [&](const char* end) {
    batch->append(head, static_cast<size_t>(end - head));
  };
  char* end = api::PutField(
      api::BytesTag(4), api::FieldHeadBytes(set_bytes) + set_bytes + position_bytes + own_id.size(),
      head);
  end = api::PutField(api::BytesTag(2), set_bytes, end);
  append_head(api::PutField(api::BytesTag(2), key.size(), end));
  batch->append(key.data(), key.size());
  append_head(api::PutField(api::BytesTag(4), value.size(), head));
  batch->append(value.data(), value.size());
  if (expires_after_ms != 0) append_head(api::PutField(api::NumberTag(5), expires_after_ms, head));
  // The position comes last, because kv::CountOperations takes the first field for the kind.
  if (position != 0) append_head(api::PutField(api::NumberTag(5), position, head));
  batch->append(own_id.data(), own_id.size());
}

constexpr size_t kIdBytesMax = 4 * api::kFieldHeadBytesMax;

void AppendOwnId(const kv::RequestId& id, std::string* out) {
  char encoded[kIdBytesMax];
  char* end = api::PutField(api::NumberTag(1), id.client_id, encoded);
  end = api::PutField(api::NumberTag(2), id.sequence, end);
  if (id.acked_below != 0) end = api::PutField(api::NumberTag(3), id.acked_below, end);
  end = api::PutField(api::NumberTag(4), id.issued_at_ms, end);
  kv::AppendBytesField(kv::kOwnIdField, {encoded, static_cast<size_t>(end - encoded)}, out);
}

// Returns whether a position after `base` says all about `id`.
bool FollowsId(const kv::RequestId& base, const kv::RequestId& id) {
  return id.client_id == base.client_id && id.acked_below == base.acked_below &&
         id.issued_at_ms == base.issued_at_ms && id.sequence - base.sequence < kv::kSessionSlots;
}

// A lock holds up only the set of its key, and the leader judges the clock by one id of the
// batch. After an earlier attempt without an answer, the dispatcher reports a lock as an unknown
// outcome.
bool MayConcernOnlySome(Outcome outcome, bool has_id) {
  return outcome == Outcome::kLocked || (has_id && (outcome == Outcome::kSessionExpired ||
                                                    outcome == Outcome::kFailedPrecondition ||
                                                    outcome == Outcome::kOutcomeUnknown));
}

}  // namespace

struct SetCombiner::Set {
  absl::string_view key() const { return View(key_span); }
  absl::string_view value() const { return View(value_span); }
  absl::string_view View(kv::ByteSpan span) const {
    return request.TryFlat()->substr(span.offset, span.size);
  }
  bool has_id() const { return id.client_id != 0; }
  BatchingDelay<Set>::Lane lane() const { return range; }
  // Only sets of one class may share a batch.
  auto Class() const {
    return std::make_tuple(range, collection, has_id(), maybe_executed, ordered, early);
  }
  auto Order() const {
    return std::tuple_cat(Class(), std::tie(id.client_id, id.sequence, deadline, call));
  }
  // Returns a call with all that does not depend on the body.
  RangeCall NewCall() const {
    RangeCall result;
    if (has_id()) result.id = id;
    result.mutates = true;
    result.early = early;
    result.repeatable = has_id();
    result.maybe_executed = maybe_executed;
    result.deadline = deadline;
    return result;
  }

  CallId call = 0;
  absl::Cord request;  // The encoded SetRequest, in one piece.
  kv::ByteSpan key_span;
  kv::ByteSpan value_span;
  uint64_t expires_after_ms = 0;
  kv::RequestId id;  // [H-24] The set brings it into a batch. All fields are 0 if it has none.
  uint64_t collection = 0;
  Instant deadline;
  // The router gave this when its ranges_changed() was `located_at`.
  const range::RangeDescriptor* route = nullptr;
  uint64_t located_at = 0;
  uint64_t range = 0;  // This is 0 if the route is not cached.
  uint32_t round = 0;  // Counts the earlier sets of the same class and key.
  bool maybe_executed = false;
  bool ordered = false;  // The answer waits for real-time order [T-26].
  bool early = false;    // The answer need not wait for the quorum [C-15].
};

SetCombiner::SetCombiner(PartList* parts, const FrontOptions* options, FrontCounters* counters,
                         api::Router* router, CallTable* calls, KvSender* sender)
    : FrontPart(parts),
      options_(options),
      counters_(counters),
      router_(router),
      calls_(calls),
      batch_sets_max_(BatchLimit(kBatchSetsMax, options_->fair.range_requests_max,
                                 options_->fair.collection_requests_max,
                                 options_->fair.node_requests_max)),
      batch_bytes_max_(BatchLimit(kBatchBytesMax, options_->fair.range_bytes_max,
                                  options_->fair.collection_bytes_max,
                                  options_->fair.node_bytes_max)),
      sender_(sender) {}

SetCombiner::~SetCombiner() = default;

bool SetCombiner::HasWork() const { return !added_.empty(); }

Instant SetCombiner::NextDeadline() const { return hold_.due(); }

bool SetCombiner::Add(OpenCall* call, const kv::ParsedRequest& parsed) {
  const kv::Limits& limits = options_->limits;
  const size_t size = call->request.size();
  if (size > kRequestBytesMax || size > limits.request_bytes_max) return false;
  const absl::string_view bytes = call->request.Flatten();
  const kv::ParsedOperation& operation = parsed.operations[0];
  if (operation.key.size > limits.key_bytes_max) return false;
  if (operation.value.size > limits.value_bytes_max) return false;
  const absl::string_view name = bytes.substr(parsed.collection.offset, parsed.collection.size);
  const type::v1::Collection* collection = router_->FindCollection(name.empty() ? "default" : name);
  if (collection == nullptr || collection->type() != type::v1::COLLECTION_TYPE_KV) return false;
  if (collection->over_quota()) return false;

  Set& set = added_.emplace_back();
  set.call = call->id;
  set.request = std::move(call->request);
  set.key_span = operation.key;
  set.value_span = operation.value;
  set.expires_after_ms = operation.expires_after_ms;
  set.ordered = sender_->IsOrdered(*collection);
  set.early =
      collection->options().durability() == type::v1::DURABILITY_ASYNC && !parsed.wants_quorum;
  set.id = parsed.request_id.value_or(kv::RequestId());
  if (set.has_id()) calls_->MaskClientId(call->id, &set.id);
  set.collection = collection->id();
  set.deadline = call->deadline;
  return true;
}

// The dispatcher never answers from within Send, so `added_` does not change meanwhile.
bool SetCombiner::Run(const ClockReading& now) {
  if (!added_.empty()) {
    Classify(&added_);
    HoldSome(now);
  }
  hold_.Release(now.boot, &added_);
  if (added_.empty()) return false;
  std::vector<Set*> sets;
  sets.reserve(added_.size());
  for (Set& set : added_) sets.push_back(&set);
  const auto before = [](const Set* a, const Set* b) { return a->Order() < b->Order(); };
  if (!std::is_sorted(sets.begin(), sets.end(), before))
    std::sort(sets.begin(), sets.end(), before);
  for (absl::Span<Set*> rest(sets); !rest.empty();) {
    size_t count = 1;
    while (count < rest.size() && rest[0]->range != 0 && rest[count]->Class() == rest[0]->Class()) {
      ++count;
    }
    SendClass(now, rest.first(count));
    rest.remove_prefix(count);
  }
  added_.clear();
  return true;
}

void SetCombiner::Classify(std::vector<Set>* sets) const {
  std::string full_key;
  uint64_t collection = 0;
  const range::RangeDescriptor* range = nullptr;
  for (Set& set : *sets) {
    if (set.collection != collection) full_key = api::KeyPrefix(set.collection);
    collection = set.collection;
    const absl::string_view key = set.key();
    full_key.resize(api::kKeyPrefixBytes);
    full_key.append(key.data(), key.size());
    if (range == nullptr || !api::KeyInBounds(full_key, range->start_key(), range->end_key())) {
      range = router_->Locate(full_key);
    }
    set.route = range;
    set.located_at = router_->ranges_changed();
    set.range = range == nullptr ? 0 : range->range_id();
  }
}

// Sets that all go to one range have gathered at the event loop's gate, and do not wait again.
void SetCombiner::HoldSome(const ClockReading& now) {
  const bool is_spread = std::any_of(added_.begin(), added_.end(), [this](const Set& set) {
    return set.range != added_.front().range;
  });
  const Instant deadline_min = now.boot + kTimeLostDivisor * BatchingDelay<Set>::kHeldMax;
  size_t kept = 0;
  for (Set& set : added_) {
    const bool may_wait = is_spread && set.range != 0 && !set.early && set.deadline >= deadline_min;
    if (hold_.Hold(now.boot, set.lane(), may_wait, &set)) continue;
    if (&set != &added_[kept]) added_[kept] = std::move(set);
    ++kept;
  }
  added_.resize(kept);
}

void SetCombiner::SendClass(const ClockReading& now, absl::Span<Set*> sets) {
  if (sets.size() > 1) {
    // All writes of a batch get one version, so each further set of a key needs another batch.
    absl::flat_hash_map<absl::string_view, uint32_t> seen;
    seen.reserve(sets.size());
    for (Set* set : sets) set->round = seen[set->key()]++;
    if (seen.size() < sets.size()) {
      std::stable_sort(sets.begin(), sets.end(),
                       [](const Set* a, const Set* b) { return a->round < b->round; });
    }
  }
  while (!sets.empty()) {
    const size_t count = CountFitting(now, sets);
    if (count == 1) {
      SendAlone(now, *sets[0]);
    } else {
      std::vector<Set> batch;
      batch.reserve(count);
      for (Set* set : sets.first(count)) batch.push_back(std::move(*set));
      SendBatch(now, std::move(batch));
    }
    sets.remove_prefix(count);
  }
}

size_t SetCombiner::CountFitting(const ClockReading& now, absl::Span<Set* const> sets) const {
  const Set& first = *sets[0];
  uint64_t bytes = first.request.size();
  Instant earliest = first.deadline;
  Instant latest = first.deadline;
  size_t count = 1;
  for (; count < sets.size() && count < batch_sets_max_; ++count) {
    const Set& set = *sets[count];
    bytes += set.request.size();
    if (set.round != first.round || bytes > batch_bytes_max_) break;
    earliest = std::min(earliest, set.deadline);
    latest = std::max(latest, set.deadline);
    if (latest - earliest > std::min((latest - now.boot) / kTimeLostDivisor, kTimeLostMax)) break;
  }
  return count;
}

const range::RangeDescriptor* SetCombiner::RouteOf(const Set& set) const {
  return set.located_at == router_->ranges_changed() ? set.route : nullptr;
}

void SetCombiner::SendAlone(const ClockReading& now, const Set& set) {
  RangeCall call = set.NewCall();
  call.operation = kv::Operation::kSet;
  call.callers.push_back(set.call);
  // Without this copy, the log entry could keep a whole message of a pipeline in memory.
  call.body = *set.request.TryFlat();
  call.first_key = call.last_key = api::FullKey(set.collection, set.key());
  hold_.OnBatchSent(set.lane());
  auto done = [this, id = set.call, lane = set.lane()](const ClockReading&, RangeAnswer answer) {
    hold_.OnBatchAnswered(lane);
    calls_->Finish(id, ToCallResult(answer, *router_, BlockedKeyOf(answer, *router_)));
  };
  sender_->Send(now, std::move(call), set.ordered, done, RouteOf(set));
}

void SetCombiner::SendBatch(const ClockReading& now, std::vector<Set> sets) {
  RangeCall call = sets[0].NewCall();
  absl::string_view first_key = sets[0].key();
  absl::string_view last_key = first_key;
  call.callers.reserve(sets.size());
  for (const Set& set : sets) {
    call.callers.push_back(set.call);
    const absl::string_view key = set.key();
    first_key = std::min(first_key, key);
    last_key = std::max(last_key, key);
    call.deadline = std::min(call.deadline, set.deadline);
  }
  call.operation = kv::Operation::kBatch;
  call.waits_once = true;
  call.body = EncodeBatch(sets);
  call.first_key = api::FullKey(sets[0].collection, first_key);
  call.last_key = api::FullKey(sets[0].collection, last_key);
  const bool ordered = sets[0].ordered;
  const range::RangeDescriptor* const route = RouteOf(sets[0]);
  hold_.OnBatchSent(sets[0].lane());
  auto done = [this, sets = std::move(sets)](const ClockReading& when, RangeAnswer answer) mutable {
    OnBatchAnswer(when, std::move(sets), std::move(answer));
  };
  sender_->Send(now, std::move(call), ordered, std::move(done), route);
}

// A range knows its collection, so the batch does not name it.
absl::Cord SetCombiner::EncodeBatch(const std::vector<Set>& sets) {
  constexpr size_t kHeadBytesMax = 64;
  constexpr size_t kOperationHeadBytesMax = 18;
  size_t bytes = kHeadBytesMax;
  kv::RequestId base;
  for (const Set& set : sets) {
    if (set.has_id() && !FollowsId(base, set.id)) {
      base = set.id;
      bytes += kIdBytesMax;
    }
    bytes += kOperationHeadBytesMax + set.key_span.size + set.value_span.size;
    if (set.expires_after_ms != 0) bytes += api::kFieldHeadBytesMax;
  }
  std::string batch(kCombinedSetsMark);
  batch.reserve(bytes);
  base = {};
  std::string own_id;
  for (const Set& set : sets) {
    own_id.clear();
    if (set.has_id() && !FollowsId(base, set.id)) {
      base = set.id;
      AppendOwnId(base, &own_id);
    }
    const uint64_t position = set.id.sequence - base.sequence;
    AppendSet(set.key(), set.value(), set.expires_after_ms, position, own_id, &batch);
  }
  return absl::Cord(std::move(batch));
}

void SetCombiner::OnBatchAnswer(const ClockReading& now, std::vector<Set> sets,
                                RangeAnswer answer) {
  hold_.OnBatchAnswered(sets[0].lane());
  for (Set& set : sets) set.maybe_executed |= answer.maybe_executed;
  if (answer.must_split) {
    counters_->sets_regrouped += sets.size();
    for (Set& set : sets) added_.push_back(std::move(set));
  } else if (answer.ok()) {
    OnBatchResults(now, sets, std::move(answer));
  } else if (MayConcernOnlySome(answer.response.outcome, sets[0].has_id())) {
    for (const Set& set : sets) SendAlone(now, set);
  } else {
    const CallResult error = ToCallResult(answer, *router_);
    for (const Set& set : sets) calls_->Finish(set.call, error);
  }
}

void SetCombiner::OnBatchResults(const ClockReading& now, const std::vector<Set>& sets,
                                 RangeAnswer answer) {
  api::FlatFields results(answer.response.body.Flatten());
  for (const Set& set : sets) {
    const absl::string_view result = results.Next() ? results.bytes() : absl::string_view();
    const absl::string_view response = api::FindBytes(result, 2);
    if (!response.empty()) {
      CallResult done;
      done.body = response;
      calls_->Finish(set.call, std::move(done));
    } else if (!api::FindBytes(result, 5).empty()) {
      // The range has not executed the set now, perhaps only because of the others.
      SendAlone(now, set);
    } else {
      calls_->Finish(set.call, RefuseCall(absl::StatusCode::kUnknown,
                                          rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
                                          "the range's answer cannot be read; the request may or "
                                          "may not have been executed"));
    }
  }
}

}  // namespace rasputin::server
