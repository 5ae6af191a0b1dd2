// The shares of memory_options.h.

#include "server/loop/runtime/memory_options.h"

#include "absl/strings/str_cat.h"
#include "server/loop/turn/replicate_link.h"
#include "server/os/flags/memory_share.h"

namespace rasputin::server {
namespace {

void LowerToShare(uint64_t memory_bytes, MemoryShare share, uint64_t* bytes) {
  *bytes = share.Of(memory_bytes, *bytes);
}

}  // namespace

void FitToMemory(uint64_t memory_bytes, kv::RocksOptions* rocks) {
  LowerToShare(memory_bytes, {24, 8}, &rocks->memtable_bytes);
}

void FitToMemory(uint64_t memory_bytes, kv::BulkOptions* bulk) {
  LowerToShare(memory_bytes, {64, 4}, &bulk->sample_bytes_max);
}

void FitToMemory(uint64_t memory_bytes, range::StoreOptions* store) {
  LowerToShare(memory_bytes, {128, 4}, &store->in_flight_bytes_max);
  LowerToShare(memory_bytes, {16, 32}, &store->uncommitted_bytes_max);
  LowerToShare(memory_bytes, {256, 2}, &store->session_cache_bytes);
  LowerToShare(memory_bytes, {64, 4}, &store->changes.catch_up_bytes);
  LowerToShare(memory_bytes, {32, 8}, &store->changes.waiting_bytes);
}

void FitToMemory(uint64_t memory_bytes, FrontOptions* front) {
  LowerToShare(memory_bytes, {16, 32}, &front->subscriptions.memory_bytes);
  LowerToShare(memory_bytes, {16, 32}, &front->transactions.bytes_max);
  LowerToShare(memory_bytes, {16, 64}, &front->timeseries.memory_bytes);
}

// The minimum lets the largest request wait beside a full frame.
uint64_t PeerQueueBytes(uint64_t memory_bytes) {
  return MemoryShare{32, 20}.Of(memory_bytes, ReplicateLink::kQueuedBytesMax);
}

uint64_t FreePageBytesMax(uint64_t memory_bytes) {
  return MemoryShare{20, 16}.Of(memory_bytes, 512 << 20);
}

std::string DescribeMemory(const Flags& flags) {
  kv::RocksOptions rocks;
  FitToMemory(flags.memory_bytes, &rocks);
  return absl::StrCat("The node plans with ", flags.memory_bytes >> 20,
                      " MiB of memory: ", flags.block_cache_bytes >> 20, " for blocks and rows, ",
                      2 * rocks.memtable_bytes >> 20, " for memtables, ",
                      flags.log_cache_bytes >> 20, " for the log, ",
                      flags.client_memory_bytes >> 20, " for clients, ",
                      flags.peer_memory_bytes >> 20, " for other nodes and ",
                      flags.call_bytes_max >> 20, " for calls");
}

}  // namespace rasputin::server
