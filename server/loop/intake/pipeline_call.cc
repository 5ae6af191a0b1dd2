// See pipeline_call.h.

#include "server/loop/intake/pipeline_call.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/front/services/keys/pipeline_message.h"
#include "server/front/services/keys/pipeline_results.h"

namespace rasputin::server {

PipelineCall::PipelineCall(ServerCall* message, Observer* observer)
    : message_(message), observer_(observer) {
  method = message->method;
  principal = message->principal;
  caller = message->caller;
  cluster_id = message->cluster_id;
  shape_ = CallShape::kPipeline;
  started_ = message->started();
  deadline_ = message->deadline();
  request_ = message->TakeRequest();
  PipelineReader reader(request_.Flatten());
  for (PipelineEntry entry; reader.Next(&entry);) ++unanswered_;
  problem_ = reader.problem();
  if (reader.timeout_ms() != 0) {
    deadline_ = std::min(deadline_, started_ + std::chrono::milliseconds(reader.timeout_ms()));
  }
}

void PipelineCall::RefuseBeyond(uint64_t kept, const CallResult& error) {
  absl::Cord rest;
  PipelineResults results(this);
  PipelineReader reader(request_.Flatten());
  uint64_t index = 0;
  for (PipelineEntry entry; reader.Next(&entry); ++index) {
    if (index < kept) {
      rest.Append(entry.field);
    } else {
      results.Add(entry.id, entry.kind, error);
    }
  }
  results.Flush();
  rest.Append(reader.timeout_field());
  request_ = std::move(rest);
}

bool PipelineCall::Page(absl::Cord response) { return message_->Page(std::move(response)); }

void PipelineCall::OnOperations(Rpc single, absl::StatusCode code, uint32_t count) {
  unanswered_ -= count;
  if (first_failure_ == absl::StatusCode::kOk) first_failure_ = code;
  message_->OnOperations(single, code, count);
  observer_->OnOperations(this, single, code, count);
}

void PipelineCall::Done(CallResult result) {
  if (result.code != absl::StatusCode::kOk) RefuseBeyond(0, result);
  message_->Done(unanswered_ == 0 ? CallResult() : std::move(result));
}

}  // namespace rasputin::server
