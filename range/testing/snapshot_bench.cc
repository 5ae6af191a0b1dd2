// See snapshot_bench.h.

#include "range/testing/snapshot_bench.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/cord.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/range_state/range_snapshot.h"
#include "range/snapshot/snapshot_format.h"
#include "range/snapshot/snapshot_sender.h"
#include "range/snapshot/token_bucket.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::SnapshotChunk;
using consensus::SnapshotStatus;
using consensus::Term;
using storage::v1::SnapshotHeader;

}  // namespace

void SnapshotBench::FinishJobs() {
  while (readers.HasDone()) {
    for (const auto& job : readers.TakeDone()) CHECK(job->Finish(now).ok());
  }
}

std::vector<SnapshotChunk> SnapshotBench::ChunksOf(const RangeDescriptor& descriptor) const {
  kv::MemoryEngine source;
  kv::IndexedBatch rows(&source);
  WriteRows(descriptor, kSnapshotState, &rows);
  kv::RangeSnapshotReader reader(source, BoundsOf(descriptor), kv::kSnapshotChunkBytesMax);
  SnapshotHeader header;
  header.set_format(kSnapshotFormat);
  *header.mutable_range() = descriptor;
  SnapshotSenderOptions transfer;
  transfer.snapshot_id = 1;
  transfer.position = {Term(kSnapshotState.term), consensus::Index(kSnapshotState.index)};
  SnapshotSender sender(
      transfer, absl::Cord(header.SerializeAsString()), [&reader] { return reader.Next(); },
      now.boot);
  TokenBucket bucket(1 << 20, 1 << 20, now.boot);
  std::vector<SnapshotChunk> chunks = sender.Pump(now.boot, &bucket);
  sender.OnAck(now.boot, {transfer.snapshot_id, 1, SnapshotStatus::kReceiving});
  for (SnapshotChunk& chunk : sender.Pump(now.boot, &bucket)) chunks.push_back(std::move(chunk));
  CHECK(chunks.back().last);
  return chunks;
}

}  // namespace rasputin::range
