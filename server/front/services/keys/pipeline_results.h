// Turns the results of single calls into the pages that answer a message of a pipeline.
//
// It also reports them to CallCompletion::OnOperations, but it never ends the call. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_RESULTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_RESULTS_H_

#include <cstdint>

#include "server/front/ports/ports.h"
#include "server/front/services/keys/pipeline_message.h"

namespace rasputin::server {

// Returns the single call of an operation, or kPipeline if it has none.
Rpc MethodOf(PipelineKind kind);

class PipelineResults {
 public:
  // Only Add and Flush use `completion`.
  explicit PipelineResults(CallCompletion* completion) : completion_(completion) {}

  // Adds the result of an operation of this kind. A page that is full leaves at once.
  void Add(uint64_t id, PipelineKind kind, const CallResult& result);
  // Passes on all that was added.
  void Flush();

 private:
  void Report();

  CallCompletion* const completion_;
  PipelineWriter writer_;
  // The last `unreported_` results all had this kind and code.
  uint32_t unreported_ = 0;
  PipelineKind kind_ = PipelineKind::kError;
  absl::StatusCode code_ = absl::StatusCode::kOk;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_PIPELINE_RESULTS_H_
