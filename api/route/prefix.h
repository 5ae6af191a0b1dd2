// Turns a prefix into the interval that scans, snapshots, subscriptions and watches take.
//
// The function is pure.

#ifndef RASPUTIN_API_ROUTE_PREFIX_H_
#define RASPUTIN_API_ROUTE_PREFIX_H_

#include <string>

namespace rasputin::api {

// Returns the first key behind all keys that begin with `prefix`, or "" if there is none.
inline std::string EndOfPrefix(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xFF) prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_ROUTE_PREFIX_H_
