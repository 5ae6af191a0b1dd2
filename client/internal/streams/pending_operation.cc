// See pending_operation.h.

#include "client/internal/streams/pending_operation.h"

#include <glog/logging.h>

#include <utility>

namespace rasputin::client {

type::v1::RequestId* PendingOperation::MutableRequestId() {
  if (message.has_set()) return message.mutable_set()->mutable_request_id();
  if (message.has_cas()) return message.mutable_cas()->mutable_request_id();
  CHECK(message.has_delete_());
  return message.mutable_delete_()->mutable_request_id();
}

bool PendingOperation::IsAnsweredBy(const kv::v1::PipelineResult& result) const {
  // A request and its response have the same field number.
  return static_cast<int>(message.operation_case()) == static_cast<int>(result.result_case());
}

void PendingOperation::CallBack(const absl::StatusOr<kv::v1::PipelineResult*>& result) {
  if (!result.ok()) {
    std::visit([&](const auto& callback) { callback(result.status()); }, done);
  } else if (message.has_get()) {
    std::get<Callback<kv::v1::GetResponse>>(done)(std::move(*(*result)->mutable_get()));
  } else if (message.has_set()) {
    std::get<Callback<kv::v1::SetResponse>>(done)(std::move(*(*result)->mutable_set()));
  } else if (message.has_cas()) {
    std::get<Callback<kv::v1::CasResponse>>(done)(std::move(*(*result)->mutable_cas()));
  } else {
    std::get<Callback<kv::v1::DeleteResponse>>(done)(std::move(*(*result)->mutable_delete_()));
  }
}

}  // namespace rasputin::client
