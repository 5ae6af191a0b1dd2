// Names the key on which a client's request has met another transaction [L-46].
//
// A place is a storage.v1.TxnComparison with a full key, and perhaps with the end of an interval.
// The callers must see to it that the client itself has sent that key. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CONFLICT_KEY_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CONFLICT_KEY_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "api/route/router.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

// These cut the keys to 1 KiB. An empty `end` is the end of the collection.
rasputin::v1::ConflictKey ConflictAt(absl::string_view collection,
                                     const storage::v1::TxnComparison& place);
rasputin::v1::ConflictKey ConflictIn(absl::string_view collection, absl::string_view start,
                                     absl::string_view end);

// Returns the key that a lock has held up, if the answer names one. It is only for requests whose
// keys all come from one client.
std::optional<rasputin::v1::ConflictKey> BlockedKeyOf(const RangeAnswer& answer,
                                                      const api::Router& router);

// Removes the key from an encoded google.rpc.Status.
void ForgetConflictKey(std::string* status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CONFLICT_KEY_H_
