// Tests the routes of the gateway, and how they translate requests and answers.

#include "server/net/gateway/gateway_route.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "server/net/transport/byte_queue.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/message_reader.h"
#include "server/net/transport/translated_output.h"

namespace rasputin::server {
namespace {

GatewayRoute Routed(const char* method, const char* target, bool is_sick = false) {
  RequestHeaders headers;
  headers.Add(":method", method);
  headers.Add(":path", target);
  return RouteThroughGateway(headers, is_sick);
}

std::string Shown(const ResponsePart& part) { return absl::StrCat(part.status, " ", part.body); }

// Gives the reader one byte at a time.
MessageReader ReaderOfBody(const char* target, const std::string& body, size_t limit = 1000) {
  MessageReader reader(limit);
  reader.UseDecoder(std::move(Routed("POST", target).translation.decoder));
  for (const char& byte : body) reader.Append({&byte, 1}, nullptr);
  reader.End();
  return reader;
}

std::string NextRequest(MessageReader* reader, google::protobuf::Message&& request) {
  const std::optional<absl::Cord> message = reader->Take(Encoding::kIdentity);
  if (!message.has_value()) return absl::StrCat("code ", reader->status().raw_code());
  EXPECT_TRUE(request.ParseFromString(std::string(*message)));
  return api::MessageText(request);
}

TEST(GatewayRoute, AnswersWhatIsNoCallAsEtcdDoes) {
  const auto answer = [](const char* method, const char* target) {
    const GatewayRoute route = Routed(method, target);
    EXPECT_EQ(route.path, "");
    return Shown(route.translation.encoder->End(absl::OkStatus()));
  };
  EXPECT_EQ(answer("POST", "/v3/kv/rang"),
            R"(404 {"code":5,"message":"Not Found","error":"Not Found"})");
  EXPECT_EQ(answer("GET", "/v3/kv/range"),
            R"(501 {"code":12,"message":"Method Not Allowed","error":"Method Not Allowed"})");
  EXPECT_EQ(answer("GET", "/livez/linearizable_read"), "404 404 page not found\n");
  EXPECT_EQ(answer("POST", "/health"), "405 Method Not Allowed\n");
  EXPECT_EQ(answer("GET", "/readyz/non_learner?verbose"), "200 [+]non_learner ok\nok\n");
  EXPECT_EQ(Routed("POST", "/v3/lock/lock").path, "/v3lockpb.Lock/Lock");
  EXPECT_EQ(Routed("POST", "/v3beta/lock/unlock?a=b").path, "/v3lockpb.Lock/Unlock");
}

TEST(GatewayRoute, ASickNodeLivesButIsNotReady) {
  EXPECT_EQ(Shown(Routed("GET", "/readyz", true).translation.encoder->End(absl::OkStatus())),
            "503 [-]the store is sick; use another node\n");
  EXPECT_TRUE(Routed("GET", "/livez", true).is_probe);
}

TEST(GatewayRoute, ASingleRequestIsTheFirstObjectOrAnError) {
  std::string many = R"({"x":[)";
  for (int i = 0; i < 70'000; ++i) many += "0,";
  const std::pair<std::string, std::string> cases[] = {
      {R"( {"key":"YQ==","new":["\\","}\""],"rangeEnd":"Yg"} junk)", R"(key: "a" range_end: "b")"},
      {R"({"limit":"7","revision":8,"sort_order":"DESCEND"})",
       "limit: 7 revision: 8 sort_order: DESCEND"},
      {R"({"sortOrder":"descend"})", "code 3"},
      {R"({"new":{"sort_order":"any"},"sort_order":2})", "sort_order: DESCEND"},
      {" \n", ""},
      {R"({"key":"YQ==")", "code 3"},
      {"{key:'YQ=='}", "code 3"},
      {R"({"key":"!"})", "code 3"},
      {"[]", "code 3"},
      {R"({"x":)" + std::string(300, '[') + std::string(300, ']') + "}", "code 3"},
      {R"({"key":")" + std::string(1600, 'A') + "\"}", "code 8"},
      {R"({"x":")" + std::string(2100, 'A') + "\"}", "code 8"}};
  for (const auto& [body, expected] : cases) {
    MessageReader reader = ReaderOfBody("/v3/kv/range", body);
    EXPECT_EQ(NextRequest(&reader, etcdserverpb::RangeRequest()), expected) << body;
    EXPECT_TRUE(reader.AtEnd());
    EXPECT_EQ(reader.bytes(), 0u);
  }
  EXPECT_EQ(ReaderOfBody("/v3/kv/range", many, 1 << 18).status().message(),
            "etcdserver: request is too large");
}

TEST(GatewayRoute, AMisspeltComparisonIsRefusedAtAnyDepth) {
  const std::string compare = R"({"compare":[{"target":"VALUE"},{"result":"NOT_EQUALS"}]})";
  for (const std::string& body : {compare, R"({"failure":[{"requestTxn":)" + compare + "}]}"}) {
    MessageReader reader = ReaderOfBody("/v3/kv/txn", body);
    EXPECT_EQ(NextRequest(&reader, etcdserverpb::TxnRequest()), "code 3") << body;
  }
}

TEST(GatewayRoute, ATransactionOfTenThousandOperationsInEachListPasses) {
  std::string puts = R"([{"request_put":{"key":"YQ==","value":"Yg==","lease":"1"}})";
  const std::string one = puts.substr(1);
  for (int i = 1; i < 10'000; ++i) absl::StrAppend(&puts, ",", one);
  MessageReader reader = ReaderOfBody(
      "/v3/kv/txn", absl::StrCat(R"({"success":)", puts, R"(],"failure":)", puts, "]}"), 2 << 20);
  etcdserverpb::TxnRequest request;
  ASSERT_TRUE(request.ParseFromString(std::string(reader.Take(Encoding::kIdentity).value())));
  EXPECT_EQ(request.failure_size(), 10'000);
}

TEST(GatewayRoute, AStreamHasManyRequestsAndALineForEachAnswer) {
  MessageReader reader = ReaderOfBody("/v3/lease/keepalive", "{\"ID\":1}{\"ID\":\"2\"}\n");
  for (const char* expected : {"ID: 1", "ID: 2", "code 0"}) {
    EXPECT_EQ(NextRequest(&reader, etcdserverpb::LeaseKeepAliveRequest()), expected);
  }
  const GatewayRoute route = Routed("POST", "/v3/lease/keepalive");
  // The field ID comes twice, and the field TTL spells out its default.
  const absl::Cord answer(std::string("\x10\1\x10\2\x18\0", 6));
  EXPECT_EQ(Shown(route.translation.encoder->Encode(answer)), "200 {\"result\":{\"ID\":\"2\"}}\n");
  EXPECT_EQ(Shown(route.translation.encoder->End(absl::UnavailableError("a \"b\""))),
            R"(503 {"error":{"code":14,"message":"a \"b\"","grpc_code":14,"http_code":503,)"
            R"("http_status":"Service Unavailable"}})"
            "\n");
}

TEST(GatewayRoute, EachLineOfAStreamIsOneChunkIfTheBridgeAsks) {
  const GatewayRoute route = Routed("POST", "/v3/lease/keepalive?a=b?rasputin-chunks");
  EXPECT_EQ(Shown(route.translation.encoder->Encode(absl::Cord("\x10\2"))),
            "200 16\r\n{\"result\":{\"ID\":\"2\"}}\n\r\n");
  EXPECT_EQ(Shown(route.translation.encoder->End(absl::OkStatus())), "200 ");
  const GatewayRoute single = Routed("POST", "/v3/kv/put?rasputin-chunks");
  EXPECT_EQ(Shown(single.translation.encoder->Encode(absl::Cord())), "200 {}");
}

TEST(GatewayRoute, ALargeLineIsWrittenInStepsAndStaysOneChunkWhileThereIsRoom) {
  etcdserverpb::WatchResponse response;
  response.add_events()->mutable_kv()->set_value(std::string(300'000, '\0'));
  const absl::Cord message(response.SerializeAsString());
  const std::string line = absl::StrCat(R"({"result":{"events":[{"kv":{"value":")",
                                        std::string(400'000, 'A'), "\"}}]}}\n");
  for (const size_t room_bytes : {1 << 20, 1 << 10}) {
    ByteQueue room(room_bytes);
    TranslatedOutput output(Routed("POST", "/v3/watch?rasputin-chunks").translation.encoder);
    output.Announce(message.size(), &room);
    output.Add(message.Subcord(0, 100'000));
    output.Add(message.Subcord(100'000, message.size()));
    std::string body;
    while (output.HasMore()) {
      const ResponsePart part = output.Next();
      EXPECT_LT(part.body.size(), 40u << 10);
      body += part.body;
    }
    const bool is_one_chunk = body == absl::StrCat(absl::Hex(line.size()), "\r\n", line, "\r\n");
    EXPECT_EQ(is_one_chunk, room_bytes > message.size());
    EXPECT_TRUE(absl::EndsWith(body, "\"}}]}}\n\r\n"));
    EXPECT_EQ(output.bytes(), 0u);
  }
}

TEST(GatewayRoute, ADamagedReplicaIsNeitherHealthyNorReady) {
  etcdserverpb::AlarmResponse damaged;
  damaged.add_alarms()->set_alarm(etcdserverpb::CORRUPT);
  const auto answer = [&damaged](const char* target) {
    return Shown(
        Routed("GET", target).translation.encoder->Encode(absl::Cord(damaged.SerializeAsString())));
  };
  EXPECT_EQ(answer("/health"), "503 {\"health\":\"false\",\"reason\":\"ALARM CORRUPT\"}\n");
  EXPECT_EQ(answer("/health?exclude=CORRUPT"), R"(200 {"health":"true","reason":""})");
  EXPECT_TRUE(absl::StartsWith(answer("/readyz"),
                               "503 [-]data_corruption failed: alarm activated: CORRUPT\n[+]"));
  EXPECT_EQ(answer("/readyz?exclude=data_corruption"), "200 ok\n");
}

TEST(GatewayRoute, HealthFollowsTheQuorumAndTheQuota) {
  etcdserverpb::AlarmResponse full;
  full.add_alarms()->set_alarm(etcdserverpb::NOSPACE);
  const absl::Cord alarm(full.SerializeAsString());
  EXPECT_EQ(Shown(Routed("GET", "/health").translation.encoder->Encode(alarm)),
            "503 {\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n");
  EXPECT_EQ(Routed("GET", "/health?exclude=NOSPACE").translation.encoder->Encode(alarm).status,
            200);
  EXPECT_EQ(Shown(Routed("GET", "/readyz").translation.encoder->Encode(alarm)), "200 ok\n");
  const GatewayRoute ready = Routed("GET", "/readyz/linearizable_read");
  EXPECT_EQ(ready.path, "/etcdserverpb.Maintenance/Alarm");
  EXPECT_EQ(Shown(ready.translation.encoder->End(absl::UnavailableError("etcdserver: why"))),
            "503 [-]linearizable_read failed: etcdserver: why\n\n");
  EXPECT_EQ(Shown(ready.translation.encoder->End(absl::DataLossError("store 2 is damaged"))),
            "503 [-]linearizable_read failed: DATA_LOSS\n\n");
  for (const char* target :
       {"/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read"}) {
    EXPECT_EQ(Routed("GET", target).path, "/etcdserverpb.Maintenance/Status");
  }
}

}  // namespace
}  // namespace rasputin::server
