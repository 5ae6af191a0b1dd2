// See request_intake.h.

#include "range/turn/request_intake.h"

#include <glog/logging.h>

#include <cstdint>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "range/replica/disk_rules.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/paced.h"

namespace rasputin::range {

RequestIntake::RequestIntake(Observer* observer, VersionClock* versions, const WritePacer* pacer,
                             ReplicaTable* replicas, Outbox* outbox)
    : observer_(observer),
      versions_(versions),
      pacer_(pacer),
      replicas_(replicas),
      outbox_(outbox) {}

void RequestIntake::Submit(const ClockReading& now, Request request) {
  Replica* replica = replicas_->Find(request.range);
  const bool bounded = kv::FamilyOf(request.operation) != kv::Family::kMeta;
  const auto fits = [&](const RangeDescriptor& descriptor) {
    return descriptor.generation() == request.generation.value() &&
           (!bounded || (Contains(descriptor, request.first_key) &&
                         (request.last_key.empty() || Contains(descriptor, request.last_key))));
  };
  if (replica == nullptr || !fits(replica->descriptor())) {
    outbox_->answers()->push_back({request.completion, replicas_->Mismatch(request)});
    return;
  }
  if (pacer_->stalled() && kv::IsWrite(request.operation) && replicas_->Leads(request.range)) {
    Response response = RefusePaced(replicas_->store(), kWaitMax / 3);
    if (HasFullDisk(replicas_->context())) {
      response.reason = api::Reason::kDiskFull;
      response.message = absl::StrCat(
          api::PhraseOf(api::Reason::kDiskShort), replicas_->store().value(),
          ", which leads the range, ", api::PhraseOf(response.reason),
          " are refused until space is freed there or another store leads; not executed");
    }
    outbox_->answers()->push_back({request.completion, std::move(response)});
    return;
  }
  ObserveClock(now);  // The last turn may be long ago.
  replica->Submit(now, std::move(request), outbox_->answers());
  replicas_->Wake(replica);
}

absl::Status RequestIntake::ChangeReplicas(const ClockReading& now, RangeId range,
                                           Generation generation, const ReplicaChange& change,
                                           Completion* completion) {
  CHECK(completion != nullptr);
  Replica* replica = replicas_->Find(range);
  if (replica == nullptr || !replica->started()) {
    return absl::FailedPreconditionError(
        absl::StrCat("this store holds no replica of range ", range.value()));
  }
  const uint64_t known = replica->descriptor().generation();
  if (known != generation.value()) {
    return absl::AbortedError(absl::StrCat("range ", range.value(), " has generation ", known,
                                           ", not ", generation.value(),
                                           ": look at its members again"));
  }
  absl::Status status =
      replica->proposer().ChangeMembers(now, change, completion, outbox_->answers());
  replicas_->Wake(replica);
  return status;
}

void RequestIntake::ObserveClock(const ClockReading& now) {
  const int64_t differs_us = versions_->Observe(now);
  if (differs_us == 0) return;
  consensus::Event event;
  event.type = consensus::EventType::kClockSuspect;
  event.detail = static_cast<uint64_t>(std::abs(differs_us) / 1000);
  observer_->OnEvent(event);
}

}  // namespace rasputin::range
