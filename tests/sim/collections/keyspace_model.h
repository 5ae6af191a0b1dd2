// A plain sequential store with etcd's semantics, which keeps a copy of all keys for each revision.
//
// It shares no code with kv/etcd. It knows nothing of compactions and of the lives of leases, and
// only says what a request needs of them. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_MODEL_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_MODEL_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"

namespace rasputin::sim::collections::keyspace {

namespace pb = etcdserverpb;
using mvccpb::KeyValue;
using Keys = std::map<std::string, KeyValue>;
// Lists the keys as one revision has left them. A deleted one has only `key` and `mod_revision`.
using Changes = std::vector<KeyValue>;

inline constexpr char kCompacted[] = "etcdserver: mvcc: required revision has been compacted";
inline constexpr char kFuture[] = "etcdserver: mvcc: required revision is a future revision";
inline constexpr char kNoKey[] = "etcdserver: key not found";
inline constexpr char kNoLease[] = "etcdserver: requested lease not found";
inline constexpr char kDuplicate[] = "etcdserver: duplicate key given in txn request";
inline constexpr char kTimedOut[] = "etcdserver: request timed out";

// Returns whether etcd's `first` and `range_end` name the key.
bool Covers(const std::string& first, const std::string& range_end, const std::string& key);
// Returns whether any put meets another put or a deletion, in whichever branches they stand.
bool HasOverlappingWrites(const pb::TxnRequest& request);
// Equal changes have equal texts.
std::string TextOf(const Changes& changes);

struct Execution {
  pb::TxnResponse response;  // It has no headers.
  Changes changes;
  std::set<std::string> errors;  // If there are any, the request must be refused with one of them.
  std::set<int64_t> leases;      // These must exist.
  int64_t oldest_read = INT64_MAX;  // This revision must not be compacted.
};

class Model {
 public:
  int64_t revision() const { return static_cast<int64_t>(states_.size()); }
  const Keys& At(int64_t revision) const { return states_.at(revision - 1); }
  const Changes& ChangesOf(int64_t revision) const { return changes_.at(revision - 1); }
  // Makes the next revision.
  void Append(Changes changes);

  // Says what the request does if it begins at the revision `began`.
  Execution Execute(const pb::TxnRequest& request, int64_t began) const;
  // Says what the end of a lease changes if it begins at the revision `began`.
  Changes EndLease(int64_t lease, int64_t began) const;

 private:
  std::vector<Keys> states_{1};
  std::vector<Changes> changes_{1};
};

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_MODEL_H_
