// Serves LeaseTimeToLive and LeaseLeases, whose answers are gathered page by page.
//
// The pages of one answer may show different revisions. All answers that are being gathered share
// one budget of memory [E-10]. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_LISTINGS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_LISTINGS_H_

#include <cstddef>
#include <map>

#include "absl/strings/cord.h"
#include "server/front/etcd/link/keyspaces.h"

namespace rasputin::server {

class LeaseListings {
 public:
  explicit LeaseListings(Keyspaces* keyspaces) : keyspaces_(keyspaces) {}

  void TimeToLive(const ClockReading& now, CallId id, const ClientCall& call,
                  const type::v1::Collection& keyspace);
  void Leases(const ClockReading& now, CallId id, const ClientCall& call,
              const type::v1::Collection& keyspace);
  // This ignores other calls.
  void Cancel(CallId id);

 private:
  struct Listing {
    type::v1::Collection keyspace;
    Instant deadline;
    absl::Cord response;  // Each page appends its fields.
  };

  // Reads a page of leases or of attached keys, and then the following ones.
  void ReadPage(const ClockReading& now, CallId id, const storage::v1::KeyspaceRead& read);
  void OnPage(const ClockReading& now, CallId id, storage::v1::KeyspaceRead read,
              const KeyspaceReply<storage::v1::KeyspaceAnswer>& reply);
  void Append(const google::protobuf::MessageLite& part, Listing* listing);
  void Finish(CallId id, CallResult result);

  Keyspaces* const keyspaces_;
  std::map<CallId, Listing> listings_;
  size_t bytes_ = 0;  // This is the size of all responses in `listings_`.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LEASES_LEASE_LISTINGS_H_
