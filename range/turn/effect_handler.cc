// See effect_handler.h.

#include "range/turn/effect_handler.h"

#include <glog/logging.h>

#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "range/types/descriptor.h"

namespace rasputin::range {

EffectHandler::EffectHandler(Observer* observer, const ReplicaTable* replicas, LeasePeers* peers,
                             AbsorbedRanges* absorbed, ReplicaStarter* starter, Removals* removals,
                             MembershipChecks* checks, IncomingSnapshots* incoming,
                             MessageRouter* router)
    : observer_(observer),
      replicas_(replicas),
      peers_(peers),
      absorbed_(absorbed),
      starter_(starter),
      removals_(removals),
      checks_(checks),
      incoming_(incoming),
      router_(router) {}

absl::Status EffectHandler::Handle(const ClockReading& now, ApplyEffect effect) {
  if (const auto* membership = std::get_if<MembershipEffect>(&effect)) {
    OnMembership(now, *membership);
  } else if (const auto* merge = std::get_if<MergeEffect>(&effect)) {
    OnMerge(*merge);
  } else if (const auto* changed = std::get_if<DescriptorEffect>(&effect)) {
    Report(changed->after);
  } else {
    return OnSplit(now, std::move(std::get<SplitEffect>(effect)));
  }
  return absl::OkStatus();
}

absl::Status EffectHandler::OnSplit(const ClockReading& now, SplitEffect split) {
  const RangeId child(split.right.range_id());
  CHECK(!absorbed_->HasRecord(child)) << "range " << child << " was absorbed and is created again";
  Report(split.left);
  observer_->OnDescriptor(split.right, false);
  const absl::StatusOr<bool> started = starter_->CreateChild(now, std::move(split));
  if (started.ok() && *started) router_->DeliverEarly(now, child);
  return started.status();
}

void EffectHandler::OnMerge(const MergeEffect& effect) {
  const RangeId right(effect.absorbed.range_id());
  incoming_->Cancel(right);
  removals_->DropAbsorbed(effect.absorbed, effect.left);
  absorbed_->RetireLog(right);
  Report(effect.left);
}

void EffectHandler::OnMembership(const ClockReading& now, const MembershipEffect& effect) {
  const RangeId range(effect.after.range_id());
  const Replica* replica = replicas_->Find(range);
  Report(effect.after);
  peers_->Update();
  if (FindReplica(effect.after, replica->self()) == nullptr) {
    removals_->ScheduleAfterLease(now, effect.after, replica->self());
  }
  if (replicas_->Leads(range)) checks_->NoteDepartures(now, *replica, effect);
}

void EffectHandler::Report(const RangeDescriptor& descriptor) {
  observer_->OnDescriptor(descriptor, replicas_->Leads(RangeId(descriptor.range_id())));
}

}  // namespace rasputin::range
