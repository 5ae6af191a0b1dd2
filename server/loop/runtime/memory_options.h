// Fits the caches and buffers that have no flag of their own to the node's memory.
//
// With 512 MiB, all that a load of writes can fill at once must fit beside the flags' shares. The
// functions are pure.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_MEMORY_OPTIONS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_MEMORY_OPTIONS_H_

#include <cstdint>
#include <string>

#include "kv/blob/blob_options.h"
#include "kv/engine/rocks_engine.h"
#include "range/state/store_options.h"
#include "server/front/routing/front_options.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

// Each fits the defaults in the options. A `memory_bytes` of 0 is unknown, and lowers none.
void FitToMemory(uint64_t memory_bytes, kv::BlobOptions* blob);
void FitToMemory(uint64_t memory_bytes, range::StoreOptions* store);
void FitToMemory(uint64_t memory_bytes, FrontOptions* front);

// Returns the limit for the calls that wait for long, such as watches and locks.
uint64_t WaitingCallBytes(uint64_t memory_bytes);
// Returns the limit of each queue to another store.
uint64_t PeerQueueBytes(uint64_t memory_bytes);
// Returns the size of one memtable. Its default also looks at the size of the disk.
uint64_t MemtableBytes(const Flags& flags);
// Returns how much free memory the allocator may keep. That includes a flushed memtable.
uint64_t FreePageBytesMax(uint64_t memory_bytes);
// Returns for how much of the heap the node asks for huge pages.
uint64_t HugePageBytes(uint64_t memory_bytes);

// Returns a sentence for the log that names the largest parts.
std::string DescribeMemory(const Flags& flags);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_MEMORY_OPTIONS_H_
