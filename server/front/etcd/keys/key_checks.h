// Checks the form of requests about keys, in the order in which etcd does.
//
// Rights, the quota and the size of a whole request are judged by the caller. The functions are
// pure.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_CHECKS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_CHECKS_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "kv/range_state/session_table.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {

inline constexpr size_t kEtcdKeyBytesMax = 8 << 10;
// Protobuf parses 100 levels of messages, and each transaction takes two of them.
inline constexpr int kEtcdNestingMax = 32;
// This bounds the comparisons and operations of a request, in all branches and at all depths.
inline constexpr int kEtcdElementsMax = 16'384;
// [E-8] The decisions of a command are remembered together with the keyspace's state.
inline constexpr size_t kEtcdDecisionsBytesMax = kv::kRememberedValueBytesMax - 128;

// What any branch of a transaction may do.
struct EtcdTxnTraits {
  bool writes = false;
  bool puts = false;
  bool needs_quota = false;   // It has a put that is refused over the quota.
  bool scans = false;         // It compares or deletes an interval.
  size_t decision_bytes = 0;  // Its KeyspaceDecision takes no more than this in a result.
};

std::optional<EtcdError> CheckEtcdRange(const etcdserverpb::RangeRequest& request);
std::optional<EtcdError> CheckEtcdRangeStream(const etcdserverpb::RangeRequest& request);
// Returns false if an encoded TxnRequest exceeds kEtcdNestingMax or kEtcdElementsMax. It takes any
// bytes, and is to be asked before they are parsed.
bool IsEtcdTxnWithinBounds(absl::string_view encoded);
// Also refuses a transaction that could change a key twice [E-3]. `traits` is set on success.
std::optional<EtcdError> CheckEtcdTxn(const etcdserverpb::TxnRequest& request, int operations_max,
                                      EtcdTxnTraits* traits);

// Returns whether the limit of a range takes the first keys. It is true without a sort order, even
// if there is a sort target.
bool LimitsInKeyOrder(const etcdserverpb::RangeRequest& request);
bool FiltersByRevision(const etcdserverpb::RangeRequest& request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_KEY_CHECKS_H_
