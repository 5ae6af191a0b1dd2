// Converts all rows of a range to chunks of bytes and back. A replica receives such a snapshot when
// it cannot catch up from the log.
//
// The reader produces the rows in key order, as they were when it was created. The writer stages
// the rows and installs them atomically. "Formats" in kv/README.md gives the bytes of a chunk.
// range/ sends the chunks and decides which snapshot may be installed. Neither class is
// thread-safe, and the engine must outlive both. Next and Add may run beside the engine's writes.
//
// Separated values are named first, and travel only if the writer replies that it lacks them [C-7].

#ifndef RASPUTIN_KV_RANGE_STATE_RANGE_SNAPSHOT_H_
#define RASPUTIN_KV_RANGE_STATE_RANGE_SNAPSHOT_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/value_watch.h"

namespace rasputin::kv {

// The size limit of a chunk. A larger row gets a chunk of its own.
inline constexpr uint64_t kSnapshotChunkBytesMax = 128 << 10;

// A range's id and its bounds as full keys. An empty `end_key` is unbounded.
struct RangeBounds {
  uint64_t range_id = 0;
  std::string start_key;
  std::string end_key;
};

// Returns the spans that hold a range's rows, in this order: data, history, locks, range-local
// rows. They exclude the tombstone and the absorbed row, which outlive the range (range_rows.h).
std::vector<KeySpan> SpansOf(const RangeBounds& bounds);

// Returns the bytes by which stores name a separated value to each other. `name` has a checksum.
std::string EncodeValueName(const ValueHead& name);

class RangeSnapshotReader {
 public:
  // Learns of a value that cannot be read. Returns true if the snapshot is to go on without it.
  using MayOmit = std::function<bool(const ValueWatch& watch)>;

  RangeSnapshotReader(const Engine& engine, const RangeBounds& bounds,
                      uint64_t chunk_bytes_max = kSnapshotChunkBytesMax,
                      MayOmit may_omit = nullptr);

  // Returns the next chunk, or "" after the last one. A chunk may hold no rows. ABORTED asks for
  // another call after a reply or a repair. CANCELLED asks for a new snapshot, because a damaged
  // value of this one was replaced. Other errors come from the engine.
  absl::StatusOr<std::string> Next();
  // Takes RangeSnapshotWriter::reply(), which may come late or twice. Until the first one, no value
  // is named.
  void OnReply(absl::string_view reply);

 private:
  // Returns a chunk that names the separated value at `row`, and some that follow.
  std::string NameValues(const EngineIterator& row);
  // Adds the separated value at `row`, or its name if that will do, and moves on.
  absl::Status AddSeparated(EngineIterator* row, std::string* chunk);
  // Adds the value that the view cannot read from where it lies now.
  absl::Status AddRepaired(const std::string& key, const ValueHead& name, std::string* chunk) const;

  const Engine& engine_;
  const MayOmit may_omit_;
  const uint64_t chunk_bytes_max_;
  // There is one iterator for each span, and all see the same state.
  std::vector<std::unique_ptr<EngineIterator>> rows_;
  // These see the same state, and run ahead to find separated values.
  std::vector<std::unique_ptr<EngineIterator>> scouts_;
  size_t span_ = 0;
  // The first call of Next seeks to these keys, because a seek may wait for the disk.
  std::vector<std::string> begins_;
  bool names_values_ = false;
  uint32_t name_chunks_ = 0;
  size_t unanswered_names_ = 0;
  std::deque<bool> held_;  // Says of the next separated values whether the writer has them.
};

class RangeSnapshotWriter {
 public:
  // Begins to stage a snapshot of the range with `bounds`. The snapshot will replace the contents
  // of `replaced`, whose spans must ascend and be disjoint. `extra_rows` are installed together
  // with it although they do not belong to the range. `replaced` must cover SpansOf(bounds) and the
  // keys of `extra_rows`.
  static absl::StatusOr<std::unique_ptr<RangeSnapshotWriter>> Begin(
      const RangeBounds& bounds, std::vector<KeySpan> replaced,
      std::map<std::string, std::string> extra_rows, Engine* engine);

  // Stages the next chunk. Returns DATA_LOSS if it is not a valid chunk of this range, and
  // RESOURCE_EXHAUSTED if the disk is full (see EngineIngest).
  absl::Status Add(absl::string_view chunk);
  // Returns whether Add must run in the engine's writing thread, because the chunk may add to the
  // bulk files or their ledger.
  bool NeedsWritingThread(absl::string_view chunk) const;
  // Says which values of the last chunk of names this store has. It is never empty.
  const std::string& reply() const { return reply_; }
  // Ends the staging after the last chunk. Returns RESOURCE_EXHAUSTED if the disk is full.
  absl::Status Finish() { return PutExtraRows(nullptr); }
  // Installs the snapshot (see Engine::Ingest). It may be called again after RESOURCE_EXHAUSTED.
  absl::Status Ingest();
  // These rows identify the snapshot. Each is empty until its chunk has been added.
  const std::string& applied_row() const { return applied_row_; }
  const std::string& descriptor_row() const { return descriptor_row_; }

 private:
  RangeSnapshotWriter(const RangeBounds& bounds, std::map<std::string, std::string> extra_rows,
                      std::unique_ptr<EngineIngest> staged, Engine* engine);
  absl::Status AddName(absl::string_view key, absl::string_view name);
  absl::Status PutByName(absl::string_view name);
  // Stages the extra rows that sort before `*key`, or all of them if `key` is null.
  absl::Status PutExtraRows(const std::string* key);

  const uint64_t range_id_;
  const std::vector<KeySpan> spans_;
  std::map<std::string, std::string> extra_rows_;  // Holds only rows that are not staged yet.
  const std::unique_ptr<EngineIngest> staged_;
  Engine* const engine_;
  size_t span_ = 0;
  std::string last_key_;
  uint32_t name_chunks_ = 0;
  std::string reply_;
  std::set<std::string> held_;  // The engine keeps the values of these keys for their rows.
  std::string applied_row_;
  std::string descriptor_row_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_RANGE_SNAPSHOT_H_
