// The way from this node to the keyspaces: their collections, their ranges, and what the node has
// shown of them [E-9]. It judges nobody.
//
// A keyspace is named by the id of its collection. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_LINK_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_LINK_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"
#include "server/front/ports/keyspace_report.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_part.h"
#include "server/front/transactions/attempt_numbers.h"

namespace rasputin::server {

// A unary call of etcd's API is answered within this time, unless it waits for a lock. A call that
// reads several pages has this time for each of them.
inline constexpr Duration kEtcdCallDuration = std::chrono::seconds(7);

// Returns the deadline of a call, or of one of its pages, whose client waits until `deadline`.
inline Instant EtcdStepDeadline(const ClockReading& now, Instant deadline) {
  return std::min(deadline, now.boot + kEtcdCallDuration);
}

// Holds either an answer, or in `error` the result that the client is to get.
template <typename Message>
struct KeyspaceReply {
  std::optional<CallResult> error;
  Message message;
};
using KeyspaceWriteReply = KeyspaceReply<storage::v1::KeyspaceResult>;
using KeyspaceReadReply = KeyspaceReply<storage::v1::KeyspaceAnswer>;
using KeyspaceLeaseReply = KeyspaceReply<storage::v1::KeyspaceLeaseAnswer>;

// [E-31] Returns a number that changes whenever the permissions of any etcd user may have changed.
// It is 0 while authentication is disabled.
inline uint64_t UsersStampOf(const storage::v1::KeyspaceState& state) {
  return state.authenticates() ? state.users_revision() : 0;
}

// Returns the cluster id in the headers of a keyspace of this cluster.
uint64_t EtcdClusterId(uint64_t cluster_id, uint64_t keyspace);
// Turns etcd's `key` and `range_end` into an interval. It is empty if its end is not empty and does
// not lie above its start.
storage::v1::KeyspaceInterval IntervalOfKeys(absl::string_view key, absl::string_view range_end);
// Parses a request, and returns the refusal if it is malformed. Unknown fields are dropped, because
// etcd serves newer clients too.
std::optional<CallResult> ParseEtcdRequest(const absl::Cord& bytes,
                                           google::protobuf::Message* request);

class KeyspaceLink : public FrontPart {
 public:
  using Collection = type::v1::Collection;
  template <typename Message>
  using Then = std::function<void(const ClockReading& now, KeyspaceReply<Message> reply)>;

  KeyspaceLink(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
               Dispatcher* dispatcher, MetaClient* meta, Items* items);

  // Returns the collection if it is cached, or else null. Do not keep the pointer.
  const Collection* Find(uint64_t keyspace) const;
  // Finds the collection in the cache or in the meta range. It is refused if the keyspace is gone.
  Task<RefusalOr<Collection>> Resolve(uint64_t keyspace, Instant deadline);
  // See MetaClient::FindCollection.
  Task<AnswerOr<Collection>> FindByName(std::string name, Instant deadline);

  // The next three note the state in each answer. `error` is worded as by etcd. It is also set for
  // the `refusal` of a result or an answer, which `message` then still shows. RangeCall explains
  // `patient_until`.
  //
  // Sends a command with a request id of this node, and repeats it until the deadline [E-8].
  Task<KeyspaceWriteReply> Write(uint64_t keyspace, kv::Operation operation, absl::Cord body,
                                 Instant deadline, Instant patient_until = Instant::min());
  // A read for any replica goes to the local one first, and to the leader if that is behind.
  Task<KeyspaceReadReply> Read(uint64_t keyspace, storage::v1::KeyspaceRead read, Instant deadline,
                               Instant patient_until = Instant::min());
  Task<KeyspaceLeaseReply> ReadLeases(uint64_t keyspace, storage::v1::KeyspaceLeaseRead read,
                                      Instant deadline, Instant patient_until = Instant::min());
  // These forms are for the frequent calls of a single step. `then` runs exactly once, and later.
  void Write(const ClockReading& now, uint64_t keyspace, kv::Operation operation, absl::Cord body,
             Instant deadline, Then<storage::v1::KeyspaceResult> then,
             Instant patient_until = Instant::min(), Callers callers = {});
  void Read(const ClockReading& now, uint64_t keyspace, storage::v1::KeyspaceRead read,
            Instant deadline, Then<storage::v1::KeyspaceAnswer> then,
            Instant patient_until = Instant::min(), CallId caller = 0);
  // Returns a call to the keyspace's range, for a caller that chooses the replica itself.
  static RangeCall NewRead(uint64_t keyspace, kv::Operation operation, absl::Cord body,
                           Instant deadline);

  // Keeps the state if it is newer than the known one.
  void Note(uint64_t keyspace, const storage::v1::KeyspaceState& state);
  // Returns the highest revision that was noted, or 0. No client of this node has seen a higher
  // one.
  uint64_t Shown(uint64_t keyspace) const;
  // Returns UsersStampOf the newest state that was noted.
  uint64_t UsersStamp(uint64_t keyspace) const;
  // Returns when the last Read was sent that the leader has answered, or Instant::min().
  Instant ConfirmedAt(uint64_t keyspace) const;
  void FillHeader(uint64_t keyspace, uint64_t revision, etcdserverpb::ResponseHeader* header) const;
  // Returns the keyspace's range if it is cached, or else null. Do not keep the pointer.
  const range::RangeDescriptor* RangeOf(uint64_t keyspace) const;
  // Returns whether the local replica knows a leader, or nothing if there is no such replica.
  std::optional<bool> ReplicaKnowsLeader(const ClockReading& now, uint64_t keyspace) const;
  // Returns the entry of a keyspace, whose figures about watches the caller may set.
  KeyspaceReport& ReportOf(uint64_t keyspace);
  // Lists the keyspaces that were used at this node and still exist, by id.
  std::vector<KeyspaceReport> ListReports() const;
  // Returns 63 seeded random bits that are not all 0.
  int64_t NewLeaseId(const ClockReading& now);

  Items& items() const { return *items_; }

 private:
  // Decodes an answer, and notes its state.
  template <typename Message>
  KeyspaceReply<Message> ReplyOf(uint64_t keyspace, bool mutates, RangeAnswer* answer);

  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  Items* const items_;
  const uint64_t seed_;
  // A command needs what a vote needs: a sequence that displaces no outcome that is still awaited.
  AttemptNumbers request_numbers_;
  uint64_t lease_number_;
  std::map<uint64_t, KeyspaceReport> reports_;
  std::map<uint64_t, Instant> confirmed_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACE_LINK_H_
