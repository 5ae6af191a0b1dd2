// Reads a scan as one stream, and goes on at the same version when that breaks [L-8].
//
// The responses ahead wait in the connection, whose flow control bounds them, so no thread is
// needed. client/client.h describes the result.

#ifndef RASPUTIN_CLIENT_INTERNAL_SCAN_STREAM_H_
#define RASPUTIN_CLIENT_INTERNAL_SCAN_STREAM_H_

#include <memory>
#include <string>

#include "client/internal/caller.h"
#include "client/reader.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// The scan fails unless it is complete at `end`.
std::unique_ptr<Reader<kv::v1::ScanResponse>> OpenScanStream(Caller caller,
                                                             kv::v1::ScanRequest request,
                                                             Caller::Clock::time_point end);

// Returns the lowest key above `key` that is not too long, or "" if there is none.
std::string KeyAfter(const std::string& key);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SCAN_STREAM_H_
