// Keeps the released include path "client/session.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_SESSION_H_
#define RASPUTIN_CLIENT_COMPAT_SESSION_H_

#include "client/internal/session.h"

#endif  // RASPUTIN_CLIENT_COMPAT_SESSION_H_
