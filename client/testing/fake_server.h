// A fake node for tests of clients. It holds one range in memory and fails calls on request.
//
// It listens on the loopback and executes each RequestId once, as a real range does. It has no
// replication, leases or limits. Thread-safe.

#ifndef RASPUTIN_CLIENT_TESTING_FAKE_SERVER_H_
#define RASPUTIN_CLIENT_TESTING_FAKE_SERVER_H_

#include <chrono>
#include <memory>
#include <string>

#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

// Describes the error that a call gets instead of its response.
struct FakeFailure {
  int code = 14;                                          // A gRPC code; 14 is UNAVAILABLE.
  v1::ErrorReason reason = v1::ERROR_REASON_UNSPECIFIED;  // By default there is no ErrorDetail.
  std::string message = "made by the test";
  std::string hint_address;     // If set, the error points to store 2 at this client address.
  bool names_range = false;     // The error names the range even without a hint.
  bool executed = false;        // The operation is executed, and only its response is lost.
  int retry_after_seconds = 0;  // This advice is only sent together with a reason.
  bool hangs = false;           // The server does not answer before the deadline.
  std::string conflict_key{};   // If set, the error names this key of the collection `default`.
};

class FakeServer {
 public:
  // Listens at `address` (HOST:PORT). The default is a free port on the loopback.
  explicit FakeServer(const std::string& address = "127.0.0.1:0");
  ~FakeServer();
  FakeServer(const FakeServer&) = delete;
  FakeServer& operator=(const FakeServer&) = delete;

  const std::string& address() const;
  // Queues `failure` for `times` calls of `method`, such as "Get" or "LookupRange", after any
  // failures that are already queued. "Batch:KEY" names the operation on KEY within a batch.
  // An operation of a pipeline counts as its single call, and a failure without a reason ends the
  // stream. "Pipeline" names the start of a stream, and "PipelineMessage" each of its requests.
  void Fail(const std::string& method, const FakeFailure& failure, int times = 1);
  int Calls(const std::string& method) const;
  // Makes one scan break off after this many rows.
  void BreakScanAfter(int rows);
  // Makes the next two scans after that break fail with `failure`.
  void FailAfterBreak(const FakeFailure& failure);
  // Makes scans pause before each row.
  void SlowDownScans(std::chrono::milliseconds pause);
  // Sets the leader's address in the directory's answers. The default is this server.
  void SetLeader(const std::string& client_address);
  // Makes LookupRange name a second range, which begins at `key` and is led at `client_address`.
  void Split(const std::string& key, const std::string& client_address);
  // If false, GetStatus reports no ranges and only this store as reachable.
  void SetMetaAvailable(bool available);
  void SetInitialized(bool initialized);
  void Put(const std::string& key, const std::string& value);
  // Returns "" if the key is missing.
  std::string Value(const std::string& key) const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

// Returns a loopback address at which nothing listens.
std::string DeadAddress();

// Accepts connections at a free loopback port and never sends anything.
class SilentListener {
 public:
  SilentListener();
  ~SilentListener();
  SilentListener(const SilentListener&) = delete;
  SilentListener& operator=(const SilentListener&) = delete;

  const std::string& address() const { return address_; }

 private:
  int listener_;
  std::string address_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_TESTING_FAKE_SERVER_H_
