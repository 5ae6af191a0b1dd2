// Looks host names up, on threads that exist only meanwhile.
//
// The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_NAME_LOOKUP_H_
#define RASPUTIN_CLIENT_INTERNAL_NAME_LOOKUP_H_

#include <future>
#include <set>
#include <string>
#include <vector>

namespace rasputin::client {

// Gives addresses that it has found with IpsOfHost.
using NameLookup = std::future<std::vector<std::string>>;

// Returns none if the lookup fails. It may block for long, and names its thread.
std::set<std::string> IpsOfHost(const std::string& host);

bool HasEnded(const NameLookup& lookup);

// Nothing can cancel getaddrinfo, and a silent name server must not hold up the end of a client. So
// the process keeps a lookup that still runs, and joins its thread when it gets the next one.
void AbandonLookup(NameLookup lookup);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_NAME_LOOKUP_H_
