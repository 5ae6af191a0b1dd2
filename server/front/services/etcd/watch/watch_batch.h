// Events in the form in which they are sent, and the batches that responses are made of.
//
// An event is encoded once. Batches share its bytes, and the watches that want the same events
// share a batch. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_BATCH_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

struct WatchEvent {
  uint64_t MemoryBytes() const;

  uint64_t revision = 0;
  std::string key;
  bool deleted = false;
  // These two are the field `events` of an etcdserverpb.WatchResponse, with its tag and length.
  absl::Cord plain;
  absl::Cord with_previous;  // It is empty if the event has no previous value.
};

// Returns the events of an answer to a read of changes, or nullopt if one is malformed.
std::optional<std::vector<WatchEvent>> DecodeWatchEvents(const storage::v1::KeyspaceAnswer& answer);

// Says which events of its keys a watch gets, and in which form.
struct WatchView {
  static constexpr uint64_t kNever = ~uint64_t{0};

  bool wants_previous() const { return previous_from != kNever; }

  bool puts = true;
  bool deletions = true;
  uint64_t previous_from = kNever;  // Events carry the previous value from this revision on.
};

// Watches with equal keys of this kind get the same batch next.
using WatchBatchKey = std::tuple<uint64_t, uint64_t, bool, bool, uint64_t, std::optional<uint64_t>>;
// `interval` is a number that stands for the watched keys. `piece` is set for a piece of the
// revision `from`, and is the `skipped` of its read.
WatchBatchKey KeyOfBatch(uint64_t interval, uint64_t from, const WatchView& view,
                         std::optional<uint64_t> piece = std::nullopt);

// The events that a watch gets of some whole revisions or of a piece of one, or the reason why it
// ends.
class WatchBatch {
 public:
  // The batch counts its size in `*memory_bytes`, which must outlive it.
  explicit WatchBatch(uint64_t* memory_bytes) : memory_bytes_(memory_bytes) {}
  WatchBatch(const WatchBatch&) = delete;
  WatchBatch& operator=(const WatchBatch&) = delete;
  ~WatchBatch() { *memory_bytes_ -= events_.size(); }

  // Appends the event, unless the view hides it.
  void Add(const WatchEvent& event, const WatchView& view);
  const absl::Cord& events() const { return events_; }
  // Drops the events, and adds their size to `dropped_bytes`.
  void Drop();
  // Divides the events into parts of at most `bytes_max`. A larger event is a part of its own.
  std::vector<absl::Cord> Divide(size_t bytes_max) const;
  bool ends_watch() const { return compacted != 0 || !refusal.empty(); }

  uint64_t through = 0;    // This is the last revision that the batch covers.
  uint64_t compacted = 0;  // If this is not 0, the wanted revisions are gone.
  std::string refusal;     // If this is not empty, the events cannot be sent.
  // If this is not 0, the revision behind `through` has this many bytes, and must be read in
  // pieces.
  uint64_t dropped_bytes = 0;
  uint64_t next_piece = 0;  // If this is not 0, the revision behind `through` goes on there.

 private:
  uint64_t* const memory_bytes_;
  absl::Cord events_;
  std::vector<size_t> ends_;  // Each event ends at one of these offsets.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_BATCH_H_
