// Keeps all events of the newest revisions of a keyspace in memory, and makes batches of them.
//
// It covers the revisions from `first` to `position` without a gap, and drops only whole ones. The
// class reads nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_EVENT_WINDOW_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_EVENT_WINDOW_H_

#include <cstdint>
#include <deque>
#include <vector>

#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/services/etcd/watch/watch_batch.h"

namespace rasputin::server {

class EventWindow {
 public:
  // The window counts its size in `*memory_bytes`, which must outlive it.
  explicit EventWindow(uint64_t* memory_bytes) : memory_bytes_(memory_bytes) {}
  EventWindow(const EventWindow&) = delete;
  EventWindow& operator=(const EventWindow&) = delete;
  ~EventWindow() { *memory_bytes_ -= bytes_; }

  // Returns the last revision that was added or passed over, or 0 at first.
  uint64_t position() const { return position_; }
  // Returns whether the window has all that a watch needs from the revision `from` on.
  bool Covers(uint64_t from, const WatchView& view) const;

  // Adds all events behind the position up to the revision `through`. `with_previous` says whether
  // they were read with previous values.
  void Append(std::vector<WatchEvent> events, uint64_t through, bool with_previous);
  // Forgets all events, and goes on behind `position`.
  void SkipTo(uint64_t position);
  // Drops the oldest revisions until the rest fits.
  void Trim(uint64_t bytes_max);

  // Fills an empty batch with the revisions from `from` on, which must be covered. It ends at
  // `until`, or earlier at its bound on size or work. Returns the number of events examined.
  uint64_t Fill(const storage::v1::KeyspaceInterval& keys, const WatchView& view, uint64_t from,
                uint64_t until, WatchBatch* batch) const;

 private:
  uint64_t* const memory_bytes_;
  std::deque<WatchEvent> events_;
  uint64_t bytes_ = 0;
  uint64_t first_ = 1;
  uint64_t first_with_previous_ = 1;
  uint64_t position_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_EVENT_WINDOW_H_
