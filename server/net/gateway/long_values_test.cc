// Tests which values the parsers of JSON are spared, and that the request stays the same.

#include "server/net/gateway/long_values.h"

#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "etcd/rpc.pb.h"
#include "google/protobuf/util/json_util.h"
#include "gtest/gtest.h"
#include "server/net/gateway/json_decoder.h"

namespace rasputin::server {
namespace {

std::string BytesOfAllKinds(size_t size) {
  std::string bytes;
  for (size_t i = 0; i < size; ++i) bytes.push_back(static_cast<char>(i * 7 + size));
  return bytes;
}

std::string PutInJson(absl::string_view base64, absl::string_view more = "") {
  return absl::StrCat(R"({"value":")", base64, "\"", more, "}");
}

template <typename Request>
std::string DecodedFromJson(const std::string& json) {
  const auto bytes = JsonDecoder(Request::descriptor(), /*many=*/false).Convert(absl::Cord(json));
  Request request;
  if (!bytes.ok() || !request.ParseFromString(std::string(*bytes))) return "refused";
  return request.SerializeAsString();
}

TEST(LongValues, TheParsersGetLittleOfALargePut) {
  const std::string json = PutInJson(absl::Base64Escape(BytesOfAllKinds(1 << 20)));
  EXPECT_LT(LongValues().TakeFrom(json).value().size(), 2 * LongValues::kStandInCharacters);
}

TEST(LongValues, ARequestOfManyEntriesIsNotParsedEarly) {
  const std::string rest = ",\"x\":[" + std::string(LongValues::kRestBytesMax, ' ') + "]";
  EXPECT_FALSE(LongValues().TakeFrom(PutInJson(std::string(4096, 'A'), rest)).has_value());
}

TEST(LongValues, EachValueReachesItsField) {
  etcdserverpb::TxnRequest request;
  for (size_t size = 762; size < 772; ++size) {
    request.add_compare()->set_value(BytesOfAllKinds(size));
    auto* put = request.add_failure()->mutable_request_txn()->add_success()->mutable_request_put();
    put->set_key(BytesOfAllKinds(10 * size));
    put->set_value("0" + std::string(size, ' '));  // One of these equals a stand-in.
  }
  std::string json;
  ASSERT_TRUE(google::protobuf::util::MessageToJsonString(request, &json).ok());
  ASSERT_TRUE(LongValues().TakeFrom(json).has_value());
  EXPECT_EQ(DecodedFromJson<etcdserverpb::TxnRequest>(json), request.SerializeAsString());
}

TEST(LongValues, OtherSpellingsGiveTheSameRequest) {
  etcdserverpb::PutRequest put;
  put.set_value(BytesOfAllKinds(5000));
  const std::string base64 = absl::Base64Escape(put.value());
  for (const std::string& json : {PutInJson(absl::WebSafeBase64Escape(put.value())),
                                  PutInJson(absl::StrReplaceAll(base64, {{"=", ""}})),
                                  PutInJson(absl::StrReplaceAll(base64, {{"/", "\\/"}})),
                                  PutInJson(base64, absl::StrCat(R"(,"new":")", base64, "\""))}) {
    EXPECT_EQ(DecodedFromJson<etcdserverpb::PutRequest>(json), put.SerializeAsString());
  }
  etcdserverpb::AuthenticateRequest login;
  login.set_password(base64);
  EXPECT_EQ(DecodedFromJson<etcdserverpb::AuthenticateRequest>(
                absl::StrCat(R"({"password":")", base64, "\"}")),
            login.SerializeAsString());
}

TEST(LongValues, MistakesAreStillRefused) {
  const std::string half(2048, 'A');
  for (const std::string& json :
       {PutInJson(half + "\n" + half), PutInJson(half + "!!!!" + half), PutInJson(half, ","),
        PutInJson(half, R"(,"lease":"x")"), R"({"value":")" + half}) {
    EXPECT_EQ(DecodedFromJson<etcdserverpb::PutRequest>(json), "refused");
  }
}

TEST(JsonDecoder, FindsTheEndOfAStringWhereverTheBodyIsCut) {
  const std::string json = R"({"a":"\\","b":"\\\"}\"x\\\\","c":"}"})";
  for (size_t cut = 0; cut < json.size(); ++cut) {
    JsonDecoder decoder(etcdserverpb::PutRequest::descriptor(), /*many=*/true);
    std::vector<absl::Cord> texts;
    ASSERT_TRUE(decoder.Split(json.substr(0, cut), /*last=*/false, 1000, &texts).ok());
    ASSERT_TRUE(decoder.Split(json.substr(cut), /*last=*/true, 1000, &texts).ok());
    EXPECT_EQ(texts, std::vector<absl::Cord>{absl::Cord(json)}) << cut;
  }
}

}  // namespace
}  // namespace rasputin::server
