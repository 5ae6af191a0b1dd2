// Lets a pipeline have one request for each key under way, in the order of the program [L-38].
//
// The operation under way owns those that wait for it, so a key without any costs one entry of a
// table. The window bounds them all. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_KEY_ORDER_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_KEY_ORDER_H_

#include <cstddef>
#include <cstdint>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/internal/streams/pending_operation.h"

namespace rasputin::client {

class KeyOrder {
 public:
  // Returns the operation if it may begin now, perhaps with an `error`. Otherwise it waits.
  OperationPtr Admit(OperationPtr operation);
  // Ends the turn of an operation that Admit or Release has given. Adds the operations that may
  // begin now to `ready`. After a failed write these are all that wait, each with an `error`.
  void Release(PendingOperation* operation, const absl::Status& result,
               std::vector<OperationPtr>* ready);

 private:
  // Beyond so many barred keys, all keys count as barred.
  static constexpr size_t kBarredKeysMax = 1 << 20;

  struct HashOfKey {
    size_t operator()(const PendingOperation* operation) const { return operation->key_hash; }
  };
  struct SameKey {
    bool operator()(const PendingOperation* a, const PendingOperation* b) const;
  };

  absl::flat_hash_map<PendingOperation*, std::monostate, HashOfKey, SameKey> under_way_;
  // Holds the hashes of the keys whose writes have an unknown outcome.
  absl::flat_hash_map<uint64_t, std::monostate> barred_;
  absl::Status barred_error_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_KEY_ORDER_H_
