// Issues the request ids of one client, with which a repeated mutation is executed once [H-17].
//
// Servers remember only a window of sequence numbers for each client id, and keep it for minutes.
// So the session keeps all its ids. A request takes the first one whose unanswered requests stay in
// the window, and a new one only if there is none [L-3]. It drops them all after a pause, which a
// memory snapshot may have caused, and in the child of a fork [L-4]. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_SESSION_H_
#define RASPUTIN_CLIENT_INTERNAL_SESSION_H_

#include <atomic>
#include <cstdint>
#include <functional>

#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

class Session {
 public:
  // Returns a random number other than 0 that no client has used before.
  using NewClientId = std::function<uint64_t()>;
  explicit Session(NewClientId new_client_id);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Returns the id for a new request. Each of its `operations` (at most 1,024) takes one sequence
  // number. The id is valid until it is passed to Done.
  type::v1::RequestId Begin(uint64_t operations, uint64_t now_ms);
  // Reports that the request was answered or will not be sent again.
  void Done(const type::v1::RequestId& id);

 private:
  struct State;

  State& StateOfThisProcess();

  const NewClientId new_client_id_;
  std::atomic<State*> state_;  // The session owns it.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_SESSION_H_
