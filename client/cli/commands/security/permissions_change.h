// Waits for a change of users, roles or tokens, and reports the nodes that do not enforce it yet.
//
// Every command that makes such a change begins and ends with these functions.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_PERMISSIONS_CHANGE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_PERMISSIONS_CHANGE_H_

#include <cstdint>
#include <string>

#include "client/auth.h"
#include "client/cli/context/context.h"
#include "client/cli/output/output.h"
#include "client/client.h"
#include "rasputin/auth/v1/auth.pb.h"

namespace rasputin::client {

// Says whether a command fails if a store has not confirmed its change. One that takes a permission
// away is not done before, so it requires that even without --wait.
enum class Confirmation : uint8_t { kWithFlag, kRequired };

// Returns options whose deadline outlasts the wait for the stores, unless --timeout is given.
ClientOptions OptionsOfChange(const Context& context, Confirmation confirmation);
// Returns the field `wait` of the request. It is false if --timeout would end that wait, and so
// hide which stores are missing.
bool WaitsLong(const Context& context, Confirmation confirmation);

// Names the nodes that have not confirmed the change, and returns whether there are any.
bool ReportUnconfirmed(const Context& context, const auth::v1::Change& change);
// Writes `line`, or `json` with the fields of the change, and returns the exit code. That is kNo if
// a confirmation was asked for and is missing.
int ReportChange(const Context& context, Confirmation confirmation, const auth::v1::Change& change,
                 const std::string& line, Json json = Json::object());

// Revokes a token that has not reached its owner, and returns the exit code.
int TakeTokenBack(const Context& context, Auth* auth, const std::string& id);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_PERMISSIONS_CHANGE_H_
