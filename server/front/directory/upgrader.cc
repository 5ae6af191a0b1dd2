// See upgrader.h.

#include "server/front/directory/upgrader.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "server/front/directory/store_poll.h"
#include "server/front/directory/upgrade_plan.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr Duration kAttemptDuration = std::chrono::seconds(20);

}  // namespace

struct Upgrader::Attempt {
  void End(const ClockReading& now, const RangeAnswer& answer = {}) const {
    done(now, answer, result);
  }
  void Refuse(const ClockReading& now, std::string message) const {
    RangeAnswer answer;
    answer.response.outcome = Outcome::kFailedPrecondition;
    answer.response.message = std::move(message);
    End(now, answer);
  }

  Instant deadline;
  bool only_if_due = false;
  Done done;
  admin::v1::FinishUpgradeResponse result;
  StoreStatuses stores;
  uint32_t target = 0;
  Instant record_until;
};

Upgrader::Upgrader(const FrontOptions* options, const StorePort* store, ClusterVersion* version,
                   MetaClient* meta, Dispatcher* dispatcher)
    : options_(options),
      store_(store),
      version_(version),
      meta_(meta),
      dispatcher_(dispatcher),
      hold_(options, version, meta, dispatcher) {}

void Upgrader::Run(const ClockReading& now) {
  if (started_) return;
  started_ = true;
  version_->Start(now);
  if (options_->upgrade.period > Duration::zero()) ScheduleLook(now);
}

void Upgrader::ScheduleLook(const ClockReading& now) {
  dispatcher_->After(now, options_->upgrade.period,
                     [this](const ClockReading& when) { Look(when); });
}

// Even a store whose manifest has the newest version looks once. A meta range that was recovered
// from a minority may have lost the raise.
void Upgrader::Look(const ClockReading& now) {
  version_->Read(
      now, now.boot + kAttemptDuration,
      [this](const ClockReading& when, const RangeAnswer& answer, uint32_t version) {
        if (answer.response.outcome != Outcome::kOk) return ScheduleLook(when);
        hold_.Adopt(when);
        const admin::v1::StoreVersion own = version_->Describe(when);
        if (std::min(version, own.in_force()) >= own.known()) return;
        const std::optional<ReplicaSummary> meta =
            store_->FindReplica(when, RangeId(client::kMetaRangeId));
        if (!meta.has_value() || !meta->serving) return ScheduleLook(when);
        Begin(when, when.boot + kAttemptDuration, /*only_if_due=*/true,
              [this](const ClockReading& ended, const auto&, const auto&) { ScheduleLook(ended); });
      });
}

void Upgrader::Finish(const ClockReading& now, Instant deadline, Done done) {
  Begin(now, deadline, /*only_if_due=*/false, std::move(done));
}

void Upgrader::Begin(const ClockReading& now, Instant deadline, bool only_if_due, Done done) {
  const auto attempt = std::make_shared<Attempt>();
  attempt->deadline = deadline;
  attempt->only_if_due = only_if_due;
  attempt->done = std::move(done);
  version_->Read(
      now, deadline,
      [this, attempt](const ClockReading& when, const RangeAnswer& answer, uint32_t version) {
        if (answer.response.outcome != Outcome::kOk) return attempt->End(when, answer);
        attempt->result.set_previous_version(version);
        attempt->result.set_cluster_version(version);
        Survey(when, attempt);
      });
}

void Upgrader::Survey(const ClockReading& now, const AttemptPtr& attempt) {
  meta_->ReadStores(now, attempt->deadline,
                    [this, attempt](const ClockReading& when, const RangeAnswer& answer,
                                    const std::vector<type::v1::StoreDescriptor>& stores) {
                      if (answer.response.outcome != Outcome::kOk)
                        return attempt->End(when, answer);
                      attempt->stores = StatusesOf(stores);
                      AskAll(when, attempt, &Upgrader::Decide);
                    });
}

void Upgrader::Decide(const ClockReading& now, const AttemptPtr& attempt) {
  const UpgradePlan plan = PlanUpgrade(attempt->result.cluster_version(), attempt->stores);
  if (const int count = plan.status.obstacles_size(); count > 0) {
    return attempt->Refuse(
        now, absl::StrCat("the upgrade cannot be finished, because ", plan.status.obstacles(0),
                          count > 1 ? "; `rasputin cluster upgrade` names more such stores" : ""));
  }
  const bool due = plan.status.has_finishes_in_seconds() && plan.status.finishes_in_seconds() == 0;
  if (plan.target == 0 || (attempt->only_if_due && !due)) return attempt->End(now);
  attempt->target = plan.target;
  attempt->record_until = now.boot + kSaveDuration;
  Record(now, attempt);
}

void Upgrader::Record(const ClockReading& now, const AttemptPtr& attempt) {
  admin::v1::StoreVersion wanted;
  wanted.set_prepared(attempt->target);
  wanted.set_in_force(attempt->result.cluster_version());
  if (!attempt->only_if_due) wanted.set_held_at(wanted.in_force());
  TellStores(now, dispatcher_, AnswerDeadline(now, *attempt), wanted, attempt->target,
             &attempt->stores,
             [this, attempt](const ClockReading& when) { CheckRecorded(when, attempt); });
}

void Upgrader::CheckRecorded(const ClockReading& now, const AttemptPtr& attempt) {
  const bool raised = attempt->result.cluster_version() == attempt->target;
  // What a store knows is not enough: it could be restarted with an older program at any moment.
  const auto behind =
      std::find_if(attempt->stores.begin(), attempt->stores.end(), [&](const auto& store) {
        return (raised ? store.version().in_force() : store.version().prepared()) < attempt->target;
      });
  if (behind == attempt->stores.end()) return raised ? attempt->End(now) : Raise(now, attempt);
  if (now.boot + kSavePause < std::min(attempt->record_until, attempt->deadline)) {
    return dispatcher_->After(now, kSavePause, [this, attempt](const ClockReading& when) {
      AskAll(when, attempt, &Upgrader::Record);
    });
  }
  // A store that has missed the announcement reads the version at its next look.
  if (raised) return attempt->End(now);
  const std::string& error = behind->version().write_error();
  attempt->Refuse(
      now, absl::StrCat("store ", behind->store().store_id(), " has not confirmed cluster version ",
                        attempt->target, error.empty() ? "" : absl::StrCat(" (", error, ")"),
                        ", and other stores may already refuse the older program: see to that "
                        "store, then repeat the command"));
}

void Upgrader::Raise(const ClockReading& now, const AttemptPtr& attempt) {
  storage::v1::MetaCommand command;
  storage::v1::RaiseVersion* raise = command.mutable_raise_version();
  raise->set_version(attempt->target);
  for (const auto& store : attempt->stores) raise->add_prepared_store_ids(store.store().store_id());
  meta_->Command(now, command, /*repeatable=*/true, attempt->deadline,
                 [this, attempt](const ClockReading& when, const RangeAnswer& answer, const auto&) {
                   if (answer.response.outcome != Outcome::kOk) return attempt->End(when, answer);
                   attempt->result.set_cluster_version(attempt->target);
                   attempt->record_until = when.boot + kSaveDuration;
                   Record(when, attempt);
                 });
}

void Upgrader::AskAll(const ClockReading& now, const AttemptPtr& attempt, Step next) {
  SurveyStores(now, dispatcher_, AnswerDeadline(now, *attempt), &attempt->stores,
               [this, attempt, next](const ClockReading& when) { (this->*next)(when, attempt); });
}

Instant Upgrader::AnswerDeadline(const ClockReading& now, const Attempt& attempt) const {
  return std::min(attempt.deadline, now.boot + options_->status_wait);
}

}  // namespace rasputin::server
