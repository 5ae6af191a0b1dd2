// One operation of a pipeline, from its start to its callback.
//
// It has one owner at any time: the window, the dispatcher, the link to a node or an earlier
// operation on its key. So it cannot be answered twice. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_PENDING_OPERATION_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_PENDING_OPERATION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/internal/attempt_judge.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

struct PendingOperation {
  using Clock = std::chrono::steady_clock;
  template <typename Response>
  using Callback = std::function<void(absl::StatusOr<Response>)>;

  bool IsWrite() const { return !message.has_get(); }
  bool NeedsRequestId() const { return IsWrite() && !session.has_value(); }
  // The operation must be a write.
  type::v1::RequestId* MutableRequestId();
  // Returns whether `result` holds the kind of response that this operation expects.
  bool IsAnsweredBy(const kv::v1::PipelineResult& result) const;
  // Calls the callback with the response in `result`, or with the error in its place.
  void CallBack(const absl::StatusOr<kv::v1::PipelineResult*>& result);

  kv::v1::PipelineOperation message;
  const std::string* collection = nullptr;  // These two point into `message`.
  const std::string* key = nullptr;
  std::variant<Callback<kv::v1::GetResponse>, Callback<kv::v1::SetResponse>,
               Callback<kv::v1::CasResponse>, Callback<kv::v1::DeleteResponse>>
      done;
  size_t size_bytes = 0;
  uint64_t epoch = 0;  // Tells the window which flushes wait for this operation.

  Clock::time_point started;
  Clock::time_point send_by;  // No attempt begins later.
  Clock::time_point deadline;
  std::optional<size_t> session;  // The session of the SessionPool that has issued the request id.
  uint64_t range_id = 0;
  bool checks_route = false;   // The node that answers is asked for the route of the key.
  bool travels_alone = false;  // The operation is sent as a single call.
  absl::Status error;          // Says why the request is invalid, or why its last attempt failed.
  std::unique_ptr<AttemptJudge> judge;  // This is null until an attempt fails.

  // KeyOrder keeps these.
  size_t key_hash = 0;
  bool has_turn = false;
  std::list<std::unique_ptr<PendingOperation>> waiting;
  std::vector<std::unique_ptr<PendingOperation>> sharers;  // These gets take the same result.
};

using OperationPtr = std::unique_ptr<PendingOperation>;

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_PENDING_OPERATION_H_
