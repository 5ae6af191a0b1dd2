// See seal_calls.h.

#include "server/front/services/backups/seal_calls.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/route/full_key.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_walk.h"

namespace rasputin::server {
namespace {

constexpr int kRangesPutAtOnce = 256;

void DescribeLost(const LeaseHolders::Ranges& ranges,
                  google::protobuf::RepeatedPtrField<backup::v1::LostKeys>* lost) {
  for (const range::RangeDescriptor& range : ranges) {
    backup::v1::LostKeys& keys = *lost->Add();
    keys.set_start(std::string(api::UserKeyOf(range.start_key())));
    if (!range.end_key().empty() && api::CollectionOf(range.end_key()) == range.collection_id())
      keys.set_end(std::string(api::UserKeyOf(range.end_key())));
    keys.set_version(range.lost_at());
  }
}

}  // namespace

Task<CallResult> SealCalls::Seal(OpenCall call, backup::v1::SealCollectionRequest request) {
  storage::v1::MetaCommand command;
  command.mutable_change_seal()->set_name(absl::StrCat(request.name(), "@", request.id()));
  const auto sealed = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!sealed.ok()) co_return ToCallResult(sealed, *router_);
  const type::v1::Collection& collection = sealed->collection();
  if (collection.has_loss()) router_->LearnCollection(collection);
  // A leader proposes writes until it has applied the first command. The second comes behind them.
  for (int pass = 0; pass < 2; ++pass) {
    const RangeAnswer told = co_await TellRanges(collection, call.deadline);
    if (!told.ok()) co_return ToCallResult(told, *router_);
  }
  backup::v1::SealCollectionResponse response;
  response.set_seal(collection.seal());
  if (!collection.has_loss()) co_return OkResult(response);
  const auto lost = co_await ListLost(collection.id(), 0, call.deadline);
  if (!lost.ok()) co_return ToCallResult(lost, *router_);
  const auto noted = co_await NoteLoss(collection.id(), 0, call.deadline);
  if (!noted.ok()) co_return ToCallResult(noted, *router_);
  DescribeLost(*lost, response.mutable_lost());
  co_return OkResult(response);
}

Task<CallResult> SealCalls::AcceptLoss(OpenCall call, backup::v1::AcceptLossRequest request) {
  const RangeAnswer allowed = co_await version_->Require(range::kFencesVersion, call.deadline);
  if (!allowed.ok()) co_return ToCallResult(allowed, *router_);
  AnswerOr<type::v1::Collection> found =
      co_await meta_->ReadCollection(request.name(), call.deadline);
  if (found->id() == 0 || found->dropping() || !found->ready())
    co_return ToCallResult(found, *router_);
  if (found->id() != request.id())
    co_return RefusePrecondition("the name belongs to another collection now: look at it again");
  const auto lost = co_await ListLost(request.id(), 0, call.deadline);
  if (!lost.ok()) co_return ToCallResult(lost, *router_);
  backup::v1::AcceptLossResponse response;
  DescribeLost(*lost, response.mutable_lost());
  uint64_t version = found->loss().version();
  for (const range::RangeDescriptor& range : *lost) version = std::max(version, range.lost_at());
  if (request.dry_run() || version == 0) co_return OkResult(response);

  // The leases end first, so that a caller who may not end them gives nothing up.
  const auto leases = co_await leases_->Find(*lost, call.deadline);
  if (!leases.ok()) co_return ToCallResult(leases, *router_);
  const Caller* const caller = calls_->CallerOf(call.id);
  const std::string user = caller == nullptr ? "" : caller->user;
  const bool operates = caller == nullptr || caller->operates;
  const auto revoked = co_await leases_->Revoke(*leases, user, operates, call.deadline);
  if (!revoked.ok()) co_return ToCallResult(revoked, *router_);
  found = co_await NoteLoss(request.id(), version, call.deadline);
  if (!found.ok()) co_return ToCallResult(found, *router_);
  if (found->has_loss() && !found->loss().accepted())
    co_return RefusePrecondition("the collection has lost more meanwhile: repeat the command");
  if (found->sealed()) {
    const RangeAnswer lifted = co_await LiftSeal(*found, call.deadline);
    if (!lifted.ok()) co_return ToCallResult(lifted, *router_);
  }
  co_return OkResult(response);
}

Task<CallResult> SealCalls::Open(OpenCall call, backup::v1::OpenCollectionsRequest request) {
  if (request.names().empty()) co_return CallResult();
  storage::v1::MetaCommand command;
  *command.mutable_open_collections() = std::move(request);
  auto opened = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  while (opened.ok() && opened->has_collection()) {
    const type::v1::Collection& damaged = opened->collection();
    const auto lifted = co_await ListLost(damaged.id(), damaged.loss().version(), call.deadline);
    if (!lifted.ok()) co_return ToCallResult(lifted, *router_);
    opened = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  }
  if (!opened.ok()) co_return ToCallResult(opened, *router_);
  for (const type::v1::Collection& collection : opened->unsealed()) {
    const RangeAnswer lifted = co_await LiftSeal(collection, call.deadline);
    if (!lifted.ok()) co_return ToCallResult(lifted, *router_);
  }
  co_return CallResult();
}

Task<RangeAnswer> SealCalls::LiftSeal(type::v1::Collection collection, Instant deadline) {
  const RangeAnswer told = co_await TellRanges(collection, deadline);
  if (!told.ok()) co_return told;
  storage::v1::MetaCommand command;
  command.mutable_change_seal()->set_name(api::NameWithId(collection));
  command.mutable_change_seal()->set_lifted(collection.seal());
  co_return co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
}

Task<AnswerOr<LeaseHolders::Ranges>> SealCalls::ListLost(uint64_t collection, uint64_t accepted,
                                                         Instant deadline) {
  storage::v1::FenceRange lift;
  lift.set_accepted(accepted);
  const RangeWalk walk(router_, scheduler_, dispatcher_, meta_, deadline);
  auto ranges = co_await walk.Fence(collection, lift);
  if (!ranges.ok()) co_return ranges;
  for (auto next = ranges->begin(); next != ranges->end();) {
    storage::v1::MetaCommand command;
    while (next != ranges->end() && command.put_ranges().ranges_size() < kRangesPutAtOnce)
      *command.mutable_put_ranges()->add_ranges() = *next++;
    const auto put = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
    if (!put.ok()) co_return put;
  }
  std::erase_if(*ranges, [](const range::RangeDescriptor& range) { return range.lost_at() == 0; });
  co_return ranges;
}

Task<AnswerOr<type::v1::Collection>> SealCalls::NoteLoss(uint64_t collection, uint64_t accepted,
                                                         Instant deadline) {
  storage::v1::MetaCommand command;
  command.mutable_note_loss()->set_collection_id(collection);
  command.mutable_note_loss()->set_accepted(accepted);
  const auto noted = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  if (!noted.ok()) co_return noted;
  router_->LearnCollection(noted->collection());
  co_return noted->collection();
}

Task<RangeAnswer> SealCalls::TellRanges(type::v1::Collection collection, Instant deadline) {
  RangeCloser::Request request;
  request.seal = collection.seal();
  request.await_locks = true;
  co_return co_await closer_->CloseCollection(collection.id(), std::move(request), deadline);
}

}  // namespace rasputin::server
