// Passes the result of a front-end call to a function. It serves calls that come from this node or
// from a peer instead of a client.
//
// The object deletes itself after Done, which runs in the thread that is inside the event loop.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_CALLBACK_COMPLETION_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_CALLBACK_COMPLETION_H_

#include <functional>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class CallbackCompletion final : public CallCompletion {
 public:
  explicit CallbackCompletion(std::function<void(CallResult)> done) : done_(std::move(done)) {}
  bool Page(absl::Cord) override { return false; }
  void Done(CallResult result) override {
    done_(std::move(result));
    delete this;
  }

 private:
  ~CallbackCompletion() = default;
  const std::function<void(CallResult)> done_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_CALLBACK_COMPLETION_H_
