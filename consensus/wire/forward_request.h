// The fields of a request to a range, and the envelope in which one store forwards it to another.
//
// The fields are defined here, in the lowest layer that needs them. This layer does not know kv/,
// so the types of the operation and of the request id are template parameters. Frames use plain
// numbers for them (frame.h), and all higher layers use the types of kv/ (range/types/request.h).
//
// These are plain values. Copies share the bytes of a body.

#ifndef RASPUTIN_CONSENSUS_WIRE_FORWARD_REQUEST_H_
#define RASPUTIN_CONSENSUS_WIRE_FORWARD_REQUEST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "consensus/core/types.h"

namespace rasputin::consensus::wire {

template <typename Operation, typename RequestId>
struct BasicRangeRequest {
  // The sender routed the request by this range at this generation.
  RangeId range;
  Generation generation;
  Operation operation{};
  absl::Cord body;              // The encoded request message, verbatim.
  std::optional<RequestId> id;  // [H-17] With an id, a repeated write is executed only once.
  // The first and the last full key that the operation touches. A full key is the collection id (8
  // bytes, big-endian) followed by the user key. The range checks both against its bounds. A scan
  // leaves `last_key` empty.
  std::string first_key;
  std::string last_key;
  bool read_index = false;  // [H-10] Read with a quorum round even if the lease is valid.
  bool early = false;       // [C-15] The leader may answer the write before a quorum has it.
};

// What the sender asks for. The numbers are those of peer.v1.ForwardKind. All kinds but kRange are
// *store requests*: they address one store, and use only the fields that are named here.
enum class ForwardKind : uint8_t {
  // Executes the payload at the leader of its range.
  kRange = 1,
  // Returns an admin.v1.DescribeRangeResponse for `range`. If `body` is not empty, the answer
  // omits operations and decisions. A store without a replica answers "not found". If it knows that
  // the range was absorbed, it adds the id, bounds and generation of the absorbing range.
  kDescribeRange = 2,
  // Transfers the lease of `range` to `target`. The answer comes when the transfer has begun.
  kTransferLease = 3,
  // Returns an admin.v1.StoreStatus without the store's descriptor.
  kStoreStatus = 4,
  // Applies `body`, a peer.v1.ReplicaChange, to `range` at `generation`.
  kChangeReplicas = 5,
  // Returns a type.v1.StoreLoad.
  kStoreLoad = 6,
  // Returns an admin.v1.GetPlanResponse if the store leads the meta range, else "not leader". If
  // `range` is set, the plan covers only that range, and `done` lists the latest decisions on it.
  kPlan = 7,
  // Has the store read the permissions if it lacks `body`, a storage.v1.AccessPosition. Returns at
  // once
  // the position that the store enforces and has saved.
  kPermissions = 8,
  // Begins to write `prepared` and `in_force` of `body`, an admin.v1.StoreVersion, into the
  // manifest. Returns the store's own StoreVersion at once.
  kRecordVersion = 9,
  // Asks whether the store still coordinates the attempt to commit that `body` names.
  kAttemptStatus = 10,
  // Succeeds if the store knows `real_time_order` as it is in `body`, a type.v1.Collection.
  // Otherwise the store begins to read that collection.
  kCollectionChanged = 11,
  // Awaits or ends the turn that `body`, a storage.v1.TxnTurn, names [T-67].
  kTurn = 12,
  // `body` has the id of a keyspace in 8 bytes. Returns the lowest revision of it that the store's
  // answers still read, likewise, or nothing [E-10].
  kPinnedRevision = 13,
  // Succeeds if the sender's request with the id in `body`, 8 bytes, will still be answered. With
  // an empty body it always succeeds. Programs before cluster version 16 must not get it.
  kInquiry = 14,
};

template <typename Operation, typename RequestId>
struct BasicForwardRequest {
  uint64_t id = 0;    // The sender chooses it, and the reply repeats it.
  uint32_t hops = 0;  // Counts the stores that the request was sent to, including the receiver.
  ForwardKind kind = ForwardKind::kRange;
  // For kTransferLease this is the new leader. Other store requests set it if the receiver is only
  // to relay them to this store.
  StoreId target;
  // The time from sending to the deadline; instants of different stores cannot be compared. A frame
  // rounds it down to whole microseconds, and sends a negative value as 0.
  Duration time_left{};
  BasicRangeRequest<Operation, RequestId> payload;
};

// Moves a request to other types of operation and request id. The operation must fit the new type.
// The bindings name every field, so this function stops compiling if it misses a new one.
template <typename Operation, typename RequestId, typename FromOperation, typename FromId>
BasicForwardRequest<Operation, RequestId> ConvertRequest(
    BasicForwardRequest<FromOperation, FromId>&& from) {
  auto& [id, hops, kind, target, time_left, payload] = from;
  auto& [range, generation, operation, body, from_id, first_key, last_key, read_index, early] =
      payload;
  std::optional<RequestId> request_id;
  if (from_id.has_value()) {
    const auto& [client_id, sequence, acked_below, issued_at_ms] = *from_id;
    request_id = RequestId{client_id, sequence, acked_below, issued_at_ms};
  }
  return {id,
          hops,
          kind,
          target,
          time_left,
          {range, generation, static_cast<Operation>(operation), std::move(body), request_id,
           std::move(first_key), std::move(last_key), read_index, early}};
}

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_FORWARD_REQUEST_H_
