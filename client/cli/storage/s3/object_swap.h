// Creates or replaces one object by compare-and-swap.
//
// A write whose answer is lost may have happened, so each attempt begins with a read. On a server
// that ignores or rejects conditions, that leaves a rival only the time between the two requests.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_OBJECT_SWAP_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_OBJECT_SWAP_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/storage/s3/bucket.h"

namespace rasputin::client::storage {

// Gives ALREADY_EXISTS if the object has neither `bytes` nor `expected`. Nullopt stands for none.
absl::Status SwapObject(Bucket* bucket, const std::string& key,
                        const std::optional<std::string>& expected, absl::string_view bytes);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_OBJECT_SWAP_H_
