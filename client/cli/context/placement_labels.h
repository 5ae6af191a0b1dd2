// Reads and shows --require and --prefer-leaders, and says where a preference is not met.
//
// The remarks cost further calls. If one of those fails, for example because the user lacks a
// permission, the remark is left out.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_PLACEMENT_LABELS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_PLACEMENT_LABELS_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "client/cli/context/context.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::client {

using StoreLabels = google::protobuf::Map<std::string, std::string>;

std::map<std::string, std::string> SortedLabels(const StoreLabels& labels);
// Returns NAME=VALUE,... in the order of the names.
std::string LabelsAsFlag(const StoreLabels& labels);
// Changes what the two flags say, and nothing else.
absl::Status ReadPlacementFlags(const CommandLine& line, type::v1::CollectionOptions* options);

// Points out a --prefer-leaders of this command that may be misspelt.
void NoteIfNoStoreIsPreferred(const Context& context, const type::v1::Collection& collection);
// Says so if the cluster will not leave the range with the leader that an operator has chosen.
void NoteIfTransferWillNotLast(const Context& context, const type::v1::RangeDescriptor& range,
                               uint64_t leader);
// Returns a line on the preference of the collection, or "" if it has none.
std::string ExplainPreference(const Context& context, const std::string& collection,
                              uint64_t leader);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_PLACEMENT_LABELS_H_
