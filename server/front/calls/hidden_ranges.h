// Removes from answers the bounds of ranges that their caller may not see, because bounds are keys.
//
// Grants name collections, and ranges know only their ids, so the route cache supplies the names. A
// range whose collection it lacks is hidden. The functions are pure. A null caller sees everything.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_HIDDEN_RANGES_H_
#define RASPUTIN_SERVER_FRONT_CALLS_HIDDEN_RANGES_H_

#include <string>

#include "api/route/router.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

inline bool SeesAllRanges(const Caller* caller) {
  return caller == nullptr || caller->sight == nullptr || caller->sight->ShowsAllRanges();
}

// Cuts the bounds. Returns false if the caller may not see the range at all.
bool CutRange(const Caller* caller, const api::Router& router, range::RangeDescriptor* range);
// These cut or remove the range in an encoded ErrorDetail, and in an encoded google.rpc.Status.
void HideInDetail(const Caller* caller, const api::Router& router, std::string* detail);
void HideInStatus(const Caller* caller, const api::Router& router, std::string* status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_HIDDEN_RANGES_H_
