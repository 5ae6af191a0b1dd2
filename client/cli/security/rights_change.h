// Reports a change of users, roles or tokens, and the stores that do not enforce it yet.
//
// Every command that makes such a change ends with it.

#ifndef RASPUTIN_CLIENT_CLI_SECURITY_RIGHTS_CHANGE_H_
#define RASPUTIN_CLIENT_CLI_SECURITY_RIGHTS_CHANGE_H_

#include <string>

#include "client/cli/context/context.h"
#include "client/output/output.h"
#include "rasputin/auth/v1/auth.pb.h"

namespace rasputin::client {

// Writes `line`, or `json` with the fields of the change, and returns the exit code. That is kNo if
// --wait was given and a store has not confirmed the change.
int ReportChange(const Context& context, const auth::v1::Change& change, const std::string& line,
                 Json json = Json::object());

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SECURITY_RIGHTS_CHANGE_H_
