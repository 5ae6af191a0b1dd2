// Makes calls to the members of a running etcd, with TLS and a user if it needs them.
//
// Calls stay with one member until that fails. An error keeps etcd's code and text. Calls block,
// and the classes are not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_ETCD_LINK_H_
#define RASPUTIN_CLIENT_CLI_ETCD_ETCD_LINK_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "google/protobuf/message_lite.h"

namespace rasputin::client::etcd {

// Returns whether etcd has refused a login because it needs none.
bool NeedsNoLogin(const absl::Status& status);

// These are the flags of etcdctl. All but the URLs may be empty.
struct EtcdAccess {
  // Each is HOST:PORT, with http:// or https:// or neither. Commas stand between them.
  std::string urls;
  std::string cacert_path;
  std::string cert_path;
  std::string key_path;
  std::string user;
  std::string password;
  std::chrono::milliseconds timeout = std::chrono::seconds(10);  // It applies to each response.
};

class EtcdStream {
 public:
  enum class Arrival { kResponse, kNothingYet, kEnd };

  // Cancels the call.
  virtual ~EtcdStream() = default;

  // Waits at most `wait` for the next response. After an error or the end, it must not be called.
  virtual absl::StatusOr<Arrival> Next(google::protobuf::MessageLite* response,
                                       std::chrono::milliseconds wait) = 0;
};

// A `method` is a name such as "KV/Range".
class EtcdLink {
 public:
  using Message = google::protobuf::MessageLite;

  virtual ~EtcdLink() = default;

  // Logs in whenever that is needed, and tries each member once.
  virtual absl::Status Call(const std::string& method, const Message& request,
                            Message* response) = 0;
  // Uses the member and the login of the last call. If `leaves_open` is set, etcd is not told that
  // this is the only request. The stream ends when its member loses the leader.
  virtual std::unique_ptr<EtcdStream> Open(const std::string& method, const Message& request,
                                           bool leaves_open) = 0;
  // Makes the next call begin at another member, and connects anew to this one.
  virtual void MoveOn() = 0;
  // Returns a number that each MoveOn changes.
  virtual size_t connection() const = 0;
  virtual std::chrono::milliseconds timeout() const = 0;
};

// Returns the error of a response that has not come within the timeout.
absl::Status EtcdTimeoutError();

// Does not connect yet. Returns INVALID_ARGUMENT for a wrong URL or file.
absl::StatusOr<std::unique_ptr<EtcdLink>> NewEtcdLink(const EtcdAccess& access);

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_ETCD_LINK_H_
