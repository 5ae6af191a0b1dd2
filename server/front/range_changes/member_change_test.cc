// Tests which step follows from a range's members and the requested change.

#include "server/front/range_changes/member_change.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace rasputin::server {
namespace {

using range::ReplicaChange;
using Kind = MemberStep::Kind;
using Step = ReplicaChange::Kind;

// Each letter is the role on store 1, 2 and so on: v(oter), i(ncoming), o(utgoing), l(earner), or -
// for no replica.
range::RangeDescriptor Range(const std::string& members) {
  range::RangeDescriptor range;
  range.set_range_id(7);
  for (size_t i = 0; i < members.size(); ++i) {
    if (members[i] == '-') continue;
    auto* replica = range.add_replicas();
    replica->set_replica_id(i + 10);
    replica->set_store_id(i + 1);
    replica->set_role(members[i] == 'v'   ? type::v1::REPLICA_ROLE_VOTER
                      : members[i] == 'i' ? type::v1::REPLICA_ROLE_INCOMING
                      : members[i] == 'o' ? type::v1::REPLICA_ROLE_OUTGOING
                                          : type::v1::REPLICA_ROLE_LEARNER);
  }
  return range;
}

struct Case {
  std::string members;
  uint64_t add;
  uint64_t remove;
  Kind kind;
  Step step = Step::kAddLearner;
  std::vector<uint64_t> stores = {};
};

TEST(MemberChange, ChoosesTheNextStepFromTheRangeAlone) {
  const Case cases[] = {
      // A store is added.
      {"vvv", 4, 0, Kind::kAsk, Step::kAddLearner, {4}},
      {"vvvl", 4, 0, Kind::kAsk, Step::kSetVoters, {1, 2, 3, 4}},
      {"vvvi", 4, 0, Kind::kWait},
      {"vvvv", 4, 0, Kind::kDone},
      // A store is removed.
      {"vvvv", 0, 4, Kind::kAsk, Step::kSetVoters, {1, 2, 3}},
      {"vvvo", 0, 4, Kind::kWait},
      {"vvvl", 0, 4, Kind::kAsk, Step::kRemoveLearner, {4}},
      {"vvv", 0, 4, Kind::kDone},
      // A store is replaced. The old voter stays until the new one has caught up.
      {"vvv", 4, 3, Kind::kAsk, Step::kAddLearner, {4}},
      {"vvvl", 4, 3, Kind::kAsk, Step::kSetVoters, {1, 2, 4}},
      {"vvoi", 4, 3, Kind::kWait},
      {"vv-v", 4, 3, Kind::kDone},
      {"vvvv", 4, 3, Kind::kAsk, Step::kSetVoters, {1, 2, 4}},
      {"vvlv", 4, 3, Kind::kAsk, Step::kRemoveLearner, {3}},
      // What others have begun is not undone.
      {"vvv-l", 4, 3, Kind::kAsk, Step::kAddLearner, {4}},
      // There is nothing to replace.
      {"vvv", 5, 4, Kind::kRefuse},
      // The last voter cannot be removed.
      {"v", 0, 1, Kind::kRefuse},
      {"vl", 0, 1, Kind::kRefuse},
      {"vl", 2, 1, Kind::kAsk, Step::kSetVoters, {2}},
  };
  for (const Case& test : cases) {
    const MemberStep next = NextMemberStep(Range(test.members), test.add, test.remove, {});
    const std::string name =
        test.members + " +" + std::to_string(test.add) + " -" + std::to_string(test.remove);
    EXPECT_EQ(next.kind, test.kind) << name;
    EXPECT_EQ(next.text.empty(), test.kind == Kind::kDone) << name;
    if (test.kind != Kind::kAsk) continue;
    EXPECT_EQ(next.change.kind, test.step) << name;
    std::vector<uint64_t> stores;
    if (next.change.store.IsSet()) stores.push_back(next.change.store.value());
    for (const StoreId store : next.change.voters) stores.push_back(store.value());
    EXPECT_EQ(stores, test.stores) << name;
  }
}

// Store 4 was meant to replace store 3, but somebody else has used it to replace store 2.
TEST(MemberChange, LeavesAsManyVotersAsWereToBe) {
  const range::RangeDescriptor others = Range("v-vv");
  EXPECT_EQ(NextMemberStep(others, 4, 3, {}).kind, Kind::kAsk);
  const MemberStep step = NextMemberStep(others, 4, 3, {3});
  EXPECT_EQ(step.kind, Kind::kRefuse);
  EXPECT_EQ(step.text,
            "range 7 would have 2 voting replicas where 3 were to be, since store 4 holds one "
            "already: nothing was changed; replace the one on store 3 by a store that holds none");
  EXPECT_EQ(NextMemberStep(Range("vvvl"), 4, 3, {3}).kind, Kind::kAsk);
  EXPECT_EQ(NextMemberStep(Range("vvvv"), 0, 3, {3}).kind, Kind::kAsk);
  EXPECT_EQ(NextMemberStep(Range("vvv"), 0, 3, {3}).kind, Kind::kRefuse);
  // An addition is never refused for leaving too few voters.
  EXPECT_EQ(NextMemberStep(Range("vl"), 2, 0, {3}).kind, Kind::kAsk);
}

// Store 3 was replaced by 5 while 4 was getting a copy for the same purpose.
TEST(MemberChange, ACopyThatCameTooLateGoes) {
  const MemberStep step = NextMemberStep(Range("vv-lv"), 4, 3, {3, 3});
  EXPECT_EQ(step.kind, Kind::kAsk);
  EXPECT_EQ(step.change.kind, Step::kRemoveLearner);
  EXPECT_EQ(step.change.store, StoreId(4));
  // If store 3 was only removed, the learner is still needed.
  EXPECT_EQ(NextMemberStep(Range("vv-l"), 4, 3, {3, 3}).change.kind, Step::kSetVoters);
}

TEST(MemberChange, BoundsAreThoseOfTheRangeWhenItBegins) {
  const auto bounds = [](const std::string& members, uint64_t add, uint64_t remove) {
    const VoterBounds found = BoundsOf(Range(members), add, remove);
    return std::make_pair(found.min, found.max);
  };
  EXPECT_EQ(bounds("vvv", 4, 3), std::make_pair(size_t{3}, size_t{3}));
  EXPECT_EQ(bounds("vvv", 0, 3), std::make_pair(size_t{2}, SIZE_MAX));
  EXPECT_EQ(bounds("vvv", 4, 0), std::make_pair(size_t{0}, SIZE_MAX));
  EXPECT_EQ(bounds("vvvl", 5, 4), std::make_pair(size_t{0}, SIZE_MAX)) << "a copy has no vote";
  EXPECT_EQ(bounds("vv-v", 4, 3), std::make_pair(size_t{0}, SIZE_MAX)) << "it is done";
}

// Returns the members after the step.
std::string Take(const ReplicaChange& change, std::string members) {
  const auto at = [&](StoreId store) -> char& { return members[store.value() - 1]; };
  if (change.kind == Step::kAddLearner) at(change.store) = 'l';
  if (change.kind == Step::kRemoveLearner) at(change.store) = '-';
  if (change.kind != Step::kSetVoters) return members;
  std::replace(members.begin(), members.end(), 'v', '-');
  for (const StoreId store : change.voters) at(store) = 'v';
  return members;
}

// Tries every pair of members at the start of the change and members after others have interfered.
TEST(MemberChange, ComesToAnEndHoweverOthersHaveChangedTheRange) {
  constexpr char kRoles[] = "vl-";
  const auto nth = [&](int n) {
    std::string members(5, '-');
    for (char& member : members) {
      member = kRoles[n % 3];
      n /= 3;
    }
    return members;
  };
  for (int before = 0; before < 243; ++before) {
    const VoterBounds bounds = BoundsOf(Range(nth(before)), 3, 1);
    for (int now = 0; now < 243; ++now) {
      std::string members = nth(now);
      MemberStep step = NextMemberStep(Range(members), 3, 1, bounds);
      for (int steps = 0; step.kind == Kind::kAsk; ++steps) {
        ASSERT_LT(steps, 5) << nth(before) << ", then " << nth(now) << ", at last " << members;
        members = Take(step.change, members);
        step = NextMemberStep(Range(members), 3, 1, bounds);
      }
      EXPECT_TRUE(step.kind == Kind::kRefuse || members[0] == '-') << nth(now) << members;
    }
  }
}

TEST(MemberChange, AStepSurvivesItsWayToTheLeader) {
  for (const ReplicaChange& change :
       {ReplicaChange{Step::kAddLearner, StoreId(4), {}},
        ReplicaChange{Step::kSetVoters, StoreId(), {StoreId(1), StoreId(4)}},
        ReplicaChange{Step::kRemoveLearner, StoreId(9), {}}}) {
    const auto decoded = DecodeReplicaChange(EncodeReplicaChange(change));
    ASSERT_TRUE(decoded.has_value());
    EXPECT_EQ(decoded->kind, change.kind);
    EXPECT_EQ(decoded->store, change.store);
    EXPECT_EQ(decoded->voters, change.voters);
  }
}

TEST(MemberChange, ABodyThatIsNoStepIsRefused) {
  // The bodies are: empty, a broken varint, a learner on store 0, and an empty set of voters.
  for (const std::string& body : {std::string(), std::string("\x08\xff"),
                                  std::string("\x08\x00", 2), std::string("\x12\x00", 2)}) {
    EXPECT_FALSE(DecodeReplicaChange(absl::Cord(body)).has_value());
  }
}

}  // namespace
}  // namespace rasputin::server
