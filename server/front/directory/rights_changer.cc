// See rights_changer.h.

#include "server/front/directory/rights_changer.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "range/meta/access_keys.h"

namespace rasputin::server {
namespace {

using range::Outcome;

// A store needs one read and one synced file to confirm. Each pause is half as long again.
constexpr Duration kFirstPause = std::chrono::milliseconds(1);
constexpr Duration kPauseMax = std::chrono::milliseconds(200);

RangeAnswer NeedsUpgrade() {
  RangeAnswer answer;
  answer.response.outcome = Outcome::kFailedPrecondition;
  answer.response.message = range::kRightsNeedUpgrade;
  return answer;
}

bool Confirms(const RangeAnswer& answer, const storage::v1::AccessPosition& change) {
  storage::v1::AccessPosition confirmed;
  return answer.response.outcome == Outcome::kOk &&
         confirmed.ParseFromString(std::string(answer.response.body)) &&
         range::Includes(confirmed, change);
}

}  // namespace

struct RightsChanger::Job : Request {
  explicit Job(Request request) : Request(std::move(request)) {}

  void Finish(const RangeAnswer& answer) const { done(answer, position.revision(), unconfirmed); }

  storage::v1::AccessPosition position;
  std::set<uint64_t> unconfirmed;
  size_t stores_being_asked = 0;
};

RightsChanger::RightsChanger(const FrontOptions* options, MetaClient* meta, Dispatcher* dispatcher)
    : options_(options), meta_(meta), dispatcher_(dispatcher) {}

void RightsChanger::Change(const ClockReading& now, Request request) {
  ReadHead(now, std::make_shared<Job>(std::move(request)));
}

void RightsChanger::ReadHead(const ClockReading& now, const std::shared_ptr<Job>& job) {
  storage::v1::MetaQuery query;
  query.mutable_access();
  meta_->Query(now, query, job->deadline,
               [this, job](const ClockReading& when, RangeAnswer answer,
                           const storage::v1::MetaQueryResult& result) {
                 Outcome& outcome = answer.response.outcome;
                 if (!job->wanted()) outcome = Outcome::kDeadlineExceeded;
                 // A leader of the old version calls the query invalid.
                 if (outcome != Outcome::kOk && outcome != Outcome::kInvalidArgument) {
                   return job->Finish(answer);
                 }
                 if (!result.access().changeable()) return job->Finish(NeedsUpgrade());
                 *job->command.mutable_seen() = result.access().head();
                 CheckAuthor(when, job);
               });
}

// This must follow ReadHead. A revocation that the check misses is then newer than `seen`, so the
// command cannot undo it.
void RightsChanger::CheckAuthor(const ClockReading& now, const std::shared_ptr<Job>& job) {
  if (!job->administrator.has_value()) return Send(now, job);
  CheckAdministrator(now, *job->administrator, job->deadline, meta_,
                     [this, job](const ClockReading& when, RangeAnswer answer) {
                       if (!job->wanted()) answer.response.outcome = Outcome::kDeadlineExceeded;
                       if (answer.response.outcome != Outcome::kOk) return job->Finish(answer);
                       Send(when, job);
                     });
}

void RightsChanger::Send(const ClockReading& now, const std::shared_ptr<Job>& job) {
  job->command.set_id(options_->secret_number() | 1);
  job->command.set_now_seconds(static_cast<uint64_t>(now.wall_us / 1'000'000));
  storage::v1::MetaCommand command;
  *command.mutable_access() = job->command;
  meta_->Command(now, command, /*repeatable=*/true, job->deadline,
                 [this, job](const ClockReading& when, const RangeAnswer& answer,
                             const storage::v1::MetaResult& result) {
                   const Outcome outcome = answer.response.outcome;
                   const bool too_old =
                       outcome == Outcome::kSessionExpired && !answer.maybe_executed;
                   if (too_old || result.access().overtaken()) return ReadHead(when, job);
                   const auto& stores = result.access().store_ids();
                   job->position = result.access().position();
                   if (outcome != Outcome::kOk || stores.empty()) return job->Finish(answer);
                   job->deadline = std::min(job->deadline, when.boot + job->confirmation_wait);
                   job->unconfirmed.insert(stores.begin(), stores.end());
                   job->stores_being_asked = job->unconfirmed.size();
                   for (const uint64_t store : job->unconfirmed)
                     Ask(when, job, StoreId(store), kFirstPause);
                 });
}

void RightsChanger::Ask(const ClockReading& now, const std::shared_ptr<Job>& job, StoreId store,
                        Duration pause) {
  RangeCall call;
  call.kind = ForwardKind::kRights;
  call.store = store;
  call.body = absl::Cord(job->position.SerializeAsString());
  call.repeatable = true;
  call.deadline = job->deadline;
  dispatcher_->Send(now, std::move(call),
                    [this, job, store, pause](const ClockReading& when, const RangeAnswer& answer) {
                      if (Confirms(answer, job->position)) {
                        job->unconfirmed.erase(store.value());
                      } else if (when.boot + pause < job->deadline && job->wanted()) {
                        return dispatcher_->After(
                            when, pause, [this, job, store, pause](const ClockReading& later) {
                              Ask(later, job, store, std::min(pause * 3 / 2, kPauseMax));
                            });
                      }
                      if (--job->stores_being_asked == 0) job->Finish(RangeAnswer());
                    });
}

}  // namespace rasputin::server
