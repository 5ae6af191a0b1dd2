// Makes calls to one member of a running etcd, with TLS and a user if it needs them.
//
// An error keeps etcd's code and text. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_ETCD_ETCD_LINK_H_
#define RASPUTIN_CLIENT_ETCD_ETCD_LINK_H_

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "google/protobuf/message_lite.h"

namespace rasputin::client::etcd {

// These are the flags of etcdctl. All but the URL may be empty.
struct EtcdAccess {
  std::string url;  // It is HOST:PORT, with http:// or https:// or neither.
  std::string cacert_path;
  std::string cert_path;
  std::string key_path;
  std::string user;
  std::string password;
  std::chrono::milliseconds timeout = std::chrono::seconds(10);  // It applies to each response.
};

class EtcdLink {
 public:
  using Message = google::protobuf::MessageLite;

  virtual ~EtcdLink() = default;

  // `method` is a name such as "KV/Range". The call is a stream if `wants_more` is set. That is
  // then asked after each response.
  virtual absl::Status Call(const std::string& method, const Message& request, Message* response,
                            const std::function<bool()>& wants_more) = 0;
};

// Does not connect yet. Returns INVALID_ARGUMENT for a wrong URL or file.
absl::StatusOr<std::unique_ptr<EtcdLink>> NewEtcdLink(const EtcdAccess& access);

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_ETCD_ETCD_LINK_H_
