// Drops a collection: marks it in the meta range, empties its ranges eight at a time, and removes
// it.
//
// Every step is idempotent and no node keeps durable state, so any node can finish what another has
// begun. The empty ranges remain until their left neighbours absorb them. A drop goes on if its
// caller is cancelled. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_

#include <cstdint>
#include <string>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Returns the call that empties the collection's range at `key`. The answer carries its descriptor.
RangeCall EmptyRangeCall(uint64_t collection_id, std::string key, Instant deadline,
                         bool replaced = false);

class CollectionDropper : public FrontPart {
 public:
  CollectionDropper(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta)
      : FrontPart(parts), router_(router), dispatcher_(dispatcher), meta_(meta) {}

  // kOk means that the collection is gone. The value is the number of ranges that this call has
  // emptied, also after a failure. The outcome is kNotFound for an unknown name, and
  // kFailedPrecondition for `default`.
  Task<AnswerOr<uint64_t>> Drop(std::string name, Instant deadline);
  // Continues an interrupted drop. It takes the id, because the name may have been reused.
  // kNotFound means that the collection is already gone.
  Task<AnswerOr<uint64_t>> Resume(uint64_t collection_id, Instant deadline);

 private:
  struct KeySpan;
  struct Progress;

  Task<AnswerOr<uint64_t>> DropByName(std::string name, Instant deadline);
  Task<AnswerOr<uint64_t>> DropById(uint64_t collection_id, Instant deadline);
  // [E-16] Remembers the revision of a keyspace whose range has yet to be emptied.
  Task<RangeAnswer> RememberRevision(type::v1::Collection keyspace, Instant deadline);
  // Works on the waiting spans, one range each, until none is left or one has failed.
  Task<> EmptySpans(Progress* drop);
  // These two deal with the range at the span's cursor, and put the rest back into the queue.
  Task<> EmptyRange(Progress* drop, KeySpan span);
  Task<> ConfirmForeignRange(Progress* drop, KeySpan span);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_COLLECTION_DROPPER_H_
