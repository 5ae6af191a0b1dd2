// Sends many gets and writes without waiting for each: the fastest way to use a cluster.
//
// Operations travel in batches, on one stream to each leader's node. Each has the guarantees and
// the errors of the same call of Client, and a write is executed at most once.
//
// Operations on one key are executed in the order in which they were started [L-38]. If a write
// fails, those that wait behind it fail with FAILED_PRECONDITION. After an unknown outcome, so do
// all later ones on that key. Operations on different keys have no order.
//
// Thread-safe. The first operation starts a thread. In a process that was forked after that, each
// operation fails at once with FAILED_PRECONDITION, and calls back on the caller's thread [L-4].
// If it is still open at the end of the program, it gets five seconds, and still calls back [L-28].

#ifndef RASPUTIN_CLIENT_PIPELINE_H_
#define RASPUTIN_CLIENT_PIPELINE_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// The window is full when the operations without a result reach either bound. Both must be
// positive (CHECK). A request larger than `bytes_max` is still sent.
struct PipelineOptions {
  size_t operations_max = 4096;
  size_t bytes_max = 16 << 20;  // Counts the encoded requests.
  // It ends all open and later operations with CANCELLED. It must outlive the pipeline.
  const Cancellation* cancellation = nullptr;
  // Each operation is tried for this long. The default is five minutes, or ClientOptions::deadline
  // if the program has changed that.
  std::optional<std::chrono::milliseconds> deadline{};
  // Operations on one key do not wait for each other. Otherwise each write of it takes a round
  // trip.
  bool unordered = false;
};

class Pipeline {
 public:
  // A callback is called exactly once, on the pipeline's thread, so no two run at the same time.
  // It must not block, because all other operations wait for it while their deadlines run.
  template <typename Response>
  using Callback = std::function<void(absl::StatusOr<Response>)>;

  explicit Pipeline(const ClientOptions& options, const PipelineOptions& window = {});
  // Calls Flush.
  ~Pipeline();
  Pipeline(const Pipeline&) = delete;
  Pipeline& operator=(const Pipeline&) = delete;

  // Each of these waits while the window is full, and then starts the operation. Its deadline
  // begins when the earlier ones on its key have ended.
  // In a callback they never wait, and may exceed the window. `done` must not be empty (CHECK).
  // The pipeline sets the request id of a write, and replaces any that the caller has set.
  void Get(kv::v1::GetRequest request, Callback<kv::v1::GetResponse> done);
  void Set(kv::v1::SetRequest request, Callback<kv::v1::SetResponse> done);
  void Cas(kv::v1::CasRequest request, Callback<kv::v1::CasResponse> done);
  void Delete(kv::v1::DeleteRequest request, Callback<kv::v1::DeleteResponse> done);

  // Waits for the callbacks of all operations that were started before, and of all that those
  // callbacks start in turn. Operations are sent without it. A callback must not call it (CHECK).
  void Flush();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_PIPELINE_H_
