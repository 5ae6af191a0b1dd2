// The interface of the storage engine: an ordered map of bytes with atomic batches and snapshots.
//
// rocks_engine.h implements it on RocksDB, and memory_engine.h for the simulator. An engine has no
// write-ahead log of its own, so a crash loses what was not flushed. The layout of keys is defined
// in kv/format/key.h. Any thread may read and iterate, but only one thread at a time may write.

#ifndef RASPUTIN_KV_ENGINE_ENGINE_H_
#define RASPUTIN_KV_ENGINE_ENGINE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace rasputin::kv {

class BlobValues;

// Says how much the disk can still take [C-8].
enum class DiskRoom : uint8_t {
  kAmple,
  kScarce,  // Pieces are refused.
  kFull,    // The reserve has been spent, and everything that adds data is refused.
};

// A large value may be *separated*: it lies in a bulk file (see kv/blob). This many of its first
// bytes are known without reading that file.
inline constexpr size_t kValueHeadBytes = 64;

// What can be learnt of a value without reading a bulk file.
struct ValueHead {
  std::string bytes;  // The first kValueHeadBytes, or the whole value if it is shorter.
  uint64_t size = 0;
  // Only a separated value has it. Replicas may differ in that, so state machines must ignore it.
  std::optional<uint32_t> checksum;

  friend bool operator==(const ValueHead& a, const ValueHead& b) {
    return a.size == b.size && a.checksum == b.checksum && a.bytes == b.bytes;
  }
};

// Returns the head without a checksum.
ValueHead HeadOf(absl::string_view value);
// Returns the head with its checksum. Together with the key, this names a value among replicas.
ValueHead NameOf(absl::string_view value);

// A list of edits that the engine applies atomically and in order.
class EngineBatch {
 public:
  struct Edit {
    enum class Kind : uint8_t { kPut = 1, kDelete = 2, kDeleteRange = 3 };
    Kind kind;
    std::string key;    // For kDeleteRange, this is the first key.
    std::string value;  // For kDeleteRange, this is the exclusive end key.
  };

  void Put(std::string key, std::string value);
  void Delete(std::string key);
  void DeleteRange(std::string begin, std::string end);
  void Clear();
  void Truncate(size_t edits);  // Keeps only the first edits.
  bool Empty() const { return edits_.empty(); }
  const std::vector<Edit>& edits() const { return edits_; }
  uint64_t SizeBytes() const { return size_bytes_; }

 private:
  std::vector<Edit> edits_;
  uint64_t size_bytes_ = 0;
};

// Iterates over the rows as they were when the iterator was created. It holds resources of the
// engine until it is destroyed.
class EngineIterator {
 public:
  virtual ~EngineIterator() = default;
  virtual void Seek(absl::string_view key) = 0;
  virtual bool Valid() const = 0;  // False at the end, or after an error: see status().
  virtual void Next() = 0;
  virtual absl::string_view key() const = 0;  // Valid until the next move.
  // The result is valid until the next move. Only this call reads a separated value. If that fails,
  // the result is empty, and the iterator has failed until a Seek: see status() and value_watch.h.
  virtual absl::string_view value() const = 0;
  // Works like value(), but saves the copy of a separated value. Earlier views become invalid.
  virtual std::string TakeValue() { return std::string(value()); }
  // These return the fields of ValueHead, and read no bulk file.
  virtual absl::string_view value_head() const { return value().substr(0, kValueHeadBytes); }
  virtual uint64_t value_size() const { return value().size(); }
  virtual std::optional<uint32_t> value_checksum() const { return std::nullopt; }
  virtual absl::Status status() const = 0;
  // Returns how many deleted or overwritten entries the iterator has stepped over since its
  // creation. This measures work that produced no row.
  virtual uint64_t passed() const { return 0; }
  // Returns the key at which an iterator from Engine::NewPausingIterator has paused, or "" if it
  // has not. No row lies between the start of the last move and this key, and Seek(paused_at())
  // continues. A paused iterator is not Valid(). Its status() is ABORTED, so that no caller
  // mistakes the pause for the end.
  virtual std::string paused_at() const { return ""; }
};

// The keys in [begin, end). `end` is never empty.
struct KeySpan {
  std::string begin;
  std::string end;
};

// CHECKs that each span ends after it begins, and that the spans ascend without overlapping.
void CheckSpans(const std::vector<KeySpan>& spans);

// Stages rows that stay invisible until Engine::Ingest installs them. Only one thread at a time may
// use it.
class EngineIngest {
 public:
  virtual ~EngineIngest() = default;  // Removes the staged rows unless they were installed.
  // Stages a row. Keys must ascend and lie within the spans (CHECK). Returns RESOURCE_EXHAUSTED if
  // the disk is full. After any error the object may only be destroyed.
  virtual absl::Status Put(absl::string_view key, absl::string_view value) = 0;
  // Returns whether the engine has the separated value `name` under `key`, and knows of no damage
  // to it. If so, the value is kept for PutHeld, whatever becomes of its row. Keys may come in any
  // order, but must lie within the spans.
  virtual absl::StatusOr<bool> Hold(absl::string_view /*key*/, const ValueHead& /*name*/) {
    return false;
  }
  // Works like Put for a value that Hold has kept. No byte of it is read or written.
  virtual absl::Status PutHeld(absl::string_view /*key*/) {
    return absl::InternalError("no value is held for a staged row");
  }
  // Works like Put for a value that nobody could supply. It reads as damaged until it is repaired.
  virtual absl::Status PutLost(absl::string_view /*key*/, const ValueHead& /*name*/) {
    return absl::DataLossError("a value is lost, and this engine cannot keep its name alone");
  }
};

// How far flushes and compactions are behind, and how the disk fares.
struct EngineDebt {
  // It is 0 while they keep up. Above that the caller should slow down, and at 1 writes stall.
  double pressure = 0;
  uint64_t level0_tables = 0;
  uint64_t pending_bytes = 0;    // Compactions have about this much to rewrite.
  uint64_t compacted_bytes = 0;  // They have written this much since the start.
  // So many small reads of tables have taken this long, since the start.
  uint64_t reads = 0;
  uint64_t read_ns = 0;
};

class Engine {
 public:
  virtual ~Engine() = default;

  // Applies the batch atomically. It is visible at once, but durable only after a later flush.
  // RESOURCE_EXHAUSTED means that the engine is stalled and wrote nothing, so the caller tries
  // again later. Any other error stops the store.
  virtual absl::Status Write(const EngineBatch& batch) = 0;
  // Returns nullopt if the key does not exist. Gets are linearizable, also beside a Write in
  // another thread: each sees the state after a whole batch, and no later one sees an earlier
  // state.
  virtual absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const = 0;
  // Works like one Get for each key, but may cost less. The rows need not be of one state.
  virtual std::vector<absl::StatusOr<std::optional<std::string>>> GetMany(
      absl::Span<const absl::string_view> keys) const;
  // Returns an engine that shows the present state for good, and is only for reading. It is cheap,
  // may go to another thread, and must not outlive this engine. Call this from the writing thread.
  // Its iterators may outlive it. Its ApproximateBytes and its bulk() are those of this engine.
  virtual std::shared_ptr<const Engine> NewView() const = 0;
  // Works like Get, but reads no bulk file.
  virtual absl::StatusOr<std::optional<ValueHead>> GetHead(absl::string_view key) const;
  // Iterates [begin, end) of a snapshot taken now. An empty `end` is unbounded.
  virtual std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                                      absl::string_view end) const = 0;
  // Works like NewIterator, but bounds the work of each move. A move pauses when it has stepped
  // over more than `passes_max` entries (at least 64) without finding a row. An engine that keeps
  // few deleted entries need not pause.
  virtual std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin,
                                                             absl::string_view end,
                                                             uint64_t /*passes_max*/) const {
    return NewIterator(begin, end);
  }
  // Starts to make all writes so far durable, and does not wait. If a flush is already running, the
  // new one begins after it, at the latest with the next Write. Call it from the writing thread.
  virtual absl::Status StartFlush() = 0;
  // Returns the flushed value, which is the value that a crash would leave.
  virtual absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view key) const = 0;
  // Returns the number of bytes written but not yet flushed. Overwritten rows need not count.
  virtual uint64_t UnflushedBytes() const = 0;
  // Returns the number of bytes by which to decide on StartFlush. It may leave out a running flush.
  // It keeps growing under overwrites, because the caller's log does too.
  virtual uint64_t BytesAwaitingFlush() const { return UnflushedBytes(); }
  // Returns true while the disk is full. Flushes then wait for space, and Write stalls once memory
  // is full. The caller should refuse clients' writes before that happens. Reads still work.
  virtual bool OutOfSpace() const { return false; }
  // Reports a change of the disk's room. Without ample room, the engine frees dead rows early
  // [C-35]. On a full disk it delays no write for compactions, which may need deletions to fit.
  virtual void SetDiskRoom(DiskRoom /*room*/) {}
  // The call is cheap, and any thread may make it.
  virtual EngineDebt Debt() const { return {}; }
  // Begins to stage rows that will replace the contents of `spans`. The spans must ascend and be
  // disjoint (CHECK). Staged rows do not survive a restart. The engine must outlive the result.
  virtual absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> spans) = 0;
  // Returns false if staging would run out of disk before it has written this much more.
  virtual bool HasRoomToStage(uint64_t /*bytes*/) const { return true; }
  // Atomically replaces the contents of the spans by the staged rows. On return, these rows and all
  // earlier writes are visible and durable. RESOURCE_EXHAUSTED means that the disk is full and
  // nothing changed, so the call may be repeated. ABORTED means that nothing changed and the staged
  // rows are gone, so they must be staged anew. Any other error stops the store. Call it from the
  // writing thread. It may take as long as a flush.
  virtual absl::Status Ingest(EngineIngest* staged) = 0;
  // Estimates the size of the rows in [begin, end).
  virtual uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const = 0;
  // Estimates the part of that which lies in blob files. A view returns 0.
  virtual uint64_t ApproximateSeparatedBytes(absl::string_view /*begin*/,
                                             absl::string_view /*end*/) const {
    return 0;
  }

  // Returns null unless this engine separates values. See blob_values.h.
  virtual BlobValues* blob() const { return nullptr; }
  // Has `step` run in each flush, in any thread, after its last write and before any of its writes
  // is durable. An error fails the flush. Call this before the first Write.
  virtual void SetBeforeFlush(std::function<absl::Status()> step) = 0;
  // Durably marks the engine's files, so that programs which know no bulk files refuse them.
  virtual absl::Status MarkSeparated() { return absl::OkStatus(); }
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ENGINE_H_
