// The shares of memory_options.h.

#include "server/loop/runtime/memory_options.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "server/loop/turn/replicate_link.h"
#include "server/os/flags/memory_share.h"

namespace rasputin::server {
namespace {

// Some shares grow with any memory, since they hold what clients have asked to keep.
constexpr uint64_t kUnboundedBytes = uint64_t{1} << 40;
constexpr MemoryShare kJournalViews{4, 16};

void LowerToShare(uint64_t memory_bytes, MemoryShare share, uint64_t* bytes) {
  *bytes = share.Of(memory_bytes, *bytes);
}

}  // namespace

// Level 0 and the log grow with the memtable, so a small disk keeps it small too.
uint64_t MemtableBytes(const Flags& flags) {
  constexpr uint64_t kBytesMin = 1 << 20;
  constexpr uint64_t kBytesMax = 256 << 20;
  constexpr uint64_t kMemtablesPerDisk = 400;
  if (flags.memtable_bytes != 0) return std::max(flags.memtable_bytes, kBytesMin);
  const uint64_t usual = kv::RocksOptions().memtable_bytes;
  if (flags.memory_bytes == 0) return usual;
  std::error_code error;
  std::filesystem::path folder = std::filesystem::absolute(flags.storage_dir, error);
  while (folder.has_relative_path() && !std::filesystem::exists(folder, error)) {
    folder = folder.parent_path();
  }
  const uint64_t disk_bytes = std::filesystem::space(folder, error).capacity;
  return MemoryShare{24, 8}.Of(flags.memory_bytes,
                               std::clamp(disk_bytes / kMemtablesPerDisk, usual, kBytesMax));
}

void FitToMemory(uint64_t memory_bytes, kv::BlobOptions* blob) {
  LowerToShare(memory_bytes, {64, 4}, &blob->sample_bytes_max);
  LowerToShare(memory_bytes, {64, 8}, &blob->queue_bytes);
}

void FitToMemory(uint64_t memory_bytes, range::StoreOptions* store) {
  LowerToShare(memory_bytes, {128, 4}, &store->in_flight_bytes_max);
  LowerToShare(memory_bytes, {16, 32}, &store->uncommitted_bytes_max);
  LowerToShare(memory_bytes, {256, 2}, &store->session_cache_bytes);
  LowerToShare(memory_bytes, kJournalViews, &store->read_cache_bytes);
  LowerToShare(memory_bytes, {64, 4}, &store->changes.catch_up_bytes);
  LowerToShare(memory_bytes, {32, 8}, &store->changes.waiting_bytes);
}

void FitToMemory(uint64_t memory_bytes, FrontOptions* front) {
  LowerToShare(memory_bytes, {16, 32}, &front->subscriptions.memory_bytes);
  LowerToShare(memory_bytes, {16, 32}, &front->transactions.bytes_max);
  LowerToShare(memory_bytes, {16, 32}, &front->transactions.value_bytes_max);
  LowerToShare(memory_bytes, {16, 64}, &front->timeseries.memory_bytes);
  LowerToShare(memory_bytes, {32, 8}, &front->timeseries.known_series_bytes);
  // A view takes less memory than its run counts, and those of two runs must fit.
  LowerToShare(memory_bytes, {2 * kJournalViews.one_in, kJournalViews.min_mib / 2},
               &front->timeseries.run_bytes_max);
  front->etcd_watches_bytes_max = MemoryShare{5, 32}.Of(memory_bytes, kUnboundedBytes);
}

uint64_t WaitingCallBytes(uint64_t memory_bytes) {
  return MemoryShare{3, 64}.Of(memory_bytes, kUnboundedBytes);
}

// The minimum lets the largest request wait beside a full frame.
uint64_t PeerQueueBytes(uint64_t memory_bytes) {
  return MemoryShare{32, 20}.Of(memory_bytes, ReplicateLink::kQueuedBytesMax);
}

uint64_t FreePageBytesMax(uint64_t memory_bytes) {
  return MemoryShare{20, 16}.Of(memory_bytes, 512 << 20);
}

// Huge pages add up to a few dozen MiB to what is resident, which a small node cannot spare.
uint64_t HugePageBytes(uint64_t memory_bytes) {
  constexpr uint64_t kMemoryBytesMin = uint64_t{3} << 30;
  return memory_bytes < kMemoryBytesMin ? 0 : std::min(memory_bytes / 2, uint64_t{4} << 30);
}

std::string DescribeMemory(const Flags& flags) {
  return absl::StrCat("The node plans with ", flags.memory_bytes >> 20,
                      " MiB of memory: ", flags.block_cache_bytes >> 20, " for blocks and rows, ",
                      2 * MemtableBytes(flags) >> 20, " for memtables, ",
                      flags.log_cache_bytes >> 20, " for the log, ",
                      flags.client_memory_bytes >> 20, " for clients, ",
                      flags.peer_memory_bytes >> 20, " for other nodes and ",
                      flags.call_bytes_max >> 20, " for calls");
}

}  // namespace rasputin::server
