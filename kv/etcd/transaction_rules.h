// The rules of etcd's transactions and leases that hold whether or not a command is sliced [E-19].
//
// The functions are deterministic. Errors stay in the rows.

#ifndef RASPUTIN_KV_ETCD_TRANSACTION_RULES_H_
#define RASPUTIN_KV_ETCD_TRANSACTION_RULES_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "kv/etcd/keyspace_writer.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// A get and a seek take as long as passing this many key rows.
inline constexpr int64_t kRowsOfGet = 4;
inline constexpr int64_t kRowsOfSeek = 32;
// The node refuses a request that breaks [E-3] with etcd's error. This only protects the rows.
inline constexpr auto kChangesKeyTwice = storage::v1::KEYSPACE_REFUSAL_TOO_LARGE;

// Returns the exclusive end that a nonempty `range_end` means. An empty one lies above all keys.
inline absl::string_view EndOfRange(const std::string& range_end) {
  return range_end.size() == 1 && range_end[0] == '\0' ? absl::string_view() : range_end;
}

inline bool ReadsComparedValue(const etcdserverpb::Compare& compare, const KeyspaceKeyRow& row) {
  return compare.target() == etcdserverpb::Compare::VALUE && row.lives();
}
// Judges one key. A comparison that finds no key is judged with an empty row.
bool ComparisonHolds(const etcdserverpb::Compare& compare, absl::string_view key,
                     const KeyspaceKeyRow& row, KeyspaceRows* rows);

// These two return a refusal, or KEYSPACE_REFUSAL_UNSPECIFIED.
storage::v1::KeyspaceRefusal CheckKeyspaceRange(const etcdserverpb::RangeRequest& range,
                                                const KeyspaceStateRow& state);
storage::v1::KeyspaceRefusal CheckKeyspacePut(const etcdserverpb::PutRequest& put,
                                              const KeyspaceKeyRow& old, KeyspaceJudge* judge,
                                              KeyspaceRows* rows);
void MakeKeyspacePut(const etcdserverpb::PutRequest& put, const KeyspaceKeyRow& old,
                     KeyspaceWriter* writer);

// [E-14] In another term, a leader may have renewed the leases since they were found due. The base
// of the term never falls either, so equal sums prove equal terms [E-20].
inline bool IsExpiryOfTerm(const storage::v1::KeyspaceExpire& expire, const KeyspaceStateRow& state,
                           uint64_t term) {
  return expire.term() == state.term_base + term;
}
// Returns false if the lease has ended, or a new one has its id.
bool HasDueLease(const storage::v1::KeyspaceLease& due, KeyspaceRows* rows);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_TRANSACTION_RULES_H_
