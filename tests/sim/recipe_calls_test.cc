// Tests locks, Produce, Poll, a Cas with a lease and the list of leases on three simulated nodes.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/lock/v1/lock.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

using absl::StatusCode;
using lock::v1::AcquireResponse;
using log::v1::PollRequest;
using log::v1::PollResponse;

class RecipeCalls : public testing::Test {
 protected:
  using Pending = std::optional<FrontAnswer>;

  RecipeCalls() {
    ClusterOptions options;
    options.front_ends = options.patient_connections = true;
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 256 << 10;
    options.sample_interval = kSecond;
    options.front.logs.stall_duration = std::chrono::seconds(20);
    cluster_ = std::make_unique<Cluster>(options);
    cluster_->Start();
    Run(5 * kSecond);
  }
  void Run(RealTime length = 200 * kMillisecond) { cluster_->RunFor(length); }

  // Each call goes to another node than the one before.
  Pending& Start(Rpc method, const google::protobuf::Message& request,
                 RealTime time_left = 60 * kSecond) {
    Pending& call = calls_.emplace_back();
    cluster_->node(static_cast<int>(calls_.size() % 3))
        .Call(method, absl::Cord(request.SerializeAsString()), time_left,
              [&call](FrontAnswer answer) { call = std::move(answer); });
    return call;
  }
  const FrontAnswer& Await(const Pending& call) {
    while (!call.has_value()) Run(kMillisecond);
    return *call;
  }
  template <typename Response>
  Response As(const Pending& call) {
    const server::CallResult& result = Await(call).result;
    CHECK(result.code == StatusCode::kOk) << result.message;
    return Parse<Response>(result.body);
  }
  StatusCode CodeOf(Rpc method, const google::protobuf::Message& request) {
    return Await(Start(method, request)).result.code;
  }
  // It includes the inner calls.
  uint64_t CallsDone() {
    uint64_t sum = 0;
    for (int node = 0; node < 3; ++node)
      sum += cluster_->node(node).front_desk()->counters().calls_done;
    return sum;
  }

  uint64_t Grant() {
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(600'000);
    return As<lease::v1::GrantResponse>(Start(Rpc::kLeaseGrant, grant)).lease_id();
  }
  void Revoke(uint64_t lease) {
    lease::v1::RevokeRequest revoke;
    revoke.set_lease_id(lease);
    ASSERT_EQ(CodeOf(Rpc::kLeaseRevoke, revoke), StatusCode::kOk);
  }
  template <typename Request = lock::v1::AcquireRequest>
  static Request Door(uint64_t lease) {
    Request request;
    request.set_key("door");
    request.set_lease_id(lease);
    return request;
  }
  Pending& Acquire(uint64_t lease, RealTime time_left = 60 * kSecond) {
    Pending& call = Start(Rpc::kLockAcquire, Door(lease), time_left);
    Run();
    return call;
  }
  void Release(uint64_t lease) {
    ASSERT_EQ(CodeOf(Rpc::kLockRelease, Door<lock::v1::ReleaseRequest>(lease)), StatusCode::kOk);
    Run();
  }
  int CountKeys() {
    int keys = 0;
    kv::v1::ScanRequest scan;
    scan.set_end(std::string("door\0queue0", 11));  // This end shows the waiters too [T-29].
    for (const absl::Cord& page : Await(Start(Rpc::kKvScan, scan)).pages)
      keys += Parse<kv::v1::ScanResponse>(page).rows_size();
    return keys;
  }

  void CreateJobs(uint32_t partitions, const type::v1::CollectionOptions& options = {}) {
    admin::v1::CreateCollectionRequest create;
    create.set_name("jobs");
    create.set_type(type::v1::COLLECTION_TYPE_LOG);
    *create.mutable_options() = options;
    create.mutable_options()->set_partitions(partitions);
    ASSERT_EQ(CodeOf(Rpc::kCollectionCreateCollection, create), StatusCode::kOk);
  }
  template <typename Request>
  static Request Jobs() {
    Request request;
    request.set_collection("jobs");
    request.set_stream("work");
    return request;
  }
  void Append(uint32_t partition, int records = 1) {
    auto append = Jobs<log::v1::AppendRequest>();
    append.set_partition(partition);
    for (int i = 0; i < records; ++i) append.add_records()->set_value("job");
    ASSERT_EQ(CodeOf(Rpc::kLogAppend, append), StatusCode::kOk);
  }
  log::v1::DescribeResponse Describe() {
    return As<log::v1::DescribeResponse>(
        Start(Rpc::kLogDescribe, Jobs<log::v1::DescribeRequest>()));
  }
  PollRequest NewMember() {
    auto member = Jobs<PollRequest>();
    member.set_group("workers");
    member.set_lease_id(Grant());
    return member;
  }
  // Returns the partitions of the deliveries, and marks those as processed.
  std::vector<uint32_t> Take(const Pending& call, PollRequest* member) {
    const auto response = As<PollResponse>(call);
    member->set_cursor(response.cursor());
    member->clear_processed();
    std::vector<uint32_t> partitions;
    for (const log::v1::Delivery& delivery : response.deliveries()) {
      *member->add_processed() = delivery.progress();
      partitions.push_back(delivery.progress().partition());
    }
    return partitions;
  }
  std::vector<uint32_t> Poll(PollRequest* member) {
    return Take(Start(Rpc::kLogPoll, *member), member);
  }

  std::unique_ptr<Cluster> cluster_;
  std::deque<Pending> calls_;
};

TEST_F(RecipeCalls, WaitersAreServedInOrderAndKeepTheirPlaces) {
  const std::vector<uint64_t> leases = {Grant(), Grant(), Grant(), Grant(), Grant()};
  const uint64_t token = As<AcquireResponse>(Acquire(leases[0])).token();
  EXPECT_EQ(CountKeys(), 1);
  EXPECT_FALSE(As<AcquireResponse>(Acquire(leases[4], kSecond)).acquired());
  const Pending& dead = Acquire(leases[3]);
  const Pending& released = Acquire(leases[2]);
  const Pending& last = Acquire(leases[1]);
  const Pending& repeated = Acquire(leases[4]);
  EXPECT_EQ(As<AcquireResponse>(Acquire(leases[0])).token(), token);
  Revoke(leases[3]);
  EXPECT_EQ(Await(dead).result.code, StatusCode::kNotFound);
  Release(leases[2]);
  EXPECT_FALSE(As<AcquireResponse>(released).acquired());
  Release(leases[0]);
  EXPECT_GT(As<AcquireResponse>(repeated).token(), token);
  EXPECT_FALSE(last.has_value());
  Revoke(leases[4]);
  EXPECT_GT(As<AcquireResponse>(last).token(), As<AcquireResponse>(repeated).token());
  EXPECT_EQ(CountKeys(), 1);
}

TEST_F(RecipeCalls, AHandOverTakesAsManyCallsInALongQueueAsInAShortOne) {
  std::vector<uint64_t> leases;
  std::vector<uint64_t> costs;
  for (const size_t length : {4, 30}) {
    while (leases.size() < length) Acquire(leases.emplace_back(Grant()));
    const uint64_t before = CallsDone();
    Release(leases[costs.size()]);
    costs.push_back(CallsDone() - before);
  }
  EXPECT_LE(costs[1], costs[0] + 5);
}

TEST_F(RecipeCalls, ACasWithALeaseAndALockExcludeEachOther) {
  auto cas = Door<kv::v1::CasRequest>(Grant());
  cas.set_value("old client");
  cas.set_expected_absent(true);
  const auto taken = As<kv::v1::CasResponse>(Start(Rpc::kKvCas, cas));
  EXPECT_TRUE(taken.success() && taken.found() && taken.value() == "old client");
  auto acquire = Door(Grant());
  acquire.set_holder("new client");
  acquire.set_no_wait(true);
  EXPECT_FALSE(As<AcquireResponse>(Start(Rpc::kLockAcquire, acquire)).acquired());
  EXPECT_EQ(CountKeys(), 1);
  Revoke(cas.lease_id());
  EXPECT_EQ(CodeOf(Rpc::kKvCas, cas), StatusCode::kNotFound);
  const uint64_t token = As<AcquireResponse>(Start(Rpc::kLockAcquire, acquire)).token();
  cas.set_lease_id(Grant());
  const auto refused = As<kv::v1::CasResponse>(Start(Rpc::kKvCas, cas));
  EXPECT_TRUE(!refused.success() && refused.found() && refused.value() == "new client");
  EXPECT_EQ(refused.version(), token);
}

TEST_F(RecipeCalls, TheListHasTheLivingLeasesBehindAnId) {
  const auto list = [this](uint64_t after) {
    lease::v1::ListRequest request;
    request.set_after(after);
    const auto page = As<lease::v1::ListResponse>(Start(Rpc::kLeaseList, request));
    EXPECT_EQ(page.next_after(), 0u);
    std::vector<uint64_t> ids;
    for (const lease::v1::ListedLease& listed : page.leases()) ids.push_back(listed.lease_id());
    return ids;
  };
  EXPECT_TRUE(list(0).empty());
  std::vector<uint64_t> leases = {Grant(), Grant(), Grant()};
  std::sort(leases.begin(), leases.end());
  Acquire(leases[0]);
  Revoke(leases[1]);
  EXPECT_EQ(list(0), (std::vector{leases[0], leases[2]}));
  EXPECT_EQ(list(leases[0]), std::vector{leases[2]});
  EXPECT_TRUE(list(UINT64_MAX).empty());
}

TEST_F(RecipeCalls, ARepeatedProduceAppendsNothingTwice) {
  CreateJobs(4);
  auto produce = Jobs<log::v1::ProduceRequest>();
  produce.mutable_request_id()->set_client_id(1);
  produce.mutable_request_id()->set_sequence(1);
  produce.mutable_request_id()->set_issued_at_ms(Grant() / 1024);  // Ids follow the clock.
  for (int i = 0; i < 8; ++i) produce.add_records()->set_value("job");
  produce.add_records()->set_key("123456789");  // Its CRC-32 is cbf43926.
  for (int i = 0; i < 3; ++i) EXPECT_EQ(CodeOf(Rpc::kLogProduce, produce), StatusCode::kOk);
  const log::v1::DescribeResponse stream = Describe();
  std::vector<uint64_t> ends;
  for (const log::v1::Partition& one : stream.partitions()) ends.push_back(one.end_offset());
  EXPECT_EQ(ends, (std::vector<uint64_t>{2, 2, 3, 2}));
}

TEST_F(RecipeCalls, MembersShareThePartitionsAndTheFirstTakesTheRemainder) {
  CreateJobs(5);
  PollRequest a = NewMember();
  PollRequest b = NewMember();
  for (PollRequest* member : {&a, &b, &a, &b}) Poll(member);
  const log::v1::DescribeResponse group = Describe();
  ASSERT_EQ(group.claims_size(), 5);
  const auto is_first = [&](const log::v1::Claim& claim) {
    return claim.lease_id() == std::min(a.lease_id(), b.lease_id());
  };
  EXPECT_EQ(std::count_if(group.claims().begin(), group.claims().end(), is_first), 3);
  Revoke(a.lease_id());
  EXPECT_EQ(CodeOf(Rpc::kLogPoll, a), StatusCode::kNotFound);
  Append(0);
  b.set_cursor("no cursor");
  EXPECT_EQ(Poll(&b), std::vector<uint32_t>{0});
}

TEST_F(RecipeCalls, APollOfManyPartitionsWakesAtOnceAndServesThemInTurn) {
  CreateJobs(1024);
  PollRequest member = NewMember();
  member.set_limit(1);
  Poll(&member);
  const Pending& waiting = Start(Rpc::kLogPoll, member);
  Run();
  Append(700);
  Run();
  ASSERT_TRUE(waiting.has_value());
  EXPECT_EQ(Take(waiting, &member), std::vector<uint32_t>{700});
  for (uint32_t partition = 0; partition < 40; ++partition) Append(partition, 5);
  Append(500);
  std::set<uint32_t> served;
  for (int i = 0; i < 2; ++i) {
    for (const uint32_t partition : Poll(&member)) served.insert(partition);
  }
  EXPECT_EQ(served.size(), 41u);
}

TEST_F(RecipeCalls, ATrimmedPositionFailsAPollUnlessItSkips) {
  CreateJobs(1);
  Append(0, 3);
  PollRequest member = NewMember();
  member.set_limit(1);
  Poll(&member);
  auto trim = Jobs<log::v1::TrimRequest>();
  trim.set_before(2);
  ASSERT_EQ(CodeOf(Rpc::kLogTrim, trim), StatusCode::kOk);
  EXPECT_EQ(CodeOf(Rpc::kLogPoll, member), StatusCode::kOutOfRange);
  member.set_skip_trimmed(true);
  ASSERT_EQ(Poll(&member).size(), 1u);
  EXPECT_EQ(member.processed(0).expected_offset(), 1u);
  EXPECT_EQ(member.processed(0).next_offset(), 3u);
}

// "[C-60] `Poll` and `from_group` begin at the oldest record only if that skips none of them"
TEST_F(RecipeCalls, AGroupWithoutAPositionSkipsOnlyWhatIsOlderThanItself) {
  CreateJobs(1);
  Append(0, 3);
  PollRequest member = NewMember();
  Poll(&member);
  Append(0, 3);
  auto trim = Jobs<log::v1::TrimRequest>();
  for (const uint64_t before : {3, 4}) {
    trim.set_before(before);
    ASSERT_EQ(CodeOf(Rpc::kLogTrim, trim), StatusCode::kOk);
    member.clear_processed();
    member.clear_cursor();
    EXPECT_EQ(CodeOf(Rpc::kLogPoll, member),
              before == 3 ? StatusCode::kOk : StatusCode::kOutOfRange);
  }
}

// [C-40]
class FailingMembers : public RecipeCalls {
 protected:
  using Place = std::pair<uint32_t, uint64_t>;  // A partition and an offset.

  // Waits for deliveries, and marks none.
  PollResponse Receive(PollRequest* member) {
    for (int polls = 0;; ++polls) {
      CHECK_LT(polls, 300);
      auto response = As<PollResponse>(Start(Rpc::kLogPoll, *member));
      member->set_cursor(response.cursor());
      member->clear_processed();
      if (!response.deliveries().empty()) return response;
    }
  }
  // A new member ends with its first delivery in hand. Returns the failures of that.
  uint32_t Crash() {
    PollRequest member = NewMember();
    const uint32_t failures = Receive(&member).deliveries(0).failures();
    Revoke(member.lease_id());
    return failures;
  }
  // Returns false if the delivery crashes the handler.
  bool Handle(const log::v1::Delivery& delivery, uint32_t failures_max) {
    const log::v1::Progress& at = delivery.progress();
    const Place first(at.partition(), at.expected_offset());
    if (delivery.failures() != 0) {
      EXPECT_EQ(at.next_offset(), at.expected_offset() + 1);
      EXPECT_EQ(poison_.count(first), 1u);
      EXPECT_EQ(delivery.failures(), ++failures_[first]);
    }
    return delivery.failures() >= failures_max ||
           poison_.lower_bound(first) == poison_.lower_bound({at.partition(), at.next_offset()});
  }
  // Restarts a worker, which loses its marks at each crash, until the positions have this sum.
  void Supervise(uint32_t failures_max, uint64_t sum) {
    PollRequest member = NewMember();
    for (int polls = 0; SumOfPositions() < sum; ++polls) {
      ASSERT_LT(polls, 300);
      member.set_limit(10);
      const Pending& call = Start(Rpc::kLogPoll, member);
      Take(call, &member);
      const auto response = As<PollResponse>(call);
      for (const log::v1::Delivery& delivery : response.deliveries()) {
        if (Handle(delivery, failures_max)) continue;
        Revoke(std::exchange(member, NewMember()).lease_id());
        break;
      }
    }
    Revoke(member.lease_id());
  }
  // Restarts a process with four members, which poll at the same time. The poison ends them all
  // before any is done. Their leases end one by one, while the next process already runs.
  void SuperviseProcess(uint64_t sum) {
    std::vector<PollRequest> members(4);
    std::vector<uint64_t> ended;
    for (PollRequest& member : members) member = NewMember();
    for (int rounds = 0; SumOfPositions() < sum; ++rounds) {
      ASSERT_LT(rounds, 300);
      if (!ended.empty()) {
        Revoke(ended.back());
        ended.pop_back();
      }
      if (PollTogether(&members)) continue;
      for (PollRequest& member : members)
        ended.push_back(std::exchange(member, NewMember()).lease_id());
      if (rounds % 2 == 0) std::reverse(ended.begin(), ended.end());
    }
  }
  // Returns false if the process has crashed.
  bool PollTogether(std::vector<PollRequest>* members) {
    std::vector<const Pending*> calls;
    calls.reserve(members->size());
    for (const PollRequest& member : *members) calls.push_back(&Start(Rpc::kLogPoll, member));
    bool lives = true;
    for (size_t i = 0; i < calls.size(); ++i) {
      Take(*calls[i], &(*members)[i]);
      const auto response = As<PollResponse>(*calls[i]);
      for (const log::v1::Delivery& delivery : response.deliveries()) lives &= Handle(delivery, 3);
    }
    return lives;
  }
  // Brings the first record of each partition into the hands of a member of its own.
  std::vector<PollRequest> HandOutToTwo() {
    std::vector<PollRequest> members = {NewMember(), NewMember()};
    for (const PollRequest& member : members) {
      auto join = Jobs<log::v1::JoinRequest>();
      join.set_group(member.group());
      join.set_lease_id(member.lease_id());
      EXPECT_EQ(CodeOf(Rpc::kLogJoin, join), StatusCode::kOk);
    }
    for (PollRequest& member : members) EXPECT_EQ(Receive(&member).deliveries(0).failures(), 0u);
    return members;
  }
  uint64_t SumOfPositions() {
    const log::v1::DescribeResponse stream = Describe();
    uint64_t sum = 0;
    for (const log::v1::Position& one : stream.positions()) sum += one.next_offset();
    return sum;
  }
  void SetPosition(const std::string& group, uint64_t offset) {
    auto set = Jobs<log::v1::SetPositionRequest>();
    set.set_group(group);
    set.set_next_offset(offset);
    ASSERT_TRUE(As<log::v1::SetPositionResponse>(Start(Rpc::kLogSetPosition, set)).success());
  }
  inspection::v1::StoreHealth HealthAfter(RealTime length) {
    Run(length);
    inspection::v1::StoreHealth health;
    for (int i = 0; i < 3; ++i) {
      Node& node = cluster_->node(i);
      node.front_desk()->front().ReportLogGroups(node.clock()->At(cluster_->scheduler().now()),
                                                 &health);
    }
    return health;
  }

  std::set<Place> poison_;
  std::map<Place, uint32_t> failures_;
};

TEST_F(FailingMembers, OtherPartitionsGoOnAndOnlyThePoisonIsBlamed) {
  CreateJobs(4);
  for (uint32_t partition = 0; partition < 4; ++partition) Append(partition, 50);
  poison_ = {{0, 3}, {0, 4}, {2, 27}};
  Supervise(UINT32_MAX, 3 + 50 + 27 + 50);
  Supervise(3, 200);
  EXPECT_EQ(failures_.size(), poison_.size());
}

// [C-42]
TEST_F(FailingMembers, OnlyThePoisonIsBlamedInAProcessWithFourMembers) {
  CreateJobs(4);
  for (uint32_t partition = 0; partition < 4; ++partition) Append(partition, 3);
  poison_ = {{0, 0}, {2, 1}};
  SuperviseProcess(12);
  EXPECT_EQ(failures_, (std::map<Place, uint32_t>{{{0, 0}, 3}, {{2, 1}, 3}}));
}

TEST_F(FailingMembers, SuspectsOfOneEndComeOneByOneUnlessAMemberIsStuck) {
  CreateJobs(2);
  for (const uint32_t partition : {0, 1}) Append(partition, 2);
  for (int i = 0; i < 3; ++i) {
    for (const PollRequest& member : HandOutToTwo()) Revoke(member.lease_id());
  }
  const RealTime before = cluster_->scheduler().now();
  HandOutToTwo();
  EXPECT_EQ((cluster_->scheduler().now() - before) / (5 * kSecond), 4);
}

TEST_F(FailingMembers, AJobThatHasFailedTwiceGetsOneRecordOnlyOnce) {
  CreateJobs(1);
  Append(0, 50);
  for (int i = 0; i < 2; ++i) Crash();
  for (const uint64_t position : {1, 50}) {
    PollRequest member = NewMember();
    const PollResponse response = Receive(&member);
    *member.add_processed() = response.deliveries(0).progress();
    member.set_leaving(true);
    Poll(&member);
    Revoke(member.lease_id());
    EXPECT_EQ(SumOfPositions(), position);
  }
}

TEST_F(FailingMembers, AnOptionTurnsIsolationOffAndForgetsAllSuspicion) {
  CreateJobs(2);
  for (const uint32_t partition : {0, 1}) Append(partition, 5);
  for (int i = 0; i < 4; ++i) Crash();
  const auto turn_off = [this](bool off) {
    admin::v1::UpdateCollectionRequest update;
    update.set_name("jobs");
    update.mutable_options()->set_no_record_isolation(off);
    // These nodes do not follow the directory, so each must hear of the option itself.
    for (int node = 0; node < 3; ++node)
      ASSERT_EQ(CodeOf(Rpc::kCollectionUpdateCollection, update), StatusCode::kOk);
    Run(30 * kSecond);
  };
  turn_off(true);
  for (int i = 0; i < 6; ++i) {
    if (i == 5) turn_off(false);
    PollRequest member = NewMember();
    // The claims of the member before may end one after the other.
    for (int deliveries = 0; deliveries < 2;) {
      const PollResponse response = Receive(&member);
      deliveries += response.deliveries_size();
      for (const log::v1::Delivery& delivery : response.deliveries()) {
        EXPECT_EQ(delivery.progress().next_offset(), 5u) << i;
        EXPECT_EQ(delivery.failures(), 0u) << i;
      }
    }
    Revoke(member.lease_id());
  }
}

TEST_F(FailingMembers, AStreamIsReportedWhileOnlyItsTrimmedPartitionHasRecords) {
  type::v1::CollectionOptions options;
  options.set_retention_bytes(200);
  CreateJobs(4, options);
  Append(2);
  EXPECT_EQ(HealthAfter(10 * kSecond).lopsided_streams_size(), 0);
  for (int i = 0; i < 5; ++i) Append(2, 10);
  const auto health = HealthAfter(10 * kSecond);
  ASSERT_EQ(health.lopsided_streams_size(), 1);
  EXPECT_EQ(health.lopsided_streams(0).stream(), "work");
  EXPECT_EQ(health.lopsided_streams(0).partition(), 2u);
  Append(0);
  for (int i = 0; i < 5; ++i) Append(2, 10);
  EXPECT_EQ(HealthAfter(10 * kSecond).lopsided_streams_size(), 0);
}

TEST_F(FailingMembers, ThePauseDoublesUpToItsBoundAndTheRecordIsReported) {
  CreateJobs(1);
  Append(0, 5);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Crash(), 0u);
  EXPECT_EQ(HealthAfter(3 * kSecond).log_stalls_size(), 0);
  uint32_t failures = 0;
  for (const int seconds : {1, 2, 4, 8, 16, 32, 64, 128, 256, 256}) {
    const RealTime before = cluster_->scheduler().now();
    EXPECT_EQ(Crash(), ++failures);
    EXPECT_EQ((cluster_->scheduler().now() - before + kSecond / 2) / kSecond, seconds);
  }
  const auto health = HealthAfter(3 * kSecond);
  ASSERT_EQ(health.log_stalls_size(), 1);
  EXPECT_EQ(health.log_stalls(0).failures(), failures);
  SetPosition("workers", 0);
  EXPECT_EQ(HealthAfter(3 * kSecond).log_stalls_size(), 0);
  EXPECT_EQ(Crash(), 0u);
}

TEST_F(FailingMembers, RestartsWithProgressChangeNoDelivery) {
  CreateJobs(2);
  for (const uint32_t partition : {0, 1}) Append(partition, 50);
  for (int i = 0; i < 6; ++i) {
    PollRequest member = NewMember();
    member.set_limit(2);
    for (int poll = 0; poll < 2; ++poll) EXPECT_EQ(Poll(&member).size(), 2u);
    Revoke(member.lease_id());
  }
}

TEST_F(FailingMembers, HandOversAndMembersThatGotNothingCountNoFailure) {
  CreateJobs(2);
  Append(1);
  for (int i = 0; i < 2; ++i) Crash();
  PollRequest member = NewMember();
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(Receive(&member).deliveries(0).failures(), 0u);
    PollRequest other = NewMember();
    EXPECT_TRUE(Poll(&other).empty() && Poll(&member).empty());
    Revoke(other.lease_id());
  }
  Receive(&member);
  for (int i = 0; i < 2; ++i) {
    Revoke(std::exchange(member, NewMember()).lease_id());
    EXPECT_TRUE(Take(Start(Rpc::kLogPoll, member, 200 * kMillisecond), &member).empty());
  }
  EXPECT_EQ(Receive(&member).deliveries(0).failures(), 1u);
}

TEST_F(FailingMembers, ALoneDeliveryComesAgainBeforeAnyOther) {
  CreateJobs(3);
  for (const uint32_t partition : {0, 1, 2}) Append(partition);
  Crash();
  PollRequest member = NewMember();
  for (int i = 0; i < 3; ++i) {
    member.clear_processed();
    EXPECT_EQ(Poll(&member), std::vector<uint32_t>{0});
  }
  EXPECT_EQ(Poll(&member), std::vector<uint32_t>{1});
}

TEST_F(FailingMembers, AHungMemberIsReportedButNoSlowOrAbsentOne) {
  CreateJobs(8);
  for (uint32_t partition = 0; partition < 8; ++partition) Append(partition, 5);
  PollRequest member = NewMember();
  member.set_limit(1);
  for (int i = 0; i < 9; ++i) {
    const PollResponse response = Receive(&member);
    EXPECT_EQ(HealthAfter(15 * kSecond).log_stalls_size(), 0);
    *member.add_processed() = response.deliveries(0).progress();
  }
  auto health = HealthAfter(20 * kSecond);
  ASSERT_EQ(health.log_stalls_size(), 8);
  EXPECT_EQ(health.log_stalls(7).lease_id(), member.lease_id());
  EXPECT_EQ(health.log_stalls(7).offset(), 1u);
  Revoke(member.lease_id());
  health = HealthAfter(40 * kSecond);
  EXPECT_EQ(health.log_stalls_size(), 0);
  ASSERT_EQ(health.log_lags_size(), 1);
  EXPECT_EQ(health.log_lags(0).records(), 32u);
}

TEST_F(FailingMembers, NewLeadersReportAHungMemberButNoSlowOrIdleOne) {
  const auto stalls_at_next_leader = [this] {
    for (const auto& [id, descriptor] : cluster_->KnownRanges()) {
      const int leader = cluster_->LeadingNode(id);
      if (leader >= 0)
        cluster_->node(leader).TransferLease(id, range::StoreId((leader + 1) % 3 + 1));
    }
    return HealthAfter(8 * kSecond).log_stalls_size();
  };
  CreateJobs(4);
  PollRequest member = NewMember();
  member.set_limit(1);
  Poll(&member);
  Run(30 * kSecond);
  for (uint32_t partition = 0; partition < 4; ++partition) Append(partition, 5);
  for (int i = 0; i < 4; ++i) {
    const PollResponse response = Receive(&member);
    for (int change = 0; change < 2; ++change) EXPECT_EQ(stalls_at_next_leader(), 0);
    *member.add_processed() = response.deliveries(0).progress();
  }
  for (int change = 0; change < 3; ++change) EXPECT_EQ(stalls_at_next_leader(), 4);
}

TEST_F(FailingMembers, OnlyTheHundredLargestLagsHaveNames) {
  CreateJobs(1);
  Append(0, 104);
  for (int i = 1; i <= 103; ++i) SetPosition(std::to_string(i), i);
  const auto health = HealthAfter(3 * kSecond);
  ASSERT_EQ(health.log_lags_size(), 101);
  EXPECT_EQ(health.log_lags(0).group(), "1");
  EXPECT_EQ(health.log_lags(100).records(), 3u + 2 + 1);
}

TEST_F(FailingMembers, AThousandPartitionsWithBacklogsAreTakenOver) {
  CreateJobs(1024);
  for (uint32_t partition = 0; partition < 1024; ++partition) Append(partition);
  for (int i = 0; i < 2; ++i) Crash();
  PollRequest member = NewMember();
  EXPECT_EQ(Receive(&member).deliveries_size(), 1);
  EXPECT_EQ(Describe().claims_size(), 1024);
}

TEST_F(RecipeCalls, BadRequestsAreRefused) {
  CreateJobs(2);
  auto acquire = Door(0);
  EXPECT_EQ(CodeOf(Rpc::kLockAcquire, acquire), StatusCode::kInvalidArgument);
  acquire = Door(Grant());
  acquire.set_key(std::string(8154, 'k'));
  EXPECT_EQ(CodeOf(Rpc::kLockAcquire, acquire), StatusCode::kInvalidArgument);
  auto append = Jobs<log::v1::AppendRequest>();
  append.add_records();
  append.set_partition(1);
  EXPECT_EQ(CodeOf(Rpc::kLogProduce, append), StatusCode::kInvalidArgument);
  PollRequest member = NewMember();
  member.add_processed()->set_next_offset(1);
  EXPECT_EQ(CodeOf(Rpc::kLogPoll, member), StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace rasputin::sim
