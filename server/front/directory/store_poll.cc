// See store_poll.h.

#include "server/front/directory/store_poll.h"

#include <algorithm>
#include <utility>

namespace rasputin::server {

StorePoll::StorePoll(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher,
                     const std::vector<type::v1::StoreDescriptor>& stores)
    : options_(options), scheduler_(scheduler), dispatcher_(dispatcher) {
  for (const auto& store : stores) *stores_.Add()->mutable_store() = store;
}

Task<> StorePoll::Survey(Instant deadline) {
  TaskGroup questions(scheduler_);
  for (admin::v1::StoreStatus& store : stores_) {
    questions.Spawn(Ask(&store, ForwardKind::kStoreStatus, absl::Cord(), deadline));
  }
  co_await questions.Join();
}

Task<> StorePoll::Tell(admin::v1::StoreVersion wanted, Instant deadline) {
  const absl::Cord body(wanted.SerializeAsString());
  TaskGroup questions(scheduler_);
  for (admin::v1::StoreStatus& store : stores_) {
    if (!store.reachable()) continue;
    questions.Spawn(Ask(&store, ForwardKind::kRecordVersion, body, deadline));
  }
  co_await questions.Join();
}

Task<> StorePoll::Ask(admin::v1::StoreStatus* store, ForwardKind kind, absl::Cord body,
                      Instant deadline) {
  RangeCall call;
  call.kind = kind;
  call.store = StoreId(store->store().store_id());
  call.body = std::move(body);
  call.deadline = std::min(deadline, scheduler_->now().boot + options_->status_wait);
  RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
  admin::v1::StoreStatus said;
  if (kind == ForwardKind::kStoreStatus) {
    ParseAnswer(/*mutates=*/false, &answer, &said);
  } else {
    ParseAnswer(/*mutates=*/false, &answer, said.mutable_version());
  }
  store->set_reachable(answer.ok());
  if (answer.ok()) store->set_allocated_version(said.release_version());
  if (kind == ForwardKind::kStoreStatus) *store->mutable_flags() = said.flags();
}

}  // namespace rasputin::server
