// Keeps the released include path "client/fake_server.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_FAKE_SERVER_H_
#define RASPUTIN_CLIENT_COMPAT_FAKE_SERVER_H_

#include "client/testing/fake_server.h"

#endif  // RASPUTIN_CLIENT_COMPAT_FAKE_SERVER_H_
