// The meta range's named subscribers [T-125]; range/README.md "Meta range" lists their rows.
//
// The front end bounds the size of a row and checks its position. These functions bound the number
// of rows, and give out the claims. They are pure, and an error status means damage.

#ifndef RASPUTIN_RANGE_META_META_SUBSCRIBERS_H_
#define RASPUTIN_RANGE_META_META_SUBSCRIBERS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/outcome.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/storage/v1/subscriber.pb.h"

namespace rasputin::range::meta {

inline constexpr uint64_t kNamedSubscribersMax = 10'000;
// One user may have this many in one collection. So a list fits into one response.
inline constexpr uint64_t kOwnSubscribersMax = 1'000;

absl::StatusOr<kv::Outcome> ChangeSubscriber(const storage::v1::SubscriberCommand& command,
                                             kv::IndexedBatch* batch);
absl::Status QuerySubscribers(const storage::v1::SubscriberQuery& query, uint32_t limit,
                              const kv::Engine& engine, storage::v1::MetaQueryResult* result);

}  // namespace rasputin::range::meta

#endif  // RASPUTIN_RANGE_META_META_SUBSCRIBERS_H_
