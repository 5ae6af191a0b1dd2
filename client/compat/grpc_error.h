// Keeps the released include path "client/grpc_error.h" working.
//
// It declares nothing itself. Code in this repository includes the header below instead.

#ifndef RASPUTIN_CLIENT_COMPAT_GRPC_ERROR_H_
#define RASPUTIN_CLIENT_COMPAT_GRPC_ERROR_H_

#include "client/internal/grpc_error.h"

#endif  // RASPUTIN_CLIENT_COMPAT_GRPC_ERROR_H_
