// Tells the operator what a collection has lost, and what `collection open` removes from it.
//
// The sentences name keys and items, so they belong into no error. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_LOSS_REPORT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_LOSS_REPORT_H_

#include <string>
#include <vector>

#include "client/cli/backup/broken_items.h"
#include "client/cli/output/output.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client {

// Returns a sentence for each run of adjacent lost ranges.
std::vector<std::string> LostKeysSentences(type::v1::CollectionType type,
                                           const backup::LostKeyList& lost);
// Returns a sentence for each item.
std::vector<std::string> BrokenItemsSentences(const backup::BrokenItems& items);
// Sets the fields `lost`, `removed_objects` and `broken_partitions`.
void AddLossFields(const backup::LostKeyList& lost, const backup::BrokenItems& items, Json* json);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_LOSS_REPORT_H_
