// How ranges, stores and the lives of keys are written, in tables and in JSON.
//
// Pure functions.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_RECORDS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/output/output.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::client {

// The user key behind a full key, "" if it lies in no or another collection: then the range ends
// where the collection does.
std::string UserKeyIn(const std::string& full_key, uint64_t collection_id);
// "voter", "learner", "incoming", "outgoing".
std::string RoleName(type::v1::ReplicaRole role);
// The ids of the members' stores; those who are no voters are marked: "1,2,4(learner)".
std::string StoresOf(const type::v1::RangeDescriptor& range);
// The labels that an operator has given: "rack=b,zone=a".
std::string LabelsOf(const type::v1::StoreDescriptor& store);

// `ids` is shown in place of the store's id.
Columns StoreColumns(const type::v1::StoreDescriptor& store,
                     const std::optional<std::string>& ids = std::nullopt);
Columns ReplicaColumns(const type::v1::ReplicaDescriptor& replica);
Columns RangeColumns(const type::v1::RangeDescriptor& range, bool hex = false);
// Adds `expires` and `lease_id` to the JSON of a key, unless they are 0.
void SetLife(Json* key, uint64_t expires, uint64_t lease_id);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_RECORDS_H_
