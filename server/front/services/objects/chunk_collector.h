// Removes the chunks of abandoned uploads and of objects that have ended.
//
// It is the upkeep job of the type. Each visit reads a bounded part of a range, and acts on the
// notes that are due there. Every step may be repeated or overtaken by another node's. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_CHUNK_COLLECTOR_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_CHUNK_COLLECTOR_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "rasputin/storage/v1/object.pb.h"
#include "server/front/calls/upkeep.h"
#include "server/front/services/objects/object_requests.h"

namespace rasputin::server {

class ChunkCollector {
 public:
  ChunkCollector(const FrontOptions* options, StorePort* store, FrontCounters* counters,
                 Scheduler* scheduler, Dispatcher* dispatcher)
      : options_(options),
        store_(store),
        counters_(counters),
        scheduler_(scheduler),
        dispatcher_(dispatcher) {}

  // This is the Upkeep::Job.
  Task<Duration> Visit(UpkeepRange range);

 private:
  // A walk through one range, which may take several visits.
  struct Pass {
    std::optional<std::string> resume_key;  // It is nullopt once the pass is through.
    // The range's generation and floor, and the time to keep objects, when the pass began.
    std::array<uint64_t, 3> basis{};
    uint64_t next_due = ~uint64_t{0};  // No note that it has seen is due before this version.
    Instant next_read_at{};
    uint64_t kept_bytes = 0;  // It has seen ended objects of this size.
  };

  uint64_t KeepMs(const UpkeepRange& range) const;
  // Returns the pass that is under way, or the last one if no other is needed yet.
  const Pass& PassOf(const UpkeepRange& range, uint64_t keep_ms);
  // Ends the upload of a note if it is still due, removes its chunks, and then the note.
  Task<> Collect(ObjectTarget target, uint64_t note_id, uint64_t keep_ms);
  // Returns the lowest of the versions at which the ranges have removed them.
  Task<AnswerOr<uint64_t>> RemoveChunks(ObjectTarget target, storage::v1::ObjectUpload upload);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  std::map<uint64_t, Pass> passes_;  // The key is the range id.
  Instant paid_until_{};  // The reads that found nothing have used up the time until then.
  Instant tidied_at_{};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_CHUNK_COLLECTOR_H_
