// Turns operations into the requests of Rasputin or etcd, and checks the responses.
//
// Apart from finding leaders (clusters.h), this is all that differs between the two systems. A
// value counts as right if its size and its first eight bytes are. Protocols are thread-safe.

#ifndef RASPUTIN_CLIENT_BENCH_PROTOCOL_H_
#define RASPUTIN_CLIENT_BENCH_PROTOCOL_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "client/bench/operation_source.h"
#include "client/bench/wire.h"
#include "client/bench/workload.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

struct BenchRequest {
  PlannedOperation operation;
  type::v1::RequestId id;  // It is left out while its client id is 0.
};

// The requests that travel together are given by their places in a table of all requests.
struct RequestBatch {
  absl::Span<const BenchRequest> table;
  absl::Span<const uint32_t> places;
};

class Protocol {
 public:
  struct Batching {
    const char* method;
    bool is_stream;  // If it is false, each batch is a call of its own.
    size_t operations_max;
  };
  // Takes the place of a request and its error, which is empty after a success.
  using Verdict = absl::FunctionRef<void(uint32_t, absl::string_view)>;

  virtual ~Protocol() = default;

  // Returns a string literal.
  virtual const char* Method(Action action) const = 0;
  virtual void Encode(const BenchRequest& request, WireWriter* out) const = 0;
  // Returns what is wrong with a response, or nothing. The pages of a scan come concatenated.
  virtual absl::string_view Check(const PlannedOperation& operation,
                                  absl::string_view response) const = 0;

  virtual Batching batching() const = 0;
  // A batch contains no scan.
  virtual void EncodeBatch(const RequestBatch& batch, WireWriter* out) const = 0;
  // Gives a verdict for each result. On a stream the results name their places themselves.
  virtual void CheckBatch(const RequestBatch& batch, absl::string_view response,
                          Verdict verdict) const = 0;
};

// Batches travel on the Pipeline stream.
std::unique_ptr<Protocol> RasputinProtocol(const WorkloadOptions& options);
// A batch is a Txn of 100 operations. Reads are linearizable, which is etcd's default.
std::unique_ptr<Protocol> EtcdProtocol(const WorkloadOptions& options);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_BENCH_PROTOCOL_H_
