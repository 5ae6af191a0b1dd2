// See permissions_changer.h.

#include "server/front/directory/permissions_changer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/cord.h"
#include "range/meta/access_keys.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using range::Outcome;

// A store needs one read and one synced file to confirm. Each pause is half as long again.
constexpr Duration kFirstPause = std::chrono::milliseconds(1);
constexpr Duration kPauseMax = std::chrono::milliseconds(200);

RangeAnswer NoLongerWanted() { return RefusedAnswer(Outcome::kDeadlineExceeded, ""); }

}  // namespace

Task<AnswerOr<PermissionsChanger::Result>> PermissionsChanger::Change(Request request) {
  return Shield(&tasks_, Drive(std::move(request)));
}

Task<AnswerOr<PermissionsChanger::Result>> PermissionsChanger::Drive(Request request) {
  AnswerOr<storage::v1::MetaResult> sent;
  bool too_old = false;
  do {
    const RangeAnswer prepared = co_await Prepare(&request);
    if (!prepared.ok()) co_return prepared;
    request.command.set_id(options_->secret_number() | 1);
    request.command.set_now_seconds(static_cast<uint64_t>(now().wall_us / 1'000'000));
    storage::v1::MetaCommand command;
    *command.mutable_access() = request.command;
    sent = co_await meta_->Command(std::move(command), /*repeatable=*/true, request.deadline);
    too_old = sent.outcome() == Outcome::kSessionExpired && !sent.maybe_executed;
  } while (too_old || sent->access().overtaken());
  if (!sent.ok()) co_return sent;

  const auto& made = sent->access();
  Result result;
  result.revision = made.position().revision();
  result.unconfirmed_stores.insert(made.store_ids().begin(), made.store_ids().end());
  request.deadline = std::min(request.deadline, now().boot + request.confirmation_wait);
  TaskGroup questions(scheduler_);
  for (const uint64_t store : result.unconfirmed_stores) {
    questions.Spawn(
        AskUntilConfirmed(&request, made.position(), StoreId(store), &result.unconfirmed_stores));
  }
  co_await questions.Join();
  co_return result;
}

Task<RangeAnswer> PermissionsChanger::Prepare(Request* request) {
  storage::v1::MetaQuery query;
  query.mutable_access();
  const auto head = co_await meta_->Query(std::move(query), request->deadline);
  if (!request->wanted()) co_return NoLongerWanted();
  if (!head.ok()) co_return head;
  *request->command.mutable_seen() = head->access().head();
  if (!request->administrator.has_value()) co_return RangeAnswer();

  // This must follow the read of the head. A revocation that the check misses is then newer than
  // `seen`, so the command cannot undo it.
  const RangeAnswer author =
      co_await CheckAdministrator(*request->administrator, request->deadline, meta_);
  if (!request->wanted()) co_return NoLongerWanted();
  co_return author;
}

Task<> PermissionsChanger::AskUntilConfirmed(const Request* request,
                                             storage::v1::AccessPosition change, StoreId store,
                                             std::set<uint64_t>* unconfirmed) {
  RangeCall call;
  call.kind = ForwardKind::kPermissions;
  call.store = store;
  call.body = absl::Cord(change.SerializeAsString());
  call.repeatable = true;
  call.deadline = request->deadline;
  for (Duration pause = kFirstPause;; pause = std::min(pause * 3 / 2, kPauseMax)) {
    const auto confirmed = co_await dispatcher_->Ask<storage::v1::AccessPosition>(call);
    if (confirmed.ok() && range::Includes(*confirmed, change)) break;
    if (now().boot + pause >= request->deadline || !request->wanted()) co_return;
    co_await Sleep(pause);
  }
  unconfirmed->erase(store.value());
}

}  // namespace rasputin::server
