// Writes new keys and reads them back at a gentle pace, through a Client and a Pipeline.
//
// Usage: steady_load HOST:PORT,... KEY_PREFIX CERTS_DIR TOKEN_FILE SECRET_FILE
// The last three may be empty. The program prints "acknowledged KEY" for each write, whose value is
// its key, and "failed WHY" for each error. It ends when its standard input does.

#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/client.h"
#include "client/pipeline.h"

namespace rasputin {
namespace {

constexpr int kPauseMs = 10;
constexpr int kPipelinedSets = 4;

// Waits for a moment, and tells whether standard input is still open.
bool Pause() {
  pollfd input = {STDIN_FILENO, POLLIN, 0};
  return poll(&input, 1, kPauseMs) <= 0;
}

kv::v1::SetRequest SetOf(const std::string& key) {
  kv::v1::SetRequest set;
  set.set_key(key);
  set.set_value(key);
  return set;
}

void Report(const std::string& key, const absl::Status& status) {
  const std::string line = status.ok() ? "acknowledged " + key : "failed " + status.ToString();
  std::puts(line.c_str());
  std::fflush(stdout);
}

void MakeSingleCalls(const client::ClientOptions& options, const std::string& prefix) {
  client::Client client(options);
  for (int round = 0; Pause(); ++round) {
    kv::v1::GetRequest get;
    get.set_key(absl::StrCat(prefix, "/single/", round));
    Report(get.key(), client.Set(SetOf(get.key())).status());
    const auto read = client.Get(get);
    if (!read.ok()) {
      Report(get.key(), read.status());
    } else if (read->value() != get.key()) {
      Report(get.key(), absl::DataLossError("a get did not see the write before it"));
    }
  }
}

void FeedPipeline(const client::ClientOptions& options, const std::string& prefix) {
  client::PipelineOptions window;
  window.deadline = options.deadline;
  client::Pipeline pipeline(options, window);
  for (int round = 0; Pause(); ++round) {
    for (int i = 0; i < kPipelinedSets; ++i) {
      const std::string key = absl::StrCat(prefix, "/pipeline/", round, "/", i);
      pipeline.Set(SetOf(key), [key](const auto& result) { Report(key, result.status()); });
    }
    pipeline.Flush();
  }
}

}  // namespace
}  // namespace rasputin

int main(int argc, char** argv) {
  if (argc != 6) {
    std::fputs("usage: steady_load HOST:PORT,... KEY_PREFIX CERTS_DIR TOKEN_FILE SECRET_FILE\n",
               stderr);
    return 2;
  }
  rasputin::client::ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.certs_dir = argv[3];
  options.token_file = argv[4];
  options.secret_file = argv[5];
  std::thread pipelined([&] { rasputin::FeedPipeline(options, argv[2]); });
  rasputin::MakeSingleCalls(options, argv[2]);
  pipelined.join();
  return 0;
}
