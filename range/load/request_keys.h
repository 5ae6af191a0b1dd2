// Finds the keys that a sampled request touches, as the users know them.
//
// Intervals, the rows that the nodes add to a transaction, and time series give no keys. Any input
// is safe. The functions are deterministic.

#ifndef RASPUTIN_RANGE_LOAD_REQUEST_KEYS_H_
#define RASPUTIN_RANGE_LOAD_REQUEST_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/operation.h"
#include "range/load/hot_keys.h"

namespace rasputin::range {

// Of a transaction with more steps and comparisons, so many are drawn.
inline constexpr size_t kRequestKeysMax = 8;

// Returns what a full key stands for in a range whose descriptor has this type. It is at most one
// key, so a row of an object gives the object, and the head of a partition gives the partition.
std::vector<KeyUse> KeysOfRow(int collection_type, absl::string_view key, bool writes);

// Returns the different keys of a request that is no batch. If it joins the transactions of several
// clients, one of them is drawn. `random` is the state of a SplitMix64.
std::vector<KeyUse> KeysOfRequest(int collection_type, kv::Operation operation,
                                  absl::string_view first_key, const absl::Cord& body,
                                  uint64_t* random);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_REQUEST_KEYS_H_
