// Reads and shows a collection's type, durability and quota, and the options of its type.
//
// Errors are one sentence for the user, with the code INVALID_ARGUMENT. Limits are the server's.
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_FLAGS_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client {

std::string CollectionTypeName(type::v1::CollectionType type);
absl::StatusOr<type::v1::CollectionType> CollectionTypeFlag(const CommandLine& line);
// Refuses a flag that belongs to another type. The server cannot do that for a value of 0, which
// looks to it like an option that was left out.
absl::Status CheckFlagsFitType(const CommandLine& line, type::v1::CollectionType type);
// Changes what the flags say, and nothing else.
absl::Status ReadTypeOptions(const CommandLine& line, type::v1::CollectionOptions* options);

// Adds the options that are set. Each heading is a flag, which accepts the text of the cell.
void AddTypeOptions(const type::v1::CollectionOptions& options, Columns* columns);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_COLLECTION_FLAGS_H_
