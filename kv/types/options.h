// Checks the options that depend on a collection's type, and fills in their defaults.
//
// The functions are pure. The meta range checks the options that all types share.

#ifndef RASPUTIN_KV_TYPES_OPTIONS_H_
#define RASPUTIN_KV_TYPES_OPTIONS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::kv {

// A cluster has at most this many keyspaces of etcd, because each takes a port at every node.
inline constexpr uint32_t kKeyspaceSlotsMax = 1024;
// These are the highest values of a keyspace's options. A request must fit into one frame between
// stores, beside other messages.
inline constexpr uint64_t kKeyspaceRequestBytesMax = 32 << 20;
inline constexpr uint32_t kKeyspaceOperationsMax = 131'072;

// Completes the options of a collection. `before` is null for a new one. Returns INVALID_ARGUMENT
// if an option belongs to another type, is out of its limits or cannot change. The slot of a new
// keyspace may stay unset, because the meta range chooses it.
absl::Status SettleOptions(type::v1::CollectionType type, const type::v1::CollectionOptions* before,
                           type::v1::CollectionOptions* options);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_OPTIONS_H_
