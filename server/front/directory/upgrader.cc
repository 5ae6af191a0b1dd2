// See upgrader.h.

#include "server/front/directory/upgrader.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr Duration kAttemptDuration = std::chrono::seconds(20);
constexpr Duration kRaisePause = std::chrono::milliseconds(100);

RangeAnswer RefuseUpgrade(const admin::v1::UpgradeStatus& status) {
  const bool more = status.obstacles_size() > 1;
  return RefusedAnswer(
      Outcome::kFailedPrecondition,
      absl::StrCat("the upgrade cannot be finished, because ", status.obstacles(0),
                   more ? "; `rasputin cluster upgrade` names more such stores" : ""));
}

RangeAnswer RefuseUnconfirmed(const admin::v1::StoreStatus& store, uint32_t version) {
  const std::string& error = store.version().write_error();
  return RefusedAnswer(
      Outcome::kFailedPrecondition,
      absl::StrCat("store ", store.store().store_id(), " has not confirmed cluster version ",
                   version, error.empty() ? "" : absl::StrCat(" (", error, ")"),
                   ", and other stores may already refuse the older program: see to that "
                   "store, then repeat the command"));
}

}  // namespace

Upgrader::Upgrader(PartList* parts, const FrontOptions* options, StorePort* store,
                   Dispatcher* dispatcher, MetaClient* meta, ClusterVersion* version)
    : FrontPart(parts),
      options_(options),
      store_(store),
      dispatcher_(dispatcher),
      meta_(meta),
      version_(version),
      hold_(parts, options, dispatcher, meta, version) {
  tasks_.Spawn(Watch());
}

// Even a store whose manifest has the newest version looks once. A meta range that was recovered
// from a minority may have lost the raise.
Task<> Upgrader::Watch() {
  version_->Start(now());
  while (version_->AwaitsRaise()) {
    co_await Sleep(kRaisePause);
    co_await version_->Read(now().boot + kAttemptDuration);
  }
  if (options_->upgrade.period <= Duration::zero()) co_return;
  while (true) {
    co_await Sleep(options_->upgrade.period);
    const auto version = co_await version_->Read(now().boot + kAttemptDuration);
    if (!version.ok()) continue;
    tasks_.Spawn(hold_.Adopt());
    const admin::v1::StoreVersion own = version_->Describe(now());
    if (std::min(*version, own.in_force()) >= own.known()) co_return;
    const std::optional<ReplicaSummary> meta =
        store_->FindReplica(now(), RangeId(api::kMetaRangeId));
    if (!meta.has_value() || !meta->serving) continue;
    co_await Attempt(now().boot + kAttemptDuration, /*only_if_due=*/true);
  }
}

Task<AnswerOr<Upgrader::Result>> Upgrader::Finish(Instant deadline) {
  return Shield(&tasks_, Attempt(deadline, /*only_if_due=*/false));
}

Task<AnswerOr<Upgrader::Result>> Upgrader::Attempt(Instant deadline, bool only_if_due) {
  const auto version = co_await version_->Read(deadline);
  if (!version.ok()) co_return version;
  const auto listed = co_await meta_->ReadStores(deadline);
  if (!listed.ok()) co_return listed;
  StorePoll poll(options_, scheduler_, dispatcher_, *listed);
  co_await poll.Survey(deadline);

  const UpgradePlan plan = PlanUpgrade(*version, poll.stores());
  if (!plan.status.obstacles().empty()) co_return RefuseUpgrade(plan.status);
  Result result;
  result.set_previous_version(*version);
  result.set_cluster_version(*version);
  const bool due = plan.status.has_finishes_in_seconds() && plan.status.finishes_in_seconds() == 0;
  if (plan.target == 0 || (only_if_due && !due)) co_return result;

  admin::v1::StoreVersion wanted;
  wanted.set_prepared(plan.target);
  wanted.set_in_force(*version);
  if (!only_if_due) wanted.set_held_at(*version);
  const RangeAnswer prepared = co_await Record(&poll, wanted, deadline);
  if (!prepared.ok()) co_return prepared;

  storage::v1::MetaCommand command;
  storage::v1::RaiseVersion* raise = command.mutable_raise_version();
  raise->set_version(plan.target);
  for (const auto& store : poll.stores()) raise->add_prepared_store_ids(store.store().store_id());
  const auto raised = co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
  if (!raised.ok()) co_return raised;
  result.set_cluster_version(plan.target);

  // A store that misses the announcement reads the version at its next look.
  wanted.set_in_force(plan.target);
  if (!only_if_due) wanted.set_held_at(plan.target);
  co_await Record(&poll, wanted, deadline);
  co_return result;
}

Task<RangeAnswer> Upgrader::Record(StorePoll* poll, admin::v1::StoreVersion wanted,
                                   Instant deadline) {
  const uint32_t target = wanted.prepared();
  const bool raised = wanted.in_force() == target;
  // What a store knows is not enough: it could be restarted with an older program at any moment.
  const auto is_behind = [raised, target](const admin::v1::StoreStatus& store) {
    return (raised ? store.version().in_force() : store.version().prepared()) < target;
  };
  const Instant until = std::min(now().boot + kSaveDuration, deadline);
  while (true) {
    co_await poll->Tell(wanted, deadline);
    const auto behind = std::find_if(poll->stores().begin(), poll->stores().end(), is_behind);
    if (behind == poll->stores().end()) co_return RangeAnswer();
    if (now().boot + kSavePause >= until) co_return RefuseUnconfirmed(*behind, target);
    co_await Sleep(kSavePause);
    co_await poll->Survey(deadline);
  }
}

}  // namespace rasputin::server
