// See swap_calls.h.

#include "server/front/services/backups/swap_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/swap_rule.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_walk.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr int kSwappedPairsMax = 1024;
constexpr size_t kSwappedNameBytesMax = 150;
constexpr Duration kGivingUpDuration = std::chrono::seconds(10);

}  // namespace

Task<CallResult> SwapCalls::Swap(OpenCall call, backup::v1::SwapCollectionsRequest request) {
  const int count = request.names_size();
  if (count == 0 || count % 2 != 0 || count > 2 * kSwappedPairsMax) {
    co_return RefuseInvalid(absl::InvalidArgumentError(absl::StrCat(
        "a swap takes 1 to ", kSwappedPairsMax, " pairs of names, and has got ", count, " names")));
  }
  Job job;
  for (const std::string& name : request.names()) {
    const size_t digits = api::NameWithoutId(name).size() + 1;
    uint64_t id = 0;
    if (name.size() > kSwappedNameBytesMax || digits > name.size() ||
        !absl::SimpleAtoi(name.substr(digits), &id) || id == 0)
      co_return RefuseInvalid(absl::InvalidArgumentError("give each collection as NAME@ID"));
    job.command.add_ids(id);
  }
  *job.command.mutable_swap() = std::move(request);
  if (const Caller* caller = calls_->CallerOf(call.id)) {
    job.user = caller->user;
    job.operates = caller->operates;
  }
  job.deadline = std::min(call.deadline, now().boot + kDurationMax);
  co_return co_await Shield(&tasks_, Run(std::move(job)));
}

Task<CallResult> SwapCalls::Run(Job job) {
  RangeAnswer ready = co_await version_->Require(range::kFencesVersion, job.deadline);
  if (ready.ok()) ready = co_await ReadSides(&job);
  if (!ready.ok()) co_return ToCallResult(ready, *router_);
  backup::v1::SwapCollectionsResponse response;
  if (api::IsSwapped(job.command.swap(), job.sides)) co_return OkResult(response);
  if (const absl::Status allowed = api::CheckSwap(job.command.swap(), job.sides); !allowed.ok())
    co_return RefusePrecondition(std::string(allowed.message()));
  // Most obstacles show without a pause for the clients.
  const auto inspected = co_await Inspect(&job, /*fences=*/false);
  if (!inspected.ok()) co_return ToCallResult(inspected, *router_);

  const AnswerOr<uint64_t> revoked = co_await Exchange(&job);
  job.deadline = now().boot + kGivingUpDuration;
  if (!revoked.ok()) {
    storage::v1::MetaCommand give_up;
    *give_up.mutable_end_swap() = job.command;
    give_up.mutable_end_swap()->clear_swap();
    co_await meta_->Command(std::move(give_up), /*repeatable=*/true, job.deadline);
  }
  // This also tells whether a command with an unknown outcome was carried out.
  const RangeAnswer read = co_await ReadSides(&job);
  if (!revoked.ok() && !(read.ok() && api::IsSwapped(job.command.swap(), job.sides)))
    co_return ToCallResult(revoked, *router_);
  response.set_leases_revoked(*revoked);
  co_return OkResult(response);
}

Task<RangeAnswer> SwapCalls::ReadSides(Job* job) {
  job->sides.clear();
  job->command.clear_fences();
  for (const uint64_t id : job->command.ids()) {
    storage::v1::MetaQuery query;
    query.set_collection_id(id);
    const auto found = co_await meta_->Query(std::move(query), job->deadline);
    if (!found.ok()) co_return found;
    job->sides.push_back(found->collections().empty() ? type::v1::Collection()
                                                      : found->collections(0));
    job->command.add_fences(job->sides.back().fence() + api::kFencesPerSwap);
  }
  co_return RangeAnswer();
}

Task<AnswerOr<std::set<uint64_t>>> SwapCalls::Inspect(const Job* job, bool fences) {
  const RangeWalk walk(router_, scheduler_, dispatcher_, meta_, job->deadline);
  LeaseHolders::Ranges all;
  for (const type::v1::Collection& side : job->sides) {
    storage::v1::FenceRange command;
    if (fences) command.set_fence(side.fence() + 1);
    const auto ranges = co_await walk.Fence(side.id(), command);
    if (!ranges.ok()) co_return ranges;
    for (const range::RangeDescriptor& range : *ranges) {
      if (range.lost_at() <= side.loss().version()) continue;
      co_return RefusedAnswer(range::Outcome::kFailedPrecondition,
                              absl::StrCat("the collection ", side.name(),
                                           " has just lost a range: see `rasputin doctor`, and "
                                           "repeat the command; nothing was swapped"));
    }
    all.insert(all.end(), ranges->begin(), ranges->end());
  }
  auto leases = co_await leases_->Find(std::move(all), job->deadline);
  if (!leases.ok() || leases->empty() || job->command.swap().revoke_leases()) co_return leases;
  co_return RefusedAnswer(
      range::Outcome::kFailedPrecondition,
      absl::StrCat(leases->size(),
                   " client leases have keys in these collections, so a lock could get a second "
                   "holder: stop their programs, or let the swap end the leases with "
                   "revoke_leases; nothing was swapped"));
}

Task<AnswerOr<uint64_t>> SwapCalls::Close(const Job* job, storage::v1::CloseCommand command) {
  const RangeWalk walk(router_, scheduler_, dispatcher_, meta_, job->deadline);
  uint64_t highest = 0;
  for (const type::v1::Collection& side : job->sides) {
    const auto answers =
        co_await walk.Send(side.id(), kv::Operation::kClose, command.SerializeAsString());
    if (!answers.ok()) co_return answers;
    for (const std::string& answer : *answers) {
      storage::v1::CloseResult closed;
      CHECK(closed.ParseFromString(answer)) << "a store has encoded it";
      highest = std::max(highest, closed.floor());
    }
  }
  co_return highest;
}

Task<AnswerOr<uint64_t>> SwapCalls::Exchange(const Job* job) {
  auto leases = co_await Inspect(job, /*fences=*/true);
  if (!leases.ok()) co_return leases;
  storage::v1::CloseCommand close;
  close.set_await_locks(true);
  const AnswerOr<uint64_t> highest = co_await Close(job, close);
  if (!highest.ok()) co_return highest;
  // A transaction that was under way may have attached a key since.
  leases = co_await Inspect(job, /*fences=*/true);
  if (!leases.ok()) co_return leases;
  const AnswerOr<uint64_t> revoked =
      co_await leases_->Revoke(*leases, job->user, job->operates, job->deadline);
  if (!revoked.ok()) co_return revoked;

  // Each side must disown every checkpoint that the other side has given out.
  close.set_at(*highest + 1);
  close.set_renames(true);
  const AnswerOr<uint64_t> begun = co_await Close(job, close);
  if (!begun.ok()) co_return begun;
  // A follower that has this fence has the new history too, so it may answer for a snapshot.
  const RangeWalk walk(router_, scheduler_, dispatcher_, meta_, job->deadline);
  for (int i = 0; i < job->command.ids_size(); ++i) {
    storage::v1::FenceRange last;
    last.set_fence(job->command.fences(i));
    const auto fenced = co_await walk.Fence(job->command.ids(i), last);
    if (!fenced.ok()) co_return fenced;
  }
  storage::v1::MetaCommand command;
  *command.mutable_end_swap() = job->command;
  const auto swapped =
      co_await meta_->Command(std::move(command), /*repeatable=*/true, job->deadline);
  co_return AnswerOr<uint64_t>(swapped, *revoked);
}

}  // namespace rasputin::server
