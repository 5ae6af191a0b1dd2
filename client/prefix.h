// Offers EndOfPrefix, which turns a prefix into the end of a scan.

#ifndef RASPUTIN_CLIENT_PREFIX_H_
#define RASPUTIN_CLIENT_PREFIX_H_

#include "api/route/prefix.h"

namespace rasputin::client {

using api::EndOfPrefix;

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_PREFIX_H_
