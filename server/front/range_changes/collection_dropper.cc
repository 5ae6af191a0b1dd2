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

#include "api/restores/closed_name.h"
#include "api/restores/revision_rule.h"
#include "api/route/full_key.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/range_changes/range_command.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// This many ranges are emptied at once. Their round trips overlap, and other requests still get
// through.
constexpr size_t kSpansMax = 8;

}  // namespace

RangeCall EmptyRangeCall(uint64_t collection_id, std::string key, Instant deadline, bool replaced) {
  storage::v1::DropRange drop;
  drop.set_replaced(replaced);
  RangeCall call = RangeCommand(kv::Operation::kDropRange, std::move(key), drop, deadline);
  call.collection = collection_id;
  call.wants_descriptor = true;
  return call;
}

// A span of keys that is not yet known to be empty.
struct CollectionDropper::KeySpan {
  std::string cursor;
  std::string end;  // An empty key means the end of the key space.
};

struct CollectionDropper::Progress {
  // Returns true if the span may still hold keys of the collection.
  bool MayHoldKeys(const KeySpan& span) const {
    return !span.cursor.empty() && api::CollectionOf(span.cursor) == id &&
           (span.end.empty() || span.cursor < span.end);
  }
  void Fail(const RangeAnswer& answer) {
    if (!failure.has_value()) failure = answer;
  }
  // Queues what is left of the span behind the range that has answered, or records the failure.
  void Advance(const KeySpan& span, const RangeAnswer& answer) {
    if (!answer.ok()) return Fail(answer);
    waiting.push_back({answer.descriptor.end_key(), span.end});
  }

  uint64_t id = 0;
  bool replaced = false;
  Instant deadline;
  std::deque<KeySpan> waiting;
  uint64_t emptied = 0;
  std::optional<RangeAnswer> failure;  // After the first failure nothing new is started.
};

Task<AnswerOr<uint64_t>> CollectionDropper::Drop(std::string name, Instant deadline) {
  return Shield(&tasks_, DropByName(std::move(name), deadline));
}

Task<AnswerOr<uint64_t>> CollectionDropper::Resume(uint64_t collection_id, Instant deadline) {
  return Shield(&tasks_, DropById(collection_id, deadline));
}

Task<AnswerOr<uint64_t>> CollectionDropper::DropByName(std::string name, Instant deadline) {
  const auto found = co_await meta_->ReadCollection(std::move(name), deadline);
  // A collection that is being created or already being dropped can be dropped too.
  if (found->id() == 0) co_return found;
  co_return co_await DropById(found->id(), deadline);
}

Task<AnswerOr<uint64_t>> CollectionDropper::DropById(uint64_t collection_id, Instant deadline) {
  storage::v1::MetaCommand mark;
  mark.mutable_drop_collection()->set_collection_id(collection_id);
  const auto marked = co_await meta_->Command(std::move(mark), /*repeatable=*/true, deadline);
  if (!marked.ok()) co_return marked;
  router_->ForgetCollectionById(collection_id);

  const type::v1::Collection& collection = marked->collection();
  if (collection.type() == type::v1::COLLECTION_TYPE_ETCD && collection.ready()) {
    const RangeAnswer remembered = co_await RememberRevision(collection, deadline);
    if (!remembered.ok()) co_return remembered;
  }
  Progress drop;
  drop.replaced = collection.name() != api::NameWithoutId(collection.name());
  drop.id = collection_id;
  drop.deadline = deadline;
  drop.waiting.emplace_back().cursor = api::KeyPrefix(collection_id);
  co_await EmptySpans(&drop);
  if (drop.failure.has_value()) co_return AnswerOr<uint64_t>(*drop.failure, drop.emptied);

  storage::v1::MetaCommand remove;
  remove.mutable_remove_collection()->set_collection_id(collection_id);
  const auto removed = co_await meta_->Command(std::move(remove), /*repeatable=*/true, deadline);
  co_return AnswerOr<uint64_t>(removed, drop.emptied);
}

Task<RangeAnswer> CollectionDropper::RememberRevision(type::v1::Collection keyspace,
                                                      Instant deadline) {
  RangeCall read;
  read.operation = kv::Operation::kKeyspaceRead;
  read.first_key = api::KeyPrefix(keyspace.id());
  read.repeatable = true;
  read.by_id = true;
  read.deadline = deadline;
  const auto found = co_await dispatcher_->Ask<storage::v1::KeyspaceAnswer>(std::move(read));
  if (IsNotExecuted(found.outcome())) co_return found;
  // Every load goes on above a low revision. An emptied or damaged range tells none.
  if (found->state().revision() < api::kRevisionsSkipped) co_return RangeAnswer();
  co_return co_await meta_->RaiseRevision(keyspace.name(), found->state().revision(), deadline);
}

Task<> CollectionDropper::EmptySpans(Progress* drop) {
  TaskGroup requests(scheduler_);
  while (!drop->failure.has_value() && (!drop->waiting.empty() || requests.size() > 0)) {
    if (drop->waiting.empty() || requests.size() >= kSpansMax) {
      co_await requests.AwaitAtMost(requests.size() - 1);
      continue;
    }
    KeySpan span = drop->waiting.front();
    if (!drop->MayHoldKeys(span)) {
      drop->waiting.pop_front();
      continue;
    }
    const auto range = co_await meta_->FindRange(span.cursor, drop->deadline);
    if (!range.ok()) {
      drop->Fail(range);
      break;
    }
    const std::string& end = range->end_key();
    if (span.end.empty() || (!end.empty() && end < span.end)) span.end = end;
    drop->waiting.front().cursor = span.end;
    if (range->collection_id() != drop->id) {
      requests.Spawn(ConfirmForeignRange(drop, std::move(span)));
    } else if (!range->dropped() || range->vacant()) {
      // A range that the route shows as vacant may have been claimed and filled since.
      requests.Spawn(EmptyRange(drop, std::move(span)));
    }
  }
  co_await requests.Join();
}

Task<> CollectionDropper::EmptyRange(Progress* drop, KeySpan span) {
  const RangeAnswer answer = co_await dispatcher_->Send(
      EmptyRangeCall(drop->id, span.cursor, drop->deadline, drop->replaced));
  if (answer.ok()) ++drop->emptied;
  if (answer.wrong_collection) {
    drop->waiting.push_back(std::move(span));  // The route was stale.
  } else {
    drop->Advance(span, answer);
  }
}

// The route names a range of another collection at the cursor. Either an interrupted creation left
// the collection without a range, or the route is stale. A read decides it: any answer of the
// range, even kNotFound, confirms the generation that was asked for.
Task<> CollectionDropper::ConfirmForeignRange(Progress* drop, KeySpan span) {
  kv::v1::GetRequest get;
  get.set_key("k");
  RangeCall call;
  call.operation = kv::Operation::kGet;
  call.body = absl::Cord(get.SerializeAsString());
  call.first_key = span.cursor;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = drop->deadline;
  RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
  if (answer.outcome() == Outcome::kNotFound) answer.response.outcome = Outcome::kOk;
  if (answer.ok() && answer.descriptor.collection_id() == drop->id) {
    drop->waiting.push_back(std::move(span));
  } else {
    drop->Advance(span, answer);
  }
}

}  // namespace rasputin::server
