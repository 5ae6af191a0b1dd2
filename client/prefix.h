// Offers EndOfPrefix, which turns a prefix into the end of a scan.

#ifndef RASPUTIN_CLIENT_PREFIX_H_
#define RASPUTIN_CLIENT_PREFIX_H_

#include "client/route/prefix.h"  // IWYU pragma: export

#endif  // RASPUTIN_CLIENT_PREFIX_H_
