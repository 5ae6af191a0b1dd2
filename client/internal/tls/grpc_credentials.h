// Declares the credentials of gRPC's C interface.
//
// Newer versions of gRPC have moved them into a header that the older ones lack.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CREDENTIALS_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CREDENTIALS_H_

#include <grpc/grpc_security.h>

#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CREDENTIALS_H_
