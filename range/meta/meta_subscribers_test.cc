// Tests the claims, repeats and limits of named subscribers [T-125].

#include "range/meta/meta_subscribers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/testing/memory_engine.h"
#include "range/meta/meta_version.h"
#include "range/types/formats.h"

namespace rasputin::range::meta {
namespace {

class MetaSubscribers : public ::testing::Test {
 protected:
  using Code = kv::OutcomeCode;
  using Command = storage::v1::SubscriberCommand;

  MetaSubscribers() {
    WriteClusterVersion(kChangeIndexVersion, &batch_);
    Name("orders", "ann", "mailer");
  }

  void Name(const std::string& collection, const std::string& user, const std::string& name) {
    wanted_.mutable_name()->set_collection(collection);
    wanted_.mutable_name()->set_user(user);
    wanted_.mutable_name()->set_name(name);
  }
  // An empty `request` stands for a new one.
  Code Send(Command::Kind kind, const std::string& request = "") {
    command_.set_kind(kind);
    wanted_.set_request(request.empty() ? absl::StrCat(++requests_) : request);
    const kv::Outcome outcome = ChangeSubscriber(command_, &batch_).value();
    storage::v1::MetaResult result;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.response)));
    if (result.has_subscriber()) row_ = result.subscriber();
    return outcome.code;
  }
  Code TakeOver(uint64_t claim) {
    wanted_.set_claim(claim);
    return Send(Command::KIND_TAKE_OVER);
  }
  Code Acknowledge(uint64_t claim, uint64_t version) {
    wanted_.set_claim(claim);
    wanted_.set_complete_to(version);
    wanted_.set_position(absl::StrCat("at ", version));
    return Send(Command::KIND_ACKNOWLEDGE);
  }
  std::vector<std::string> List(const storage::v1::SubscriberName& of) {
    EXPECT_TRUE(batch_.Commit().ok());
    storage::v1::SubscriberQuery query;
    *query.mutable_of() = of;
    std::vector<std::string> names;
    for (bool more = true; more;) {
      storage::v1::MetaQueryResult page;
      EXPECT_TRUE(QuerySubscribers(query, 2, engine_, &page).ok());
      for (const auto& one : page.subscribers()) {
        const storage::v1::SubscriberName& name = *query.mutable_after() = one.name();
        names.push_back(absl::StrCat(name.collection(), "/", name.user(), "/", name.name()));
      }
      more = page.more();
    }
    return names;
  }

  kv::MemoryEngine engine_;
  kv::IndexedBatch batch_{&engine_};
  Command command_;
  storage::v1::SubscriberRecord& wanted_ = *command_.mutable_record();
  storage::v1::SubscriberRecord row_;  // The last that an answer has shown.
  uint64_t requests_ = 0;
};

TEST_F(MetaSubscribers, NeedTheirClusterVersion) {
  WriteClusterVersion(kChangeIndexVersion - 1, &batch_);
  EXPECT_EQ(Send(Command::KIND_CREATE), Code::kFailedPrecondition);
  EXPECT_THAT(List({}), ::testing::IsEmpty());
}

TEST_F(MetaSubscribers, ANameInUseKeepsItsPositionAndAcceptsOnlyARepeat) {
  wanted_.set_complete_to(5);
  ASSERT_EQ(Send(Command::KIND_CREATE, "first"), Code::kOk);
  wanted_.set_complete_to(9);
  EXPECT_EQ(Send(Command::KIND_CREATE), Code::kAlreadyExists);
  EXPECT_EQ(Send(Command::KIND_CREATE, "first"), Code::kOk);
  EXPECT_EQ(row_.complete_to(), 5u);
}

TEST_F(MetaSubscribers, OnlyTheNewestClaimAcknowledgesAndNeverBackwards) {
  ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  EXPECT_EQ(Acknowledge(0, 7), Code::kFailedPrecondition);
  const uint64_t created = row_.claim();
  ASSERT_EQ(TakeOver(created), Code::kOk);
  const uint64_t first = row_.claim();
  ASSERT_EQ(Acknowledge(first, 10), Code::kOk);
  ASSERT_EQ(TakeOver(first), Code::kOk);
  EXPECT_EQ(row_.position(), "at 10");
  const uint64_t second = row_.claim();
  EXPECT_EQ(TakeOver(created), Code::kFailedPrecondition);
  EXPECT_EQ(Acknowledge(first, 20), Code::kFailedPrecondition);
  ASSERT_EQ(Acknowledge(second, 9), Code::kOk);
  EXPECT_EQ(row_.position(), "at 10");
  wanted_.set_collection_id(99);
  EXPECT_EQ(Acknowledge(second, 30), Code::kFailedPrecondition);
}

TEST_F(MetaSubscribers, AClaimIsNewAfterARemovalAndReachesTheClock) {
  command_.set_clock(1000);
  ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  EXPECT_EQ(row_.claim(), 1000u);
  ASSERT_EQ(Send(Command::KIND_REMOVE), Code::kOk);
  EXPECT_EQ(Acknowledge(1000, 7), Code::kNotFound);
  command_.set_clock(5);
  ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  EXPECT_GT(row_.claim(), 1000u);
}

TEST_F(MetaSubscribers, ARepeatedRemovalKeepsItsAnswerAndSparesTheSuccessor) {
  EXPECT_EQ(Send(Command::KIND_REMOVE, "early"), Code::kNotFound);
  ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  EXPECT_EQ(Send(Command::KIND_REMOVE, "early"), Code::kNotFound);
  EXPECT_EQ(Send(Command::KIND_REMOVE, "late"), Code::kOk);
  ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  EXPECT_EQ(Send(Command::KIND_REMOVE, "late"), Code::kOk);
  EXPECT_THAT(List({}), ::testing::ElementsAre("orders/ann/mailer"));
}

TEST_F(MetaSubscribers, AQueryEndsWithItsCollectionOrName) {
  for (const char* collection : {"order", "orders", "orders2"}) {
    for (const char* user : {"ann", ""}) {
      for (const char* name : {"a", "ab"}) {
        Name(collection, user, name);
        ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
      }
    }
  }
  EXPECT_THAT(List({}), ::testing::SizeIs(12));
  Name("orders", "", "");
  EXPECT_THAT(List(wanted_.name()),
              ::testing::ElementsAre("orders//a", "orders//ab", "orders/ann/a", "orders/ann/ab"));
  Name("orders", "ann", "a");
  EXPECT_THAT(List(wanted_.name()), ::testing::ElementsAre("orders/ann/a"));
}

TEST_F(MetaSubscribers, AUserAndTheClusterHaveLimitsAndARemovalMakesRoom) {
  for (uint64_t i = 0; i < kNamedSubscribersMax; ++i) {
    if (i == kOwnSubscribersMax) {
      Name("orders", "0", "one more");
      EXPECT_EQ(Send(Command::KIND_CREATE), Code::kFailedPrecondition);
    }
    Name("orders", absl::StrCat(i < kOwnSubscribersMax ? 0 : i), absl::StrCat(i));
    ASSERT_EQ(Send(Command::KIND_CREATE), Code::kOk);
  }
  Name("other", "bob", "new");
  EXPECT_EQ(Send(Command::KIND_CREATE), Code::kFailedPrecondition);
  Name("orders", "0", "0");
  ASSERT_EQ(Send(Command::KIND_REMOVE), Code::kOk);
  Name("other", "bob", "new");
  EXPECT_EQ(Send(Command::KIND_CREATE), Code::kOk);
}

}  // namespace
}  // namespace rasputin::range::meta
