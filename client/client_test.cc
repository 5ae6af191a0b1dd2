// What the client makes of nodes that refuse, break, hang or are not there.

#include "client/client.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <string>
#include <vector>

#include "client/status.h"
#include "client/testing/fake_server.h"

namespace rasputin::client {
namespace {

constexpr std::chrono::milliseconds kLong(20000);
constexpr std::chrono::milliseconds kShort(300);
// More failures than attempts fit into a short deadline.
constexpr int kAlways = 1000;

ClientOptions Options(std::vector<std::string> endpoints,
                      std::chrono::milliseconds deadline = kLong) {
  ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.deadline = deadline;
  options.random_first_endpoint = options.respect_proxies = false;
  return options;
}

kv::v1::SetRequest SetOf(const std::string& key, const std::string& value) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(value);
  return request;
}

kv::v1::GetRequest GetOf(const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  return request;
}

FakeFailure NotLeader() {
  FakeFailure failure;
  failure.reason = v1::ERROR_REASON_NOT_LEADER;
  return failure;
}

FakeFailure LostAnswer(bool executed) {
  FakeFailure failure;
  failure.executed = executed;
  return failure;
}

TEST(Client, KeepsTheIdOfABatchWhoseRepeatIsRefused) {
  FakeFailure refused;
  refused.code = 5;
  refused.reason = v1::ERROR_REASON_NOT_FOUND;
  kv::v1::BatchRequest request;
  request.add_operations()->mutable_set()->set_key("k");
  for (const char* refused_part : {"Batch", "Batch:k"}) {
    for (const bool repeats : {false, true}) {
      FakeServer server;
      server.Fail(refused_part, refused);
      type::v1::RequestId id;
      if (repeats) id.set_client_id(7);
      const auto response = Client(Options({server.address()})).Batch(request, &id);
      const absl::Status status =
          response.ok() ? StatusOf(response->results(0).error()) : response.status();
      EXPECT_FALSE(status.ok());
      EXPECT_EQ(OutcomeIsUnknown(status), repeats) << refused_part << ": " << status;
      EXPECT_EQ(id.client_id(), repeats ? 7u : 0u) << refused_part;
    }
  }
}

TEST(Client, RepeatsALostMutationWhichIsExecutedOnce) {
  FakeServer server;
  server.Put("k", "1");
  server.Fail("Cas", LostAnswer(/*executed=*/true));
  kv::v1::CasRequest request;
  request.set_key("k");
  request.set_expected_value("1");
  request.set_value("2");
  const auto response = Client(Options({server.address()})).Cas(request);
  ASSERT_TRUE(response.ok()) << response.status();
  EXPECT_TRUE(response->success());
  EXPECT_EQ(server.Calls("Cas"), 2);
}

TEST(Client, RepeatsWhatAServerThatStopsHasCutOff) {
  FakeServer server;
  server.Put("k", "v");
  FakeFailure cut_off = LostAnswer(/*executed=*/false);
  cut_off.code = 1;  // CANCELLED
  for (const char* method : {"Get", "Set"}) server.Fail(method, cut_off);
  Client client(Options({server.address()}));
  EXPECT_EQ(client.Get(GetOf("k"))->value(), "v");
  EXPECT_TRUE(client.Set(SetOf("k", "w")).ok());
  EXPECT_EQ(server.Calls("Get"), 2);
  EXPECT_EQ(server.Calls("Set"), 2);
}

TEST(Client, CallsTheOutcomeUnknownIfALostAttemptIsFollowedByRefusals) {
  FakeServer server;
  server.Fail("Set", LostAnswer(/*executed=*/true));
  server.Fail("Set", NotLeader(), kAlways);
  const auto response = Client(Options({server.address()}, kShort)).Set(SetOf("k", "v"));
  EXPECT_TRUE(OutcomeIsUnknown(response.status())) << response.status();
  EXPECT_EQ(ReasonOf(response.status()), v1::ERROR_REASON_OUTCOME_UNKNOWN);
  EXPECT_EQ(server.Value("k"), "v");
}

TEST(Client, KnowsThatRefusalsAloneChangedNothing) {
  FakeServer server;
  server.Fail("Set", NotLeader(), 3);
  // Advice beyond the deadline ends the call before gRPC does.
  FakeFailure last = NotLeader();
  last.retry_after_seconds = 3600;
  server.Fail("Set", last);
  const auto response = Client(Options({server.address()})).Set(SetOf("k", "v"));
  EXPECT_TRUE(absl::IsUnavailable(response.status())) << response.status();
  EXPECT_FALSE(OutcomeIsUnknown(response.status()));
  EXPECT_EQ(server.Calls("Set"), 4);
}

TEST(Client, KnowsThatNothingWasSentWhereNobodyListens) {
  const auto response = Client(Options({DeadAddress()}, kShort)).Set(SetOf("k", "v"));
  EXPECT_TRUE(absl::IsUnavailable(response.status())) << response.status();
  EXPECT_EQ(ReasonOf(response.status()), v1::ERROR_REASON_STORE_UNREACHABLE);
  EXPECT_FALSE(OutcomeIsUnknown(response.status()));
}

TEST(Client, EndsEarlyWithoutAnyConnectionIfToldTo) {
  ClientOptions options = Options({DeadAddress()}, std::chrono::hours(1));
  options.connect_time_max = kShort;
  EXPECT_TRUE(absl::IsUnavailable(Client(options).Get(GetOf("k")).status()));
}

TEST(Client, PassesDeadNodesOver) {
  FakeServer server;
  Client client(Options({DeadAddress(), server.address(), DeadAddress()}));
  ASSERT_TRUE(client.Set(SetOf("k", "v")).ok());
  EXPECT_EQ(client.Get(GetOf("k"))->value(), "v");
}

FakeFailure NotInitialized() {
  FakeFailure failure;
  failure.code = 9;
  failure.reason = v1::ERROR_REASON_NOT_INITIALIZED;
  return failure;
}

TEST(Client, PassesNodesWithoutAClusterOver) {
  FakeServer without;
  without.Fail("LookupRange", NotInitialized(), kAlways);
  without.Fail("Set", NotInitialized(), kAlways);
  FakeServer server;
  Client client(Options({without.address(), server.address()}));
  const absl::Status status = client.Set(SetOf("k", "v")).status();
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(server.Value("k"), "v");
}

TEST(Client, SaysThatThereIsNoClusterIfEveryNodeThatIsUpSaysSo) {
  FakeServer without;
  without.Fail("LookupRange", NotInitialized(), kAlways);
  without.Fail("Set", NotInitialized(), kAlways);
  FakeServer neither;
  neither.Fail("LookupRange", NotInitialized(), kAlways);
  neither.Fail("Set", NotInitialized(), kAlways);
  Client client(Options({without.address(), DeadAddress(), neither.address()}));
  const absl::Status status = client.Set(SetOf("k", "v")).status();
  EXPECT_EQ(ReasonOf(status), v1::ERROR_REASON_NOT_INITIALIZED) << status;
  EXPECT_FALSE(OutcomeIsUnknown(status));
  EXPECT_GE(without.Calls("Set"), 1);
  EXPECT_GE(neither.Calls("Set"), 1);
}

TEST(Client, NamesTheRangeThatHasNoLeader) {
  for (const v1::ErrorReason reason :
       {v1::ERROR_REASON_NOT_LEADER, v1::ERROR_REASON_STORE_UNREACHABLE}) {
    FakeServer server;
    FakeFailure refusal;
    refusal.reason = reason;
    refusal.names_range = true;
    server.Fail("Set", refusal, 3);
    refusal.retry_after_seconds = 3600;
    server.Fail("Set", refusal);
    const absl::Status status = Client(Options({server.address()})).Set(SetOf("k", "v")).status();
    EXPECT_EQ(status.message(), "range 7 has no leader at the moment: made by the test");
    EXPECT_TRUE(absl::IsUnavailable(status)) << status;
    EXPECT_FALSE(OutcomeIsUnknown(status));
  }
}

TEST(Client, KeepsTheKeyOfAConflictOutOfItsMessageAndOfAnUnknownOutcome) {
  FakeServer server;
  FakeFailure refusal;
  refusal.code = static_cast<int>(absl::StatusCode::kAborted);
  refusal.reason = v1::ERROR_REASON_CONFLICT;
  refusal.conflict_key = "secret";
  refusal.retry_after_seconds = 3600;
  server.Fail("Set", refusal);
  Client client(Options({server.address()}));
  const absl::Status status = client.Set(SetOf("secret", "v")).status();
  EXPECT_TRUE(IsConflict(status));
  EXPECT_EQ(ConflictKeyOf(status).value_or(v1::ConflictKey()).key(), "secret");
  EXPECT_EQ(status.ToString().find("secret"), std::string::npos);

  server.Fail("Set", FakeFailure());
  server.Fail("Set", refusal);
  const absl::Status unknown = client.Set(SetOf("secret", "v")).status();
  EXPECT_TRUE(OutcomeIsUnknown(unknown));
  EXPECT_FALSE(ConflictKeyOf(unknown).has_value());
  EXPECT_EQ(unknown.ToString().find("ConflictKeyOf"), std::string::npos);
}

TEST(Client, DoesNotCallARangeLeaderlessForWhatItSaidBeforeItRefused) {
  FakeServer server;
  FakeFailure refusal = NotLeader();
  refusal.names_range = true;
  server.Fail("Set", refusal, 2);
  refusal.code = 3;
  refusal.reason = v1::ERROR_REASON_INVALID_ARGUMENT;
  server.Fail("Set", refusal);
  const absl::Status status = Client(Options({server.address()})).Set(SetOf("k", "v")).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
}

TEST(Client, SaysOfANodeWithoutItsMethodsThatItIsNoClientPort) {
  FakeFailure unknown;
  unknown.code = 12;
  unknown.message = "";
  FakeServer peer_port;
  peer_port.Fail("LookupRange", unknown, kAlways);
  peer_port.Fail("Set", unknown, kAlways);
  const absl::Status status = Client(Options({peer_port.address()})).Set(SetOf("k", "v")).status();
  EXPECT_EQ(status.message(), peer_port.address() +
                                  " is not a client port of rasputind (default 8880), or its node "
                                  "is too old; in that case, " +
                                  kUpgradeAdvice);
  EXPECT_FALSE(OutcomeIsUnknown(status));
  FakeServer server;
  Client both(Options({peer_port.address(), server.address()}));
  EXPECT_TRUE(both.Set(SetOf("k", "v")).ok());
}

TEST(Client, GivesUpANodeThatHangs) {
  FakeServer server;
  FakeFailure hang;
  hang.hangs = true;
  hang.executed = true;
  server.Fail("Set", hang);
  ClientOptions options = Options({server.address()});
  options.attempt_time_max = kShort;
  const auto response = Client(options).Set(SetOf("k", "v"));
  EXPECT_TRUE(response.ok()) << response.status();
  EXPECT_EQ(server.Calls("Set"), 2);
}

TEST(Client, GoesStraightToTheLeaderThatTheDirectoryNames) {
  FakeServer any;
  FakeServer leader;
  any.SetLeader(leader.address());
  leader.Put("k", "v");
  Client client(Options({any.address()}));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(client.Get(GetOf("k"))->value(), "v");
  EXPECT_EQ(any.Calls("Get"), 0);
  EXPECT_EQ(any.Calls("LookupRange"), 1);
  EXPECT_EQ(leader.Calls("Get"), 3);
}

// Nodes forward what they do not lead, so no error tells the client of these changes.
TEST(Client, FollowsAMovedLeaderAndASplitWithFewLookups) {
  FakeServer first;
  FakeServer second;
  FakeServer third;
  Client client(Options({first.address()}));
  ASSERT_TRUE(client.Get(GetOf("z")).ok());
  first.SetLeader(second.address());
  while (second.Calls("Get") == 0) ASSERT_TRUE(client.Get(GetOf("z")).ok());
  for (FakeServer* server : {&first, &second, &third}) server->Split("m", third.address());
  while (third.Calls("Get") == 0) ASSERT_TRUE(client.Get(GetOf("z")).ok());
  second.Put("a", "left");
  EXPECT_EQ(client.Get(GetOf("a"))->value(), "left");
  EXPECT_LE(second.Calls("LookupRange"), 5 + second.Calls("Get") / 64);
}

TEST(Client, FollowsTheHintOfARefusalAndRemembersIt) {
  FakeServer old_leader;
  FakeServer new_leader;
  new_leader.Put("k", "v");
  FakeFailure refusal = NotLeader();
  refusal.hint_address = new_leader.address();
  old_leader.Fail("Get", refusal);
  Client client(Options({old_leader.address()}));
  EXPECT_EQ(client.Get(GetOf("k"))->value(), "v");
  EXPECT_EQ(client.Get(GetOf("k"))->value(), "v");
  EXPECT_EQ(old_leader.Calls("Get"), 1);
}

TEST(Client, DoesNotRepeatWhatIsRefusedForGood) {
  FakeServer server;
  FakeFailure refusal;
  refusal.code = 3;
  refusal.reason = v1::ERROR_REASON_INVALID_ARGUMENT;
  server.Fail("Set", refusal, kAlways);
  const auto response = Client(Options({server.address()})).Set(SetOf("k", "v"));
  EXPECT_TRUE(absl::IsInvalidArgument(response.status()));
  EXPECT_EQ(server.Calls("Set"), 1);
}

TEST(Client, DoesNotSendWhatIsOverALimit) {
  FakeServer server;
  Client client(Options({server.address()}));
  const std::string value(30 << 20, 'v');
  const absl::Status status = client.Set(SetOf("k", value)).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_FALSE(OutcomeIsUnknown(status));
  EXPECT_TRUE(absl::IsInvalidArgument(client.Get(GetOf(std::string(9 << 10, 'k'))).status()));
  EXPECT_EQ(server.Calls("Set") + server.Calls("Get") + server.Calls("LookupRange"), 0);
}

TEST(Client, KnowsThatARequestRefusedForItsSizeChangedNothing) {
  FakeServer server;
  FakeFailure refusal;
  refusal.code = 8;
  refusal.message = "Received message larger than max (31457301 vs. 20971520)";
  server.Fail("Set", refusal);
  const absl::Status status = Client(Options({server.address()})).Set(SetOf("k", "v")).status();
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  EXPECT_FALSE(OutcomeIsUnknown(status)) << status;
  EXPECT_EQ(server.Calls("Set"), 1);
}

TEST(Client, ResumesABrokenScanWithoutRepeatingRows) {
  FakeServer server;
  for (const char* key : {"a", "b", "c", "d"}) server.Put(key, "v");
  server.BreakScanAfter(2);
  Client client(Options({server.address()}));
  std::string seen;
  kv::v1::ScanRequest request;
  request.set_limit(3);
  const absl::Status status = client.Scan(request, [&](const kv::v1::KeyValue& row) {
    seen += row.key();
    return true;
  });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(seen, "abc");
  EXPECT_EQ(server.Calls("Scan"), 2);
}

// Rows come every half second: as a whole the scan takes longer than the default deadline.
TEST(Client, AScanGoesOnAsLongAsRowsArrive) {
  FakeServer server;
  const std::string keys = "abcdefghijklmnopqrstuvw";
  for (const char key : keys) server.Put(std::string(1, key), "v");
  server.SlowDownScans(std::chrono::milliseconds(500));
  ClientOptions options;
  options.endpoints = {server.address()};
  std::string seen;
  const absl::Status status =
      Client(options).Scan(kv::v1::ScanRequest(), [&](const kv::v1::KeyValue& row) {
        seen += row.key();
        return true;
      });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(seen, keys);
}

TEST(Client, OnlyEndsAtLimitsAWholeScan) {
  FakeServer server;
  for (char key = 'a'; key <= 'z'; ++key) server.Put(std::string(1, key), "v");
  server.SlowDownScans(std::chrono::milliseconds(100));
  const auto scan = [](const ClientOptions& options) {
    return Client(options).Scan(kv::v1::ScanRequest(),
                                [](const kv::v1::KeyValue&) { return true; });
  };
  EXPECT_EQ(scan(Options({server.address()}, std::chrono::seconds(2))), absl::OkStatus());
  ClientOptions until = Options({server.address()}, ClientOptions().deadline);
  until.ends_at = std::chrono::steady_clock::now() + kShort;
  EXPECT_TRUE(absl::IsDeadlineExceeded(scan(until)));
  // Nothing is begun any more, and so nothing can have happened.
  const absl::Status late = Client(until).Set(SetOf("k", "v")).status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(late)) << late;
  EXPECT_FALSE(OutcomeIsUnknown(late));
}

TEST(Client, NoticesAtOnceThatANodeIsBack) {
  const std::string address = DeadAddress();
  Client client(Options({address}));
  auto answer = std::async(std::launch::async, [&] { return client.Get(GetOf("k")).status(); });
  // Long enough for the first attempts to fail; gRPC itself looks again after 5 s.
  ASSERT_EQ(answer.wait_for(std::chrono::milliseconds(700)), std::future_status::timeout);
  FakeServer server(address);
  EXPECT_EQ(answer.wait_for(std::chrono::seconds(3)), std::future_status::ready);
  EXPECT_TRUE(answer.get().ok());
}

TEST(Client, AsksTheDirectoryNothingIfToldSo) {
  FakeServer server;
  server.Put("k", "v");
  ClientOptions options = Options({server.address()});
  options.look_up_leaders = false;
  EXPECT_EQ(Client(options).Get(GetOf("k"))->value(), "v");
  EXPECT_EQ(server.Calls("LookupRange"), 0);
}

// What takes connections and never says a word, like a machine far away whose leader's address
// leads nowhere.
TEST(Client, GoesToAnotherNodeWhileTheLeaderIsNotConnected) {
  SilentListener leader;
  FakeServer server;
  server.Put("k", "v");
  server.SetLeader(leader.address());
  Client client(Options({server.address()}, std::chrono::seconds(3)));
  for (int i = 0; i < 3; ++i) {
    const auto response = client.Get(GetOf("k"));
    ASSERT_TRUE(response.ok()) << response.status();
  }
  EXPECT_EQ(server.Calls("Get"), 3);
}

TEST(Client, StopsAScanWhenNobodyWantsMore) {
  FakeServer server;
  for (const char* key : {"a", "b", "c"}) server.Put(key, "v");
  int rows = 0;
  const absl::Status status =
      Client(Options({server.address()})).Scan(kv::v1::ScanRequest(), [&](const kv::v1::KeyValue&) {
        return ++rows < 2;
      });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(rows, 2);
}

kv::v1::BatchRequest SetsOf(const std::vector<std::string>& keys) {
  kv::v1::BatchRequest request;
  for (const std::string& key : keys) request.add_operations()->mutable_set()->set_key(key);
  return request;
}

FakeFailure Refusal(int code, v1::ErrorReason reason) {
  FakeFailure failure;
  failure.code = code;
  failure.reason = reason;
  return failure;
}

TEST(Client, AnOperationThatIsRefusedAfterALostBatchMayHaveBeenExecuted) {
  FakeServer server;
  server.Fail("Batch", LostAnswer(/*executed=*/false));
  server.Fail("Batch:b", Refusal(8, v1::ERROR_REASON_QUOTA_EXCEEDED));
  const auto response = Client(Options({server.address()})).Batch(SetsOf({"a", "b"})).value();
  EXPECT_TRUE(response.results(0).has_set());
  EXPECT_TRUE(OutcomeIsUnknown(StatusOf(response.results(1).error())));
}

TEST(Client, RepeatsABatchForOneOperationAndKeepsTheOtherResults) {
  FakeServer server;
  server.Fail("Batch:b", NotLeader(), 2);
  server.Fail("Batch:c", Refusal(8, v1::ERROR_REASON_OVERLOADED), kAlways);
  const auto response = Client(Options({server.address()})).Batch(SetsOf({"a", "b", "c"})).value();
  EXPECT_EQ(response.results(0).set().version() + 1, response.results(1).set().version());
  EXPECT_EQ(ReasonOf(StatusOf(response.results(2).error())), v1::ERROR_REASON_OVERLOADED);
  EXPECT_EQ(server.Calls("Batch"), 7);
}

TEST(Client, DoesNotRepeatABatchForAGetThatDoesNotFit) {
  FakeServer server;
  FakeFailure full = Refusal(8, v1::ERROR_REASON_OVERLOADED);
  full.message = "the answers of the batch would have over 16777216 bytes: get this key by itself";
  server.Fail("Batch:", full, kAlways);
  kv::v1::BatchRequest request;
  request.add_operations()->mutable_get()->set_key("k");
  const auto response = Client(Options({server.address()})).Batch(request).value();
  EXPECT_TRUE(absl::IsResourceExhausted(StatusOf(response.results(0).error())));
  EXPECT_EQ(server.Calls("Batch"), 1);
}

TEST(Client, ABatchOfGetsReportsItsLastError) {
  FakeServer server;
  server.Fail("Batch", LostAnswer(/*executed=*/false));
  server.Fail("Batch", Refusal(5, v1::ERROR_REASON_NOT_FOUND));
  kv::v1::BatchRequest request;
  request.add_operations()->mutable_get()->set_key("k");
  EXPECT_TRUE(absl::IsNotFound(Client(Options({server.address()})).Batch(request).status()));
}

TEST(Client, LeavesANodeThatIsCutOff) {
  FakeServer cut_off;
  FakeServer healthy;
  cut_off.Fail("Set", NotLeader(), kAlways);
  ClientOptions options = Options({cut_off.address(), healthy.address()});
  options.look_up_leaders = false;
  Client client(options);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(client.Set(SetOf("k", "v")).ok());
  EXPECT_LE(cut_off.Calls("Set"), 1);
}

TEST(Client, AScanLeavesANodeThatHoldsItsFirstCall) {
  FakeServer cut_off;
  FakeServer healthy;
  FakeFailure hang;
  hang.hangs = true;
  cut_off.Fail("Scan", hang, kAlways);
  healthy.Put("k", "v");
  ClientOptions options = Options({cut_off.address(), healthy.address()}, std::chrono::seconds(6));
  options.look_up_leaders = false;
  const absl::Status status =
      Client(options).Scan(kv::v1::ScanRequest(), [](const kv::v1::KeyValue&) { return true; });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(healthy.Calls("Scan"), 1);
}

TEST(Client, BeginsWithARandomEndpoint) {
  FakeServer first;
  FakeServer second;
  ClientOptions options{{first.address(), " " + second.address()}, kLong};
  options.look_up_leaders = false;
  for (int i = 0; i < 100 && (first.Calls("Get") == 0 || second.Calls("Get") == 0); ++i) {
    ASSERT_TRUE(Client(options).Get(GetOf("k")).ok());
  }
  EXPECT_GT(first.Calls("Get") * second.Calls("Get"), 0);
}

TEST(Client, AScanGoesOnBehindAKeyOfTheGreatestLength) {
  FakeServer server;
  const std::string longest(ClientLimits().key_bytes_max, 'a');
  const std::string last(ClientLimits().key_bytes_max, '\xff');
  for (const std::string& key : {longest, std::string("b"), last}) server.Put(key, "v");
  kv::v1::ScanRequest request;
  request.set_page_rows_max(1);
  // The reader outlives its client.
  const auto pages = Client(Options({server.address()})).OpenScan(request);
  for (const std::string& key : {longest, std::string("b"), last}) {
    kv::v1::ScanResponse page;
    ASSERT_TRUE(pages->Next(&page).value());
    ASSERT_EQ(page.rows_size(), 1);
    EXPECT_EQ(page.rows(0).key(), key);
  }
  kv::v1::ScanResponse none;
  for (int i = 0; i < 2; ++i) EXPECT_FALSE(pages->Next(&none).value());
}

}  // namespace
}  // namespace rasputin::client
