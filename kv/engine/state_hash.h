// A fingerprint of rows, for comparing replicas and runs.
//
// The hash depends only on the rows. It is the same on every platform and in every run.

#ifndef RASPUTIN_KV_ENGINE_STATE_HASH_H_
#define RASPUTIN_KV_ENGINE_STATE_HASH_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

// These return `hash` with a number or with bytes added. Replicas of different versions compare
// such hashes, so the functions must never change.
uint64_t MixHash(uint64_t hash, uint64_t word);
uint64_t MixHash(uint64_t hash, absl::string_view bytes);

// Hashes the rows in [begin, end) in order. An empty `end` is unbounded. The hash has 64 bits and
// is not cryptographic.
absl::StatusOr<uint64_t> StateHash(const Engine& engine, absl::string_view begin,
                                   absl::string_view end);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_STATE_HASH_H_
