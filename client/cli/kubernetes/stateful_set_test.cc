// Tests which answers of the API server remove a pod for good.

#include "client/cli/kubernetes/stateful_set.h"

#include <string>

#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

absl::StatusOr<Fate> Judge(int64_t ordinal, const std::string& spec, const std::string& meta = "") {
  return FateOf({"rasputin", ordinal}, {200,
                                        {},
                                        R"({"kind": "StatefulSet", "metadata": {)" + meta +
                                            R"(}, "spec": {)" + spec + "}}"});
}

TEST(StatefulSet, ThePodsNameGivesTheSetAndTheOrdinal) {
  const Pod pod = PodOfName("my-db-2-11").value();
  EXPECT_EQ(pod.stateful_set, "my-db-2");
  EXPECT_EQ(pod.ordinal, 11);
  for (const char* name : {"", "4", "-4", "db-", "db-7f9c", "a/b-1", "a b-1", "db-+1"}) {
    EXPECT_FALSE(PodOfName(name).ok()) << name;
  }
}

TEST(StatefulSet, OnlyAPodBeyondTheNumberIsScaledAway) {
  EXPECT_EQ(Judge(2, R"("replicas": 3)").value(), Fate::kWanted);
  EXPECT_EQ(Judge(3, R"("replicas": 3)").value(), Fate::kScaledAway);
  EXPECT_EQ(Judge(3, R"("replicas": 3, "ordinals": {})").value(), Fate::kScaledAway);
  const std::string from_ten = R"("replicas": 3, "ordinals": {"start": 10})";
  EXPECT_EQ(Judge(9, from_ten).value(), Fate::kSetStops);
  EXPECT_EQ(Judge(12, from_ten).value(), Fate::kWanted);
  EXPECT_EQ(Judge(13, from_ten).value(), Fate::kScaledAway);
}

TEST(StatefulSet, ASetThatIsDeletedOrLosesASeedRemovesNobody) {
  EXPECT_EQ(Judge(4, R"("replicas": 0)").value(), Fate::kSetStops);
  EXPECT_EQ(Judge(4, R"("replicas": 2)").value(), Fate::kSetStops);
  EXPECT_EQ(Judge(4, R"("replicas": 3)", R"("deletionTimestamp": "2026-01-01T00:00:00Z")").value(),
            Fate::kSetStops);
  EXPECT_EQ(FateOf({"rasputin", 4}, {404, {}, ""}).value(), Fate::kSetStops);
}

TEST(StatefulSet, AnUnclearAnswerDecidesNothing) {
  for (const char* spec : {"", R"("replicas": "3")", R"("replicas": -3)", R"("replicas": 3.5)",
                           R"("replicas": 3, "ordinals": {"start": "x"})", R"("replicas": 3,)"}) {
    EXPECT_TRUE(absl::IsUnavailable(Judge(4, spec).status())) << spec;
  }
  for (const char* body : {"", "[]", "3", R"({"kind": "Scale", "spec": {"replicas": 3}})"}) {
    EXPECT_FALSE(FateOf({"rasputin", 4}, {200, {}, body}).ok()) << body;
  }
  EXPECT_TRUE(absl::IsUnavailable(FateOf({"rasputin", 4}, {429, {}, ""}).status()));
  EXPECT_TRUE(absl::IsPermissionDenied(FateOf({"rasputin", 4}, {403, {}, ""}).status()));
}

}  // namespace
}  // namespace rasputin::client::kubernetes
