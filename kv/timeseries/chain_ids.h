// Derives the ids under which the points of related streams are kept [C-21].
//
// The ids are stored, so they must never change. The functions are pure.

#ifndef RASPUTIN_KV_TIMESERIES_CHAIN_IDS_H_
#define RASPUTIN_KV_TIMESERIES_CHAIN_IDS_H_

#include <cstdint>

namespace rasputin::kv {

// It does not depend on which stream came first, so restored and new points meet in one chain.
inline uint64_t ChainOfLineage(uint32_t lineage) { return uint64_t{lineage} << 32; }

// The points in a shared chain say by this whose they are.
inline uint32_t GuestOf(uint64_t stream) { return static_cast<uint32_t>(stream) | 1; }

// A stream goes on under this id once it has turned out to be another process than its relatives.
// That id gives the stream's own again.
inline uint64_t ApartFromRelatives(uint64_t stream) { return stream ^ 0x5bd1e9955bd1e995; }

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_CHAIN_IDS_H_
