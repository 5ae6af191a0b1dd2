// See seal_calls.h.

#include "server/front/services/backups/seal_calls.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

Task<CallResult> SealCalls::Seal(OpenCall call, backup::v1::SealCollectionRequest request) {
  storage::v1::MetaCommand command;
  command.mutable_change_seal()->set_name(absl::StrCat(request.name(), "@", request.id()));
  const auto sealed = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!sealed.ok()) co_return ToCallResult(sealed, *router_);
  // A leader proposes writes until it has applied the first command. The second comes behind them.
  for (int pass = 0; pass < 2; ++pass) {
    const RangeAnswer told = co_await TellRanges(sealed->collection(), call.deadline);
    if (!told.ok()) co_return ToCallResult(told, *router_);
  }
  backup::v1::SealCollectionResponse response;
  response.set_seal(sealed->collection().seal());
  co_return OkResult(response);
}

Task<CallResult> SealCalls::Open(OpenCall call, backup::v1::OpenCollectionsRequest request) {
  if (request.names().empty()) co_return CallResult();
  storage::v1::MetaCommand command;
  *command.mutable_open_collections() = std::move(request);
  const auto opened = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!opened.ok()) co_return ToCallResult(opened, *router_);
  for (const type::v1::Collection& collection : opened->unsealed()) {
    const RangeAnswer told = co_await TellRanges(collection, call.deadline);
    if (!told.ok()) co_return ToCallResult(told, *router_);
    command.mutable_change_seal()->set_name(api::NameWithId(collection));
    command.mutable_change_seal()->set_lifted(collection.seal());
    const auto lifted = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
    if (!lifted.ok()) co_return ToCallResult(lifted, *router_);
  }
  co_return CallResult();
}

Task<RangeAnswer> SealCalls::TellRanges(type::v1::Collection collection, Instant deadline) {
  RangeCloser::Request request;
  request.seal = collection.seal();
  request.await_locks = true;
  co_return co_await closer_->CloseCollection(collection.id(), std::move(request), deadline);
}

}  // namespace rasputin::server
