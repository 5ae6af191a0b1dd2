// The flags, notes and errors that `backup`, `verify-backup` and `restore` have in common.
//
// The errors of the flags are those of usage. Only NoteUnderLock is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_FLAGS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/context/context.h"

namespace rasputin::client {

// Reads --collection. The names come sorted, and each once.
absl::Status ReadCollectionNames(const CommandLine& line, std::vector<std::string>* names);
// These read the operand and --key-file. The context must outlive the archive.
absl::StatusOr<std::unique_ptr<backup::Archive>> OpenArchive(const Context& context,
                                                             backup::Archive::Options options);
absl::StatusOr<std::unique_ptr<backup::Archive>> OpenForReading(const Context& context);

void NoteUnderLock(const Context& context, const std::string& sentence);
// Sets the fields PREFIXmark and PREFIXtime.
void SetCheckpointFields(Json* json, const std::string& prefix, uint64_t checkpoint);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_FLAGS_H_
