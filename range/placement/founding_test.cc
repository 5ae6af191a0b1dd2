// Tests the steps that bring a new collection onto its stores.

#include "range/placement/founding.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "range/placement/demands.h"

namespace rasputin::range {
namespace {

// Each word is a store. It begins with its host, and may go on with `v` for a voter, `l` for a
// learner, `x` if it lacks the label, `s` if it is silent, `t` if it is tight, and `d` if it
// leaves.
std::string FoundingSteps(uint32_t factor, const std::string& words) {
  std::vector<PlacementStore> stores;
  RangeDescriptor range;
  auto* members = range.mutable_replicas();
  for (const absl::string_view word : absl::StrSplit(words, ' ')) {
    const auto has = [word](char letter) { return word.find(letter) != word.npos; };
    PlacementStore& store = stores.emplace_back();
    store.id = consensus::StoreId(stores.size());
    store.address = absl::StrCat(word.substr(0, 1), ":", stores.size());
    store.labels["disk"] = has('x') ? "hdd" : "ssd";
    store.answers = !has('s');
    store.capacity_bytes = has('t') ? 1 : 0;
    if (has('d')) store.state = type::v1::STORE_STATE_DECOMMISSIONING;
    if (has('v') || has('l')) members->Add()->set_store_id(stores.size());
    if (has('l')) members->rbegin()->set_role(type::v1::REPLICA_ROLE_LEARNER);
  }
  for (std::string steps;;) {
    const FoundingStep step = NextFoundingStep(range, {3, factor, {{"disk", "ssd"}}}, stores);
    if (step.kind == FoundingStep::Kind::kDone) return steps + "done";
    if (step.kind == FoundingStep::Kind::kWait) return steps + "wait";
    if (step.kind == FoundingStep::Kind::kNoStore) return steps + "no store";
    const auto is_there = [&](const auto& one) { return one.store_id() == step.store.value(); };
    members->erase(std::remove_if(members->begin(), members->end(), is_there), members->end());
    const bool adds = step.kind == FoundingStep::Kind::kAdd;
    if (adds) members->Add()->set_store_id(step.store.value());
    absl::StrAppend(&steps, adds ? "+" : "-", step.store.value(), " ");
  }
}

TEST(Founding, AddsTheMissingVotersOnOtherHosts) {
  EXPECT_EQ(FoundingSteps(3, "Av A B B C C"), "+3 +5 done");
  EXPECT_EQ(FoundingSteps(3, "Av Bt Cd Ds E F"), "+5 +6 done");
  EXPECT_EQ(FoundingSteps(3, "Av Bv C Dl"), "+4 done");
  EXPECT_EQ(FoundingSteps(1, "Av Bv Cv"), "done");
}

TEST(Founding, ASmallClusterGivesWhatItHas) {
  EXPECT_EQ(FoundingSteps(3, "Av"), "done");
  EXPECT_EQ(FoundingSteps(3, "Av B"), "done");
  EXPECT_EQ(FoundingSteps(5, "Av Bv Cv D"), "done");
}

TEST(Founding, SilentStoresNeverLowerTheDisksOfAWrite) {
  EXPECT_EQ(FoundingSteps(3, "Av B Cs"), "+2 done");
  EXPECT_EQ(FoundingSteps(3, "Av Bs Cs"), "wait");
  EXPECT_EQ(FoundingSteps(5, "Av Bv Cv Ds Es"), "wait");
}

TEST(Founding, LeavesNoReplicaOnAStoreWithoutTheLabels) {
  EXPECT_EQ(FoundingSteps(3, "Avx Bvxs Cv D E"), "+4 +5 -2 -1 done");
  EXPECT_EQ(FoundingSteps(3, "Av Bv Cv Dlx"), "-4 done");
  EXPECT_EQ(FoundingSteps(3, "Avx Bvx Cvx D E"), "+4 +5 -1 -2 -3 done");
  EXPECT_EQ(FoundingSteps(1, "Avx Bvx Cvs"), "wait");
  EXPECT_EQ(FoundingSteps(3, "Avx Bvx Cvx"), "no store");
}

TEST(Founding, OnlyACollectionOnEveryStoreMayHoldTheEndOfTheKeySpace) {
  const auto fails_alone = [](uint32_t factor, size_t stores) {
    return MayFailAlone({3, factor, {}}, /*default_factor=*/3, stores);
  };
  for (const size_t stores : {1, 2, 3}) EXPECT_FALSE(fails_alone(0, stores));
  EXPECT_FALSE(fails_alone(5, 5));
  EXPECT_TRUE(fails_alone(0, 4));
  EXPECT_TRUE(fails_alone(1, 2));
  EXPECT_TRUE(fails_alone(5, 4)) << "it gets only three voters";
}

}  // namespace
}  // namespace rasputin::range
