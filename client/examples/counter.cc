// Increments the key "counter" once for each line of standard input and prints the new value.
//
// Any number of these programs may run at once. Compare-and-set ensures that no increment is lost,
// and the request id ensures that none counts twice when a response is lost.
//
// Usage: seq 10 | counter HOST:PORT...

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "client/client.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace {

using rasputin::client::Client;
using rasputin::kv::v1::BatchRequest;
using rasputin::kv::v1::CasResponse;
using rasputin::type::v1::RequestId;

constexpr int kRepeatsMax = 20;

// Sends a batch of one cas. Unlike Client::Cas, Client::Batch lets the caller keep the request id.
absl::StatusOr<CasResponse> Send(Client* client, const BatchRequest& request, RequestId* id) {
  const auto response = client->Batch(request, id);
  if (!response.ok()) return response.status();
  const auto& result = response->results(0);
  if (result.has_error()) return rasputin::client::StatusOf(result.error());
  return result.cas();
}

// The client retries by itself until its deadline. If the outcome is still unknown then, reading
// the counter would not settle it, because another program may have written the same number.
// Repeating the request with the same id does: it runs at most once and keeps its first result.
absl::StatusOr<CasResponse> SendUntilKnown(Client* client, const BatchRequest& request) {
  RequestId id;
  auto response = Send(client, request, &id);
  // The client keeps `id` set for as long as a repeat can find the outcome.
  for (int i = 0; i < kRepeatsMax && id.client_id() != 0; ++i) {
    std::cerr << "the outcome is unknown; repeating the request\n";
    response = Send(client, request, &id);
  }
  if (!rasputin::client::OutcomeIsUnknown(response.status())) return response;
  return absl::UnknownError(
      "the last increment may or may not count; run: rasputin cluster status");
}

// `*seen` is the last known state of the counter. A failed cas returns the current state, so the
// loop needs no separate read.
absl::Status Increment(Client* client, CasResponse* seen) {
  do {
    uint64_t count = 0;
    if (seen->found() && !absl::SimpleAtoi(seen->value(), &count)) {
      return absl::FailedPreconditionError("the counter is not a number; delete it to start at 0");
    }
    BatchRequest request;
    auto* cas = request.add_operations()->mutable_cas();
    cas->set_key("counter");
    cas->set_value(std::to_string(count + 1));
    if (seen->found()) {
      cas->set_expected_version(seen->version());
    } else {
      cas->set_expected_absent(true);
    }
    const auto response = SendUntilKnown(client, request);
    if (!response.ok()) return response.status();
    *seen = *response;
  } while (!seen->success());
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: counter HOST:PORT...\n";
    return 2;
  }
  rasputin::client::ClientOptions options;
  options.endpoints.assign(argv + 1, argv + argc);
  options.deadline = std::chrono::seconds(5);
  Client client(options);

  CasResponse seen;
  for (std::string line; std::getline(std::cin, line);) {
    if (const absl::Status status = Increment(&client, &seen); !status.ok()) {
      std::cerr << status.message() << "\n";
      return 1;
    }
    std::cout << seen.value() << "\n" << std::flush;
  }
  return 0;
}
