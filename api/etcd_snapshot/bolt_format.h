// The file format of bbolt, which etcd keeps its data in. All numbers are little-endian.
//
// A database is a B+ tree of named buckets, each of which is a B+ tree again. A node begins with
// its page number (8 bytes), kind (2), count of elements (2) and count of further pages (4). A
// table with 16 bytes for each element follows, and then their keys and values. An element of a
// leaf has flags, the distance to its key, and the sizes of key and value (4 each). One of a branch
// has the distance and the size of its key (4 each), and the page of its child (8).
//
// The value of a bucket has the page of its root and a sequence (8 each). With the page 0, its only
// leaf follows inline. The pages 0 and 1 each describe a transaction, and the later one counts.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FORMAT_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FORMAT_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::api::etcd::bolt {

inline constexpr uint64_t kHeaderBytes = 16;
inline constexpr uint64_t kElementBytes = 16;
inline constexpr uint64_t kBucketHeaderBytes = 16;
inline constexpr uint64_t kBucketFlag = 1;
enum PageKind : uint16_t { kBranch = 0x01, kLeaf = 0x02, kMeta = 0x04, kFreeList = 0x10 };

// A meta page has these behind its header: the magic number, the format, the size of pages and
// flags (4 bytes each), and the root's page, a sequence, the page of the free list, the number of
// pages, the transaction and the checksum (8 each).
inline constexpr uint64_t kMetaBytes = 64;
inline constexpr uint64_t kMagic = 0xed0cdaed;
inline constexpr uint64_t kFormat = 2;

// This is FNV-1a. It covers the fields of a meta page before the checksum.
inline uint64_t MetaChecksum(absl::string_view fields) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : fields) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

}  // namespace rasputin::api::etcd::bolt

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_BOLT_FORMAT_H_
