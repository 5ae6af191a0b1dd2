// Tests interactive transactions and the recipes against three real nodes with several ranges.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/messages/message_text.h"
#include "client/admin.h"
#include "client/bulk_writer.h"
#include "client/client.h"
#include "client/lease_keeper.h"
#include "client/pipeline.h"
#include "client/recipes/cache.h"
#include "client/recipes/election.h"
#include "client/recipes/follow_key.h"
#include "client/recipes/lock.h"
#include "client/status.h"
#include "client/transaction.h"
#include "tests/harness/cluster/server_cluster.h"

namespace rasputin::client {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

constexpr std::chrono::milliseconds kLong(60000);

void InParallel(int threads, const std::function<void(int)>& work) {
  std::vector<std::future<void>> running;
  for (int i = 0; i < threads; ++i) running.push_back(std::async(std::launch::async, work, i));
}

absl::Status Add(Transaction* transaction, const std::string& key, int amount) {
  const absl::StatusOr<std::optional<std::string>> value = transaction->Get(key);
  if (value.ok()) transaction->Set(key, std::to_string(std::stoi(value->value_or("0")) + amount));
  return value.status();
}

class Recipes : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_.emplace(process::ServerClusterOptions{
        3, "server/rasputind", ::testing::TempDir(), {"--listen-host=127.0.0.1"}});
    for (int node = 0; node < 3; ++node) cluster_->Start(node);
    cluster_->Init();
    for (const char* key : {"bank/2", "many/2200", "scan/c"}) {
      admin::v1::SplitRangeRequest split;
      split.set_split_key(key);
      ASSERT_TRUE(Admin({cluster_->ClientAddresses(), kLong}).SplitRange(split).ok());
    }
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  uint64_t Set(const std::string& key, const std::string& value) {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_value(value);
    return client_.Set(request).value().version();
  }

  kv::v1::GetResponse Get(const std::string& key) {
    kv::v1::GetRequest request;
    request.set_key(key);
    return client_.Get(request).value();
  }

  uint64_t Transfer(int from, int to) {
    const auto body = [&](Transaction* transaction) {
      const absl::Status taken = Add(transaction, "bank/" + std::to_string(from), -1);
      return taken.ok() ? Add(transaction, "bank/" + std::to_string(to), 1) : taken;
    };
    return RunTransaction(&client_, body).value();
  }

  static inline std::optional<process::ServerCluster> cluster_;
  Client client_{{cluster_->ClientAddresses(), kLong}};
};

TEST_F(Recipes, ATransactionSeesItsOwnWritesAndProtectsOnlyWhatItsScanReturned) {
  for (const char* key : {"scan/a", "scan/b", "scan/d", "scan/e"}) Set(key, "old");
  Transaction transaction(&client_);
  transaction.Delete("scan/a");
  transaction.Set("scan/b", "first");
  transaction.Set("scan/b", "new", "default");
  transaction.Set("scan/z", "new");
  EXPECT_EQ(transaction.Get("scan/a").value(), std::nullopt);
  EXPECT_EQ(transaction.Get("scan/b").value(), "new");
  EXPECT_THAT(transaction.Scan("scan/", "scan0", 2).value(),
              ElementsAre(Pair("scan/b", "new"), Pair("scan/d", "old")));
  Set("scan/e", "changed");
  EXPECT_EQ(transaction.Commit().status(), absl::OkStatus());
  EXPECT_THAT(Transaction(&client_).Scan("scan/", "scan/d").value(),
              ElementsAre(Pair("scan/b", "new")));
}

TEST_F(Recipes, ANewKeyAnywhereInALongScanFailsTheCommit) {
  BulkWriter writer(&client_, {});
  for (int i = 1000; i < 3100; ++i) {
    kv::v1::BatchOperation operation;
    operation.mutable_set()->set_key("many/" + std::to_string(i));
    ASSERT_TRUE(writer.Add(operation, 0).ok());
  }
  ASSERT_TRUE(writer.Finish().ok());
  std::vector<std::string> phantoms = {"many/", "many/1999x", "many/2200x", "many/z"};
  const auto version = RunTransaction(&client_, [&](Transaction* transaction) {
    transaction->Set("total", std::to_string(transaction->Scan("many/", "many0").value().size()));
    if (!phantoms.empty()) {
      Set(phantoms.back(), "");
      phantoms.pop_back();
    }
    return absl::OkStatus();
  });
  EXPECT_EQ(version.status(), absl::OkStatus());
  EXPECT_EQ(Get("total").value(), "2104");
}

TEST_F(Recipes, OfTwoTransactionsWithWriteSkewOnlyOneCommits) {
  Transaction first(&client_);
  Transaction second(&client_);
  ASSERT_EQ(first.Get("a-skew").value(), second.Get("z-skew").value());
  first.Set("z-skew", "taken");
  second.Set("a-skew", "taken");
  EXPECT_EQ(first.Commit().status(), absl::OkStatus());
  EXPECT_EQ(second.Get("z-skew").value(), std::nullopt);
  EXPECT_TRUE(IsConflict(second.Commit().status()));
}

TEST_F(Recipes, AnErrorOfTheBodyComesOutAtOnce) {
  const auto result = RunTransaction(&client_, [&](Transaction* transaction) {
    transaction->Set("never", "written");
    const std::optional<std::string> value = transaction->Get("verdict").value();
    if (!value.has_value()) Set("verdict", "current");
    return absl::OutOfRangeError(value.value_or("as it was read"));
  });
  EXPECT_EQ(result.status().message(), "as it was read");
  EXPECT_FALSE(OutcomeIsUnknown(result.status()));
  EXPECT_FALSE(Get("never").found());
}

TEST_F(Recipes, ABodyThatCommitsByItselfRunsAgainAfterAConflict) {
  const auto version = RunTransaction(&client_, [&](Transaction* transaction) {
    const std::optional<std::string> value = transaction->Get("eager").value();
    if (!value.has_value()) Set("eager", "other");
    transaction->Set("eager", value.value_or("") + "+own");
    return transaction->Commit().status();
  });
  EXPECT_EQ(version.value(), Get("eager").version());
  EXPECT_EQ(Get("eager").value(), "other+own");
}

TEST_F(Recipes, PipelinesAndBulkWritersCarryExpiryAndLeases) {
  const auto lease = LeaseKeeper::Grant(&client_, kLong).value();
  kv::v1::SetRequest set;
  set.set_key("piped");
  set.set_lease_id(lease->id());
  Pipeline(client_.options()).Set(set, [](auto done) {
    EXPECT_EQ(done.status(), absl::OkStatus());
  });
  BulkWriter writer(&client_, {});
  kv::v1::BatchOperation operation;
  operation.mutable_set()->set_key("expiring");
  operation.mutable_set()->set_expires_after_ms(300);
  ASSERT_TRUE(writer.Add(operation, 1).ok());
  operation.mutable_set()->set_key("leased");
  operation.mutable_set()->set_lease_id(lease->id());
  ASSERT_TRUE(writer.Add(operation, 2).ok());
  ASSERT_TRUE(writer.Finish().ok());
  EXPECT_EQ(writer.done(), 1u);
  EXPECT_EQ(writer.TakeRefusals().at(0).tag, 2u);
  EXPECT_TRUE(
      FollowKey(&client_, "", "expiring", [](const auto& key) { return key.found(); }).ok());
  EXPECT_EQ(Get("piped").lease_id(), lease->id());
  EXPECT_EQ(lease->Revoke(), absl::OkStatus());
  EXPECT_FALSE(Get("piped").found());
}

TEST_F(Recipes, HoldersOfALockFollowEachOtherWithRisingTokens) {
  std::atomic<uint64_t> last_token{0};
  InParallel(4, [&](int) {
    for (int i = 0; i < 4; ++i) {
      const auto lock = Lock::Acquire(&client_, {"lock", "", kLong}).value();
      EXPECT_LT(last_token.exchange(lock->token()), lock->token());
      Set("tally", Get("tally").value() + "|");
    }
  });
  EXPECT_EQ(Get("tally").value().size(), 16u);
}

TEST_F(Recipes, AFormerHolderIsToldAndCanNeitherWriteNorReleaseTheLock) {
  const LockOptions options{"broken-lock", "", kLong};
  const WaitOptions at_once{nullptr, std::chrono::steady_clock::now()};
  const auto former = Lock::Acquire(&client_, options, at_once).value();
  EXPECT_TRUE(absl::IsDeadlineExceeded(Lock::Acquire(&client_, options, at_once).status()));
  kv::v1::DeleteRequest breaking;
  breaking.set_key(options.key);
  ASSERT_TRUE(client_.Delete(breaking).ok());
  const auto present = Lock::Acquire(&client_, options).value();
  former->lost().Await();
  EXPECT_EQ(former->Release(), absl::OkStatus());
  const auto write_under = [&](const Lock& lock) {
    return RunTransaction(&client_, [&](Transaction* transaction) {
      transaction->Require(lock.guard());
      return Add(transaction, "writes", 1);
    });
  };
  EXPECT_TRUE(absl::IsFailedPrecondition(write_under(*former).status()));
  EXPECT_EQ(write_under(*present).status(), absl::OkStatus());
  EXPECT_EQ(Get("writes").value(), "1");
}

TEST_F(Recipes, AReleaseFreesTheLockAndKeepsTheLease) {
  lock::v1::AcquireRequest first;
  first.set_key("plain-lock");
  first.set_no_wait(true);
  lock::v1::AcquireRequest second = first;
  first.set_lease_id(client_.GrantLease(kLong).value());
  second.set_lease_id(client_.GrantLease(kLong).value());
  ASSERT_TRUE(client_.AcquireLock(first).value().acquired());
  EXPECT_FALSE(client_.AcquireLock(second).value().acquired());
  lock::v1::ReleaseRequest release;
  release.set_key(first.key());
  release.set_lease_id(first.lease_id());
  EXPECT_EQ(client_.ReleaseLock(release), absl::OkStatus());
  EXPECT_TRUE(client_.AcquireLock(second).value().acquired());
  EXPECT_EQ(client_.KeepLeaseAlive(first.lease_id()).status(), absl::OkStatus());
}

TEST_F(Recipes, AnObserverSeesTheSuccessorOfALeaderWhoResigns) {
  const Election first(&client_, {"leader", "first", kLong});
  const Election second(&client_, {"leader", "second", kLong});
  EXPECT_FALSE(first.Current().value().has_value());
  auto term = first.Campaign().value();
  auto next = std::async(std::launch::async, [&] { return second.Campaign().value(); });
  std::vector<std::string> names;
  const absl::Status observed = first.Observe([&](const std::optional<Election::Leader>& leader) {
    if (leader.has_value()) names.push_back(leader->name);
    term.reset();
    return names.size() < 2;
  });
  EXPECT_EQ(observed, absl::OkStatus());
  EXPECT_THAT(names, ElementsAre("first", "second"));
  term = next.get();
  EXPECT_EQ(first.Current().value().value().term, term->token());
}

// This is Jepsen's test of watches: all who follow must see all changes, in the same order.
TEST_F(Recipes, SubscribersACacheAndALockOutliveTheirNode) {
  constexpr size_t kChanges = 2 * (3 * 8 + 1);
  const auto lock = Lock::Acquire(&client_, {"lasting-lock", "", kLong}).value();
  const auto cache = Cache::Open(&client_, {"bank/"}).value();
  change::v1::SubscribeRequest request;
  request.set_start("bank/");
  request.set_end("bank0");
  request.set_after(cache->version());
  const auto follow = [&](bool by_key) {
    change::v1::SubscribeRequest own = request;
    own.set_by_key(by_key);
    std::vector<std::string> seen;
    const auto take = [&](const change::v1::SubscribeResponse& response) {
      for (const auto& change : response.changes()) seen.push_back(api::MessageText(change));
      return seen.size() < kChanges;
    };
    EXPECT_EQ(client_.Subscribe(own, take), absl::OkStatus());
    return seen;
  };
  auto ordered = std::async(std::launch::async, follow, false);
  auto by_key = std::async(std::launch::async, follow, true);
  InParallel(3, [&](int thread) {
    for (int i = 0; i < 8; ++i) {
      if (thread == 0 && i == 3) cluster_->Kill(0);
      EXPECT_TRUE(cache->Await(Transfer(thread, 3), kLong));
      int sum = 0;
      for (const auto& [key, value] : cache->Rows()) sum += std::stoi(value);
      EXPECT_EQ(sum, 0);
    }
  });
  EXPECT_TRUE(cache->Await(Transfer(0, 3), kLong));
  EXPECT_EQ(cache->Get("bank/3"), "25");
  const std::vector<std::string> afterwards = follow(false);
  EXPECT_EQ(ordered.get(), afterwards);
  EXPECT_THAT(by_key.get(), ::testing::UnorderedElementsAreArray(afterwards));
  EXPECT_EQ(lock->status(), absl::OkStatus());
  EXPECT_EQ(Get("lasting-lock").version(), lock->token());
}

}  // namespace
}  // namespace rasputin::client
