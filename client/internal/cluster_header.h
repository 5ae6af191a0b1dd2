// Binds a call to one cluster; see ClientOptions::cluster_id.
//
// The function must precede the call's start.

#ifndef RASPUTIN_CLIENT_INTERNAL_CLUSTER_HEADER_H_
#define RASPUTIN_CLIENT_INTERNAL_CLUSTER_HEADER_H_

#include <grpcpp/client_context.h>

#include <cstdint>
#include <string>

namespace rasputin::client {

inline constexpr char kClusterHeader[] = "rasputin-cluster";

// With 0, any cluster may answer.
inline void BindToCluster(uint64_t cluster_id, grpc::ClientContext* context) {
  if (cluster_id != 0) context->AddMetadata(kClusterHeader, std::to_string(cluster_id));
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_CLUSTER_HEADER_H_
