// `rasputind verify`: checks all files of a stopped node, and clears a verdict that does not hold.
//
// store_verifier.h does the checks, and server/node/storage/quarantine.h says which verdicts may be
// cleared [C-33]. It needs no network, and is for the main thread.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_VERIFY_COMMAND_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_VERIFY_COMMAND_H_

#include <ostream>
#include <string>
#include <vector>

namespace rasputin::server {

// `arguments` follow the word `verify`. Returns the exit code, which the help explains. The report
// goes to `out`, and the reason for any code other than 0 to `err`.
int RunVerify(const std::vector<std::string>& arguments, std::ostream* out, std::ostream* err);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_VERIFY_COMMAND_H_
