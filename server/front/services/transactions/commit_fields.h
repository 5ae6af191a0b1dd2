// Takes those fields out of a set, a compare-and-set or a delete that only a commit can carry out.
//
// The parser of kv/pairs does not know them. So no range and no combiner ever accepts such a
// request, and other requests pay nothing for it: callers come here after that parser has refused.
// The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_COMMIT_FIELDS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_COMMIT_FIELDS_H_

#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "kv/format/operation.h"

namespace rasputin::server {

struct CommitFields {
  bool keep_expiry = false;
  std::string idempotency_key;
};

// Returns nullopt and changes nothing if `request` has none of the fields. What is left is not
// checked. A field that has a wrong type or comes a second time stays, so the parser refuses it.
std::optional<CommitFields> TakeCommitFields(kv::Operation operation, absl::Cord* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_COMMIT_FIELDS_H_
