// See upgrade_hold.h.

#include "server/front/directory/upgrade_hold.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "server/front/directory/store_poll.h"
#include "server/front/directory/upgrade_plan.h"

namespace rasputin::server {

struct UpgradeHold::Request {
  void End() const {
    admin::v1::HoldUpgradeResponse result;
    *result.mutable_upgrade() = PlanUpgrade(version, stores).status;
    for (const auto& store : stores) {
      const HoldProgress progress = JudgeHold(version, release, store);
      if (progress.failure.empty()) {
        result.add_saved_store_ids(store.store().store_id());
      } else {
        result.add_failures(progress.failure);
      }
    }
    RangeAnswer answer;
    if (result.saved_store_ids().empty()) {
      answer.response.outcome = range::Outcome::kFailedPrecondition;
      answer.response.message =
          absl::StrCat("no store has saved the ", release ? "release" : "hold", ": ",
                       stores.empty() ? "none is known yet; try again" : result.failures(0));
    }
    done(answer, result);
  }

  bool release = false;
  Instant deadline;
  Done done;
  StoreStatuses stores;
  uint32_t version = 0;
  Instant save_until;
};

void UpgradeHold::Change(const ClockReading& now, bool release,
                         const std::vector<type::v1::StoreDescriptor>& cached, Instant deadline,
                         Done done) {
  const auto request = std::make_shared<Request>();
  request->release = release;
  request->deadline = deadline;
  request->done = std::move(done);
  request->stores = StatusesOf(cached);
  meta_->ReadStores(now, AnswerDeadline(now, *request),
                    [this, request](const ClockReading& when, const RangeAnswer& answer,
                                    const std::vector<type::v1::StoreDescriptor>& stores) {
                      if (answer.response.outcome == range::Outcome::kOk) {
                        request->stores = StatusesOf(stores);
                      }
                      Survey(when, request);
                    });
}

void UpgradeHold::Survey(const ClockReading& now, const RequestPtr& request) {
  SurveyStores(now, dispatcher_, AnswerDeadline(now, *request), &request->stores,
               [this, request](const ClockReading& when) {
                 // If all have missed a raise, they have prepared it, and so refuse the hold.
                 request->version = version_->in_force();
                 for (const auto& store : request->stores) {
                   request->version = std::max(request->version, store.version().in_force());
                 }
                 request->save_until = std::min(when.boot + kSaveDuration, request->deadline);
                 Tell(when, request);
               });
}

void UpgradeHold::Tell(const ClockReading& now, const RequestPtr& request) {
  admin::v1::StoreVersion wanted;
  wanted.set_held_at(request->release ? 0 : request->version);
  TellStores(now, dispatcher_, AnswerDeadline(now, *request), wanted,
             range::kFirstClusterVersion + 1, &request->stores,
             [this, request](const ClockReading& when) { CheckSaved(when, request); });
}

void UpgradeHold::CheckSaved(const ClockReading& now, const RequestPtr& request) {
  const bool writing =
      std::any_of(request->stores.begin(), request->stores.end(), [&](const auto& store) {
        return JudgeHold(request->version, request->release, store).may_follow;
      });
  if (!writing || now.boot + 2 * kSavePause >= request->save_until) return request->End();
  dispatcher_->After(now, kSavePause,
                     [this, request](const ClockReading& when) { Tell(when, request); });
}

Instant UpgradeHold::AnswerDeadline(const ClockReading& now, const Request& request) const {
  return std::min(request.deadline, now.boot + options_->status_wait);
}

void UpgradeHold::Adopt(const ClockReading& now) {
  if (!version_->MayHaveMissedHold()) return;
  meta_->ReadStores(now, now.boot + options_->status_wait,
                    [this](const ClockReading& when, const RangeAnswer& answer,
                           const std::vector<type::v1::StoreDescriptor>& listed) {
                      if (answer.response.outcome != range::Outcome::kOk) return;
                      const auto stores = std::make_shared<StoreStatuses>(StatusesOf(listed));
                      SurveyStores(when, dispatcher_, when.boot + options_->status_wait,
                                   stores.get(), [this, stores](const ClockReading&) {
                                     for (const auto& store : *stores) {
                                       version_->AdoptHold(store.version().held_at());
                                     }
                                   });
                    });
}

}  // namespace rasputin::server
