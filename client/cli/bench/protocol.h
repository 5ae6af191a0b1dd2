// Turns operations into the requests of Rasputin or etcd, and checks the responses.
//
// Apart from finding leaders (clusters.h), this is all that differs between the two systems. A
// value counts as right if its size and its first eight bytes are. Protocols are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_PROTOCOL_H_
#define RASPUTIN_CLIENT_CLI_BENCH_PROTOCOL_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "client/cli/bench/operation_source.h"
#include "client/cli/bench/wire.h"
#include "client/cli/bench/workload.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

using KeyVersions = std::array<uint64_t, kTransactionKeys>;

// Check returns this for a transfer whose keys were written since it read them.
inline constexpr char kConflict[] = "another transfer came first";

struct BenchRequest {
  PlannedOperation operation;
  type::v1::RequestId id;  // It is left out while its client id is 0.
  KeyVersions versions{};  // A transfer has read these.
  uint64_t stamp = 0;      // Unless this is 0, a set carries it to the subscribers.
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

  // Takes the checked response to a kTransferRead.
  virtual KeyVersions VersionsIn(absl::string_view response) const = 0;

  virtual Batching batching() const = 0;
  // A batch contains no scan and no transaction.
  virtual void EncodeBatch(const RequestBatch& batch, WireWriter* out) const = 0;
  // Gives a verdict for each result. On a stream the results name their places themselves.
  virtual void CheckBatch(const RequestBatch& batch, absl::string_view response,
                          Verdict verdict) const = 0;

  struct Subscription {
    const char* method;
    bool is_stream;  // The client's side stays open after the request.
  };
  // Asks for all later changes of the benchmark's keys. The first response confirms it.
  virtual Subscription EncodeSubscription(WireWriter* out) const = 0;
  // Passes on the stamp of each change in a response, or 0 if its value has the wrong size.
  virtual void ReadStamps(absl::string_view response,
                          absl::FunctionRef<void(uint64_t)> take) const = 0;
};

// Batches travel on the Pipeline stream.
std::unique_ptr<Protocol> RasputinProtocol(const WorkloadOptions& options);
// A batch is a Txn of 100 operations. Reads are linearizable, which is etcd's default.
std::unique_ptr<Protocol> EtcdProtocol(const WorkloadOptions& options);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_PROTOCOL_H_
