// See range_splitter.h.
//
// Repeating the command changes nothing: the parent has a new generation, and the child refuses a
// split at its own start. That refusal is recognised as success.
//
// A range also refuses a child id that is not above all ids that it has absorbed. This happens only
// after a merge that this node has not heard of, for example one that absorbed the child again. The
// split is then retried with an id from a new block, which is above all earlier ids.

#include "server/front/range_changes/range_splitter.h"

#include <utility>

#include "kv/types/table.h"
#include "range/types/descriptor.h"
#include "server/front/range_changes/range_command.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;
using storage::v1::SplitCommand;

namespace {

constexpr Duration kPause = std::chrono::milliseconds(100);
constexpr int kIdsMax = 5;

enum class RefusalCause : uint8_t {
  kTemporary,  // A merge or a change of members is running.
  kIdTooLow,   // The child's id is too low.
  kPermanent,
};

// Infers from the descriptor why the range refused the split.
RefusalCause WhyRefused(const RangeAnswer& answer, const SplitCommand& split) {
  const range::RangeDescriptor& range = answer.descriptor;
  if (answer.outcome() != Outcome::kFailedPrecondition || range.range_id() == 0) {
    return RefusalCause::kPermanent;
  }
  const bool merging = range.has_merge() && !range.merge().abandoned();
  if (merging || range.has_frozen_by() || range::ToConfiguration(range).IsJoint()) {
    return RefusalCause::kTemporary;
  }
  const bool valid =
      range::ValidateSplit(range, split.split_key(), split.child_collection_id()).ok();
  return valid ? RefusalCause::kIdTooLow : RefusalCause::kPermanent;
}

SplitCommand NewSplit(std::string full_key, uint64_t collection_id) {
  SplitCommand split;
  split.set_split_key(std::move(full_key));
  split.set_child_collection_id(collection_id);
  return split;
}

RangeCall SplitCall(const SplitCommand& split, Instant deadline) {
  RangeCall call = RangeCommand(kv::Operation::kSplit, split.split_key(), split, deadline);
  call.wants_descriptor = true;
  return call;
}

// The answer is the range that holds the key by now, which may have absorbed the vacant one.
RangeCall ClaimCall(const SplitCommand& split, Instant deadline) {
  storage::v1::ThawRange thaw;
  thaw.mutable_claim()->set_collection_id(split.child_collection_id());
  thaw.mutable_claim()->set_collection_type(split.child_collection_type());
  return RangeCommand(kv::Operation::kThaw, split.split_key(), thaw, deadline);
}

}  // namespace

Task<AnswerOr<SplitRanges>> RangeSplitter::Split(std::string full_key, uint64_t collection_id,
                                                 Instant deadline) {
  SplitCommand split = NewSplit(std::move(full_key), collection_id);
  return Shield(&tasks_, Drive(std::move(split), /*claims=*/false, deadline));
}

Task<AnswerOr<SplitRanges>> RangeSplitter::BeginCollection(const type::v1::Collection& collection,
                                                           Instant deadline) {
  SplitCommand split = NewSplit(range::CollectionPrefix(collection.id()), collection.id());
  if (kv::HasItems(collection.type())) split.set_child_collection_type(collection.type());
  return Shield(&tasks_, Drive(std::move(split), /*claims=*/true, deadline));
}

Task<AnswerOr<SplitRanges>> RangeSplitter::SplitOffVacant(uint64_t collection_id,
                                                          Instant deadline) {
  SplitCommand split = NewSplit(range::CollectionPrefix(collection_id), collection_id);
  split.set_child_is_vacant(true);
  return Shield(&tasks_, Drive(std::move(split), /*claims=*/false, deadline));
}

Task<AnswerOr<SplitRanges>> RangeSplitter::Drive(SplitCommand split, bool claims,
                                                 Instant deadline) {
  int ids_taken = 0;
  while (true) {
    const auto ranges = co_await FindOrSplit(split, &ids_taken, deadline);
    if (!ranges.ok()) co_return ranges;
    const bool found_vacant = ranges->left.range_id() == 0 && ranges->right.vacant();
    if (!claims || !found_vacant) co_return co_await Publish(*ranges, deadline);

    const auto holder =
        co_await dispatcher_->Ask<range::RangeDescriptor>(ClaimCall(split, deadline));
    if (holder.ok()) {
      router_->Learn(*holder);
    } else if (holder.outcome() == Outcome::kFailedPrecondition && now().boot + kPause < deadline) {
      co_await Sleep(kPause);
    } else {
      co_return holder;
    }
  }
}

Task<AnswerOr<SplitRanges>> RangeSplitter::FindOrSplit(SplitCommand split, int* ids_taken,
                                                       Instant deadline) {
  if (const std::optional<SplitRanges> found = FindChild(split)) co_return *found;
  while (true) {
    if (split.child_range_id() == 0) {
      ++*ids_taken;
      const auto id = co_await meta_->AllocateRangeId(deadline);
      if (!id.ok()) co_return id;
      split.set_child_range_id(*id);
    }
    const auto made =
        co_await dispatcher_->Ask<storage::v1::SplitResult>(SplitCall(split, deadline));
    if (made.ok()) {
      router_->Learn(made->left());
      router_->Learn(made->right());
      const SplitRanges ranges = {made->left(), made->right()};
      co_return ranges;
    }
    const bool refused = made.outcome() == Outcome::kFailedPrecondition ||
                         made.outcome() == Outcome::kInvalidArgument ||
                         made.outcome() == Outcome::kAlreadyExists;
    if (!refused) co_return made;
    if (const std::optional<SplitRanges> found = FindChild(split)) co_return *found;
    const RefusalCause cause = WhyRefused(made, split);
    if (cause == RefusalCause::kIdTooLow) {
      meta_->OnOldRangeId(split.child_range_id());
      if (*ids_taken >= kIdsMax) co_return made;
      split.clear_child_range_id();
    } else if (cause == RefusalCause::kTemporary && now().boot + kPause < deadline) {
      co_await Sleep(kPause);
    } else {
      co_return made;
    }
  }
}

std::optional<SplitRanges> RangeSplitter::FindChild(const SplitCommand& split) const {
  const range::RangeDescriptor* known = router_->Locate(split.split_key());
  if (known == nullptr || known->start_key() != split.split_key() ||
      known->collection_id() != split.child_collection_id()) {
    return std::nullopt;
  }
  return SplitRanges{{}, *known};
}

Task<AnswerOr<SplitRanges>> RangeSplitter::Publish(SplitRanges ranges, Instant deadline) {
  storage::v1::MetaCommand command;
  if (ranges.left.range_id() != 0) *command.mutable_put_ranges()->add_ranges() = ranges.left;
  *command.mutable_put_ranges()->add_ranges() = ranges.right;
  const auto written = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  co_return AnswerOr<SplitRanges>(written, std::move(ranges));
}

}  // namespace rasputin::server
