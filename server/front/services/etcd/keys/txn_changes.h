// Tells each operation of a transaction which keys the earlier ones have changed [E-7].
//
// Operations are numbered in their order. The keys are borrowed from the request. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_CHANGES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_CHANGES_H_

#include <cstddef>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

class TxnChanges {
 public:
  // Takes etcd's `key` and `range_end`. All changes come in their order, before any question.
  void Add(size_t operation, absl::string_view key, absl::string_view range_end);
  void Clear();

  bool empty() const { return single_.empty() && wide_.empty(); }
  // Returns whether there are changes, and all of them come before the operation.
  bool AreAllBefore(size_t operation) const { return !empty() && last_ < operation; }
  // Lists the changes before the operation that meet the keys.
  std::vector<storage::v1::KeyspaceInterval> ListBefore(size_t operation,
                                                        const storage::v1::KeyspaceInterval& keys);

 private:
  struct Change {
    size_t operation = 0;
    absl::string_view key;
    absl::string_view range_end;
  };

  absl::InlinedVector<Change, 1> single_;  // These change one key each.
  bool is_in_key_order_ = false;           // The first question sorts them.
  std::vector<Change> wide_;
  size_t last_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_TXN_CHANGES_H_
