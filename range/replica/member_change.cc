// See member_change.h.

#include "range/replica/member_change.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::range {
namespace {

using consensus::Configuration;
using consensus::Member;
using consensus::ProposeStatus;

std::vector<Member>::const_iterator OnStore(const std::vector<Member>& members, StoreId store) {
  return std::find_if(members.begin(), members.end(),
                      [store](const Member& member) { return member.store == store; });
}

std::string NameOf(StoreId store) { return absl::StrCat("store ", store.value()); }

absl::Status AddLearner(StoreId store, ReplicaId replica, Configuration* target) {
  if (!store.IsSet()) return absl::InvalidArgumentError("no store was named");
  for (const auto* members : {&target->voters, &target->learners}) {
    if (OnStore(*members, store) != members->end()) return absl::OkStatus();
  }
  target->learners.push_back({replica, store});
  return absl::OkStatus();
}

absl::Status SetVoters(const std::vector<StoreId>& stores, Configuration* target) {
  if (stores.empty()) return absl::InvalidArgumentError("a range needs voters; none was named");
  std::vector<Member> voters;
  for (const StoreId store : stores) {
    if (OnStore(voters, store) != voters.end()) {
      return absl::InvalidArgumentError(absl::StrCat(NameOf(store), " was named twice"));
    }
    if (auto voter = OnStore(target->voters, store); voter != target->voters.end()) {
      voters.push_back(*voter);
      continue;
    }
    const auto learner = OnStore(target->learners, store);
    if (learner == target->learners.end()) {
      return absl::FailedPreconditionError(
          absl::StrCat(NameOf(store), " has no replica of the range: add a learner there first"));
    }
    voters.push_back(*learner);
    target->learners.erase(learner);
  }
  std::sort(voters.begin(), voters.end(),
            [](const Member& a, const Member& b) { return a.replica < b.replica; });
  target->voters = std::move(voters);
  return absl::OkStatus();
}

absl::Status RemoveLearner(StoreId store, Configuration* target) {
  if (OnStore(target->voters, store) != target->voters.end()) {
    return absl::FailedPreconditionError(
        absl::StrCat(NameOf(store), " holds a voter: name the other voters to remove it"));
  }
  if (auto learner = OnStore(target->learners, store); learner != target->learners.end()) {
    target->learners.erase(learner);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Configuration> ChangedMembers(const RangeDescriptor& descriptor,
                                             const Configuration& current,
                                             const ReplicaChange& change) {
  CHECK(!current.IsJoint()) << "[H-14] one change follows another";
  Configuration target = current;
  absl::Status status;
  switch (change.kind) {
    case ReplicaChange::Kind::kAddLearner: {
      uint64_t next = std::max<uint64_t>(descriptor.next_replica_id(), 1);
      for (const Member& member : current.AllMembers()) {
        next = std::max(next, member.replica.value() + 1);
      }
      status = AddLearner(change.store, ReplicaId(next), &target);
      break;
    }
    case ReplicaChange::Kind::kSetVoters:
      status = SetVoters(change.voters, &target);
      break;
    case ReplicaChange::Kind::kRemoveLearner:
      status = RemoveLearner(change.store, &target);
      break;
  }
  if (!status.ok()) return status;
  return target;
}

absl::Status StatusOfChange(ProposeStatus status) {
  switch (status) {
    case ProposeStatus::kAccepted:
      return absl::OkStatus();
    case ProposeStatus::kNotLeader:
      return absl::FailedPreconditionError("this store does not lead the range");
    case ProposeStatus::kOverloaded:
      return absl::UnavailableError("the range has too many uncommitted writes; retry later");
    case ProposeStatus::kChangeUnderWay:
      return absl::UnavailableError(
          "another change of the range's members is under way; retry later");
    case ProposeStatus::kNotReady:
      return absl::UnavailableError(
          "a replica that is to vote is not caught up yet, or the leader's lease would not hold "
          "under the new members; retry later");
    case ProposeStatus::kInvalid:
      break;
  }
  return absl::InvalidArgumentError(
      "these cannot be the members of the range: a store would hold two replicas, or a voter would "
      "become a learner");
}

}  // namespace rasputin::range
