// See range_splitter.h.
//
// Repeating the command changes nothing: the parent has a new generation, and the child refuses a
// split at its own start. That refusal is recognised as success.
//
// A range also refuses a child id that is not above all ids that it has absorbed. This happens only
// after a merge that this node has not heard of, for example one that absorbed the child again. The
// split is then retried with an id from a new block, which is above all earlier ids.

#include "server/front/range_changes/range_splitter.h"

#include <memory>
#include <utility>

#include "kv/types/table.h"
#include "range/types/descriptor.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr Duration kPause = std::chrono::milliseconds(100);
constexpr int kIdsMax = 5;

enum class RefusalCause : uint8_t {
  kTemporary,  // A merge or a change of members is running.
  kIdTooLow,   // The child's id is too low.
  kPermanent,
};

// Infers from the descriptor why the range refused the split.
RefusalCause WhyRefused(const range::RangeDescriptor& range, const std::string& full_key,
                        uint64_t collection_id) {
  if (range.range_id() == 0) return RefusalCause::kPermanent;
  const bool merging = range.has_merge() && !range.merge().abandoned();
  if (merging || range.has_frozen_by() || range::ToConfiguration(range).IsJoint()) {
    return RefusalCause::kTemporary;
  }
  return range::ValidateSplit(range, full_key, collection_id).ok() ? RefusalCause::kIdTooLow
                                                                   : RefusalCause::kPermanent;
}

}  // namespace

struct RangeSplitter::SplitState {
  std::string full_key;
  uint64_t collection_id = 0;
  type::v1::CollectionType new_type = type::v1::COLLECTION_TYPE_UNSPECIFIED;
  bool claims = false;
  bool child_is_vacant = false;
  Instant deadline;
  Done done;
  uint64_t child_id = 0;
  int ids_taken = 0;
  SplitRanges ranges;
};

RangeSplitter::RangeSplitter(MetaClient* meta, Dispatcher* dispatcher, client::Router* router)
    : meta_(meta), dispatcher_(dispatcher), router_(router) {}

void RangeSplitter::Split(const ClockReading& now, const std::string& full_key,
                          uint64_t collection_id, Instant deadline, Done done) {
  auto state = std::make_shared<SplitState>();
  state->full_key = full_key;
  state->collection_id = collection_id;
  state->deadline = deadline;
  state->done = std::move(done);
  Start(now, std::move(state));
}

void RangeSplitter::BeginCollection(const ClockReading& now, const type::v1::Collection& collection,
                                    Instant deadline, Done done) {
  auto state = std::make_shared<SplitState>();
  state->full_key = range::CollectionPrefix(collection.id());
  state->collection_id = collection.id();
  state->claims = true;
  // Older programs would leave the type out of their descriptors.
  if (kv::HasItems(collection.type())) state->new_type = collection.type();
  state->deadline = deadline;
  state->done = std::move(done);
  Start(now, std::move(state));
}

void RangeSplitter::SplitOffVacant(const ClockReading& now, uint64_t collection_id,
                                   Instant deadline, Done done) {
  auto state = std::make_shared<SplitState>();
  state->full_key = range::CollectionPrefix(collection_id);
  state->collection_id = collection_id;
  state->child_is_vacant = true;
  state->deadline = deadline;
  state->done = std::move(done);
  Start(now, std::move(state));
}

void RangeSplitter::Start(const ClockReading& now, std::shared_ptr<SplitState> state) {
  const auto* known = router_->Locate(state->full_key);
  if (known != nullptr && known->start_key() == state->full_key &&
      known->collection_id() == state->collection_id) {
    return TakeExisting(now, std::move(state), *known);
  }
  Begin(now, std::move(state));
}

void RangeSplitter::Begin(const ClockReading& now, std::shared_ptr<SplitState> state) {
  ++state->ids_taken;
  meta_->AllocateRangeId(now, state->deadline,
                         [this, state](const ClockReading& when, RangeAnswer answer, uint64_t id) {
                           if (answer.response.outcome != Outcome::kOk)
                             return state->done(when, std::move(answer), {});
                           state->child_id = id;
                           SendSplit(when, state);
                         });
}

void RangeSplitter::SendSplit(const ClockReading& now, std::shared_ptr<SplitState> state) {
  storage::v1::SplitCommand command;
  command.set_split_key(state->full_key);
  command.set_child_range_id(state->child_id);
  command.set_child_collection_id(state->collection_id);
  command.set_child_collection_type(state->new_type);
  command.set_child_is_vacant(state->child_is_vacant);
  RangeCall call;
  call.operation = kv::Operation::kSplit;
  call.body = absl::Cord(command.SerializeAsString());
  call.first_key = state->full_key;
  call.mutates = true;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = state->deadline;
  dispatcher_->Send(
      now, std::move(call), [this, state](const ClockReading& when, RangeAnswer answer) {
        if (answer.response.outcome != Outcome::kOk)
          return OnRefused(when, state, std::move(answer));
        storage::v1::SplitResult result;
        if (!result.ParseFromString(std::string(answer.response.body))) {
          answer.response.outcome = Outcome::kOutcomeUnknown;
          answer.response.message = "the range answered with something that cannot be read";
          return state->done(when, std::move(answer), {});
        }
        router_->Learn(result.left());
        router_->Learn(result.right());
        state->ranges.left = result.left();
        state->ranges.right = result.right();
        Publish(when, state);
      });
}

void RangeSplitter::OnRefused(const ClockReading& now, std::shared_ptr<SplitState> state,
                              RangeAnswer answer) {
  const bool refused = answer.response.outcome == Outcome::kFailedPrecondition ||
                       answer.response.outcome == Outcome::kInvalidArgument ||
                       answer.response.outcome == Outcome::kAlreadyExists;
  const auto* range = router_->Locate(state->full_key);
  if (!refused) return state->done(now, std::move(answer), {});
  if (range != nullptr && range->start_key() == state->full_key &&
      range->collection_id() == state->collection_id) {
    return TakeExisting(now, std::move(state), *range);
  }
  const bool precondition = answer.response.outcome == Outcome::kFailedPrecondition;
  switch (precondition ? WhyRefused(answer.descriptor, state->full_key, state->collection_id)
                       : RefusalCause::kPermanent) {
    case RefusalCause::kTemporary:
      if (now.boot + kPause >= state->deadline) break;
      return dispatcher_->After(
          now, kPause, [this, state](const ClockReading& when) { SendSplit(when, state); });
    case RefusalCause::kIdTooLow:
      meta_->OnOldRangeId(state->child_id);
      if (state->ids_taken >= kIdsMax) break;
      return Begin(now, std::move(state));
    case RefusalCause::kPermanent:
      break;
  }
  state->done(now, std::move(answer), {});
}

void RangeSplitter::TakeExisting(const ClockReading& now, std::shared_ptr<SplitState> state,
                                 const range::RangeDescriptor& range) {
  if (state->claims && range.vacant()) return SendClaim(now, std::move(state));
  state->ranges.right = range;
  Publish(now, std::move(state));
}

// The answer is the range that holds the key by now, which may have absorbed the vacant one.
void RangeSplitter::SendClaim(const ClockReading& now, std::shared_ptr<SplitState> state) {
  storage::v1::ThawRange command;
  command.mutable_claim()->set_collection_id(state->collection_id);
  command.mutable_claim()->set_collection_type(state->new_type);
  RangeCall call;
  call.operation = kv::Operation::kThaw;
  call.body = absl::Cord(command.SerializeAsString());
  call.first_key = state->full_key;
  call.mutates = true;
  call.repeatable = true;
  call.deadline = state->deadline;
  dispatcher_->Send(
      now, std::move(call), [this, state](const ClockReading& when, RangeAnswer answer) {
        const Outcome outcome = answer.response.outcome;
        if (outcome == Outcome::kFailedPrecondition && when.boot + kPause < state->deadline) {
          return dispatcher_->After(
              when, kPause, [this, state](const ClockReading& later) { Start(later, state); });
        }
        if (outcome != Outcome::kOk) return state->done(when, std::move(answer), {});
        range::RangeDescriptor range;
        if (range.ParseFromString(std::string(answer.response.body))) router_->Learn(range);
        Start(when, state);
      });
}

void RangeSplitter::Publish(const ClockReading& now, std::shared_ptr<SplitState> state) {
  storage::v1::MetaCommand command;
  if (state->ranges.left.range_id() != 0) {
    *command.mutable_put_ranges()->add_ranges() = state->ranges.left;
  }
  *command.mutable_put_ranges()->add_ranges() = state->ranges.right;
  meta_->Command(now, command, /*repeatable=*/true, state->deadline,
                 [state](const ClockReading& when, RangeAnswer answer, storage::v1::MetaResult) {
                   state->done(when, std::move(answer), state->ranges);
                 });
}

}  // namespace rasputin::server
