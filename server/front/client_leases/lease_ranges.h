// Brings the requests about client leases to the ranges of the leases and of their keys.
//
// The class finds the collection of the leases, but does not create it (server/front/calls). It is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/storage/v1/client_lease.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LeaseRanges : public FrontPart {
 public:
  using Result = storage::v1::ClientLeaseResult;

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

  LeaseRanges(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta)
      : FrontPart(parts), router_(router), dispatcher_(dispatcher), meta_(meta) {}

  // Finds the collection, whose id is 0 if it did not exist when the task began.
  Task<AnswerOr<type::v1::Collection>> FindCollection(Instant deadline);
  // Returns the id that FindCollection has found, or 0. It never changes after that.
  uint64_t collection_id() const { return collection_.id(); }
  // Returns the full key of a key in that collection.
  std::string FullKeyOf(const std::string& key) const;

  // Returns a read about one lease on behalf of `caller`, who may be null.
  static storage::v1::ClientLeaseRead ReadFor(const Caller* caller,
                                              storage::v1::ClientLeaseRead::Kind kind,
                                              uint64_t lease_id);
  // Sends such a read. Unless it revokes, it waits while the lease has run out but not yet ended.
  Task<AnswerOr<Result>> Ask(storage::v1::ClientLeaseRead read, Instant deadline);
  // Sends several such reads side by side, and returns the answers in the same order.
  Task<std::vector<AnswerOr<Result>>> AskAll(std::vector<storage::v1::ClientLeaseRead> reads,
                                             Instant deadline);
  // Sends a read to the range of a full key.
  Task<AnswerOr<Result>> Read(std::string full_key, storage::v1::ClientLeaseRead read,
                              Instant deadline);
  // Sends a grant. It is never repeated, because a late copy would revive a lease that has ended.
  Task<AnswerOr<Result>> Grant(storage::v1::ClientLeaseGrant grant, Instant deadline);

  // These two send one request to each range of the rows, and repeat the rows that were locked. The
  // outcome is kOk unless a row has failed. Even then, all rows come back in the same order.
  Task<AnswerOr<Rows>> Change(storage::v1::ClientLeaseEnd command, Rows rows, Instant deadline);
  Task<AnswerOr<Rows>> CheckKeys(Rows keys, Instant deadline);

 private:
  struct RowJob;
  using Places = std::vector<size_t>;  // Places in a job's rows, in the order of their keys.

  // Spawns one SendPart for each range of the rows.
  void Divide(RowJob* job, const Places& places);
  Task<> SendPart(RowJob* job, Places part);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  type::v1::Collection collection_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_RANGES_H_
