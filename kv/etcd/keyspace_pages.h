// Reads pages of the keys, the leases and the attached keys of a keyspace [E-5] [E-10].
//
// `rows` must read from `engine`, and keeps the errors. The functions set the fields of `answer`
// that concern them. They are deterministic, except for where a page ends among deleted entries.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_PAGES_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_PAGES_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kv/engine/engine.h"
#include "kv/etcd/keyspace_rows.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

void ReadKeyPage(const storage::v1::KeyspacePageRead& read, const KeyspaceStateRow& state,
                 const Engine& engine, KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer);
void ReadAttachedPage(const storage::v1::KeyspaceAttachedRead& read, const Engine& engine,
                      KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer);
void ReadLeasePage(uint64_t from, KeyspaceRows* rows, storage::v1::KeyspaceAnswer* answer);
// Returns fewer than `count_max` leases only if there are no more.
std::vector<storage::v1::KeyspaceLease> ReadLeasesFrom(uint64_t from, size_t count_max,
                                                       KeyspaceRows* rows);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_PAGES_H_
