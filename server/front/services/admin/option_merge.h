// Merges an update of a collection's options with the updates that came after its client's read.
//
// It is a three-way merge. A list or a map counts as one option, and so does each field of a group
// such as `split`. The functions have no state.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_OPTION_MERGE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_OPTION_MERGE_H_

#include <string>

#include "absl/status/statusor.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::server {

// Returns GetCollectionResponse.basis, which holds the collection's id and options.
std::string BasisOf(const type::v1::Collection& collection);

// Returns the options of `present` with the changes that lead from `basis` to `wanted`. It fails
// with FailedPrecondition if `present` is another collection, or has a third value for a changed
// option. A malformed basis gives InvalidArgument.
absl::StatusOr<type::v1::CollectionOptions> MergeOptions(const std::string& basis,
                                                         type::v1::CollectionOptions wanted,
                                                         const type::v1::Collection& present);

bool AreSameOptions(const type::v1::CollectionOptions& a, const type::v1::CollectionOptions& b);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_OPTION_MERGE_H_
