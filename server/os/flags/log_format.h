// Finds out whether the log is to be JSON, even if other flags are wrong.
//
// A program that reads the log then also gets the complaint about those flags as JSON. The function
// reads the --config file. It is thread-safe.

#ifndef RASPUTIN_SERVER_OS_FLAGS_LOG_FORMAT_H_
#define RASPUTIN_SERVER_OS_FLAGS_LOG_FORMAT_H_

#include <string>
#include <vector>

namespace rasputin::server {

// `arguments` are those of ParseFlags.
bool AsksForJsonLog(const std::vector<std::string>& arguments);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_LOG_FORMAT_H_
