// Keeps the released include path "client/attempts.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_ATTEMPTS_H_
#define RASPUTIN_CLIENT_COMPAT_ATTEMPTS_H_

#include "client/internal/attempts.h"

#endif  // RASPUTIN_CLIENT_COMPAT_ATTEMPTS_H_
