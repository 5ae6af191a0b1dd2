// Tests the messages of a pipeline and the combining of sets, over FakeCluster.

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/services/keys/batching_delay.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/front/services/keys/result_budget.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using kv::v1::SetRequest;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kLeft = 2;
constexpr uint64_t kRight = 50;
constexpr uint64_t kNowMs = 100'000'000;

// With sequence 0 the request has no id.
SetRequest Set(const std::string& key, uint64_t sequence = 0, uint64_t issued_at_ms = kNowMs) {
  SetRequest request;
  request.set_key(key);
  request.set_value("value of " + key);
  if (sequence == 0) return request;
  request.mutable_request_id()->set_client_id(7);
  request.mutable_request_id()->set_sequence(sequence);
  request.mutable_request_id()->set_acked_below(1);
  request.mutable_request_id()->set_issued_at_ms(issued_at_ms);
  return request;
}

// A message whose operations have their indexes as ids. It keeps its pages until they are read.
struct Message final : CallCompletion {
  explicit Message(const std::vector<SetRequest>& sets = {}) {
    for (const SetRequest& set : sets) *Add()->mutable_set() = set;
  }
  kv::v1::PipelineOperation* Add() {
    kv::v1::PipelineOperation* operation = request.add_operations();
    operation->set_id(request.operations_size() - 1);
    return operation;
  }
  uint64_t stream_number() const override { return stream; }
  bool Page(absl::Cord page) override {
    unread.push_back(std::move(page));
    return true;
  }
  void OnOperations(Rpc method, absl::StatusCode code, uint32_t count) override {
    reported[{method, code}] += count;
  }
  void Done(CallResult result) override { done = result.code == absl::StatusCode::kOk; }
  // Returns how many bytes were unread.
  size_t Read() {
    size_t bytes = 0;
    for (const absl::Cord& encoded : std::exchange(unread, {})) {
      kv::v1::PipelineResponse page;
      EXPECT_TRUE(page.ParseFromString(std::string(encoded)));
      EXPECT_TRUE(encoded.size() <= kPipelinePageBytesMax || page.results_size() == 1);
      for (const auto& one : page.results()) EXPECT_TRUE(results.emplace(one.id(), one).second);
      bytes += encoded.size();
    }
    return bytes;
  }
  uint64_t Version(uint64_t id) const {
    EXPECT_TRUE(results.at(id).has_set()) << results.at(id).error().message();
    return results.at(id).set().version();
  }
  v1::ErrorReason Reason(uint64_t id) const { return results.at(id).error().detail().reason(); }

  kv::v1::PipelineRequest request;
  std::vector<absl::Cord> unread;
  std::map<uint64_t, kv::v1::PipelineResult> results;
  std::map<std::pair<Rpc, absl::StatusCode>, uint32_t> reported;
  uint64_t stream = 0;
  bool done = false;
};

// Store 1 takes the calls and leads the keys below "m". Store 2 leads the others.
class PipelineTest : public testing::Test {
 protected:
  PipelineTest() {
    cluster_.SetVersionTime(kNowMs);
    cluster_.SplitSilently(api::FullKey(2, "m"), kRight);
    cluster_.SetLeader(kLeft, 1);
    cluster_.SetLeader(kRight, 2);
    for (const uint64_t range : {kLeft, kRight}) cluster_.TellObservers(range);
    for (const char* key : {"left", "left", "right"}) VersionOfSingle(Set(key));
  }

  CallId Start(Message* message) {
    const CallId id = cluster_.front(1).Start(
        cluster_.now, {Rpc::kKvPipeline, absl::Cord(message->request.SerializeAsString()),
                       Instant::max(), message});
    cluster_.Settle();
    return id;
  }
  void Await(Message* message) {
    for (int i = 0; i < 1000 && !message->done; ++i) cluster_.Advance(milliseconds(100));
    message->Read();
    EXPECT_TRUE(message->done);
    EXPECT_EQ(static_cast<int>(message->results.size()), message->request.operations_size());
  }
  Message Send(Message message) {
    Start(&message);
    Await(&message);
    return message;
  }
  uint64_t VersionOfSingle(const SetRequest& request) {
    const FakeCall call = cluster_.Call(1, Rpc::kKvSet, request);
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<kv::v1::SetResponse>().version();
  }
  kv::v1::GetResponse Get(const std::string& key) {
    kv::v1::GetRequest request;
    request.set_key(key);
    return cluster_.Call(1, Rpc::kKvGet, request).Body<kv::v1::GetResponse>();
  }
  void SetLarge(const std::string& key) {
    SetRequest request = Set(key);
    request.set_value(std::string(4 << 20, 'v'));
    VersionOfSingle(request);
  }
  uint64_t Batches() const { return cluster_.requests_executed(Operation::kBatch); }
  // Executes the next batch, loses its answer, and splits the left range at "c".
  void LoseAnswerAndSplit(uint64_t child_leader) {
    cluster_.intercept = [this, child_leader, lost = false](StoreId store,
                                                            const range::Request& request) mutable {
      std::optional<range::Response> answer;
      if (request.operation != Operation::kBatch || std::exchange(lost, true)) return answer;
      EXPECT_EQ(cluster_.Execute(store, request).outcome, range::Outcome::kOk);
      cluster_.SplitSilently(api::FullKey(2, "c"), 51);
      cluster_.SetLeader(51, child_leader);
      answer.emplace().outcome = range::Outcome::kOutcomeUnknown;
      return answer;
    };
  }

  FakeCluster cluster_;
};

TEST_F(PipelineTest, EachOperationGetsTheResultOfItsSingleCallAndABadOneFailsAlone) {
  SetRequest elsewhere = Set("a");
  elsewhere.set_collection("missing");
  const std::vector<SetRequest> bad = {Set(""), Set(std::string(8193, 'k')), Set("a", 1, 0),
                                       elsewhere};
  Message message(bad);
  message.Add();
  *message.Add()->mutable_set() = Set("a");
  message.Add()->mutable_get()->set_key("right");
  message.Add()->mutable_delete_()->set_key("left");
  kv::v1::CasRequest* cas = message.Add()->mutable_cas();
  cas->set_key("b");
  cas->set_expected_absent(true);
  message = Send(message);
  for (size_t i = 0; i < bad.size(); ++i) {
    const FakeCall single = cluster_.Call(1, Rpc::kKvSet, bad[i]);
    ASSERT_FALSE(single.ok());
    const kv::v1::OperationError& error = message.results[i].error();
    EXPECT_EQ(error.code(), static_cast<int>(single.result->code));
    EXPECT_EQ(error.message(), single.result->message);
    EXPECT_EQ(error.detail().SerializeAsString(), single.Detail().SerializeAsString());
  }
  EXPECT_EQ(message.Reason(4), v1::ERROR_REASON_INVALID_ARGUMENT);
  EXPECT_EQ(message.Version(5), Get("a").version());
  EXPECT_EQ(message.results[6].get().value(), "value of right");
  EXPECT_EQ(message.results[7].delete_().previous_value(), "value of left");
  EXPECT_TRUE(message.results[8].cas().success());
  EXPECT_EQ(message.reported.at({Rpc::kKvSet, absl::StatusCode::kInvalidArgument}), 3u);
  EXPECT_EQ(message.reported.at({Rpc::kKvGet, absl::StatusCode::kOk}), 1u);
}

TEST_F(PipelineTest, NothingOfAnUnreadableMessageIsExecuted) {
  const std::string one = Message({Set("a")}).request.SerializeAsString();
  std::vector<std::string> unreadable = {one + "\x18\x01", one + "\x0a\x01\x08", ""};
  for (uint32_t i = 0; i <= kPipelineOperationsMax; ++i) unreadable.back() += one;
  for (size_t size = 1; size < one.size(); ++size) unreadable.push_back(one + one.substr(0, size));
  for (const std::string& bytes : unreadable) {
    FakeCall call;
    cluster_.Start(1, Rpc::kKvPipeline, bytes, &call);
    cluster_.RunUntilDone(call);
    EXPECT_EQ(call.result->code, absl::StatusCode::kInvalidArgument);
    EXPECT_TRUE(call.encoded_pages.empty());
  }
  EXPECT_FALSE(Get("a").found());
  EXPECT_TRUE(Send(Message()).done) << "an empty message is readable";
}

TEST_F(PipelineTest, ASlowRangeDelaysNoOtherAndEndsAtTheTimeout) {
  cluster_.stores_that_hold.insert(2);
  Message message({Set("x"), Set("y"), Set("a"), Set("b")});
  for (int i = 0; i < 100; ++i) message.Add()->mutable_delete_()->set_key(i < 50 ? "z" : "c");
  message.request.set_timeout_ms(500);
  Start(&message);
  message.Read();
  EXPECT_EQ(message.results.size(), 52u);
  cluster_.Advance(milliseconds(449));
  EXPECT_FALSE(message.done);
  cluster_.Advance(milliseconds(1));
  ASSERT_TRUE(message.done);
  message.Read();
  EXPECT_EQ(message.Reason(0), v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_EQ(message.Reason(53), v1::ERROR_REASON_DEADLINE_EXCEEDED) << "it was never sent";
}

TEST_F(PipelineTest, ACancelledMessageHearsNothingMore) {
  cluster_.stores_that_hold.insert(1);
  Message message({Set("a"), Set("b")});
  message.Add()->mutable_get()->set_key("a");
  cluster_.front(1).Cancel(Start(&message));
  cluster_.Release(1);
  cluster_.Settle();
  EXPECT_TRUE(message.unread.empty() && message.reported.empty() && !message.done);
}

TEST_F(PipelineTest, LargeResultsWaitForAClientThatDoesNotRead) {
  SetLarge("a");
  Message message;
  // The small results open the window before the first large one is seen.
  for (int i = 0; i < 44; ++i) message.Add()->mutable_get()->set_key(i < 16 ? "left" : "a");
  Start(&message);
  cluster_.Advance(seconds(1));
  EXPECT_LT(message.Read(), 2 * ResultBudget::kBytesMax + (4 << 20));
  cluster_.Advance(seconds(1));
  EXPECT_LT(message.Read(), ResultBudget::kBytesMax + (4 << 20));
  Await(&message);
  for (int i = 16; i < 44; ++i) EXPECT_EQ(message.results[i].get().value().size(), 4u << 20);
}

TEST_F(PipelineTest, TheMessagesOfAStreamShareOneBudgetAndDelayNoOtherStream) {
  SetLarge("a");
  cluster_.stores_that_hold.insert(1);
  std::vector<Message> messages(12);
  for (Message& message : messages) {
    message.stream = 1;
    message.Add()->mutable_get()->set_key("a");
    kv::v1::CasRequest* cas = message.Add()->mutable_cas();
    cas->set_key("a");
    cas->set_expected_absent(true);
    Start(&message);
  }
  cluster_.Release(1);
  cluster_.Advance(seconds(1));
  Message other;
  other.stream = 2;
  other.Add()->mutable_get()->set_key("a");
  EXPECT_TRUE(Send(other).results[0].get().found());
  size_t unread = 0;
  for (Message& message : messages) unread += message.Read();
  EXPECT_LT(unread, 2 * ResultBudget::kBytesMax + (4 << 20));
  for (Message& message : messages) {
    Await(&message);
    EXPECT_EQ(message.results[0].get().value().size(), 4u << 20);
    EXPECT_EQ(message.results[1].cas().value().size(), 4u << 20);
  }
}

TEST_F(PipelineTest, AMessageBehindAnotherKeepsItsTimeoutAndGetsTheRoomOfACancelledOne) {
  cluster_.stores_that_hold.insert(2);
  Message first, hasty, patient;
  for (Message* message : {&first, &hasty, &patient}) {
    message->stream = 1;
    for (int i = 0; i < 16; ++i) message->Add()->mutable_delete_()->set_key("z");
  }
  hasty.Add()->mutable_get()->set_key("left");
  hasty.request.set_timeout_ms(500);
  const CallId id = Start(&first);
  Start(&hasty);
  Start(&patient);
  cluster_.Advance(milliseconds(500));
  ASSERT_TRUE(hasty.done);
  hasty.Read();
  EXPECT_EQ(hasty.Reason(0), v1::ERROR_REASON_DEADLINE_EXCEEDED);
  EXPECT_TRUE(hasty.results[16].get().found());
  cluster_.front(1).Cancel(id);
  cluster_.Release(2);
  Await(&patient);
  EXPECT_TRUE(patient.results[15].has_delete_());
}

TEST_F(PipelineTest, NoValueIsOmittedWhereABatchWouldHaveNoRoom) {
  SetLarge("a");
  Message message;
  for (int i = 0; i < 5; ++i) {
    kv::v1::CasRequest* cas = message.Add()->mutable_cas();
    cas->set_key("a");
    cas->set_expected_absent(true);
  }
  message = Send(message);
  for (const auto& [id, result] : message.results) EXPECT_EQ(result.cas().value().size(), 4u << 20);
}

using CombinedSetsTest = PipelineTest;

TEST_F(CombinedSetsTest, BecomeOneCommandForEachRange) {
  SetRequest other = Set("c", 4);
  other.mutable_request_id()->set_client_id(8);
  const std::vector<SetRequest> sets = {Set("a", 1),
                                        Set("x", 2, kNowMs + 1),
                                        Set("b", 3, kNowMs + 2),
                                        Set("y", 4, kNowMs + 3),
                                        other,
                                        Set("d"),
                                        Set("e")};
  const Message message = Send(Message(sets));
  EXPECT_EQ(Batches(), 3u);
  EXPECT_EQ(VersionOfSingle(other), message.Version(4));
  for (size_t i = 0; i < sets.size(); ++i) {
    EXPECT_EQ(Get(sets[i].key()).value(), sets[i].value());
    EXPECT_EQ(Get(sets[i].key()).version(), message.Version(i));
  }
}

TEST_F(CombinedSetsTest, OfManyClientsShareACommandAndEachIdIsJudgedAlone) {
  std::vector<SetRequest> sets = {Set("a", 1, kNowMs - 700'000),
                                  Set("b", 1),
                                  Set("c", 1, kNowMs + 61'000),
                                  Set("d", 4),
                                  Set("e", 9),
                                  Set("f", 10, kNowMs + 1)};
  for (int i = 0; i < 3; ++i) sets[i].mutable_request_id()->set_client_id(1 + i);
  const Message message = Send(Message(sets));
  EXPECT_EQ(Batches(), 1u);
  EXPECT_EQ(message.Reason(0), v1::ERROR_REASON_SESSION_EXPIRED);
  EXPECT_EQ(message.Reason(2), v1::ERROR_REASON_FAILED_PRECONDITION);
  EXPECT_FALSE(Get("a").found() || Get("c").found());
  for (const int i : {1, 3, 4, 5}) {
    EXPECT_EQ(message.Version(i), message.Version(1));
    EXPECT_EQ(VersionOfSingle(sets[i]), message.Version(1));
  }
}

TEST_F(CombinedSetsTest, HaveIdsThatAreRefusedInTheBatchOfAClient) {
  kv::v1::BatchRequest batch;
  std::string operation;
  kv::AppendBytesField(2, Set("a").SerializeAsString(), &operation);
  kv::AppendBytesField(kv::kOwnIdField, Set("a", 1).request_id().SerializeAsString(), &operation);
  ASSERT_TRUE(batch.add_operations()->ParseFromString(operation));
  EXPECT_EQ(cluster_.Call(1, Rpc::kKvBatch, batch).result->code,
            absl::StatusCode::kInvalidArgument);
}

TEST_F(CombinedSetsTest, StayWithinTheSizeOfABatchAndCountSinglyInAdmission) {
  for (const auto& [sets, bytes, batches] :
       {std::tuple(600u, 1u, 3u), std::tuple(40u, 10'000u, 2u), std::tuple(3u, 20'000u, 0u)}) {
    Message message;
    for (uint32_t i = 0; i < sets; ++i) {
      SetRequest* set = message.Add()->mutable_set();
      set->set_key("x" + std::to_string(i));
      set->set_value(std::string(bytes, 'v'));
    }
    const uint64_t before = Batches();
    cluster_.stores_that_hold.insert(2);
    Start(&message);
    EXPECT_EQ(cluster_.front(2).load().held_requests, sets);
    cluster_.Release(2);
    Await(&message);
    EXPECT_EQ(Batches() - before, batches);
  }
}

TEST_F(CombinedSetsTest, GatherBehindABatchOfTheirRangeForALimitedTime) {
  cluster_.stores_that_hold.insert(2);
  Message batch({Set("x1"), Set("x2")});
  Message first({Set("a"), Set("y1")});
  Message second({Set("b"), Set("y2")});
  for (Message* message : {&batch, &first, &second}) Start(message);
  second.Read();
  EXPECT_EQ(second.results.size(), 1u) << "the other range does not wait";
  EXPECT_EQ(cluster_.front(2).load().held_requests, 2u);
  cluster_.Advance(BatchingDelay<int>::kHeldMax);
  EXPECT_EQ(cluster_.front(2).load().held_requests, 4u);
  Message alone({Set("z")});
  Start(&alone);
  EXPECT_EQ(cluster_.front(2).load().held_requests, 5u) << "a turn for one range does not wait";
  cluster_.Release(2);
  for (Message* message : {&batch, &first, &second, &alone}) Await(message);
  EXPECT_EQ(first.Version(1), second.Version(1));
  EXPECT_EQ(Batches(), 2u);
}

TEST_F(CombinedSetsTest, FollowASplitThatHappensWhileTheyGather) {
  cluster_.stores_that_hold.insert(2);
  Message batch({Set("n1"), Set("n2")});
  Message held({Set("a"), Set("o"), Set("y")});
  for (Message* message : {&batch, &held}) Start(message);
  cluster_.SplitSilently(api::FullKey(2, "p"), 51);
  cluster_.SetLeader(51, 1);
  for (const uint64_t range : {kRight, uint64_t{51}}) cluster_.TellObservers(range);
  cluster_.Release(2);
  for (Message* message : {&batch, &held}) Await(message);
  EXPECT_EQ(Get("o").version(), held.Version(1));
  EXPECT_EQ(Get("y").version(), held.Version(2));
}

TEST_F(CombinedSetsTest, OfOneKeyGetVersionsOfTheirOwn) {
  const Message message = Send(Message({Set("a"), Set("a"), Set("b"), Set("b"), Set("a")}));
  EXPECT_LT(message.Version(0), message.Version(1));
  EXPECT_LT(message.Version(1), message.Version(4));
  EXPECT_LT(message.Version(2), message.Version(3));
  EXPECT_EQ(Batches(), 2u);
}

TEST_F(CombinedSetsTest, RunOnceHoweverTheyAreRepeated) {
  const std::vector<SetRequest> sets = {Set("c", 900), Set("a", 5), Set("b", 7), Set("a", 5),
                                        Set("d", (uint64_t{1} << 40) + 8)};
  const Message first = Send(Message(sets));
  const Message second = Send(Message({sets[0], Set("e", 6), sets[2]}));
  EXPECT_EQ(second.Version(0), first.Version(0));
  EXPECT_EQ(second.Version(2), first.Version(2));
  EXPECT_TRUE(Get("e").found());
  for (size_t i = 0; i < sets.size(); ++i) {
    EXPECT_EQ(VersionOfSingle(sets[i]), first.Version(i));
    EXPECT_EQ(Get(sets[i].key()).version(), first.Version(i));
  }
  Send(Message({Set("f", 20), Set("g", 20)}));
  EXPECT_FALSE(Get("g").found()) << "a sequence that is used twice does not become the next one";
}

TEST_F(CombinedSetsTest, AreEachJudgedByTheirOwnTime) {
  // The range does not know the client the first time, and knows it the second time.
  for (const uint64_t sequence : {1, 11}) {
    const Message message =
        Send(Message({Set("a", sequence), Set("b", sequence + 1, kNowMs - 700'000),
                      Set("c", sequence + 2, kNowMs + 61'000)}));
    EXPECT_EQ(message.Version(0), Get("a").version());
    EXPECT_EQ(message.Reason(1), v1::ERROR_REASON_SESSION_EXPIRED);
    EXPECT_EQ(message.Reason(2), v1::ERROR_REASON_FAILED_PRECONDITION);
  }
  const Message ahead =
      Send(Message({Set("a", 21, kNowMs + 59'900), Set("c", 22, kNowMs + 60'100)}));
  EXPECT_EQ(ahead.Reason(1), v1::ERROR_REASON_FAILED_PRECONDITION);
  EXPECT_FALSE(Get("b").found() || Get("c").found());
}

TEST_F(CombinedSetsTest, KeepAnUnknownOutcomeAcrossASplit) {
  LoseAnswerAndSplit(/*child_leader=*/0);
  const Message message = Send(Message({Set("a", 1), Set("d", 2), Set("e", 3)}));
  EXPECT_EQ(cluster_.front(1).counters().sets_regrouped, 3u);
  EXPECT_EQ(message.Reason(1), v1::ERROR_REASON_OUTCOME_UNKNOWN);
  cluster_.SetLeader(51, 1);
  EXPECT_EQ(message.Version(0), Get("d").version()) << "the repeat got the first result";
}

TEST_F(CombinedSetsTest, AreNotSentAgainWithoutARequestId) {
  LoseAnswerAndSplit(/*child_leader=*/1);
  const Message message = Send(Message({Set("a"), Set("d")}));
  EXPECT_EQ(message.Reason(0), v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_EQ(message.Reason(1), v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

TEST_F(CombinedSetsTest, IncludeSingleCallsOfOneTurnWithSimilarDeadlines) {
  cluster_.stores_that_hold.insert(1);
  FakeCall patient, hasty, similar;
  cluster_.Start(1, Rpc::kKvSet, Set("a").SerializeAsString(), &patient, seconds(5));
  cluster_.Start(1, Rpc::kKvSet, Set("b").SerializeAsString(), &hasty, seconds(4));
  cluster_.Start(1, Rpc::kKvSet, Set("c").SerializeAsString(), &similar, milliseconds(5010));
  cluster_.RunUntilDone(hasty);
  EXPECT_EQ(hasty.Detail().reason(), v1::ERROR_REASON_OUTCOME_UNKNOWN);
  cluster_.Release(1);
  cluster_.Settle();
  EXPECT_TRUE(patient.ok() && similar.ok());
  EXPECT_EQ(Batches(), 1u);
}

}  // namespace
}  // namespace rasputin::server
