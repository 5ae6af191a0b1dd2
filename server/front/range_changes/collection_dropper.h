// Drops a collection: marks it in the meta range, empties its ranges eight at a time, and removes
// it.
//
// Every step is idempotent and no node keeps durable state, so any node can finish what another has
// begun. The empty ranges remain until their left neighbours absorb them. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Returns the call that empties the collection's range at `key`. The answer carries its descriptor.
RangeCall EmptyRangeCall(uint64_t collection_id, std::string key, Instant deadline);

class CollectionDropper {
 public:
  // kOk means that the collection is gone. `ranges_emptied` counts only the work of this call.
  using Done =
      std::function<void(const ClockReading& now, RangeAnswer answer, uint64_t ranges_emptied)>;

  CollectionDropper(MetaClient* meta, Dispatcher* dispatcher, client::Router* router);

  // Fails with kNotFound for an unknown name, and with kFailedPrecondition for `default`.
  void Drop(const ClockReading& now, const std::string& name, Instant deadline, Done done);
  // Continues an interrupted drop. It takes the id, because the name may have been reused.
  // kNotFound means that the collection is already gone.
  void Resume(const ClockReading& now, uint64_t collection_id, Instant deadline, Done done);

 private:
  struct DropState;
  struct KeySpan;

  void Mark(const ClockReading& now, std::shared_ptr<DropState> state);
  // Starts work on waiting spans, one range each, up to the limit. Ends the drop when none is left.
  void StartSpans(const ClockReading& now, const std::shared_ptr<DropState>& state);
  void OnFound(const ClockReading& now, const std::shared_ptr<DropState>& state,
               const RangeAnswer& answer, const range::RangeDescriptor& range);
  // Empties the range that holds the span's cursor.
  void EmptyRange(const ClockReading& now, const std::shared_ptr<DropState>& state,
                  const KeySpan& span);
  // The route names a range of another collection at the cursor. Asks that range whether it is
  // true.
  void ConfirmForeignRange(const ClockReading& now, const std::shared_ptr<DropState>& state,
                           const KeySpan& span);
  // Moves the cursor to the end of the range that has answered, or records the failure.
  void Advance(const ClockReading& now, const std::shared_ptr<DropState>& state, KeySpan span,
               const RangeAnswer& answer);
  // Puts the rest of the span back into the queue.
  void Requeue(const ClockReading& now, const std::shared_ptr<DropState>& state, KeySpan span);
  void Remove(const ClockReading& now, const std::shared_ptr<DropState>& state);

  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_
