// Stands in for one message of a Pipeline stream inside the node.
//
// The node can hold or refuse it like any call. But an error would end the whole stream, so this
// class turns it into a result for each operation. Its deadline includes the message's timeout. It
// is not thread-safe. Use it inside the event loop, like everything that touches a ServerCall.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_PIPELINE_CALL_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_PIPELINE_CALL_H_

#include <cstdint>

#include "absl/strings/cord.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class PipelineCall final : public ServerCall {
 public:
  class Observer {
   public:
    // See CallCompletion::OnOperations.
    virtual void OnOperations(PipelineCall* call, Rpc method, absl::StatusCode code,
                              uint32_t count) = 0;

   protected:
    ~Observer() = default;
  };

  // Takes the request of `message`, and answers through it. Ending `message` may destroy this
  // object.
  PipelineCall(ServerCall* message, Observer* observer);

  // Returns why the message is unreadable, or null. An unreadable call must not be used further.
  const char* problem() const { return problem_; }
  // Counts the operations without a result.
  uint32_t unanswered() const { return unanswered_; }
  // Returns the code of the first operation that has failed, or OK.
  absl::StatusCode first_failure() const { return first_failure_; }
  // Answers all but the first `kept` operations with `error`, and removes them from the request.
  // The request must not have been taken.
  void RefuseBeyond(uint64_t kept, const CallResult& error);

  uint64_t stream_number() const override { return message_->stream_number(); }
  bool Page(absl::Cord response) override;
  void OnOperations(Rpc single, absl::StatusCode code, uint32_t count) override;
  void OnStep(const CallStep& step) override { message_->OnStep(step); }
  void Done(CallResult result) override;

 private:
  ServerCall* const message_;
  Observer* const observer_;
  const char* problem_ = nullptr;
  uint32_t unanswered_ = 0;
  absl::StatusCode first_failure_ = absl::StatusCode::kOk;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_PIPELINE_CALL_H_
