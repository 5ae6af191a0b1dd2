// Checks the form of requests about keys, in the order in which etcd does.
//
// Permissions, the quota and the size of a whole request are judged by the caller. The functions
// are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_CHECKS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_CHECKS_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {

// With its defaults, etcd takes no larger request.
inline constexpr size_t kEtcdKeyBytesMax = 3 << 19;
// Protobuf parses 100 levels of messages, and each transaction takes two of them.
inline constexpr int kEtcdNestingMax = 32;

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
// Counts the comparisons and operations of an encoded TxnRequest, in all branches and at all
// depths. Returns nullopt if they are too many for `operations_max`, or deeper than
// kEtcdNestingMax. It takes any bytes, and is to be asked before they are parsed.
std::optional<int> CountEtcdTxnElements(absl::string_view encoded, int operations_max);
// Also refuses a transaction that could change a key twice [E-3]. `traits` is set on success.
std::optional<EtcdError> CheckEtcdTxn(const etcdserverpb::TxnRequest& request, int operations_max,
                                      EtcdTxnTraits* traits);

// Returns whether the limit of a range takes the first keys. It is true without a sort order, even
// if there is a sort target.
bool LimitsInKeyOrder(const etcdserverpb::RangeRequest& request);
bool FiltersByRevision(const etcdserverpb::RangeRequest& request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_KEY_CHECKS_H_
