// Gives the rows of an interval in descending order, with scans that only go forward. It serves
// clusters before version 8, which cannot scan in reverse.
//
// An interval with more than a page of keys is divided at the first bit in which its keys differ,
// which a binary search with scans of one key finds, and the upper part comes first. So the last
// rows cost a number of short scans that grows with the logarithm of the interval. It holds one
// page of keys and about 16 MiB of values. All scans must read the same version. It blocks.

#ifndef RASPUTIN_CLIENT_CLI_KEYS_REVERSE_SCAN_H_
#define RASPUTIN_CLIENT_CLI_KEYS_REVERSE_SCAN_H_

#include <functional>

#include "absl/status/status.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// It returns false to end the scan.
using RowTaker = std::function<bool(const kv::v1::KeyValue&)>;
// It works like Client::Scan.
using ForwardScan = std::function<absl::Status(kv::v1::ScanRequest, const RowTaker&)>;

// The limit of the request counts from the last key.
absl::Status ScanInReverse(const ForwardScan& scan, const kv::v1::ScanRequest& request,
                           const RowTaker& take);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_KEYS_REVERSE_SCAN_H_
