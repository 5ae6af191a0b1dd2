// See upgrade_pause.h.

#include "server/front/directory/upgrade_pause.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/directory/store_poll.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

namespace {

bool IsAnyWriting(uint32_t version, bool release, const StoreStatuses& stores) {
  return std::any_of(stores.begin(), stores.end(), [&](const auto& store) {
    return JudgeHold(version, release, store).may_follow;
  });
}

AnswerOr<UpgradePause::Result> ReportHold(uint32_t version, bool release,
                                          const StoreStatuses& stores) {
  UpgradePause::Result result;
  *result.mutable_upgrade() = PlanUpgrade(version, stores).status;
  for (const auto& store : stores) {
    const HoldProgress progress = JudgeHold(version, release, store);
    if (progress.failure.empty()) {
      result.add_saved_store_ids(store.store().store_id());
    } else {
      result.add_failures(progress.failure);
    }
  }
  if (!result.saved_store_ids().empty()) return result;
  return RefusedAnswer(
      range::Outcome::kFailedPrecondition,
      absl::StrCat("no store has saved the ", release ? "release" : "hold", ": ",
                   stores.empty() ? "none is known yet; try again" : result.failures(0)));
}

}  // namespace

Task<AnswerOr<UpgradePause::Result>> UpgradePause::Change(
    bool release, std::vector<type::v1::StoreDescriptor> cached, Instant deadline) {
  return Shield(&tasks_, Drive(release, std::move(cached), deadline));
}

Task<AnswerOr<UpgradePause::Result>> UpgradePause::Drive(
    bool release, std::vector<type::v1::StoreDescriptor> cached, Instant deadline) {
  const Instant listed_by = std::min(deadline, now().boot + options_->status_wait);
  const auto listed = co_await meta_->ReadStores(listed_by);
  StorePoll poll(options_, scheduler_, dispatcher_, listed.ok() ? *listed : cached);
  co_await poll.Survey(deadline);
  // If all have missed a raise, they have prepared it, and so refuse the pause.
  uint32_t version = version_->in_force();
  for (const auto& store : poll.stores()) version = std::max(version, store.version().in_force());

  admin::v1::StoreVersion wanted;
  wanted.set_held_at(release ? 0 : version);
  const Instant until = std::min(now().boot + kSaveDuration, deadline);
  while (true) {
    co_await poll.Tell(wanted, deadline);
    if (!IsAnyWriting(version, release, poll.stores()) || now().boot + 2 * kSavePause >= until) {
      co_return ReportHold(version, release, poll.stores());
    }
    co_await Sleep(kSavePause);
  }
}

Task<> UpgradePause::Adopt() {
  if (!version_->MayHaveMissedHold()) co_return;
  const auto listed = co_await meta_->ReadStores(now().boot + options_->status_wait);
  if (!listed.ok()) co_return;
  StorePoll poll(options_, scheduler_, dispatcher_, *listed);
  co_await poll.Survey(Instant::max());
  for (const auto& store : poll.stores()) version_->AdoptHold(store.version().held_at());
}

}  // namespace rasputin::server
