// What the type and the quota of a collection mean for a call.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CHECKS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CHECKS_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/history/collection_interval.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

CallResult RefuseOtherType(const type::v1::Collection& collection, type::v1::CollectionType needed);
CallResult RefuseOverQuota(const type::v1::Collection& collection);

// Returns false for a collection that the cluster keeps for itself.
bool IsOfUsers(type::v1::CollectionType type);
// Returns the user keys between a client's bounds, which are names if the type has items.
CollectionInterval IntervalOf(const type::v1::Collection& collection, const std::string& start,
                              const std::string& end);
// Returns the keys that must be protected with any interval: the journal of time series [C-52].
std::optional<CollectionInterval> JournalIntervalOf(const type::v1::Collection& collection);
// Returns the user key that an operator means. If the type has items, `key` is a name unless it has
// the form of an item key.
std::string OperatorsKey(const type::v1::Collection& collection, const std::string& key);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CHECKS_H_
