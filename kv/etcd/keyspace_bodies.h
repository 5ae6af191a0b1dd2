// Parses the bodies of a keyspace's commands.
//
// All of it is deterministic and thread-compatible.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_BODIES_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_BODIES_H_

#include <google/protobuf/arena.h>
#include <google/protobuf/message_lite.h>

#include <vector>

#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

bool ParseKeyspaceBody(const absl::Cord& body, google::protobuf::MessageLite* message);
Outcome RefuseMalformedKeyspaceRequest();

// A KeyspaceWrite with its requests. If any part is malformed, it has no transactions.
class ParsedKeyspaceWrite {
 public:
  explicit ParsedKeyspaceWrite(const absl::Cord& body);

  const std::vector<const etcdserverpb::TxnRequest*>& requests() const { return requests_; }
  const storage::v1::KeyspaceCaller& caller(int i) const {
    return write_->transactions(i).caller();
  }

 private:
  alignas(8) char first_block_[4096];
  google::protobuf::Arena arena_{first_block_, sizeof(first_block_)};
  storage::v1::KeyspaceWrite* const write_ =
      storage::v1::KeyspaceWrite::default_instance().New(&arena_);
  std::vector<const etcdserverpb::TxnRequest*> requests_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_BODIES_H_
