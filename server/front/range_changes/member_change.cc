// See member_change.h.

#include "server/front/range_changes/member_change.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"
#include "rasputin/peer/v1/peer.pb.h"

namespace rasputin::server {
namespace {

using range::IsLearner;
using range::IsVoter;
using range::ReplicaChange;
using type::v1::ReplicaDescriptor;
using ChangeKind = ReplicaChange::Kind;

const ReplicaDescriptor* ReplicaOn(const range::RangeDescriptor& range, uint64_t store) {
  return store == 0 ? nullptr : range::FindStore(range, StoreId(store));
}

MemberStep Ask(ChangeKind kind, uint64_t store, std::string text) {
  return {MemberStep::Kind::kAsk, {kind, StoreId(store), {}}, std::move(text)};
}

MemberStep Refuse(std::string text) { return {MemberStep::Kind::kRefuse, {}, std::move(text)}; }

// `voters` is the number that the change would leave.
MemberStep RefuseTooFew(const range::RangeDescriptor& range, uint64_t add, uint64_t remove,
                        size_t voters, size_t voters_min) {
  const std::string fewer =
      absl::StrCat("range ", range.range_id(), " would have ", voters, " voting ",
                   voters == 1 ? "replica" : "replicas", " where ", voters_min, " were to be");
  if (add == 0) {
    return Refuse(absl::StrCat(fewer,
                               ": others have changed its members meanwhile; look at `rasputin "
                               "range replicas ",
                               range.range_id(), "` and repeat the call if it is still wanted"));
  }
  return Refuse(absl::StrCat(fewer, ", since store ", add,
                             " holds one already: nothing was changed; replace the one on store ",
                             remove, " by a store that holds none"));
}

}  // namespace

VoterBounds BoundsOf(const range::RangeDescriptor& range, uint64_t add, uint64_t remove) {
  const ReplicaDescriptor* removed = ReplicaOn(range, remove);
  if (removed == nullptr || !IsVoter(*removed)) return {};
  const size_t voters = range::CountFutureVoters(range);
  if (add == 0) return {voters - 1, SIZE_MAX};
  return {voters, voters};
}

MemberStep NextMemberStep(const range::RangeDescriptor& range, uint64_t add, uint64_t remove,
                          const VoterBounds& bounds) {
  if (range::IsJoint(range)) return {MemberStep::Kind::kWait, {}, "the voters are changing"};
  const ReplicaDescriptor* added = ReplicaOn(range, add);
  const ReplicaDescriptor* removed = ReplicaOn(range, remove);
  if (add != 0 && remove != 0 && added == nullptr && removed == nullptr) {
    return Refuse(absl::StrCat("store ", remove, " holds no replica of range ", range.range_id(),
                               ", so that store ", add,
                               " cannot take its place: `rasputin range "
                               "replicas ",
                               range.range_id(), "` shows who holds one"));
  }
  const auto stay = static_cast<size_t>(std::count_if(
      range.replicas().begin(), range.replicas().end(),
      [remove](const auto& one) { return IsVoter(one) && one.store_id() != remove; }));
  const bool votes = added != nullptr && IsVoter(*added);
  if (add != 0 && !votes && stay >= bounds.max) {
    // Somebody else has added a voter meanwhile, which serves as the replacement.
    if (added == nullptr) return NextMemberStep(range, 0, remove, bounds);
    return Ask(ChangeKind::kRemoveLearner, add,
               absl::StrCat("another store has taken the place of store ", remove,
                            ": the copy on store ", add, " is being removed"));
  }
  if (add != 0 && added == nullptr) {
    return Ask(ChangeKind::kAddLearner, add, absl::StrCat("store ", add, " is getting a copy"));
  }
  const bool promotes = added != nullptr && IsLearner(*added);
  const bool removes_voter = removed != nullptr && IsVoter(*removed);
  if (promotes || removes_voter) {
    std::vector<StoreId> voters;
    for (const ReplicaDescriptor& replica : range.replicas()) {
      const bool stays = IsVoter(replica) && replica.store_id() != remove;
      if (stays || replica.store_id() == add) voters.push_back(StoreId(replica.store_id()));
    }
    if (voters.empty()) {
      return Refuse(absl::StrCat("store ", remove, " holds the only voting replica of range ",
                                 range.range_id(), ": add another one first"));
    }
    if (removes_voter && voters.size() < bounds.min) {
      return RefuseTooFew(range, add, remove, voters.size(), bounds.min);
    }
    return {MemberStep::Kind::kAsk,
            {ChangeKind::kSetVoters, StoreId(), std::move(voters)},
            promotes ? absl::StrCat("the copy on store ", add, " is catching up")
                     : absl::StrCat("the replica on store ", remove, " is being removed")};
  }
  if (removed != nullptr) {
    return Ask(ChangeKind::kRemoveLearner, remove,
               absl::StrCat("the copy on store ", remove, " is being removed"));
  }
  return {};
}

absl::Cord EncodeReplicaChange(const ReplicaChange& change) {
  peer::v1::ReplicaChange message;
  switch (change.kind) {
    case ChangeKind::kAddLearner:
      message.set_add_learner_store_id(change.store.value());
      break;
    case ChangeKind::kSetVoters:
      for (const StoreId store : change.voters) {
        message.mutable_set_voters()->add_store_ids(store.value());
      }
      break;
    case ChangeKind::kRemoveLearner:
      message.set_remove_learner_store_id(change.store.value());
      break;
  }
  return absl::Cord(message.SerializeAsString());
}

std::optional<ReplicaChange> DecodeReplicaChange(const absl::Cord& body) {
  peer::v1::ReplicaChange message;
  if (!message.ParseFromString(std::string(body))) return std::nullopt;
  switch (message.step_case()) {
    case peer::v1::ReplicaChange::kAddLearnerStoreId:
      if (message.add_learner_store_id() == 0) return std::nullopt;
      return ReplicaChange{ChangeKind::kAddLearner, StoreId(message.add_learner_store_id()), {}};
    case peer::v1::ReplicaChange::kSetVoters: {
      ReplicaChange change{ChangeKind::kSetVoters, StoreId(), {}};
      for (const uint64_t store : message.set_voters().store_ids()) {
        if (store == 0) return std::nullopt;
        change.voters.push_back(StoreId(store));
      }
      if (change.voters.empty()) return std::nullopt;
      return change;
    }
    case peer::v1::ReplicaChange::kRemoveLearnerStoreId:
      if (message.remove_learner_store_id() == 0) return std::nullopt;
      return ReplicaChange{
          ChangeKind::kRemoveLearner, StoreId(message.remove_learner_store_id()), {}};
    case peer::v1::ReplicaChange::STEP_NOT_SET:
      return std::nullopt;
  }
  return std::nullopt;
}

}  // namespace rasputin::server
