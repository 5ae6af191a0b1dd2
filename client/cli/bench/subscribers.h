// Follows the changes of one loop on many streams, and measures how late each change arrives.
//
// A set carries its start in its value, so both ends use one clock. A stream that breaks, or that
// has not got one change for each set in the end, is an error. One thread at a time uses the
// object.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_SUBSCRIBERS_H_
#define RASPUTIN_CLIENT_CLI_BENCH_SUBSCRIBERS_H_

#include <cstdint>
#include <future>
#include <memory>
#include <mutex>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/bench/link.h"
#include "client/cli/bench/loop.h"
#include "client/cli/bench/protocol.h"

namespace rasputin::client {

class Subscribers final : private Link::Listener {
 public:
  // The pointers must outlive the object.
  Subscribers(LoopState* state, const Protocol* protocol, std::unique_ptr<Link> link);
  ~Subscribers();

  // Opens the streams at the leaders, and waits until all are confirmed.
  absl::Status Open();
  // Receives until `writers_ended` is ready, and then for as long as missing changes keep coming.
  void Run(const std::shared_future<void>& writers_ended);
  // Adds the events and the errors to the result of the writers.
  void AddTo(LoopResult* result);

 private:
  struct Stream {
    bool confirmed = false;
    bool ended = false;
    uint64_t events = 0;
  };

  void OnResponse(uint32_t call, absl::string_view response) override;
  void OnWritten(uint32_t /*call*/) override {}
  void OnEnd(uint32_t call, absl::string_view error) override;
  void Poll();
  void Fail(absl::string_view error);

  LoopState* const state_;
  const Protocol* const protocol_;
  const std::unique_ptr<Link> link_;
  std::mutex mutex_;  // The link asks for one.
  std::vector<Stream> streams_;
  uint32_t confirmed_ = 0;
  uint32_t ended_ = 0;
  LoopClock::time_point last_progress_;
  LoopResult result_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_SUBSCRIBERS_H_
