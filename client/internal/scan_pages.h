// Reads a scan page by page [L-8]. Each page is a call with a deadline of its own.
//
// The request for the next page leaves before this one is returned, and its answer waits in the
// connection, so no thread is needed. client/client.h describes the result.

#ifndef RASPUTIN_CLIENT_INTERNAL_SCAN_PAGES_H_
#define RASPUTIN_CLIENT_INTERNAL_SCAN_PAGES_H_

#include <memory>
#include <string>

#include "client/internal/caller.h"
#include "client/reader.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

std::unique_ptr<Reader<kv::v1::ScanResponse>> OpenScanPages(Caller caller,
                                                            kv::v1::ScanRequest request);

// Narrows a scan to what follows `key` in its direction. Returns false if no key can follow.
bool GoOnBehindKey(const std::string& key, kv::v1::ScanRequest* request);
// Narrows a scan to what follows a response, all of whose rows have been taken.
void GoOnBehindResponse(const kv::v1::ScanResponse& response, kv::v1::ScanRequest* request);

// Returns the lowest key above `key` that is not too long, or "" if there is none.
std::string KeyAfter(const std::string& key);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SCAN_PAGES_H_
