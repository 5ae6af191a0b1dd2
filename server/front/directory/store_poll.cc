// See store_poll.h.

#include "server/front/directory/store_poll.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/cord.h"

namespace rasputin::server {

namespace {

void NoteAnswer(ForwardKind kind, const range::Response& response, admin::v1::StoreStatus* store) {
  if (response.outcome != range::Outcome::kOk) return;
  admin::v1::StoreStatus said;
  const std::string body(response.body);
  const bool parsed = kind == ForwardKind::kStoreStatus
                          ? said.ParseFromString(body)
                          : said.mutable_version()->ParseFromString(body);
  if (!parsed) return;
  store->set_reachable(true);
  store->set_allocated_version(said.release_version());
}

void AskEach(const ClockReading& now, Dispatcher* dispatcher, RangeCall call,
             const std::vector<admin::v1::StoreStatus*>& stores, Dispatcher::Timer done) {
  if (stores.empty()) return done(now);
  const auto answers_left = std::make_shared<size_t>(stores.size());
  for (admin::v1::StoreStatus* store : stores) {
    store->set_reachable(false);
    call.store = StoreId(store->store().store_id());
    dispatcher->Send(now, call,
                     [answers_left, done, kind = call.kind, store](const ClockReading& when,
                                                                   const RangeAnswer& answer) {
                       NoteAnswer(kind, answer.response, store);
                       if (--*answers_left == 0) done(when);
                     });
  }
}

}  // namespace

StoreStatuses StatusesOf(const std::vector<type::v1::StoreDescriptor>& stores) {
  StoreStatuses statuses;
  for (const auto& store : stores) *statuses.Add()->mutable_store() = store;
  return statuses;
}

void SurveyStores(const ClockReading& now, Dispatcher* dispatcher, Instant deadline,
                  StoreStatuses* stores, Dispatcher::Timer done) {
  RangeCall call;
  call.kind = ForwardKind::kStoreStatus;
  call.deadline = deadline;
  std::vector<admin::v1::StoreStatus*> asked;
  for (admin::v1::StoreStatus& store : *stores) asked.push_back(&store);
  AskEach(now, dispatcher, std::move(call), asked, std::move(done));
}

void TellStores(const ClockReading& now, Dispatcher* dispatcher, Instant deadline,
                const admin::v1::StoreVersion& wanted, uint32_t known_min, StoreStatuses* stores,
                Dispatcher::Timer done) {
  RangeCall call;
  call.kind = ForwardKind::kRecordVersion;
  call.body = absl::Cord(wanted.SerializeAsString());
  call.deadline = deadline;
  std::vector<admin::v1::StoreStatus*> asked;
  for (admin::v1::StoreStatus& store : *stores) {
    if (store.reachable() && store.version().known() >= known_min) asked.push_back(&store);
  }
  AskEach(now, dispatcher, std::move(call), asked, std::move(done));
}

}  // namespace rasputin::server
