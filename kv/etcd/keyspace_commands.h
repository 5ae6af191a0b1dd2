// Applies the commands of a keyspace, and tells what they will read and whether they add data.
//
// The functions are deterministic. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_COMMANDS_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_COMMANDS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Does not look at the request id. With kOk the response is a KeyspaceResult, and with any other
// code nothing of the command was executed. After kTooLong, see keyspace_slices.h.
absl::StatusOr<Outcome> ExecuteKeyspaceCommand(const RangeScope& scope, const Command& command,
                                               IndexedBatch* batch);
// Returns whether the command may add data.
bool KeyspaceCommandGrows(Operation operation, const absl::Cord& body);
// Appends the engine keys of the data rows that the command will get. Returns whether it also reads
// rows that it finds through other rows.
bool ListKeyspaceRowsRead(const RangeScope& scope, const Command& command,
                          std::vector<std::string>* keys);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_COMMANDS_H_
