// Says how much data a drop or an update of a collection would remove, or a swap would move.
//
// The amounts are estimates for a person. Measuring ends after a few seconds, and then gives a
// lower bound. The functions keep no state.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_LOSSES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_LOSSES_H_

#include <string>
#include <vector>

#include "client/cli/context/context.h"
#include "client/cli/context/question.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client {

// Returns whether the update shortens a retention, a level or the history. It calls no node.
bool UpdateDeletes(const type::v1::CollectionOptions& before,
                   const type::v1::CollectionOptions& after);
Loss LossOfUpdate(const Context& context, const type::v1::Collection& collection,
                  const type::v1::CollectionOptions& after);
Loss LossOfDrop(const Context& context, const std::string& name);
// `sides` has the pairs of a swap.
Loss LossOfSwap(const Context& context, const std::vector<type::v1::Collection>& sides);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_LOSSES_H_
