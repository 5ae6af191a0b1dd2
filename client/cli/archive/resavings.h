// Lists what a key file may have been before an editor saved it again.
//
// A key that is not ASCII counts byte for byte, so its backup's fingerprint picks one of these. The
// function is pure.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_RESAVINGS_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_RESAVINGS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

// Returns the text of the file in the usual encodings, and with the usual ends of lines.
std::vector<std::string> ListResavings(absl::string_view file);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_RESAVINGS_H_
