// See state_hash.h. The hash is a variant of 64-bit FNV-1a over length-prefixed keys and values. It
// takes 8 bytes at a time, and each step folds the upper bits into the lower ones.

#include "kv/engine/state_hash.h"

#include <memory>

namespace rasputin::kv {

uint64_t MixHash(uint64_t hash, uint64_t word) {
  hash = (hash ^ word) * 0x100000001b3u;
  return hash ^ (hash >> 29);
}

uint64_t MixHash(uint64_t hash, absl::string_view bytes) {
  hash = MixHash(hash, bytes.size());
  while (!bytes.empty()) {
    uint64_t word = 0;
    const absl::string_view part = bytes.substr(0, 8);
    for (size_t i = 0; i < part.size(); ++i) {
      word |= static_cast<uint64_t>(static_cast<uint8_t>(part[i])) << (8 * i);
    }
    hash = MixHash(hash, word);
    bytes.remove_prefix(part.size());
  }
  return hash;
}

absl::StatusOr<uint64_t> StateHash(const Engine& engine, absl::string_view begin,
                                   absl::string_view end) {
  uint64_t hash = 0xcbf29ce484222325u;
  const std::unique_ptr<EngineIterator> rows = engine.NewIterator(begin, end);
  for (rows->Seek(begin); rows->Valid(); rows->Next()) {
    hash = MixHash(MixHash(hash, rows->key()), rows->value());
  }
  if (!rows->status().ok()) return rows->status();
  return hash;
}

}  // namespace rasputin::kv
