// See comparison_schedule.h.

#include "range/integrity/comparison_schedule.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "range/replica/integrity_book.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

bool IsComparable(const RangeDescriptor& range) { return range.replicas_size() > 1; }

// A time in the future stems from a wrong clock, and must not put the next comparison off.
std::chrono::milliseconds AgeOf(const ReplicaContext& context, uint64_t time_ms) {
  const uint64_t now_ms = context.versions->Now() >> 16;
  return std::chrono::milliseconds(std::max(now_ms, time_ms) - std::min(now_ms, time_ms));
}

}  // namespace

// A node that has just started has more urgent work.
ComparisonSchedule::ComparisonSchedule(const StoreOptions* options, const ReplicaTable* replicas,
                                       const ClockReading& now)
    : options_(options), replicas_(replicas), look_at_(now.boot + RetryInterval()) {}

consensus::Duration ComparisonSchedule::RetryInterval() const {
  return std::min<consensus::Duration>(options_->compare_interval, std::chrono::minutes(10));
}

const Replica* ComparisonSchedule::TakeDue(const ClockReading& now) {
  if (options_->compare_interval == consensus::Duration::zero()) return nullptr;
  if (due_.empty() && now.boot >= look_at_) {
    look_at_ = now.boot + RetryInterval() / 10;
    for (const auto& [range, replica] : replicas_->all()) {
      if (IsDue(now, *replica)) due_.push_back(range);
    }
    const IntegrityBook& book = *replicas_->context().integrity;
    std::stable_sort(due_.begin(), due_.end(), [&book](RangeId a, RangeId b) {
      return book.VerdictOn(a).time_ms() > book.VerdictOn(b).time_ms();
    });
  }
  while (!due_.empty()) {
    const Replica* replica = replicas_->Find(due_.back());
    due_.pop_back();
    if (replica != nullptr && IsDue(now, *replica)) return replica;
  }
  return nullptr;
}

bool ComparisonSchedule::IsDue(const ClockReading& now, const Replica& replica) const {
  const ReplicaContext& context = replicas_->context();
  const RangeDescriptor& range = replica.descriptor();
  if (!replicas_->Leads(replica.range()) || !IsComparable(range) || IsJoint(range)) return false;
  const type::v1::RangeComparison& last = context.integrity->VerdictOn(replica.range());
  const auto is_older = [age = AgeOf(context, last.time_ms())](consensus::Duration interval) {
    return age >= std::chrono::duration_cast<std::chrono::milliseconds>(interval);
  };
  if (last.time_ms() == 0 || is_older(options_->compare_interval)) return true;
  if (last.outcome() == type::v1::COMPARISON_OUTCOME_EQUAL || !is_older(RetryInterval()))
    return false;
  // While a member is away, another try would end like the last one.
  const auto members = replica.group().core().ListProgress(now);
  return std::all_of(members.begin(), members.end(), [](const auto& one) { return one.supported; });
}

void ComparisonSchedule::AddTo(Census* census) const {
  const ReplicaContext& context = replicas_->context();
  for (const auto& [range, halted] : context.integrity->halted)
    census->halts.push_back(halted.halt);
  for (const uint64_t id : census->led_range_ids) {
    if (!IsComparable(replicas_->Find(RangeId(id))->descriptor())) continue;
    const type::v1::RangeComparison& last = context.integrity->VerdictOn(RangeId(id));
    if (last.outcome() == type::v1::COMPARISON_OUTCOME_DISPUTED)
      census->disputed_range_ids.push_back(id);
    if (last.equal_at_ms() == 0) {
      ++census->uncompared_ranges;
      continue;
    }
    ++census->compared_ranges;
    census->comparison_age_ms =
        std::max<uint64_t>(census->comparison_age_ms, AgeOf(context, last.equal_at_ms()).count());
  }
}

}  // namespace rasputin::range
