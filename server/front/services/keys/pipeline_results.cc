// See pipeline_results.h.

#include "server/front/services/keys/pipeline_results.h"

#include <string>
#include <utility>

namespace rasputin::server {

Rpc MethodOf(PipelineKind kind) {
  switch (kind) {
    case PipelineKind::kGet:
      return Rpc::kKvGet;
    case PipelineKind::kSet:
      return Rpc::kKvSet;
    case PipelineKind::kCas:
      return Rpc::kKvCas;
    case PipelineKind::kDelete:
      return Rpc::kKvDelete;
    case PipelineKind::kError:
      break;
  }
  return Rpc::kKvPipeline;
}

void PipelineResults::Add(uint64_t id, PipelineKind kind, const CallResult& result) {
  if (result.code == absl::StatusCode::kOk) {
    if (!writer_.HasRoomFor(result.body.size())) Flush();
    writer_.Add(id, kind, result.body);
  } else {
    const std::string error =
        EncodeOperationError(static_cast<int>(result.code), result.message, result.details);
    if (!writer_.HasRoomFor(error.size())) Flush();
    writer_.Add(id, PipelineKind::kError, error);
  }
  if (kind != kind_ || result.code != code_) Report();
  kind_ = kind;
  code_ = result.code;
  ++unreported_;
}

void PipelineResults::Flush() {
  Report();
  if (!writer_.empty()) completion_->Page(writer_.Take());
}

void PipelineResults::Report() {
  if (unreported_ == 0) return;
  completion_->OnOperations(MethodOf(kind_), code_, std::exchange(unreported_, 0));
}

}  // namespace rasputin::server
