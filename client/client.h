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
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client_options.h"
#include "client/limits.h"
#include "client/reader.h"
#include "client/subscription.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/lock/v1/lock.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

// Errors of all calls: the code and sentence of the server (docs/reference/errors.md), UNAVAILABLE
// when no node could be reached, or UNKNOWN / DEADLINE_EXCEEDED when one was asked and did not
// answer; OutcomeIsUnknown (status.h) tells whether a mutation may have been executed.
class Client {
 public:
  explicit Client(const ClientOptions& options);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  Client(Client&& other) noexcept;

  // Returns an object that shares the connections and request ids of this one, and applies
  // `options` to all its calls. It is cheap, and may outlive this one.
  Client With(const CallOptions& options) const;

  const ClientOptions& options() const;
  // Returns the one that `With` was given, or null.
  const Cancellation* cancellation() const;

  // A `prefix` of any request applies together with its start and end.
  // Gets and scans with `at`, `staleness_max_ms` or `snapshot` ask a follower first.
  absl::StatusOr<kv::v1::GetResponse> Get(const kv::v1::GetRequest& request);
  // The request id is set by the client; what the caller set is replaced.
  absl::StatusOr<kv::v1::SetResponse> Set(kv::v1::SetRequest request);
  absl::StatusOr<kv::v1::CasResponse> Cas(kv::v1::CasRequest request);
  absl::StatusOr<kv::v1::DeleteResponse> Delete(kv::v1::DeleteRequest request);
  // Adds to a decimal 64-bit integer without any conflict, and returns the sum [L-20]. An absent
  // key counts as 0. Any other value, and an overflow, give FAILED_PRECONDITION.
  absl::StatusOr<int64_t> Add(std::string key, int64_t amount, const std::string& collection = "");
  absl::StatusOr<kv::v1::AddResponse> Add(kv::v1::AddOperation add,
                                          const std::string& collection = "");
  // With the same idempotency key, any process may repeat the call for 24 hours [L-33]. The other
  // writes have a field for it in their requests.
  absl::StatusOr<kv::v1::AddResponse> Add(kv::v1::AddOperation add, const std::string& collection,
                                          const std::string& idempotency_key);
  // Sends the batch again while an operation has an error that allows a repeat [L-5]. An operation
  // keeps its first success.
  absl::StatusOr<kv::v1::BatchResponse> Batch(kv::v1::BatchRequest request);
  // For callers that do not give up at the deadline. `id` is empty at first. While the outcome of
  // any operation is unknown it names the request afterwards: the same operations may be sent again
  // with it, and each is executed once. Otherwise it is empty again.
  absl::StatusOr<kv::v1::BatchResponse> Batch(kv::v1::BatchRequest request,
                                              type::v1::RequestId* id);
  // Gives the rows as they were at one moment, in pages of at most `page_rows_max` [L-8]. There is
  // at least one page, and a page may be empty. The deadline applies to the wait for each. With
  // `each_page` or `staleness_max_ms`, each page has a moment of its own, and its `read_version` is
  // the one up to which all rows so far include every change.
  std::unique_ptr<Reader<kv::v1::ScanResponse>> OpenScan(kv::v1::ScanRequest request);
  // Calls `row`, which may take its time, for each of those rows until it returns false.
  absl::Status Scan(kv::v1::ScanRequest request,
                    const std::function<bool(const kv::v1::KeyValue&)>& row);
  // Also reports the `read_version`, before `row` is called.
  absl::Status Scan(kv::v1::ScanRequest request,
                    const std::function<bool(const kv::v1::KeyValue&)>& row,
                    uint64_t* read_version);
  // Counts the keys that a scan would give. The nodes count them, unless there is a `limit`.
  absl::StatusOr<uint64_t> Count(kv::v1::ScanRequest request);
  // Deletes the keys of an interval that were written before the call, and returns their number
  // [L-43]. It needs a prefix, a start or an end. The deadline applies to each step, after which
  // `progress` gets the number so far. After an error some keys may be gone, and the call may be
  // repeated.
  absl::StatusOr<uint64_t> DeleteInterval(
      const txn::v1::Interval& interval,
      const std::function<void(uint64_t deleted)>& progress = nullptr);

  // Runs a transaction at most once. A failed comparison is an answer, so check `success`.
  // transaction.h builds the request from reads and writes. While 512 commits of the client that
  // write are under way, further ones wait.
  absl::StatusOr<txn::v1::CommitResponse> Commit(txn::v1::CommitRequest request);
  // Lets the caller repeat a commit whose outcome is unknown. `id` works as for Batch.
  absl::StatusOr<txn::v1::CommitResponse> Commit(txn::v1::CommitRequest request,
                                                 type::v1::RequestId* id);
  // Waits a few seconds at most in the `queue` of a failed commit [L-21]. Ask again while the turn
  // is empty. RunTransaction does this by itself.
  absl::StatusOr<txn::v1::AwaitTurnResponse> AwaitTurn(const txn::v1::AwaitTurnRequest& request,
                                                       const WaitOptions& wait = {});
  // Takes a snapshot of several intervals, or prolongs one.
  absl::StatusOr<txn::v1::SnapshotResponse> Snapshot(const txn::v1::SnapshotRequest& request);

  // Passes every change to `take` once, on the calling thread, and moves to another node when its
  // own fails. The first response only says where the stream begins, and none is partial. `take`
  // may take its time. The result is OK when `take` returns false or `wait.until` has come.
  // The call fails if the history is gone (status.h), or if no node serves it within the deadline.
  // In the second case, call it again with the last `position` [L-44]. The field `after` is for the
  // version of a snapshot. A `name` needs OpenSubscription, which can acknowledge.
  absl::Status Subscribe(change::v1::SubscribeRequest request,
                         const std::function<bool(const change::v1::SubscribeResponse&)>& take,
                         const WaitOptions& wait = {});
  // Gives the same responses and errors as Subscribe, and ends when `wait.until` has come. Without
  // `after` or `position`, it returns once it has begun, or has failed as Reader::Begin tells.
  std::unique_ptr<Subscription> OpenSubscription(change::v1::SubscribeRequest request,
                                                 const WaitOptions& wait = {});
  // Makes a subscriber whose position the cluster stores [L-45]. ALREADY_EXISTS: the name is in
  // use.
  absl::StatusOr<change::v1::Subscriber> CreateSubscriber(
      change::v1::CreateSubscriberRequest request);
  absl::StatusOr<change::v1::ListSubscribersResponse> ListSubscribers(
      const std::string& collection = "");
  // Returns whether the subscriber existed.
  absl::StatusOr<bool> RemoveSubscriber(change::v1::RemoveSubscriberRequest request);
  // Waits until something may have changed. `changed` is false if `wait.until` came first.
  // The deadline limits only the time in which no node serves the call. A short wait may last
  // two seconds longer if the node is far [L-13].
  absl::StatusOr<change::v1::WatchResponse> Watch(change::v1::WatchRequest request,
                                                  const WaitOptions& wait = {});

  // Returns the id of a new client lease. Most programs use a LeaseKeeper instead of these calls.
  absl::StatusOr<uint64_t> GrantLease(std::chrono::milliseconds ttl);
  // Returns how long the lease lasts from the start of this call. NOT_FOUND: it has ended.
  absl::StatusOr<std::chrono::milliseconds> KeepLeaseAlive(uint64_t lease_id,
                                                           const WaitOptions& wait = {});
  // Ends a lease and deletes its keys. A lease that has ended is not an error.
  absl::Status RevokeLease(uint64_t lease_id);
  // Describes a lease with one page of its keys. Pass `next_page_token` to get the next.
  absl::StatusOr<lease::v1::GetResponse> GetLease(uint64_t lease_id,
                                                  const std::string& page_token = "");
  // Returns one page of the leases that the caller may describe.
  absl::StatusOr<lease::v1::ListResponse> ListLeases(const lease::v1::ListRequest& request);

  // Asks for a lock, and waits for a few seconds at most. Ask again until `acquired` is true.
  // Most programs use recipes/lock.h instead of these two calls.
  absl::StatusOr<lock::v1::AcquireResponse> AcquireLock(const lock::v1::AcquireRequest& request,
                                                        const WaitOptions& wait = {});
  absl::Status ReleaseLock(const lock::v1::ReleaseRequest& request);

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

// Why an operation of a batch failed, as the status of a single call.
absl::Status StatusOf(const kv::v1::OperationError& error);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLIENT_H_
