// Wraps the files of a stopped store, so that it can be opened without a change to any of them.
//
// Reads see the real files, and changes are dropped. That suffices for opening a store, which does
// not read what it has written, but not for running it. One thread at a time may use a wrapper.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_DRY_RUN_FILES_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_DRY_RUN_FILES_H_

#include <memory>

#include "consensus/log/segment_file.h"
#include "kv/blob/blob_files.h"

namespace rasputin::server {

// `real` must outlive the result.
std::unique_ptr<consensus::log::SegmentDirectory> DryRunOf(consensus::log::SegmentDirectory* real);
std::shared_ptr<kv::BlobFiles> DryRunOf(std::shared_ptr<kv::BlobFiles> real);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_DRY_RUN_FILES_H_
