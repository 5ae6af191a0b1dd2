// Tests commits, subscriptions, leases and recipes against nodes that fail at exact moments.

#include <glog/logging.h>
#include <gmock/gmock.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "api/route/full_key.h"
#include "client/admin.h"
#include "client/client.h"
#include "client/internal/change_cursor.h"
#include "client/lease_keeper.h"
#include "client/log_group_member.h"
#include "client/log_member.h"
#include "client/log_producer.h"
#include "client/pipeline.h"
#include "client/recipes/cache.h"
#include "client/recipes/follow_key.h"
#include "client/recipes/lock.h"
#include "client/status.h"
#include "client/transaction.h"
#include "google/protobuf/text_format.h"
#include "google/rpc/status.pb.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/change/v1/change.grpc.pb.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "rasputin/lease/v1/lease.grpc.pb.h"
#include "rasputin/lock/v1/lock.grpc.pb.h"
#include "rasputin/log/v1/log.grpc.pb.h"
#include "rasputin/txn/v1/txn.grpc.pb.h"

namespace rasputin::client {
namespace {

using change::v1::SubscribeResponse;
using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;
using Texts = std::vector<std::string>;

constexpr milliseconds kLong(60000);

template <typename Message>
Message Parse(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

grpc::Status Broken() { return {grpc::UNAVAILABLE, "broken"}; }
// A reply with this status never ends.
grpc::Status Silence() { return {grpc::CANCELLED, "silent"}; }

grpc::Status Refusal(grpc::StatusCode code, const std::string& detail) {
  google::rpc::Status rich;
  CHECK(rich.add_details()->PackFrom(Parse<v1::ErrorDetail>("reason: ERROR_REASON_" + detail)));
  return {code, "refused", rich.SerializeAsString()};
}

struct Reply {
  Texts messages{};
  grpc::Status status{};
  milliseconds delay{0};
};

// Gives each method's replies in order, and repeats the last. Other methods are unimplemented.
class Script {
 public:
  void On(const std::string& method, std::deque<Reply> replies) {
    const std::lock_guard<std::mutex> lock(mutex_);
    replies_[method].swap(replies);
  }

  Texts Requests(const std::string& method) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return requests_[method];
  }

  template <typename Out>
  grpc::Status Play(const std::string& method, grpc::ServerContext* context,
                    const google::protobuf::Message& request, Out* out) {
    const Reply reply = Next(method, api::MessageText(request));
    std::this_thread::sleep_for(reply.delay);
    for (const std::string& text : reply.messages) Send(text, out);
    while (reply.status.error_code() == grpc::CANCELLED && !context->IsCancelled()) {
      std::this_thread::sleep_for(milliseconds(2));
    }
    return reply.status;
  }

 private:
  Reply Next(const std::string& method, const std::string& request) {
    const std::lock_guard<std::mutex> lock(mutex_);
    requests_[method].push_back(request);
    std::deque<Reply>& replies = replies_[method];
    if (replies.empty()) return {{}, {grpc::UNIMPLEMENTED, ""}};
    Reply reply = replies.front();
    if (replies.size() > 1) replies.pop_front();
    return reply;
  }

  template <typename Message>
  static void Send(const std::string& text, Message* out) {
    *out = Parse<Message>(text);
  }
  template <typename Message>
  static void Send(const std::string& text, grpc::ServerWriter<Message>* out) {
    out->Write(Parse<Message>(text));
  }
  // A response gets a position unless its text names one.
  static void Send(const std::string& text, grpc::ServerWriter<SubscribeResponse>* out) {
    auto response = Parse<SubscribeResponse>(text);
    if (text.find("position") == std::string::npos) {
      response.set_position(absl::StrCat("p", response.complete_to()));
    }
    out->Write(response);
  }

  std::mutex mutex_;
  std::map<std::string, std::deque<Reply>> replies_;
  std::map<std::string, Texts> requests_;
};

template <typename Message>
using Single = Message;

#define SCRIPTED(package, Method, Out)                                                           \
  grpc::Status Method(grpc::ServerContext* context, const package::v1::Method##Request* request, \
                      Out<package::v1::Method##Response>* out) override {                        \
    return Play(#Method, context, *request, out);                                                \
  }

class Node : public Script,
             admin::v1::ClusterService::Service,
             admin::v1::CollectionService::Service,
             admin::v1::DirectoryService::Service,
             change::v1::ChangeService::Service,
             kv::v1::KvService::Service,
             lease::v1::LeaseService::Service,
             lock::v1::LockService::Service,
             log::v1::LogService::Service,
             txn::v1::TxnService::Service {
 public:
  Node() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(static_cast<admin::v1::ClusterService::Service*>(this));
    builder.RegisterService(static_cast<admin::v1::DirectoryService::Service*>(this));
    builder.RegisterService(static_cast<change::v1::ChangeService::Service*>(this));
    builder.RegisterService(static_cast<kv::v1::KvService::Service*>(this));
    builder.RegisterService(static_cast<lease::v1::LeaseService::Service*>(this));
    builder.RegisterService(static_cast<admin::v1::CollectionService::Service*>(this));
    builder.RegisterService(static_cast<lock::v1::LockService::Service*>(this));
    builder.RegisterService(static_cast<log::v1::LogService::Service*>(this));
    builder.RegisterService(static_cast<txn::v1::TxnService::Service*>(this));
    server_ = builder.BuildAndStart();
  }
  ~Node() override { server_->Shutdown(std::chrono::system_clock::now()); }

  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  SCRIPTED(admin, GetCollection, Single)
  SCRIPTED(admin, GetStatus, Single)
  SCRIPTED(admin, LookupRange, Single)
  SCRIPTED(change, Acknowledge, Single)
  SCRIPTED(change, Subscribe, grpc::ServerWriter)
  SCRIPTED(change, Watch, Single)
  SCRIPTED(kv, Get, Single)
  SCRIPTED(kv, Scan, grpc::ServerWriter)
  SCRIPTED(lease, Get, Single)
  SCRIPTED(lease, Grant, Single)
  SCRIPTED(lease, KeepAlive, Single)
  SCRIPTED(lease, Revoke, Single)
  SCRIPTED(lock, Acquire, Single)
  SCRIPTED(log, Append, Single)
  SCRIPTED(log, Describe, Single)
  SCRIPTED(log, Poll, Single)
  SCRIPTED(log, Produce, Single)
  SCRIPTED(log, SetPosition, Single)
  SCRIPTED(log, Read, grpc::ServerWriter)
  SCRIPTED(txn, AwaitTurn, Single)
  SCRIPTED(txn, Commit, Single)
  SCRIPTED(txn, Snapshot, Single)

  // It takes only gets, and answers each by the script of the single call.
  grpc::Status Pipeline(grpc::ServerContext* context,
                        grpc::ServerReaderWriter<kv::v1::PipelineResponse, kv::v1::PipelineRequest>*
                            stream) override {
    for (kv::v1::PipelineRequest request; stream->Read(&request);) {
      kv::v1::PipelineResponse response;
      for (const kv::v1::PipelineOperation& operation : request.operations()) {
        kv::v1::PipelineResult* const result = response.add_results();
        result->set_id(operation.id());
        grpc::Status status = Play("Get", context, operation.get(), result->mutable_get());
        if (!status.ok()) return status;
      }
      stream->Write(response);
    }
    return grpc::Status::OK;
  }

  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

Reply Say(const std::string& message) { return {Texts(1, message)}; }
Reply Fail(const grpc::Status& status) { return {{}, status}; }

std::string Change(const std::string& key, int version) {
  return absl::StrCat("changes {key: '", key, "' version: ", version, "} ");
}

bool Eventually(const std::function<bool()>& condition) {
  const WaitOptions wait{nullptr, std::chrono::steady_clock::now() + kLong};
  while (!condition()) {
    if (!wait.Pause(milliseconds(2))) return false;
  }
  return true;
}

// Returns each response up to `mark` as its keys and its mark.
Texts Follow(Client* client, uint64_t mark) {
  Texts seen;
  const absl::Status status = client->Subscribe({}, [&](const SubscribeResponse& response) {
    std::string& line = seen.emplace_back();
    for (const auto& change : response.changes()) line += change.key();
    absl::StrAppend(&line, response.complete_to());
    return response.complete_to() < mark;
  });
  EXPECT_EQ(status, absl::OkStatus());
  return seen;
}

bool GoOn(const SubscribeResponse&) { return true; }

class Scripted : public ::testing::Test {
 protected:
  Node node_;
  ClientOptions options_ = [this] {
    ClientOptions options{{node_.address()}, kLong, kLong};
    options.random_first_endpoint = options.respect_proxies = false;
    return options;
  }();
  Client client_{options_};
};

TEST_F(Scripted, ACommitKeepsItsIdThroughLostAnswersConflictsAndDifferingClocks) {
  node_.On("Commit",
           {Fail(Broken()), Fail(Refusal(grpc::ABORTED, "CONFLICT")),
            Fail(Refusal(grpc::UNAVAILABLE, "CLOCKS_DIFFER")), Say("success: true version: 7")});
  Transaction transaction(&client_);
  transaction.Set("k", "v");
  EXPECT_EQ(transaction.Commit().value_or(0), 7u);
  EXPECT_EQ(transaction.Commit().value_or(0), 7u);
  const Texts sent = node_.Requests("Commit");
  EXPECT_THAT(sent.at(0), HasSubstr("sequence: 1"));
  EXPECT_EQ(sent, Texts(4, sent[0]));
}

TEST_F(Scripted, AnUnknownOutcomeIsSettledByARepeatAndNeverByAnotherRun) {
  const Reply denied = Fail(Refusal(grpc::PERMISSION_DENIED, "PERMISSION_DENIED"));
  node_.On("Commit",
           {Fail(Broken()), denied, denied, Say("success: true"), Fail(Broken()), denied});
  Transaction transaction(&client_);
  transaction.Set("k", "v");
  EXPECT_TRUE(OutcomeIsUnknown(transaction.Commit().status()));
  EXPECT_TRUE(OutcomeIsUnknown(transaction.Commit().status()));
  EXPECT_TRUE(transaction.Commit().ok());
  EXPECT_EQ(node_.Requests("Commit"), Texts(4, node_.Requests("Commit").at(0)));
  int runs = 0;
  const auto result = RunTransaction(&client_, [&](Transaction* another) {
    another->Set("k", std::to_string(++runs));
    return absl::OkStatus();
  });
  EXPECT_TRUE(OutcomeIsUnknown(result.status()));
  EXPECT_EQ(runs, 1);
}

TEST_F(Scripted, ACommitGoesToTheLeaderOfItsHomeAndAStaleGetToAFollower) {
  Node leader;
  Node follower;
  auto route = Parse<admin::v1::LookupRangeResponse>(absl::StrCat(
      "route {leader_store_id: 1 range {range_id: 2 generation: 1 collection_id: 10 ",
      "replicas {store_id: 1} replicas {store_id: 2}}} stores {store_id: 1 client_address: '",
      leader.address(), "'} stores {store_id: 2 client_address: '", follower.address(), "'}"));
  route.set_cluster_id(1);
  route.mutable_route()->mutable_range()->set_start_key(api::FullKey(10, "m"));
  route.mutable_route()->mutable_range()->set_end_key(api::FullKey(10, "n"));
  for (Node* node : {&node_, &leader, &follower}) {
    node->On("LookupRange", {Say(api::MessageText(route))});
    node->On("Get", {Say("value: '" + node->address() + "'")});
    node->On("Commit", {Say(node == &leader ? "success: true" : "")});
  }
  const auto commit = Parse<txn::v1::CommitRequest>(
      "comparisons {key: 'a' absent: true} operations {set {key: 'z'}} otherwise {set {key: 'm'}}");
  EXPECT_TRUE(Eventually([&] { return client_.Commit(commit).value().success(); }));
  const auto stale = Parse<kv::v1::GetRequest>("key: 'm' staleness_max_ms: 5");
  EXPECT_TRUE(Eventually([&] { return client_.Get(stale).value().value() == follower.address(); }));
  Pipeline pipeline(options_);
  EXPECT_TRUE(Eventually([&] {
    std::string answerer;
    pipeline.Get(stale, [&](auto response) { answerer = response.value().value(); });
    pipeline.Flush();
    return answerer == follower.address();
  }));
  follower.On("Get", {Fail(Refusal(grpc::UNAVAILABLE, "NOT_LEADER"))});
  EXPECT_EQ(client_.Get(stale).value().value(), leader.address());
}

TEST_F(Scripted, AStaleGetStaysAtTheEndpointIfTheReplicasSpanZones) {
  Node far;
  auto route = Parse<admin::v1::LookupRangeResponse>(absl::StrCat(
      "cluster_id: 1 route {leader_store_id: 1 range {range_id: 2 generation: 1 collection_id: 10 ",
      "replicas {store_id: 1} replicas {store_id: 2}}} stores {store_id: 1 client_address: '",
      far.address(), "'} stores {store_id: 2 locality {key: 'zone' value: 'b'} client_address: '",
      far.address(), "'}"));
  route.mutable_route()->mutable_range()->set_start_key(api::FullKey(10, ""));
  for (Node* node : {&node_, &far}) {
    node->On("LookupRange", {Say(api::MessageText(route))});
    node->On("Get", {Say("value: '" + node->address() + "'")});
  }
  auto get = Parse<kv::v1::GetRequest>("key: 'm'");
  EXPECT_TRUE(Eventually([&] { return client_.Get(get).value().value() == far.address(); }));
  get.set_staleness_max_ms(5);
  EXPECT_EQ(client_.Get(get).value().value(), node_.address());
}

TEST_F(Scripted, AnOldServerIsNamedAsTheCause) {
  for (const absl::Status& status :
       {client_.Commit({}).status(), client_.Subscribe({}, GoOn), client_.Watch({}).status(),
        client_.GrantLease(kLong).status()}) {
    EXPECT_THAT(status.ToString(), HasSubstr("needs at least version 0.6.0"));
    EXPECT_FALSE(OutcomeIsUnknown(status));
  }
}

TEST_F(Scripted, ABrokenSnapshotScanGoesOnAtItsVersion) {
  node_.On("Scan", {{{"rows {key: 'a'} more: true resume_key: 'b' read_version: 9"}, Broken()},
                    Say("rows {key: 'b'} read_version: 9")});
  std::string keys;
  uint64_t version = 0;
  const auto add = [&](const kv::v1::KeyValue& row) { return !(keys += row.key()).empty(); };
  ASSERT_TRUE(client_.Scan(Parse<kv::v1::ScanRequest>("snapshot: true"), add, &version).ok());
  EXPECT_EQ(keys, "ab");
  EXPECT_EQ(version, 9u);
  EXPECT_THAT(node_.Requests("Scan"), ElementsAre("snapshot: true", "start: \"b\" at: 9"));
}

TEST_F(Scripted, ABrokenScanGoesOnAtItsMomentWithTheRestOfItsLimit) {
  node_.On("Scan", {{{"rows {key: 'a'} more: true resume_key: 'b' read_version: 9"}, Broken()},
                    Say("rows {key: 'b'} read_version: 9")});
  const auto request = Parse<kv::v1::ScanRequest>("limit: 5 at_least_version: 3");
  EXPECT_EQ(client_.Count(request).value_or(0), 2u);
  EXPECT_THAT(node_.Requests("Scan"), ElementsAre("limit: 5 keys_only: true at_least_version: 3",
                                                  "start: \"b\" limit: 4 keys_only: true at: 9"));
}

TEST_F(Scripted, OnlyAScanOfEachPageAcceptsTwoMoments) {
  const Reply both{
      {"count: 1 more: true resume_key: 'b' read_version: 8", "count: 1 read_version: 9"}};
  node_.On("Scan", {both});
  EXPECT_THAT(client_.Count({}).status().ToString(), HasSubstr("upgrade the cluster"));
  EXPECT_EQ(client_.Count(Parse<kv::v1::ScanRequest>("each_page: true")).value_or(0), 2u);
}

TEST_F(Scripted, AReadOfAllPartitionsResumesAtItsPlaces) {
  const std::string places = "places {end_offset: 1} places {partition: 1 end_offset: 2}";
  const auto record = [](int partition, int offset) {
    return absl::StrCat("partition: ", partition, " batches {first_offset: ", offset,
                        " records {}} next_offset: ", offset + 1);
  };
  node_.On("Read", {{{places, record(0, 0), record(1, 0)}, Broken()}, {{places, record(1, 1)}}});
  std::string seen;
  const auto add = [&](const log::v1::ReadResponse& response) {
    if (!response.batches().empty()) absl::StrAppend(&seen, response.partition());
    return true;
  };
  const auto request = Parse<log::v1::ReadRequest>("from_time_ms: 1 limit: 9 all_partitions: true");
  EXPECT_EQ(Log(options_).Read(request, add), absl::OkStatus());
  EXPECT_EQ(seen, "011");
  EXPECT_EQ(node_.Requests("Read").at(1),
            "limit: 7 all_partitions: true places { next_offset: 1 end_offset: 1 } "
            "places { partition: 1 next_offset: 1 end_offset: 2 }");
}

TEST_F(Scripted, AReadWithoutAPartitionNeverGivesOneOfSeveral) {
  node_.On("Read", {Say("places {} places {partition: 1}"), Say("places {}"), Say("")});
  Log log(options_);
  const auto go_on = [](const log::v1::ReadResponse&) { return true; };
  EXPECT_THAT(log.Read({}, go_on).ToString(), HasSubstr("has 2 partitions"));
  EXPECT_EQ(log.Read({}, go_on), absl::OkStatus());
  EXPECT_EQ(log.ReadPartition({}, go_on), absl::OkStatus());
  EXPECT_EQ(node_.Requests("Read").at(2), "");
}

// Jepsen found that etcd takes revision 0 for "now". A stream that resumed with 0 would have a gap.
TEST_F(Scripted, ASubscriptionResumesAfterItsMarkAndDeliversWholeVersions) {
  const std::string half = Change("b", 7) + "complete_to: 6 partial: true";
  node_.On("Subscribe", {{{"complete_to: 5"}, Broken()},
                         {{"complete_to: 4", Change("a", 6) + half}, Broken()},
                         {{"complete_to: 6", half, Change("c", 7) + "complete_to: 7"}, Silence()}});
  EXPECT_THAT(Follow(&client_, 7), ElementsAre("5", "5", "a6", "6", "bc7"));
  EXPECT_THAT(node_.Requests("Subscribe"), ElementsAre("", "position: \"p5\"", "position: \"p6\""));
}

TEST_F(Scripted, AToolFollowsChangesFromNewNodesToOlderOnesAndBack) {
  const Reply unknown_field = Fail(Refusal(grpc::INVALID_ARGUMENT, "INVALID_ARGUMENT"));
  node_.On("Subscribe", {{{"complete_to: 5 history: 'h'"}, Broken()},
                         unknown_field,
                         {{Change("a", 6) + "complete_to: 6 position: ''"}, Broken()},
                         Say("complete_to: 7")});
  options_.subscribes_at_older_nodes = true;
  Client tool(options_);
  EXPECT_THAT(Follow(&tool, 7), ElementsAre("5", "a6", "7"));
  EXPECT_THAT(
      node_.Requests("Subscribe"),
      ElementsAre("", "position: \"p5\"", "after: 5 history: \"h\"", "after: 6 history: \"h\""));
  // A saved position has no older form, and "from now on" would leave a gap.
  node_.On("Subscribe", {unknown_field, Say("complete_to: 9")});
  const auto saved = Parse<change::v1::SubscribeRequest>("position: 'p7'");
  EXPECT_TRUE(absl::IsInvalidArgument(tool.OpenSubscription(saved)->Begin()));
}

TEST_F(Scripted, ChangesAboveTheMarkDoNotComeAgain) {
  node_.On("Subscribe", {{{Change("b", 8) + "complete_to: 5"}, Broken()},
                         Say(Change("a", 8) + Change("b", 8) + Change("b", 9) + "complete_to: 9")});
  EXPECT_THAT(Follow(&client_, 9), ElementsAre("b5", "ab9"));
}

TEST(ChangeCursor, FailsInsteadOfRepeatingAChange) {
  ChangeCursor cursor(5, /*bytes_max=*/1);
  auto response = Parse<SubscribeResponse>(Change("a", 7) + Change("b", 8));
  ASSERT_TRUE(cursor.Take(&response).ok());
  EXPECT_FALSE(cursor.BeginStream().ok());
  response = Parse<SubscribeResponse>(Change("c", 8) + "complete_to: 8");
  ASSERT_TRUE(cursor.Take(&response).ok());
  EXPECT_EQ(cursor.BeginStream().value_or(0), 8u);
  EXPECT_FALSE(cursor.Take(&response).ok());
}

TEST_F(Scripted, AReceiptMarksNoLaterBatchWithTheSamePositionAndNoOtherSubscription) {
  node_.On("Subscribe", {{{"complete_to: 5", Change("a", 7) + "complete_to: 5",
                           Change("b", 8) + "complete_to: 5", "complete_to: 9", "complete_to: 10"},
                          Silence()}});
  node_.On("Acknowledge", {Say("")});
  const auto request = Parse<change::v1::SubscribeRequest>("name: 'n' by_key: true");
  EXPECT_TRUE(absl::IsInvalidArgument(client_.Subscribe(request, GoOn)));
  const auto changes = client_.OpenSubscription(request);
  Texts receipts;
  for (SubscribeResponse batch; receipts.size() < 5; receipts.push_back(changes->Receipt())) {
    if (receipts.size() >= 3) {  // The batches of "a" and "b" are acknowledged late.
      ASSERT_EQ(changes->Acknowledge(receipts[receipts.size() - 2]), absl::OkStatus());
    }
    ASSERT_TRUE(changes->Next(&batch).value_or(false));
    ASSERT_EQ(changes->Flush(), absl::OkStatus());
  }
  EXPECT_THAT(node_.Requests("Acknowledge"), ElementsAre(HasSubstr("p5"), HasSubstr("p10")));
  EXPECT_TRUE(absl::IsInvalidArgument(changes->Acknowledge("p10")));
  EXPECT_TRUE(absl::IsInvalidArgument(client_.OpenSubscription(request)->Acknowledge(receipts[0])));
}

TEST_F(Scripted, ASubscriptionLeavesANodeThatIsSilentOrCutOff) {
  Node cut_off;
  Node healthy;
  node_.On("Subscribe", {{{"complete_to: 5"}, Silence()}});
  cut_off.On("Subscribe", {Fail(Refusal(grpc::UNAVAILABLE, "NOT_LEADER"))});
  healthy.On("Subscribe", {Say(Change("a", 6) + "complete_to: 6")});
  options_.endpoints = {node_.address(), cut_off.address(), healthy.address()};
  options_.silence_max = milliseconds(200);
  Client client(options_);
  EXPECT_THAT(Follow(&client, 6), ::testing::Contains("a6"));
}

TEST_F(Scripted, ASubscriptionEndsIfItsStreamsKeepBreakingOrItsHistoryIsGone) {
  node_.On("Subscribe", {{{"complete_to: 5"}, Broken()}});
  options_.deadline = milliseconds(200);
  EXPECT_FALSE(Client(options_).Subscribe({}, GoOn).ok());
  node_.On("Subscribe",
           {{{"complete_to: 5"}, Refusal(grpc::OUT_OF_RANGE, "HISTORY_GONE oldest_version: 8")}});
  const absl::Status status = client_.Subscribe({}, GoOn);
  EXPECT_TRUE(HistoryIsGone(status));
  EXPECT_EQ(OldestVersionOf(status), 8u);
}

TEST_F(Scripted, AnotherThreadCancelsWaitsThatHaveNoOtherEnd) {
  node_.On("Subscribe", {{{"complete_to: 5"}, Silence()}});
  node_.On("Watch", {Fail(Silence())});
  options_.deadline = options_.silence_max = std::chrono::hours(10);
  Client client(options_);
  Cancellation stop;
  auto subscribed =
      std::async(std::launch::async, [&] { return client.Subscribe({}, GoOn, {&stop}); });
  auto watched = std::async(std::launch::async, [&] { return client.Watch({}, {&stop}).status(); });
  for (const char* method : {"Subscribe", "Watch"}) {
    EXPECT_TRUE(Eventually([&] { return !node_.Requests(method).empty(); }));
  }
  stop.Cancel();
  EXPECT_TRUE(absl::IsCancelled(subscribed.get()));
  EXPECT_TRUE(absl::IsCancelled(watched.get()));
}

TEST_F(Scripted, AWatchFromNowDoesNotBeginAnewAfterAFailure) {
  node_.On("Watch", {Fail(Broken()), Say("version: 5"), Say("changed: true version: 6")});
  EXPECT_EQ(client_.Watch({}).value().version(), 6u);
  EXPECT_THAT(node_.Requests("Watch"), ElementsAre("", "after: 1", "after: 5"));
}

TEST_F(Scripted, AKeeperWithoutAnswersGivesUpBeforeTheLeaseCanEnd) {
  node_.On("KeepAlive", {Say("ttl_ms: 300")});
  const auto keeper = LeaseKeeper::Keep(&client_, 1).value();
  node_.On("KeepAlive", {Fail(Silence())});
  std::this_thread::sleep_for(milliseconds(280));
  EXPECT_THAT(keeper->status().ToString(), HasSubstr("not renewed in time"));
  EXPECT_TRUE(keeper->lost().Await());
}

TEST_F(Scripted, AKeeperRenewsUntilTheLeaseHasEnded) {
  node_.On("Grant", {Say("lease_id: 1")});
  node_.On("KeepAlive",
           {Fail(Broken()), Say("ttl_ms: 3000"), Fail(Refusal(grpc::NOT_FOUND, "NOT_FOUND"))});
  const auto began = std::chrono::steady_clock::now();
  const auto keeper = LeaseKeeper::Grant(&client_, milliseconds(3000)).value();
  keeper->lost().Await();
  EXPECT_TRUE(absl::IsNotFound(keeper->status())) << keeper->status();
  EXPECT_GT(std::chrono::steady_clock::now() - began, milliseconds(1900));  // It waited twice.
}

// Jepsen found that etcd gave out locks whose lease had ended during the wait (etcd's issue 11456).
TEST_F(Scripted, ALockIsNotHeldIfItsLeaseRanOutBeforeTheAnswerCame) {
  node_.On("Grant",
           {Say("lease_id: 4"), Fail(Refusal(grpc::PERMISSION_DENIED, "PERMISSION_DENIED"))});
  node_.On("KeepAlive", {Say("ttl_ms: 1"), Say("ttl_ms: 1"), Say("ttl_ms: 1"), Fail(Silence())});
  node_.On("Acquire", {{{"acquired: true token: 7"}, {}, milliseconds(300)}});
  EXPECT_TRUE(
      absl::IsPermissionDenied(Lock::Acquire(&client_, {"k", "", milliseconds(100)}).status()));
  EXPECT_THAT(node_.Requests("Revoke"), ElementsAre("lease_id: 4"));
}

TEST_F(Scripted, AWaiterWhoseClientIsCancelledStillGivesUpItsPlace) {
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Acquire", {Say(""), Fail(Silence())});
  Cancellation stop;
  Client client = client_.With({std::nullopt, &stop});
  auto waited = std::async(std::launch::async, [&] {
    return Lock::Acquire(&client, {"k", "", kLong}).status();
  });
  EXPECT_TRUE(Eventually([&] { return node_.Requests("Acquire").size() == 2; }));
  stop.Cancel();
  EXPECT_TRUE(absl::IsCancelled(waited.get()));
  EXPECT_THAT(node_.Requests("Revoke"), ElementsAre("lease_id: 4"));
}

// The key "a" belongs to partition 0 of three, and "b" to partition 2.
TEST_F(Scripted, AProducerLeavesPartitionsToTheNodeUntilTheyAreNamed) {
  node_.On("GetCollection", {Say("collection {options {partitions: 3}}")});
  node_.On("Append", {Say("success: true")});
  node_.On("Produce", {Say("")});
  for (const bool spread : {false, true}) {
    LogProducerOptions options{"c", "s"};
    options.spread = spread;
    const auto producer = LogProducer::Open(std::make_unique<Log>(options_).get(), options).value();
    for (const char* text : {"key: 'a' value: '1'", "value: '2'", "key: 'b' value: '3'",
                             "key: 'a' value: '4'", "value: '5'"}) {
      ASSERT_EQ(producer->Send(Parse<log::v1::Record>(text)), absl::OkStatus());
    }
    ASSERT_EQ(producer->Send(Parse<log::v1::Record>("value: '6'"), 1), absl::OkStatus());
    ASSERT_EQ(producer->Flush(), absl::OkStatus());
    EXPECT_EQ(producer->appended(), 6u);
  }
  std::array<std::string, 3> named;
  for (const std::string& text : node_.Requests("Append")) {
    const auto request = Parse<log::v1::AppendRequest>(text);
    for (const auto& record : request.records()) named.at(request.partition()) += record.value();
  }
  EXPECT_THAT(named, ElementsAre("245", "66", ""));
  std::string divided;
  for (const std::string& text : node_.Requests("Produce")) {
    const auto request = Parse<log::v1::ProduceRequest>(text);
    for (const auto& record : request.records()) divided += record.value();
  }
  EXPECT_EQ(divided, "1312345");
}

TEST_F(Scripted, AProducerFillsRequestsWithFewPartitionsAndJoinsSmallOnes) {
  constexpr uint32_t kPartitions = 64;
  node_.On("GetCollection", {Say("collection {options {partitions: 64}}")});
  const Reply slow = {{""}, {}, milliseconds(200)};  // All records gather meanwhile.
  node_.On("Produce", {slow});
  Log log(options_);
  const auto producer = LogProducer::Open(&log, {"c", "s"}).value();
  for (int i = 0; i < 1900; ++i) {
    log::v1::Record record;
    record.set_key(std::to_string(i));
    ASSERT_EQ(producer->Send(record), absl::OkStatus());
  }
  ASSERT_EQ(producer->Flush(), absl::OkStatus());
  EXPECT_EQ(producer->appended(), 1900u);
  std::array<int, kPartitions> last;
  last.fill(-1);
  int records = 0;
  for (const std::string& text : node_.Requests("Produce")) {
    const auto request = Parse<log::v1::ProduceRequest>(text);
    int turns = 0;  // This counts how often the records pass to another group of 16 partitions.
    uint32_t group = kPartitions;
    for (const auto& record : request.records()) {
      const uint32_t partition = PartitionOfKey(record.key(), kPartitions);
      const int number = std::stoi(record.key());
      EXPECT_LT(std::exchange(last[partition], number), number);
      if (std::exchange(group, partition / 16) != partition / 16) ++turns;
    }
    EXPECT_LE(turns, 4);
    records += request.records_size();
  }
  EXPECT_EQ(records, 1900);
  EXPECT_LE(node_.Requests("Produce").size(), 4u);
}

TEST_F(Scripted, AMemberKeepsItsMarksUntilANodeHasThemAndDropsThemWithItsLease) {
  const Reply gone = Fail(Refusal(grpc::NOT_FOUND, "NOT_FOUND"));
  node_.On("Grant", {Say("lease_id: 4"), Say("lease_id: 5")});
  node_.On("KeepAlive", {gone});
  node_.On("Revoke", {Say("")});
  node_.On("Poll",
           {Say("deliveries {progress {next_offset: 2}} cursor: 'c'"),
            Fail(Refusal(grpc::PERMISSION_DENIED, "PERMISSION_DENIED")), gone,
            Say("deliveries {progress {next_offset: 3}} deliveries {progress {partition: 1}}")});
  LogMember member(client_, Log(options_), {"", "", "", kLong});
  LogMember::Delivery delivery;
  ASSERT_TRUE(member.Next(&delivery).value());
  EXPECT_TRUE(absl::IsPermissionDenied(member.Next(&delivery).status()));
  ASSERT_TRUE(member.Next(&delivery).value() && member.Next(&delivery).value());
  EXPECT_EQ(member.Close(), absl::OkStatus());
  const std::string marked = "lease_id: 4 processed { next_offset: 2 } cursor: \"c\" limit: 500";
  EXPECT_THAT(node_.Requests("Poll"),
              ElementsAre("lease_id: 4 limit: 500", marked, marked, "lease_id: 5 limit: 500",
                          "lease_id: 5 processed { next_offset: 3 } limit: 500 leaving: true"));
  EXPECT_THAT(node_.Requests("Revoke"), ElementsAre("lease_id: 4", "lease_id: 5"));
}

TEST_F(Scripted, AMemberDoesNotConfirmADeliveryWhoseTransactionWasCancelled) {
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Revoke", {Say("")});
  node_.On("Poll", {Say("deliveries {progress {next_offset: 2}}")});
  LogMember member(client_, Log(options_), {"", "", "", kLong});
  LogMember::Delivery delivery;
  ASSERT_TRUE(member.Next(&delivery).value());
  Cancellation cancellation;
  cancellation.Cancel();
  CallOptions call;
  call.cancellation = &cancellation;
  Client cancelled = client_.With(call);
  const auto read = [](Transaction* transaction) { return transaction->Get("k").status(); };
  EXPECT_TRUE(absl::IsCancelled(RunTransaction(&cancelled, read).status()));
  ASSERT_TRUE(member.Next(&delivery).value());
  EXPECT_THAT(node_.Requests("Poll"),
              ElementsAre("lease_id: 4 limit: 500", "lease_id: 4 limit: 500"));
}

TEST_F(Scripted, AHandlerGetsTheRestOfWhatItHasTakenInPart) {
  const std::string stream = "partitions {end_offset: 4}";
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Describe", {Say(stream), Say(stream), Say(stream + " positions {next_offset: 4}")});
  node_.On("Poll", {Say("deliveries {progress {claim: 7 next_offset: 4} failures: 3 "
                        "batches {records {value: 'a'}} batches {first_offset: 1 "
                        "records {value: 'b'} records {value: 'c'} records {value: 'd'}}}")});
  node_.On("SetPosition", {Say("success: true")});
  node_.On("Revoke", {Say("")});
  Log log(options_);
  std::vector<std::string> parts;
  const auto handler = [&](LogDelivery* delivery) {
    EXPECT_EQ(delivery->failures, 3u);
    EXPECT_EQ(delivery->position.expected_offset(), 2 * parts.size());
    parts.emplace_back();
    for (const auto& batch : delivery->records.batches()) {
      for (const auto& record : batch.records()) parts.back() += record.value();
    }
    if (parts.size() == 1) delivery->position.set_next_offset(2);
    return absl::OkStatus();
  };
  const LogGroupOptions options{"c", "s", "g", /*follow=*/false, /*skip_trimmed=*/false, kLong};
  EXPECT_EQ(RunLogGroupMember(&client_, &log, options, handler), absl::OkStatus());
  EXPECT_THAT(parts, ElementsAre("abcd", "cd"));
  EXPECT_THAT(node_.Requests("SetPosition"), ElementsAre(HasSubstr("next_offset: 2 claim: 7"),
                                                         HasSubstr("next_offset: 4 claim: 7")));
}

TEST_F(Scripted, AHandlerWithoutFollowWaitsForFreePartitionsButNotForThoseOfOthers) {
  const std::string stream = "partitions {end_offset: 1} baselines {}";
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Describe", {Say(stream), Say(stream), Say(stream + " claims {lease_id: 4}"),
                        Say(stream + " claims {lease_id: 5}")});
  for (const char* method : {"Poll", "Revoke"}) node_.On(method, {Say("")});
  Log log(options_);
  const LogGroupOptions options{"c", "s", "g", /*follow=*/false, /*skip_trimmed=*/false, kLong};
  EXPECT_EQ(RunLogGroupMember(&client_, &log, options, nullptr), absl::OkStatus());
  EXPECT_EQ(node_.Requests("Poll").size(), 2u);
}

TEST_F(Scripted, RecordsThatAHandlerHasLeftOrFailedToCommitComeAgain) {
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Poll", {Say("deliveries {progress {next_offset: 1} batches {records {}}}")});
  node_.On("Commit", {Fail(Refusal(grpc::RESOURCE_EXHAUSTED, "QUOTA_EXCEEDED"))});
  for (const char* method : {"Describe", "Revoke"}) node_.On(method, {Say("")});
  Log log(options_);
  int calls = 0;
  const auto handler = [&](LogDelivery* delivery) {
    if (++calls == 3) return absl::AbortedError("enough");
    if (calls == 1) {
      delivery->position.set_next_offset(0);
    } else {
      Transaction transaction(&client_);
      transaction.SetPosition(delivery->position);
      delivery->committed = transaction.Commit().ok();
    }
    return absl::OkStatus();
  };
  const LogGroupOptions options{"c", "s", "g", /*follow=*/true, /*skip_trimmed=*/false, kLong};
  EXPECT_TRUE(absl::IsAborted(RunLogGroupMember(&client_, &log, options, handler)));
  EXPECT_THAT(node_.Requests("SetPosition"), ElementsAre());
  EXPECT_THAT(node_.Requests("Poll"), ::testing::Each(::testing::Not(HasSubstr("processed"))));
}

TEST_F(Scripted, AHungHandlerLosesItsLeaseWhileItHangs) {
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Describe", {Say("")});
  node_.On("Poll", {Say("deliveries {progress {next_offset: 1} batches {records {}}}")});
  Log log(options_);
  LogGroupOptions options{"c", "s", "g", /*follow=*/true, /*skip_trimmed=*/false, kLong};
  options.processing_timeout = milliseconds(1);
  const auto hang = [&](LogDelivery*) {
    EXPECT_TRUE(Eventually([&] { return !node_.Requests("Revoke").empty(); }));
    return absl::AbortedError("enough");
  };
  EXPECT_TRUE(absl::IsAborted(RunLogGroupMember(&client_, &log, options, hang)));
}

TEST_F(Scripted, ASilentNodeIsNotTakenForTheHolderOfALock) {
  node_.On("Grant", {Fail(Silence())});
  Client client = client_.With({milliseconds(200)});
  const WaitOptions wait{nullptr, std::chrono::steady_clock::now()};
  EXPECT_TRUE(absl::IsUnavailable(Lock::Acquire(&client, {"k"}, wait).status()));
}

TEST_F(Scripted, AScanWithACallbackGoesOnInReverse) {
  node_.On("Scan", {{{"rows {key: 'z'} more: true", "more: true resume_key: 'm'"}, Broken()},
                    Say("rows {key: 'b'} rows {key: 'a'}")});
  std::string keys;
  const auto add = [&](const kv::v1::KeyValue& row) { return !(keys += row.key()).empty(); };
  const auto request = Parse<kv::v1::ScanRequest>("reverse: true");
  EXPECT_EQ(client_.Scan(request, add), absl::OkStatus());
  EXPECT_EQ(keys, "zba");
  EXPECT_EQ(node_.Requests("Scan").at(1), "end: \"m\" reverse: true");
}

TEST_F(Scripted, AValidationWithinARunKeepsTheTurnForItsCommit) {
  node_.On("Get", {Say("")});
  node_.On("Commit", {Say("success: true"), Say("queue: 'q'"), Say("success: true")});
  node_.On("AwaitTurn", {Say(""), Say("turn: 't'")});
  const auto body = [](Transaction* transaction) {
    transaction->Add("k", 2);
    EXPECT_EQ(transaction->Get("k").value(), "2");
    return transaction->Validate();
  };
  ASSERT_TRUE(RunTransaction(&client_, body).ok());
  const auto without = ::testing::Not(HasSubstr("turn"));
  EXPECT_THAT(node_.Requests("Commit"), ElementsAre(without, without, without, HasSubstr("turn")));
}

// The node has found the keys below "m" empty at an earlier moment.
TEST_F(Scripted, AFirstScanIsCheckedUnlessOneResponseCoversAllOfIt) {
  node_.On("Scan", {Say("rows {key: 'n'} covered {start: 'a' end: 'z'} read_version: 5"),
                    Say("rows {key: 'n'} covered {start: 'm' end: 'z'} read_version: 6")});
  node_.On("Commit", {Say("success: true version: 7")});
  const auto body = [](Transaction* transaction) { return transaction->Scan("a", "z").status(); };
  EXPECT_EQ(RunTransaction(&client_, body).value_or(0), 5u);
  EXPECT_EQ(RunTransaction(&client_, body).value_or(0), 7u);
  EXPECT_THAT(node_.Requests("Commit"), ElementsAre(HasSubstr("within_run")));
}

TEST_F(Scripted, AReaderWhoseVersionIsUnknownRunsAgainUntilItHasOne) {
  node_.On("Get", {Say("read_version: 5")});
  const Reply checked = Say("success: true results {get {}} read_version: 6");
  node_.On("Commit", {checked, Say("success: true version: 8"), checked, Say(""), checked,
                      Say("success: true version: 9"), checked});
  const auto body = [](Transaction* transaction) {
    transaction->Get("a").IgnoreError();
    return transaction->Get("b").status();
  };
  EXPECT_EQ(RunTransaction(&client_, body).value_or(0), 8u);
  EXPECT_EQ(RunTransaction(&client_, body).value_or(0), 9u);
  TransactionOptions options;
  options.needs_version = false;
  EXPECT_TRUE(RunTransaction(&client_, options, body).ok());
  EXPECT_EQ(node_.Requests("Commit").size(), 7u);
}

TEST_F(Scripted, ATransactionOfTheProgramsOwnLearnsOfAConflictFromItsCommit) {
  node_.On("Get", {Say("")});
  node_.On("Commit", {Say("")});
  Transaction transaction(&client_);
  EXPECT_TRUE(transaction.Get("a").ok() && transaction.Get("b").ok());
  EXPECT_TRUE(IsConflict(transaction.Commit().status()));
}

TEST_F(Scripted, ASpreadAppendWithAnIdempotencyKeyKeepsItsPartition) {
  Log log(options_);
  const auto request = Parse<log::v1::AppendRequest>("idempotency_key: 'order' records {}");
  const auto count = []() -> absl::StatusOr<uint32_t> { return 16; };
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(log.PartitionFor(request, count, /*spread=*/true).value(),
              PartitionOfKey("order", 16));
  }
}

TEST_F(Scripted, AContenderWatchesFromItsReadAndRecognisesItsOwnUnansweredClaim) {
  node_.On("Acquire", {Fail(Refusal(grpc::PERMISSION_DENIED, "PERMISSION_DENIED"))});
  node_.On("Get", {Say("found: true version: 2 lease_id: 3 read_version: 5"), Say(""),
                   Say("found: true version: 7 lease_id: 4")});
  node_.On("Watch", {Say("changed: true"), Fail(Silence())});
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Commit", {Fail(Refusal(grpc::UNKNOWN, "SESSION_EXPIRED"))});
  EXPECT_EQ(Lock::Acquire(&client_, {"k", "", kLong}).value()->token(), 7u);
  EXPECT_EQ(node_.Requests("Watch").at(0), "key: \"k\" after: 5");
}

TEST_F(Scripted, AContenderWithPermissionsToTheKeyAloneDoesWithoutTheQueue) {
  node_.On("Grant", {Say("lease_id: 4")});
  node_.On("Acquire", {Fail(Refusal(grpc::PERMISSION_DENIED, "PERMISSION_DENIED"))});
  node_.On("Get", {Say(""), Say("found: true version: 7 lease_id: 4")});
  node_.On("Watch", {Fail(Silence())});
  node_.On("Commit", {Say("success: true version: 7")});
  const LockOptions fair{"k", "", kLong, "", /*must_be_fair=*/true};
  EXPECT_TRUE(absl::IsPermissionDenied(Lock::Acquire(&client_, fair).status()));
  EXPECT_EQ(Lock::Acquire(&client_, {"k", "", kLong}).value()->token(), 7u);
}

TEST_F(Scripted, ACacheLoadsAnewWhenTheHistoryIsGoneAndHidesWhatHasExpired) {
  node_.On("Scan", {Say("rows {key: 'old'} read_version: 5"),
                    Say("rows {key: 'new'} rows {key: 'short' expires: 99} read_version: 8")});
  node_.On("Subscribe", {Fail(Refusal(grpc::OUT_OF_RANGE, "HISTORY_GONE")),
                         {{Change("z", 9) + "complete_to: 9"}, Silence()}});
  const auto cache = Cache::Open(&client_, {""}).value();
  ASSERT_TRUE(cache->Await(9, kLong));
  EXPECT_THAT(cache->Rows(), ElementsAre(Pair("new", ""), Pair("z", "")));
  EXPECT_FALSE(cache->Get("short").has_value());
  EXPECT_THAT(node_.Requests("Subscribe"), ElementsAre("after: 5", "after: 8"));
}

TEST_F(Scripted, ACacheFreesWhatHasExpiredAndStopsAtItsLimit) {
  node_.On("Scan", {Say("rows {key: 'a' expires: 6} read_version: 5")});
  node_.On("Subscribe",
           {{{Change("b", 6) + "complete_to: 6", Change("c", 7) + "complete_to: 7"}, Silence()}});
  EXPECT_TRUE(absl::IsResourceExhausted(Cache::Open(&client_, {"", "", 1}).status()));
  const auto cache = Cache::Open(&client_, {"", "", 200}).value();
  EXPECT_TRUE(Eventually([&] { return absl::IsResourceExhausted(cache->status()); }));
  EXPECT_EQ(cache->version(), 7u);
  EXPECT_TRUE(cache->Rows().empty() && absl::IsResourceExhausted(cache->TryGet("b").status()));
}

TEST_F(Scripted, ACacheHasNoRowsWhileItsCollectionIsGone) {
  const Reply gone = Fail(Refusal(grpc::NOT_FOUND, "NOT_FOUND"));
  node_.On("Scan", {Say("rows {key: 'old'} read_version: 5"), gone});
  node_.On("Subscribe", {gone, Fail(Silence())});
  const auto cache = Cache::Open(&client_, {""}).value();
  ASSERT_TRUE(Eventually([&] { return absl::IsNotFound(cache->TryRows().status()); }));
  EXPECT_FALSE(cache->Get("old").has_value() || cache->Await(5, milliseconds(0)));
  node_.On("Scan", {Say("rows {key: 'new'} read_version: 8")});
  ASSERT_TRUE(cache->Await(8, kLong));
  EXPECT_THAT(cache->Rows(), ElementsAre(Pair("new", "")));
}

TEST_F(Scripted, ACacheStopsWithItsClient) {
  node_.On("Scan", {Say("rows {key: 'a'} read_version: 5")});
  node_.On("Subscribe", {Fail(Silence())});
  Cancellation stop;
  Client view = client_.With({std::nullopt, &stop});
  const auto cache = Cache::Open(&view, {""}).value();
  stop.Cancel();
  ASSERT_TRUE(Eventually([&] { return cache->stopped(); }));
  EXPECT_TRUE(absl::IsCancelled(cache->TryGet("a").status()));
}

TEST_F(Scripted, ASubscriptionHasBegunOrFailedWhenItIsOpened) {
  node_.On("Subscribe", {{{"complete_to: 5"}, Silence(), milliseconds(50)},
                         Fail(Refusal(grpc::NOT_FOUND, "NOT_FOUND"))});
  const auto changes = client_.OpenSubscription({});
  EXPECT_EQ(node_.Requests("Subscribe").size(), 1u);
  SubscribeResponse first;
  ASSERT_TRUE(changes->Begin().ok() && changes->Next(&first).value());
  EXPECT_EQ(first.complete_to(), 5u);
  EXPECT_TRUE(absl::IsNotFound(client_.OpenSubscription({})->Begin()));
}

TEST_F(Scripted, AViewHasItsOwnDeadlineAndCancellationButSharesTheRequestIds) {
  const auto commit = Parse<txn::v1::CommitRequest>("operations {set {key: 'k'}}");
  node_.On("Commit", {Fail(Silence()), Say("success: true")});
  Cancellation stop;
  Client view = client_.With({std::nullopt, &stop});
  auto cancelled = std::async(std::launch::async, [&] { return view.Commit(commit).status(); });
  ASSERT_TRUE(Eventually([&] { return !node_.Requests("Commit").empty(); }));
  stop.Cancel();
  const absl::Status status = cancelled.get();
  EXPECT_TRUE(absl::IsCancelled(status) && OutcomeIsUnknown(status)) << status;
  EXPECT_TRUE(client_.Commit(commit).ok());
  EXPECT_THAT(node_.Requests("Commit").at(1), HasSubstr("sequence: 2 acked_below: 2"));
  EXPECT_TRUE(absl::IsCancelled(view.With({kLong}).Get({}).status()));
  node_.On("Get", {Fail(Silence())});
  const auto began = std::chrono::steady_clock::now();
  EXPECT_FALSE(client_.With({milliseconds(100)}).Get({}).ok());
  EXPECT_LT(std::chrono::steady_clock::now() - began, kLong / 2);
}

TEST_F(Scripted, EitherOfTwoCancellationsEndsASubscription) {
  node_.On("Subscribe", {{{"complete_to: 5"}, Silence()}});
  for (const size_t which : {0, 1}) {
    std::array<Cancellation, 2> stops;
    const auto changes = client_.With({kLong, &stops[0]}).OpenSubscription({}, {&stops[1]});
    SubscribeResponse response;
    ASSERT_TRUE(changes->Next(&response).ok());
    stops[which].Cancel();
    EXPECT_TRUE(absl::IsCancelled(changes->Next(&response).status()));
  }
}

TEST_F(Scripted, AScanAsksForNoKeyThatIsTooLong) {
  const std::string longest(ClientLimits().key_bytes_max, 'a');
  node_.On("Scan", {{{"rows {key: '" + longest + "'} more: true"}, Broken()}, Say("")});
  ASSERT_TRUE(client_.Scan({}, [](const kv::v1::KeyValue&) { return true; }).ok());
  EXPECT_EQ(Parse<kv::v1::ScanRequest>(node_.Requests("Scan").at(1)).start(),
            longest.substr(1) + "b");
}

TEST_F(Scripted, AScanGivesASlowNodeMoreTimeAndPassesRowsOnAtOnce) {
  node_.On("Scan", {{{"rows {key: 'a'} more: true"}, Silence(), milliseconds(200)}});
  options_.attempt_time_max = milliseconds(50);
  ASSERT_TRUE(Client(options_).Scan({}, [](const kv::v1::KeyValue&) { return false; }).ok());
  EXPECT_THAT(node_.Requests("Scan"), ::testing::Each(""));
}

TEST_F(Scripted, TheStatesOfAKeyOutlastAWatchThatItsExpiryCutsOff) {
  node_.On("Get", {Say("found: true version: 5 expires: 65536"), Say("found: false")});
  node_.On("Watch", {Fail(Silence())});
  const auto states = OpenKeyStates(client_, "", "k");
  for (const bool found : {true, false}) {
    kv::v1::GetResponse state;
    ASSERT_EQ(states->Next(&state).status(), absl::OkStatus());
    EXPECT_EQ(state.found(), found);
  }
}

TEST_F(Scripted, TheLossOfALeaseMayCancelItsClient) {
  node_.On("Grant", {Say("lease_id: 1")});
  for (const bool lease_first : {true, false}) {
    Cancellation all;
    Client client = client_.With({std::nullopt, &all});
    const auto keeper = LeaseKeeper::Grant(&client, kLong).value();
    const Cancellation::Hook hook(&keeper->lost(), [&all] { all.Cancel(); });
    lease_first ? keeper->GiveUp(absl::AbortedError("lost")) : all.Cancel();
    EXPECT_TRUE(keeper->lost().Await());
    EXPECT_TRUE(all.cancelled());
  }
}

TEST_F(Scripted, ALeaseIsLostWhenItsClientIsCancelledButNotWithItsGrant) {
  node_.On("Grant", {Say("lease_id: 1")});
  Cancellation all;
  Cancellation grant;
  Client client = client_.With({std::nullopt, &all});
  const auto keeper = LeaseKeeper::Grant(&client, kLong, {std::nullopt, &grant}).value();
  grant.Cancel();
  EXPECT_TRUE(keeper->status().ok());
  all.Cancel();
  EXPECT_TRUE(absl::IsCancelled(keeper->status()));
  EXPECT_TRUE(keeper->lost().Await());
}

}  // namespace
}  // namespace rasputin::client
