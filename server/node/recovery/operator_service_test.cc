// Tests that the calls of operators run in the background and reach the right handler.

#include "server/node/recovery/operator_service.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/ports/ports.h"
#include "server/loop/turn/log_lines.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/recovery/audit_file.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class OperatorServiceTest : public ::testing::Test {
 protected:
  OperatorService::Ports Ports() {
    OperatorService::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.other_stores = [] { return std::map<uint64_t, std::string>{{2, "n2:1"}}; };
    ports.withdraw = [this](uint64_t dead) {
      withdrawn_.push_back(dead);
      return std::nullopt;
    };
    ports.manifest = [] { return TestManifest(); };
    return ports;
  }
  bool Call(const std::string& method, const std::string& request = "") {
    return service_.StartClientCall("/rasputin.admin.v1.ClusterService/" + method,
                                    absl::Cord(request), done_);
  }

  const std::string path_ = MakeTempDir();
  FakePeers peers_;
  ManualScheduler scheduler_;
  std::vector<uint64_t> withdrawn_;
  std::vector<CallResult> answers_;
  const OperatorService::Done done_ = [this](const auto& result) { answers_.push_back(result); };
  OperatorService service_{path_, 2000, &scheduler_, Ports()};
};

TEST_F(OperatorServiceTest, AWithdrawalRunsInTheBackgroundAndShowsInTheAudit) {
  admin::v1::WithdrawPromisesRequest request;
  request.set_store_id(2);
  request.set_proved_dead_store_id(2);
  ASSERT_TRUE(Call("WithdrawPromises", request.SerializeAsString()));
  ASSERT_TRUE(Call("ListAudit"));
  EXPECT_THAT(withdrawn_, IsEmpty());
  scheduler_.Advance();
  EXPECT_THAT(withdrawn_, ElementsAre(2u));
  EXPECT_THAT(std::string(answers_.at(1).body), HasSubstr("WITHDRAWAL ASKED FOR"));
}

TEST_F(OperatorServiceTest, APeersCallsConcernOnlyTheLocalStore) {
  peer::v1::WithdrawPromisesRequest request;
  request.set_cluster_id(kTestCluster);
  request.set_to_store_id(1);
  request.set_dead_store_id(3);
  for (const auto& method : service_.PeerMethods()) {
    const bool withdraws = absl::EndsWith(method.path, "/WithdrawPromises");
    method.handle(absl::Cord(withdraws ? request.SerializeAsString() : ""), done_);
  }
  scheduler_.Advance();
  EXPECT_THAT(withdrawn_, ElementsAre(3u));
  EXPECT_EQ(answers_.size(), 2u);
  EXPECT_EQ(peers_.calls, 0);
}

TEST_F(OperatorServiceTest, RefusesAMalformedRequest) {
  ASSERT_TRUE(Call("ListAudit", "\xff"));
  scheduler_.Advance();
  EXPECT_EQ(answers_.at(0).code, absl::StatusCode::kInvalidArgument);
}

TEST_F(OperatorServiceTest, AFullSchedulerRefusesEveryCall) {
  scheduler_.full = true;
  EXPECT_FALSE(Call("ListAudit"));
  for (const auto& method : service_.PeerMethods()) method.handle({}, done_);
  ASSERT_EQ(answers_.size(), 2u);
  for (const CallResult& answer : answers_) EXPECT_EQ(answer.code, absl::StatusCode::kUnavailable);
}

TEST_F(OperatorServiceTest, LogsARecoveryThatWasNotFinished) {
  ASSERT_TRUE(AuditFile(path_).Append(0, kRecoveryBegun).ok());
  LogLines log;
  service_.LogAudit();
  EXPECT_THAT(log.lines, ElementsAre(HasSubstr(kRecoveryBegun), HasSubstr("not finished")));
}

}  // namespace
}  // namespace rasputin::server
