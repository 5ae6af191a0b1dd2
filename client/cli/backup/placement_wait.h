// Waits until the ranges of a collection lie where its options demand.
//
// An update of a collection returns before its replicas have moved. A restore into a collection
// that exists must not write meanwhile. The functions block. Both look at the stores, which
// needs the permission `inspect`.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_PLACEMENT_WAIT_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_PLACEMENT_WAIT_H_

#include <string>

#include "absl/status/status.h"
#include "client/admin.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// Fails with FAILED_PRECONDITION if no store has the required labels. A user who may not list the
// stores learns that later, from the creation. `advice` says how to do without the labels.
absl::Status CheckLabels(Admin* admin, const std::string& name,
                         const type::v1::CollectionOptions& options, const char* advice);

// Fails with FAILED_PRECONDITION if no store has the required labels, or if no range of the
// collection has changed for a minute.
absl::Status AwaitPlacement(Admin* admin, const std::string& name,
                            const type::v1::CollectionOptions& options);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_PLACEMENT_WAIT_H_
