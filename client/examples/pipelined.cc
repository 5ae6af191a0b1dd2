// Writes 10,000 cubes through a Pipeline, reads them back, and prints their sum.
//
// Usage: pipelined HOST:PORT...

#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "client/client.h"
#include "client/pipeline.h"
#include "rasputin/kv/v1/kv.pb.h"

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: pipelined HOST:PORT...\n";
    return 2;
  }
  rasputin::client::ClientOptions options;
  options.endpoints.assign(argv + 1, argv + argc);
  rasputin::client::Pipeline pipeline(options);
  constexpr uint64_t kKeys = 10'000;

  // These need no lock: callbacks run one at a time, and this thread reads only after a Flush.
  absl::Status status;
  uint64_t sum = 0;

  for (uint64_t n = 0; n < kKeys; ++n) {
    rasputin::kv::v1::SetRequest set;
    set.set_key("cube/" + std::to_string(n));
    set.set_value(std::to_string(n * n * n));
    pipeline.Set(std::move(set), [&](const auto& response) { status.Update(response.status()); });
  }
  pipeline.Flush();  // Without this, a get could overtake the set of its key.

  for (uint64_t n = 0; n < kKeys; ++n) {
    rasputin::kv::v1::GetRequest get;
    get.set_key("cube/" + std::to_string(n));
    pipeline.Get(std::move(get), [&](const auto& response) {
      status.Update(response.status());
      uint64_t cube = 0;
      if (response.ok() && absl::SimpleAtoi(response->value(), &cube)) sum += cube;
    });
  }
  pipeline.Flush();

  if (!status.ok()) {
    std::cerr << status.message() << "\n";
    return 1;
  }
  std::cout << sum << "\n";
  return 0;
}
