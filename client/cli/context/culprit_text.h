// Hot keys, clients and slow calls, in words, tables and JSON.
//
// The functions are pure. Keys, users, tags and libraries come from clients, and are escaped in
// the texts. A text is empty if there is nothing to list, and otherwise begins with an empty line.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_CULPRIT_TEXT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_CULPRIT_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/output/output.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/type/v1/load.pb.h"

namespace rasputin::client {

Columns HotKeyFields(const type::v1::HotKey& hot);
// "'a': 90% of the requests, 5% of them writes"
std::string HotKeyText(const type::v1::HotKey& hot, bool hex);
// Returns a line that says what helps, or "" unless the key has most requests of its range.
std::string HotKeyAdviceText(const type::v1::HotKey& hot, uint64_t range_id);

// Lists at most `rows` hot keys, those with most requests a second first, and advice on them.
std::string HotKeysText(const admin::v1::ListLoadsResponse& loads, size_t rows, bool hex);

// Prints the object of `clients` and `slow_calls`. The text has at most `rows` of each. Clients
// with the same user and tag are summed up over all stores, but those without a tag only if they
// also share their address and library. After an error both lists are null, and the text says why.
Printout CallersOf(const absl::StatusOr<admin::v1::GetOverviewResponse>& overview, size_t rows,
                   bool hex);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_CULPRIT_TEXT_H_
