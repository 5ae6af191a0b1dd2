// Reads and writes the manifest, the file that says which store and cluster a directory belongs to.
//
// range/README.md, "Manifest", gives the format. Each write is atomic, and durable when it returns.
// Only one caller may use a directory at a time.

#ifndef RASPUTIN_RANGE_STARTUP_MANIFEST_H_
#define RASPUTIN_RANGE_STARTUP_MANIFEST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/segment_file.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// Takes the content of the file, and returns false if it is damaged.
bool ParseManifest(const std::string& content, storage::v1::StoreManifest* manifest);
// Returns NOT_FOUND without a manifest, DATA_LOSS if it is damaged, and FAILED_PRECONDITION if its
// format is too new.
absl::StatusOr<storage::v1::StoreManifest> LoadManifest(
    consensus::log::SegmentDirectory* directory);
// Returns whether the store is below kOldestClusterVersion, and an older program may still open it.
bool IsOlderDirectory(const storage::v1::StoreManifest& manifest);
// Gives such a directory the newest format, in `manifest` and in the file. That cannot be
// undone, and must precede the store's first write.
absl::Status ClaimOlderDirectory(consensus::log::SegmentDirectory* directory,
                                 storage::v1::StoreManifest* manifest);
// See Store::Bootstrap.
absl::Status CreateManifest(consensus::log::SegmentDirectory* directory,
                            const storage::v1::StoreManifest& manifest);
// Raises these two fields of the manifest, and never lowers them. The store may be open.
absl::Status RecordVersions(consensus::log::SegmentDirectory* directory, uint32_t format,
                            uint32_t cluster_version);
// See Store::ForgetStores.
absl::Status AddForgottenStores(consensus::log::SegmentDirectory* directory,
                                const std::vector<StoreId>& stores);
// Raises the longest promise in `manifest` and in the file to `promise`. This must precede the
// first such promise, so that a later process with shorter leases still waits it out [S-6].
absl::Status RecordLongestPromise(consensus::log::SegmentDirectory* directory,
                                  consensus::Duration promise,
                                  storage::v1::StoreManifest* manifest);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STARTUP_MANIFEST_H_
