// What the reads of keys at one node share: the choice of a replica, memory, and counts.
//
// The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_READS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_READS_H_

#include <cstdint>
#include <memory>

#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/etcd/keys/answer_share.h"
#include "server/front/etcd/keys/remembered_counts.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// A read of the current state begins anew so often if a sweep takes its revision away [E-11].
inline constexpr int kSweptReadRepeatsMax = 4;

// The client's call for which something is read.
struct KeyCall {
  CallId id = 0;
  uint64_t keyspace = 0;
  Instant deadline;  // Each step also ends after kEtcdCallDuration.
};

class KeyReads : public FrontPart {
 public:
  KeyReads(const FrontContext& context, Keyspaces* keyspaces);

  // Makes one read for the call. [E-9] A serializable one goes to the local replica, or to the
  // leader if that replica is below what the node has shown. If no leader answers within a second,
  // the replica's state counts.
  Task<KeyspaceReadReply> Read(KeyCall call, storage::v1::KeyspaceRead read, bool is_serializable);
  // This form is for the first page of a range. `then` runs exactly once, and later.
  void Read(const ClockReading& now, const KeyCall& call, storage::v1::KeyspaceRead read,
            bool is_serializable, Keyspaces::Then<storage::v1::KeyspaceAnswer> then);

  AnswerShare NewShare() const { return AnswerShare(free_bytes_); }
  RememberedCounts& counts() { return counts_; }
  const Keyspaces& keyspaces() const { return *keyspaces_; }

 private:
  Keyspaces* const keyspaces_;
  const std::shared_ptr<uint64_t> free_bytes_;
  RememberedCounts counts_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_READS_H_
