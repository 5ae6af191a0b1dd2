// Issues the request ids of one client, with which a repeated mutation is executed once [H-17].
//
// Servers remember only a window of sequence numbers for each client id. If a new request would
// push an unanswered one out of that window, the session switches to a new client id. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_SESSION_H_
#define RASPUTIN_CLIENT_INTERNAL_SESSION_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <set>

#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

class Session {
 public:
  // Returns a random number other than 0 that no client has used before.
  using NewClientId = std::function<uint64_t()>;
  explicit Session(NewClientId new_client_id);

  // Returns the id for a new request. Each of its `operations` (at most 1,024) takes one sequence
  // number. The id is valid until it is passed to Done.
  type::v1::RequestId Begin(uint64_t operations, uint64_t now_ms);
  // Reports that the request was answered or will not be sent again.
  void Done(const type::v1::RequestId& id);

 private:
  const NewClientId new_client_id_;
  std::mutex mutex_;
  uint64_t client_id_;
  uint64_t next_sequence_ = 1;
  std::set<uint64_t> open_;  // The first sequence of each open request of `client_id_`.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SESSION_H_
