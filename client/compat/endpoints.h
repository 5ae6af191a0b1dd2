// Keeps the released include path "client/endpoints.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_ENDPOINTS_H_
#define RASPUTIN_CLIENT_COMPAT_ENDPOINTS_H_

#include "client/internal/endpoints.h"

#endif  // RASPUTIN_CLIENT_COMPAT_ENDPOINTS_H_
