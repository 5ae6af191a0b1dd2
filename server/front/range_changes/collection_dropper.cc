// See collection_dropper.h.
//
// No key is missed, however stale the routes are. A request executes only at the generation that it
// names, and that generation fixes the range's bounds. Each range that the routes show becomes a
// span. If the range ends earlier by now, the rest of the span is queued again. Emptied keys stay
// empty, because a range that is not yet emptied never absorbs an emptied one of its collection
// (range/load/merge_decider.h).

#include "server/front/range_changes/collection_dropper.h"

#include <deque>
#include <optional>
#include <utility>

#include "client/route/full_key.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// This many ranges are emptied at once. Their round trips overlap, and other requests still get
// through.
constexpr size_t kSpansMax = 8;

}  // namespace

RangeCall EmptyRangeCall(uint64_t collection_id, std::string key, Instant deadline) {
  RangeCall call;
  call.operation = kv::Operation::kDropRange;
  call.body = absl::Cord(storage::v1::DropRange().SerializeAsString());
  call.first_key = std::move(key);
  call.collection = collection_id;
  call.mutates = true;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = deadline;
  return call;
}

// A span of keys that is not yet known to be empty.
struct CollectionDropper::KeySpan {
  std::string cursor;
  std::string end;  // An empty key means the end of the key space.
};

struct CollectionDropper::DropState {
  // Returns true if the span may still hold keys of the collection.
  bool MayHoldKeys(const KeySpan& span) const {
    return !span.cursor.empty() && client::CollectionOf(span.cursor) == id &&
           (span.end.empty() || span.cursor < span.end);
  }

  uint64_t id = 0;
  Instant deadline;
  Done done;
  std::deque<KeySpan> waiting;
  size_t under_way = 0;     // Counts the spans with a running request.
  bool looking_up = false;  // The range at the first span's cursor is being looked up.
  bool starting = false;
  uint64_t emptied = 0;
  std::optional<RangeAnswer> failure;  // After the first failure nothing new is started.
};

CollectionDropper::CollectionDropper(MetaClient* meta, Dispatcher* dispatcher,
                                     client::Router* router)
    : meta_(meta), dispatcher_(dispatcher), router_(router) {}

void CollectionDropper::Drop(const ClockReading& now, const std::string& name, Instant deadline,
                             Done done) {
  auto state = std::make_shared<DropState>();
  state->deadline = deadline;
  state->done = std::move(done);
  meta_->ReadCollection(
      now, name, deadline,
      [this, state](const ClockReading& when, RangeAnswer answer, MetaClient::Collection found) {
        // A collection that is being created or already being dropped can be dropped too.
        if (found.id() == 0) return state->done(when, std::move(answer), 0);
        state->id = found.id();
        state->waiting.push_back({client::KeyPrefix(found.id()), ""});
        Mark(when, state);
      });
}

void CollectionDropper::Resume(const ClockReading& now, uint64_t collection_id, Instant deadline,
                               Done done) {
  auto state = std::make_shared<DropState>();
  state->id = collection_id;
  state->waiting.push_back({client::KeyPrefix(collection_id), ""});
  state->deadline = deadline;
  state->done = std::move(done);
  Mark(now, std::move(state));
}

void CollectionDropper::Mark(const ClockReading& now, std::shared_ptr<DropState> state) {
  storage::v1::MetaCommand command;
  command.mutable_drop_collection()->set_collection_id(state->id);
  meta_->Command(
      now, command, /*repeatable=*/true, state->deadline,
      [this, state](const ClockReading& when, RangeAnswer answer, storage::v1::MetaResult) {
        if (answer.response.outcome != Outcome::kOk) {
          return state->done(when, std::move(answer), 0);
        }
        router_->ForgetCollectionById(state->id);
        StartSpans(when, state);
      });
}

// Cached lookups call back at once, and a repeated drop meets many ranges that are already empty.
// So this function loops instead of recursing.
void CollectionDropper::StartSpans(const ClockReading& now,
                                   const std::shared_ptr<DropState>& state) {
  if (state->starting) return;
  state->starting = true;
  while (!state->looking_up && state->under_way < kSpansMax && !state->failure.has_value() &&
         !state->waiting.empty()) {
    if (!state->MayHoldKeys(state->waiting.front())) {
      state->waiting.pop_front();
      continue;
    }
    state->looking_up = true;
    meta_->FindRange(now, state->waiting.front().cursor, state->deadline,
                     [this, state](const ClockReading& when, const RangeAnswer& answer,
                                   const range::RangeDescriptor& range) {
                       state->looking_up = false;
                       OnFound(when, state, answer, range);
                       StartSpans(when, state);
                     });
  }
  state->starting = false;
  if (state->looking_up || state->under_way > 0 || state->done == nullptr) return;
  if (!state->failure.has_value()) return Remove(now, state);
  std::exchange(state->done, nullptr)(now, *std::move(state->failure), state->emptied);
}

void CollectionDropper::OnFound(const ClockReading& now, const std::shared_ptr<DropState>& state,
                                const RangeAnswer& answer, const range::RangeDescriptor& range) {
  if (answer.response.outcome != Outcome::kOk) {
    if (!state->failure.has_value()) state->failure = answer;
    return;
  }
  KeySpan& first = state->waiting.front();
  KeySpan span = first;
  const bool is_shorter =
      span.end.empty() || (!range.end_key().empty() && range.end_key() < span.end);
  if (is_shorter) span.end = range.end_key();
  first.cursor = span.end;
  const bool ours = range.collection_id() == state->id;
  // A range that the route shows as vacant may have been claimed and filled since.
  if (ours && range.dropped() && !range.vacant()) return;
  ++state->under_way;
  if (ours) {
    EmptyRange(now, state, span);
  } else {
    ConfirmForeignRange(now, state, span);
  }
}

void CollectionDropper::EmptyRange(const ClockReading& now, const std::shared_ptr<DropState>& state,
                                   const KeySpan& span) {
  dispatcher_->Send(now, EmptyRangeCall(state->id, span.cursor, state->deadline),
                    [this, state, span](const ClockReading& when, const RangeAnswer& answer) {
                      // The route was stale, and the range at the cursor belongs to another
                      // collection.
                      if (answer.wrong_collection) return Requeue(when, state, span);
                      if (answer.response.outcome == Outcome::kOk) ++state->emptied;
                      Advance(when, state, span, answer);
                    });
}

// Either an interrupted creation left the collection without a range, or the route is stale. A read
// decides it: any answer of the range, even kNotFound, confirms the generation that was asked for.
void CollectionDropper::ConfirmForeignRange(const ClockReading& now,
                                            const std::shared_ptr<DropState>& state,
                                            const KeySpan& span) {
  kv::v1::GetRequest get;
  get.set_key("k");
  RangeCall call;
  call.operation = kv::Operation::kGet;
  call.body = absl::Cord(get.SerializeAsString());
  call.first_key = span.cursor;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = state->deadline;
  dispatcher_->Send(now, std::move(call),
                    [this, state, span](const ClockReading& when, RangeAnswer answer) {
                      if (answer.response.outcome == Outcome::kNotFound) {
                        answer.response.outcome = Outcome::kOk;
                      }
                      const bool ours = answer.descriptor.collection_id() == state->id;
                      if (ours && answer.response.outcome == Outcome::kOk) {
                        return Requeue(when, state, span);
                      }
                      Advance(when, state, span, answer);
                    });
}

void CollectionDropper::Advance(const ClockReading& now, const std::shared_ptr<DropState>& state,
                                KeySpan span, const RangeAnswer& answer) {
  if (answer.response.outcome == Outcome::kOk) {
    span.cursor = answer.descriptor.end_key();
  } else if (!state->failure.has_value()) {
    state->failure = answer;
  }
  Requeue(now, state, std::move(span));
}

void CollectionDropper::Requeue(const ClockReading& now, const std::shared_ptr<DropState>& state,
                                KeySpan span) {
  --state->under_way;
  state->waiting.push_back(std::move(span));
  StartSpans(now, state);
}

void CollectionDropper::Remove(const ClockReading& now, const std::shared_ptr<DropState>& state) {
  storage::v1::MetaCommand command;
  command.mutable_remove_collection()->set_collection_id(state->id);
  meta_->Command(now, command, /*repeatable=*/true, state->deadline,
                 [done = std::exchange(state->done, nullptr), emptied = state->emptied](
                     const ClockReading& when, RangeAnswer answer, storage::v1::MetaResult) {
                   done(when, std::move(answer), emptied);
                 });
}

}  // namespace rasputin::server
