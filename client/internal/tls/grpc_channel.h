// Makes channels of the gRPC library that use TLS.
//
// It uses gRPC's C interface, because the C++ one can check a server's certificate only through
// classes that are marked experimental. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CHANNEL_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CHANNEL_H_

#include <grpc/grpc.h>

#include <string>

#include "client/internal/tls/credentials.h"
#include "client/internal/tls/grpc_credentials.h"

namespace rasputin::client {

// Returns a channel that connects only to a server that passes CheckServer, and sends the token
// with each call. The credentials must use TLS (CHECK). The caller destroys the channel.
// Each call also gets `each_call`, unless that is null.
//
// This switches gRPC's tracers off for the whole process, because they print tokens.
grpc_channel* NewTlsChannel(const std::string& address, const Credentials& credentials,
                            const grpc_channel_args* arguments,
                            grpc_call_credentials* each_call = nullptr);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_GRPC_CHANNEL_H_
