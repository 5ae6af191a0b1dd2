// Histories of answers that read several keys: right ones, wrong ones, and small random ones
// against brute force.

#include "tests/harness/linearizability/instants.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>

namespace rasputin::linearizability {
namespace {

Operation At(int64_t called, int64_t returned, Kind kind, std::string key) {
  static uint64_t process = 0;
  Operation operation;
  operation.process = ++process;
  operation.kind = kind;
  operation.key = std::move(key);
  operation.called_ns = called;
  operation.returned_ns = returned;
  operation.result = returned == kNever ? Result::kUnknown : Result::kOk;
  return operation;
}

Operation Set(int64_t called, int64_t returned, std::string key, uint64_t version) {
  Operation operation = At(called, returned, Kind::kSet, std::move(key));
  operation.value = "v" + std::to_string(version);
  if (operation.result == Result::kOk) operation.version = version;
  return operation;
}

// `version`: of what was deleted, or read; 0: it was absent.
Operation Delete(int64_t called, int64_t returned, std::string key, uint64_t version) {
  Operation operation = At(called, returned, Kind::kDelete, std::move(key));
  if (version != 0) operation.observed = "v" + std::to_string(version);
  operation.version = version;
  return operation;
}

// One instant.
History Page(int64_t called, int64_t returned, const std::map<std::string, uint64_t>& versions) {
  static uint64_t instant = 0;
  ++instant;
  History reads;
  for (const auto& [key, version] : versions) {
    Operation read = At(called, returned, Kind::kGet, key);
    if (version != 0) read.observed = "v" + std::to_string(version);
    read.version = version;
    read.instant = instant;
    reads.push_back(read);
  }
  return reads;
}

Judgement Judge(const std::vector<History>& parts) {
  History history;
  for (const History& part : parts) history.insert(history.end(), part.begin(), part.end());
  return CheckInstants(history).judgement;
}

constexpr Judgement kWell = Judgement::kLinearizable;
constexpr Judgement kViolation = Judgement::kViolation;

// All that a batch does has one version.
TEST(Instants, ExplainAnAbsenceWithinABatchByItsOwnDeletion) {
  Operation first = Set(10, 20, "a", 5);
  first.value = "first";
  Operation deletion = Delete(10, 20, "a", 5);
  deletion.observed = "first";
  const Operation nothing = Delete(10, 20, "a", 0);
  const History batch = {first, deletion, nothing, Set(10, 20, "a", 5)};
  EXPECT_EQ(Judge({batch, {Delete(30, 40, "a", 5)}}), kWell);
  EXPECT_EQ(Judge({{Set(10, 20, "a", 5), nothing}, {Delete(30, 40, "a", 5)}}), kWell)
      << "before it";
  EXPECT_EQ(Judge({{Set(1, 2, "a", 5), nothing}, {Delete(30, 40, "a", 5)}}), kViolation);
}

TEST(Instants, RefuseALaterWriteWithoutAnEarlierOneOfAnotherKey) {
  const History writes = {Set(10, 20, "a", 1), Set(30, 40, "z", 2)};
  EXPECT_EQ(Judge({writes, Page(0, 50, {{"a", 0}, {"z", 2}})}), kViolation);
  EXPECT_EQ(Judge({writes, Page(0, 50, {{"a", 0}, {"z", 0}})}), kWell);
  EXPECT_EQ(Judge({writes, Page(0, 50, {{"a", 1}, {"z", 0}})}), kWell);
  EXPECT_EQ(Judge({writes, Page(0, 50, {{"a", 1}, {"z", 2}})}), kWell);
  EXPECT_EQ(Judge({writes, Page(0, 50, {{"a", 0}}), Page(0, 50, {{"z", 2}})}), kWell)
      << "two answers are two instants";
}

TEST(Instants, RefuseTwoAnswersThatSawTwoWritesInDifferentOrder) {
  const History writes = {Set(0, 90, "a", 1), Set(0, 90, "z", 2)};
  const History one = Page(10, 80, {{"a", 1}, {"z", 0}});
  const History other = Page(10, 80, {{"a", 0}, {"z", 2}});
  EXPECT_EQ(Judge({writes, one}), kWell);
  EXPECT_EQ(Judge({writes, other}), kWell);
  EXPECT_EQ(Judge({writes, one, other}), kViolation);
}

TEST(Instants, FollowAKeyThroughItsDeletions) {
  const History writes = {Set(0, 10, "a", 1), Delete(20, 30, "a", 1), Set(40, 50, "a", 2),
                          Set(60, 70, "z", 3)};
  EXPECT_EQ(Judge({writes, Page(0, 80, {{"a", 0}, {"z", 3}})}), kViolation);
  EXPECT_EQ(Judge({writes, Page(0, 80, {{"a", 1}, {"z", 3}})}), kViolation);
  EXPECT_EQ(Judge({writes, Page(0, 80, {{"a", 0}, {"z", 0}})}), kWell);
  EXPECT_EQ(Judge({writes, Page(55, 80, {{"a", 0}, {"z", 0}})}), kViolation)
      << "nothing deleted it";
  const History lost = {Delete(52, kNever, "a", 0)};
  EXPECT_EQ(Judge({writes, lost, Page(55, 80, {{"a", 0}, {"z", 3}})}), kWell);
}

TEST(Instants, LetAWriteOfUnknownOutcomeTakeEffectWhenItWasSeen) {
  const History writes = {Set(10, kNever, "a", 1), Set(30, 40, "z", 2)};
  EXPECT_EQ(Judge({writes, Page(50, 60, {{"a", 0}, {"z", 2}}), Page(70, 80, {{"a", 1}})}), kWell);
  EXPECT_EQ(Judge({writes, Page(50, 60, {{"a", 1}}), Page(70, 80, {{"a", 0}, {"z", 2}})}),
            kViolation);
}

// ---- Small random histories against all orders.

// What an operation finds or leaves.
bool Fits(const History& step, std::map<std::string, uint64_t>* state) {
  for (const Operation& operation : step) {
    uint64_t& version = (*state)[operation.key];
    if (operation.kind == Kind::kSet) {
      version = std::stoull(operation.value.substr(1));
      uint64_t& highest = (*state)[operation.key + " highest"];
      if (version < highest) return false;
      highest = version;
      continue;
    }
    if (operation.result == Result::kOk && operation.version != version) return false;
    if (operation.kind == Kind::kDelete) version = 0;
  }
  return true;
}

bool Explains(const std::vector<History>& steps, uint32_t left,
              const std::map<std::string, uint64_t>& state) {
  int64_t first_return = kNever;
  bool required = false;
  for (size_t i = 0; i < steps.size(); ++i) {
    if ((left >> i & 1) == 0) continue;
    required = required || steps[i][0].result == Result::kOk;
    first_return = std::min(first_return, steps[i][0].returned_ns);
  }
  if (!required) return true;
  for (size_t i = 0; i < steps.size(); ++i) {
    if ((left >> i & 1) == 0 || steps[i][0].called_ns > first_return) continue;
    std::map<std::string, uint64_t> next = state;
    if (Fits(steps[i], &next) && Explains(steps, left & ~(uint32_t{1} << i), next)) return true;
  }
  return false;
}

// Writes get their versions in the order in which they take effect; reads are now and then torn.
std::vector<History> RandomHistory(bool with_deletions, std::mt19937_64* random) {
  std::vector<History> steps;
  std::map<std::string, uint64_t> state = {{"a", 0}, {"b", 0}, {"c", 0}};
  std::map<std::string, uint64_t> before = state;
  for (int64_t i = 0; i < 8; ++i) {
    const int64_t called = 100 * i - static_cast<int64_t>((*random)() % 200);
    const int64_t returned = 100 * i + static_cast<int64_t>((*random)() % 200) + 1;
    const std::string key(1, static_cast<char>('a' + (*random)() % 3));
    const bool deletes = with_deletions && (*random)() % 4 == 0;
    if ((*random)() % 2 == 0) {
      std::map<std::string, uint64_t> seen = state;
      if ((*random)() % 2 == 0) seen[key] = before[key];
      steps.push_back(Page(called, returned, seen));
      continue;
    }
    before = state;
    const bool lost = (*random)() % 5 == 0;
    if (deletes) {
      steps.push_back({Delete(called, lost ? kNever : returned, key, lost ? 0 : state[key])});
      state[key] = 0;
    } else {
      state[key] = static_cast<uint64_t>(i) + 1;
      steps.push_back({Set(called, lost ? kNever : returned, key, state[key])});
    }
  }
  return steps;
}

TEST(Instants, AgreeWithBruteForceOnSmallHistories) {
  std::mt19937_64 random(5);
  int violations = 0;
  int missed = 0;
  for (int i = 0; i < 20000; ++i) {
    const bool with_deletions = i % 2 == 0;
    const std::vector<History> steps = RandomHistory(with_deletions, &random);
    const bool well = Explains(steps, (1u << steps.size()) - 1, {});
    const bool found = Judge(steps) == kViolation;
    std::string text;
    for (const History& step : steps) {
      for (const Operation& operation : step) text += ToString(operation) + "\n";
    }
    if (well) {
      ASSERT_FALSE(found) << text;
      continue;
    }
    ++violations;
    if (found) continue;
    ASSERT_TRUE(with_deletions) << text;
    ++missed;
  }
  EXPECT_GT(violations, 1000);
  EXPECT_LT(missed, violations / 10) << "of " << violations;
}

}  // namespace
}  // namespace rasputin::linearizability
