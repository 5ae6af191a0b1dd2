// Keeps an entry of RocksDB's manifest, a *version edit*, readable for RocksDB 7.8.3 [C-36].
//
// From 8.1 on, a compaction may begin a table where an input's range deletion was cut off. The
// table's lower bound then has the type kTypeMaxValid, which is meant for memory only and whose
// number differs between versions (RocksDB's issue 14101). 7.8.3 calls such a manifest corrupt.
//
// 7.8.3 itself gives such a bound the type of a range deletion. That means the same: both types
// sort before the value or deletion with the same key and sequence number, and after all newer
// ones. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_VERSION_EDIT_H_
#define RASPUTIN_KV_ENGINE_ROCKS_VERSION_EDIT_H_

#include <string>

namespace rasputin::kv {

// Changes the type of each such bound, and no other byte. Returns false if the edit holds anything
// else that 7.8.3 would refuse, or that the engine is not known to write.
[[nodiscard]] bool MakeEditPortable(std::string* edit);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_VERSION_EDIT_H_
