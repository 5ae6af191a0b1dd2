// The C++ client: finds the leader of a key's range, repeats what may be repeated, gives up at the
// deadline.
//
// Mutations carry request ids, so a repetition after a broken connection is executed once. A client
// caches routes and goes straight to leaders; with a wrong cache any node still answers. Blocking
// calls; thread-safe: one client serves all threads of a process. For other languages any generated
// stub will do: no routing is needed.

#ifndef RASPUTIN_CLIENT_CLIENT_H_
#define RASPUTIN_CLIENT_CLIENT_H_

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/limits.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

struct ClientOptions {
  // host:port of client ports; any subset of the nodes, at least one.
  std::vector<std::string> endpoints;
  // For a call with all its repetitions. A scan goes on as long as rows arrive while this is the
  // default, and ends after so long without any; any other value holds for the whole scan.
  std::chrono::milliseconds deadline = std::chrono::seconds(10);
  // For one attempt of a call on single keys: a node that hangs is given up after it. 0: no limit.
  std::chrono::milliseconds attempt_time_max = std::chrono::seconds(3);
  // A call ends after so long without a connection to any node. 0: only at its deadline.
  std::chrono::milliseconds connect_time_max{0};
  // A request beyond them is refused before it is sent.
  ClientLimits limits{};
  // Every call has ended by then, whatever its deadline: for a task of many calls, or any scan.
  std::chrono::steady_clock::time_point ends_at = std::chrono::steady_clock::time_point::max();
  // Asks the directory for the leader of a key's range before it is known. False saves a round trip
  // of a program that makes one call: any node answers.
  bool look_up_leaders = true;
  // This folder switches TLS on. It holds the cluster's authority in ca.crt and, unless a token is
  // used, the user's tls.crt and tls.key. Files that are replaced take effect without a restart.
  std::string certs_dir{};
  // This file holds a token, which is used instead of a certificate to say who calls. It needs
  // `certs_dir`, because a token is never sent in plaintext. It may be replaced too.
  std::string token_file{};
};

// Errors of all calls: the code and sentence of the server (api/README.md lists them), UNAVAILABLE
// when no node could be reached, or UNKNOWN / DEADLINE_EXCEEDED when one was asked and did not
// answer; OutcomeIsUnknown (status.h) tells whether a mutation may have been executed.
class Client {
 public:
  explicit Client(const ClientOptions& options);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  absl::StatusOr<kv::v1::GetResponse> Get(const kv::v1::GetRequest& request);
  // The request id is set by the client; what the caller set is replaced.
  absl::StatusOr<kv::v1::SetResponse> Set(kv::v1::SetRequest request);
  absl::StatusOr<kv::v1::CasResponse> Cas(kv::v1::CasRequest request);
  absl::StatusOr<kv::v1::DeleteResponse> Delete(kv::v1::DeleteRequest request);
  absl::StatusOr<kv::v1::BatchResponse> Batch(kv::v1::BatchRequest request);
  // For callers that do not give up at the deadline. `id` is empty at first. While the outcome of
  // any operation is unknown it names the request afterwards: the same operations may be sent again
  // with it, and each is executed once. Otherwise it is empty again.
  absl::StatusOr<kv::v1::BatchResponse> Batch(kv::v1::BatchRequest request,
                                              type::v1::RequestId* id);
  // Calls `row`, which may take its time, for each key in order until it returns false. Goes on
  // behind the last key after a broken connection.
  absl::Status Scan(kv::v1::ScanRequest request,
                    const std::function<bool(const kv::v1::KeyValue&)>& row);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

// Why an operation of a batch failed, as the status of a single call.
absl::Status StatusOf(const kv::v1::OperationError& error);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLIENT_H_
