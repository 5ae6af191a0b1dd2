// Makes the gRPC channels of the client.
//
// The functions do not wait for the network, and are thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_CHANNELS_H_
#define RASPUTIN_CLIENT_INTERNAL_CHANNELS_H_

#include <grpcpp/channel.h>

#include <memory>
#include <string>

#include "client/client_options.h"
#include "client/internal/tls/credentials.h"

struct grpc_call_credentials;

namespace rasputin::client {

// Creates a channel with the settings of all our clients. It accepts responses of any size, waits
// at most 1 s between attempts to reconnect, and allows 5 s for a connection to be made. The
// address may be one of an AddressBook.
std::shared_ptr<grpc::Channel> NewChannel(const std::string& address);
std::shared_ptr<grpc::Channel> NewChannelWith(const Credentials& credentials,
                                              const std::string& address,
                                              const ClientInterceptors& interceptors = {});
// Each call on this channel also gets `each_call`, unless that is null.
std::shared_ptr<grpc::Channel> NewGuardedChannel(const Credentials& credentials,
                                                 const std::string& address,
                                                 grpc_call_credentials* each_call,
                                                 const ClientInterceptors& interceptors);

// Returns the options with one more interceptor, which sends their tag if they have one [L-47].
ClientOptions WithTagHeader(ClientOptions options);
// Returns a text that is equal for two lists only if their channels may be shared.
std::string IdentityOf(const ClientInterceptors& interceptors);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_CHANNELS_H_
