// Brings the requests about client leases to the ranges of the leases and of their keys.
//
// The class finds the collection of the leases, but does not create it (server/front/calls). A
// callback is called exactly once, perhaps before the function returns. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/route/router.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class LeaseRanges {
 public:
  using Result = storage::v1::ClientLeaseResult;
  // `result` is valid if the outcome is kOk.
  using Done = std::function<void(const ClockReading& now, RangeAnswer answer, Result result)>;

  enum class Verdict : uint8_t {
    kFailed,     // Its range has refused, or the deadline has passed.
    kLocked,     // A check could not read the key because of a lock.
    kMatched,    // The step has changed the row, or the key names its lease.
    kUnmatched,  // There was nothing to do. The collection may have been dropped.
  };
  struct Row {
    std::string full_key;
    uint64_t lease_id = 0;
    uint64_t version = 0;  // See storage.v1.ClientLeaseRow.
    Verdict verdict = Verdict::kFailed;

    bool IsSettled() const {
      return verdict == Verdict::kMatched || verdict == Verdict::kUnmatched;
    }
  };
  using Rows = std::vector<Row>;
  // The rows come back in the same order. `failure` has the outcome kOk unless a row has failed.
  using RowsDone =
      std::function<void(const ClockReading& now, const RangeAnswer& failure, Rows rows)>;

  // All pointers must outlive the object.
  LeaseRanges(MetaClient* meta, Dispatcher* dispatcher, const client::Router* router);

  // Finds the collection, whose id is 0 if it did not exist at the time of the call.
  void FindCollection(const ClockReading& now, Instant deadline, MetaClient::CollectionDone done);
  // Returns the id that FindCollection has found, or 0. It never changes after that.
  uint64_t collection_id() const { return collection_.id(); }
  // Returns the full key of a key in that collection.
  std::string FullKeyOf(const std::string& key) const;

  // Returns a read about one lease on behalf of `caller`, who may be null.
  static storage::v1::ClientLeaseRead ReadFor(const Caller* caller,
                                              storage::v1::ClientLeaseRead::Kind kind,
                                              uint64_t lease_id);
  // Sends such a read. Unless it revokes, it waits while the lease has run out but not yet ended.
  void Ask(const ClockReading& now, const storage::v1::ClientLeaseRead& read, Instant deadline,
           Done done);
  // Sends a read to the range of a full key.
  void Read(const ClockReading& now, std::string full_key, const storage::v1::ClientLeaseRead& read,
            Instant deadline, Done done);
  // Sends a grant. It is never repeated, because a late copy would revive a lease that has ended.
  void Grant(const ClockReading& now, const storage::v1::ClientLeaseGrant& grant, Instant deadline,
             Done done);

  // These two send one request to each range of the rows, and repeat the rows that were locked.
  void Change(const ClockReading& now, storage::v1::ClientLeaseEnd command, Rows rows,
              Instant deadline, RowsDone done);
  void CheckKeys(const ClockReading& now, Rows keys, Instant deadline, RowsDone done);

 private:
  struct RowJob;
  using Places = std::vector<size_t>;  // Places in a job's rows, in the order of their keys.

  void Send(const ClockReading& now, RangeCall call, Done done);
  void Divide(const ClockReading& now, const std::shared_ptr<RowJob>& job, const Places& places);
  void SendPart(const ClockReading& now, const std::shared_ptr<RowJob>& job, const Places& part);
  void OnPart(const ClockReading& now, const std::shared_ptr<RowJob>& job, const Places& part,
              RangeAnswer answer, const Result& result);

  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  MetaClient::Collection collection_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_
