// Measures the whole check of a call with one key: authentication, parsing and the grants.
//
// The rights hold 10,000 users. The caller's role has as many intervals as the argument says.

#include <benchmark/benchmark.h>
#include <glog/logging.h>

#include <ctime>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/call_check.h"
#include "server/front/access/testing/test_book.h"

namespace rasputin::server {
namespace {

void Check(benchmark::State& state, bool by_token, Rpc rpc) {
  std::vector<type::v1::Grant> grants;
  for (int i = 0; i < state.range(0); ++i) {
    grants.push_back(Allow(rpc == Rpc::kKvGet ? kRead : kWrite, "orders",
                           absl::StrCat("shop", i, "/"), absl::StrCat("shop", i, "/~")));
  }
  storage::v1::AccessBook book = BookOf(grants);
  for (int i = 1; i < 10'000; ++i) book.MergeFrom(BookOf({}, absl::StrCat("user", i)));
  RightsHolder holder;
  holder.Set(book);
  Authenticator authenticator({}, &holder);
  const client::Identity certificate = CertificateOf("web");
  const std::string header = "Bearer " + TokenOf("web").text;
  CallCredentials credentials{true, by_token ? nullptr : &certificate, {}, false};
  if (by_token) credentials.authorization = header;

  kv::v1::SetRequest message;  // Its first two fields are those of a GetRequest.
  message.set_collection("orders");
  message.set_key("shop0/order-0123456789");
  if (rpc == Rpc::kKvSet) {
    message.set_value(std::string(100, 'v'));
    message.mutable_request_id()->set_client_id(0x123456789abcdef0);
    message.mutable_request_id()->set_sequence(1000);
    message.mutable_request_id()->set_issued_at_ms(1'700'000'000'000);
  }
  absl::Cord request(message.SerializeAsString());
  for (auto _ : state) {
    CallCheck check(&authenticator, credentials, rpc);
    absl::Cord results;
    Denials denials;
    CHECK(check.Review(std::time(nullptr), &denials).ok());
    CHECK(check.Check(std::time(nullptr), &request, &results, &denials).ok());
  }
}

BENCHMARK_CAPTURE(Check, GetByCertificate, false, Rpc::kKvGet)->Arg(1)->Arg(1000);
BENCHMARK_CAPTURE(Check, GetByToken, true, Rpc::kKvGet)->Arg(1)->Arg(1000);
BENCHMARK_CAPTURE(Check, SetByCertificate, false, Rpc::kKvSet)->Arg(1)->Arg(1000);
BENCHMARK_CAPTURE(Check, SetByToken, true, Rpc::kKvSet)->Arg(1)->Arg(1000);

}  // namespace
}  // namespace rasputin::server

BENCHMARK_MAIN();
