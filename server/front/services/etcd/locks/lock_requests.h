// Builds the transactions of locks and elections, on the keys that etcd's clients use for them.
//
// Each contender for `name` writes the key `name/lease`, with the lease in hexadecimal. The key
// that was created first holds the lock, or leads. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_REQUESTS_H_

#include <cstdint>
#include <string>

#include "etcd/rpc.pb.h"

namespace rasputin::server {

std::string ContenderKey(const std::string& name, int64_t lease);
// These two return the bounds of all contenders' keys.
inline std::string ContendersStart(const std::string& name) { return name + '/'; }
inline std::string ContendersEnd(const std::string& name) { return name + '0'; }

// Creates the contender's key and succeeds, or else reads it. A success reads nothing, so that it
// becomes known even if the call has gone.
etcdserverpb::TxnRequest EnterContest(const std::string& name, int64_t lease,
                                      const std::string& value);
// Reads the contender's key, and the youngest contender that is older than `created`.
etcdserverpb::TxnRequest ReadRival(const std::string& name, int64_t lease, int64_t created);
// Reads the oldest contender.
etcdserverpb::TxnRequest ReadOldestContender(const std::string& name);
// These three succeed only if the key was created at the revision `created`.
etcdserverpb::TxnRequest PutIfCreatedAt(const std::string& key, int64_t created, int64_t lease,
                                        const std::string& value);
etcdserverpb::TxnRequest DeleteIfCreatedAt(const std::string& key, int64_t created);
// Writes the key again as it is.
etcdserverpb::TxnRequest TouchIfCreatedAt(const std::string& key, int64_t created);
// Succeeds only if the key was last written at the revision `written`.
etcdserverpb::TxnRequest DeleteIfWrittenAt(const std::string& key, int64_t written);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_REQUESTS_H_
