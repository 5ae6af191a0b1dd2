// See group_monitor.h.

#include "server/front/services/logs/group_monitor.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <optional>
#include <set>
#include <vector>

#include "kv/log/log_keys.h"
#include "server/front/services/logs/suspicion.h"

namespace rasputin::server {
namespace {

constexpr uint32_t kReportedFailuresMin = 3;
constexpr int kChecksPerStall = 10;
constexpr size_t kGroupChecksAtOnceMax = 32;
// Partitions without a member get half of this room, so that they cannot hide the others.
constexpr size_t kWaitsOfRangeMax = 4096;
constexpr size_t kLagsOfRangeMax = 1024;
constexpr size_t kLagsOfStoreMax = 100;
constexpr int kStallsOfGroupMax = 16;
constexpr int kStallsOfStoreMax = 256;

// The key is the id of a collection with the name of a group.
using GroupLags = std::map<std::pair<uint64_t, std::string>, uint64_t>;

void ReportLargestLags(const GroupLags& lags, inspection::v1::StoreHealth* health) {
  std::vector<std::pair<GroupLags::key_type, uint64_t>> sorted(lags.begin(), lags.end());
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const auto& one, const auto& other) { return one.second > other.second; });
  uint64_t others = 0;
  size_t named = 0;
  for (const auto& [name, records] : sorted) {
    if (name.second.empty() || ++named > kLagsOfStoreMax) {
      others += records;
      continue;
    }
    inspection::v1::LogGroupLag* lag = health->add_log_lags();
    lag->set_collection_id(name.first);
    lag->set_group(name.second);
    lag->set_records(records);
  }
  if (others != 0) health->add_log_lags()->set_records(others);
}

}  // namespace

void GroupMonitor::Findings::Add(const storage::v1::LogStandings& standings) {
  const kv::LogKeyParts key =
      kv::ParseLogKey(standings.partition_key()).value_or(kv::LogKeyParts());
  for (const storage::v1::LogStandings::Group& group : standings.groups()) {
    const uint64_t next = std::max(group.position(), standings.oldest_offset());
    const uint64_t unread = standings.end_offset() - std::min(standings.end_offset(), next);
    const bool has_room = lags_.size() < kLagsOfRangeMax || lags_.count(group.name()) != 0;
    lags_[has_room ? group.name() : ""] += unread;
    const Suspicion suspicion(group.suspicion(), next);
    const bool matters = group.claimed() || suspicion.failures() != 0;
    if (unread == 0 || waits_ >= (matters ? kWaitsOfRangeMax : kWaitsOfRangeMax / 2)) continue;
    ++waits_;
    Wait& wait = groups_[{key.stream, group.name()}].waits[key.partition];
    wait.offset = next;
    wait.failures = suspicion.failures();
    wait.is_held = group.claimed() && (suspicion.failures() == 0 || suspicion.in_hand() != 0);
  }
}

Duration GroupMonitor::CheckPeriod() const {
  return options_->logs.stall_duration / kChecksPerStall;
}

Duration GroupMonitor::Update(uint64_t range_id, Findings found) {
  found.visited_ = now().boot;
  if (const auto former = by_range_.extract(range_id)) CarryOver(former.mapped(), &found);
  Duration rest = Duration::max();
  if (found.lags_.empty()) return rest;
  Findings& kept = by_range_.emplace(range_id, std::move(found)).first->second;
  for (auto& [name, group] : kept.groups_) {
    bool stands_still = false;
    for (const auto& [partition, wait] : group.waits) {
      if (wait.is_held) rest = std::min(rest, CheckPeriod());
      stands_still |= wait.is_held && wait.held >= CheckPeriod();
    }
    if (!stands_still || now().boot < group.next_check) continue;
    if (tasks_.size() >= kGroupChecksAtOnceMax) return options_->upkeep_period;
    group.next_check = now().boot + CheckPeriod();
    const LogPartition first{kept.collection_id_, kv::LogPartitionKey(name.first, 0)};
    tasks_.Spawn(Check(range_id, name, first, kept.partitions_));
  }
  return rest;
}

// A long gap between two visits may have been an outage, so only a part of it counts. The time goes
// on over changes of the member, since members that keep crashing move nothing either.
void GroupMonitor::CarryOver(const Findings& former, Findings* found) const {
  const Duration passed = std::min(found->visited_ - former.visited_, 2 * CheckPeriod());
  for (auto& [name, group] : found->groups_) {
    const auto known = former.groups_.find(name);
    if (known == former.groups_.end()) continue;
    group.next_check = known->second.next_check;
    for (auto& [partition, wait] : group.waits) {
      const auto old = known->second.waits.find(partition);
      if (old == known->second.waits.end() || old->second.offset != wait.offset) continue;
      wait.held = old->second.held;
      wait.is_dated = old->second.is_dated;
      wait.positions_sum = old->second.positions_sum;
      if (!wait.is_held || !old->second.is_held) continue;
      wait.held += passed;
      wait.stuck_lease_id = old->second.stuck_lease_id;
    }
  }
}

GroupMonitor::Findings::Group* GroupMonitor::FindGroup(uint64_t range_id,
                                                       const Findings::Name& name) {
  const auto range = by_range_.find(range_id);
  if (range == by_range_.end()) return nullptr;
  const auto group = range->second.groups_.find(name);
  return group == range->second.groups_.end() ? nullptr : &group->second;
}

Task<> GroupMonitor::Check(uint64_t range_id, Findings::Name name, LogPartition first,
                           uint32_t partitions) {
  const uint64_t now_ms = store_->ClockVersion(now()) >> 16;
  const uint64_t stall_ms = options_->logs.stall_duration / std::chrono::milliseconds(1);
  const AnswerOr<LogGroupRows> rows = co_await ranges_->ReadGroup(
      first, partitions, name.second, Instant::max(), now_ms - std::min(now_ms, stall_ms));
  Findings::Group* const group = FindGroup(range_id, name);
  if (group == nullptr) co_return;
  // What cannot be read here holds the members up too, so they get another period.
  if (!rows.ok()) co_return group->waits.clear();
  Judge(*rows, group);

  // A member whose rows have all rested for the time of a stall may just have had nothing to do, so
  // the age of its record decides.
  std::set<uint64_t> active_leases;
  for (const auto& [partition, one] : rows->partitions) {
    if (!one.rests()) active_leases.insert(one.lease_id);
  }
  for (const auto& [partition, wait] : group->waits) {
    if (tasks_.size() - 1 >= kGroupChecksAtOnceMax) break;  // This task has ended its read.
    const auto one = rows->partitions.find(partition);
    if (!wait.is_held || wait.is_dated || wait.stuck_lease_id != 0 || one == rows->partitions.end())
      continue;
    const uint64_t lease_id = one->second.lease_id;
    if (lease_id == 0 || active_leases.contains(lease_id)) continue;
    const LogPartition place{first.collection, kv::LogPartitionKey(name.first, partition)};
    tasks_.Spawn(DateWait(range_id, name, place, partition, wait, lease_id));
  }
}

void GroupMonitor::Judge(const LogGroupRows& rows, Findings::Group* group) const {
  std::map<uint64_t, uint64_t> sums;  // The key is the lease.
  for (const auto& [partition, one] : rows.partitions) sums[one.lease_id] += one.position;
  for (auto& [partition, wait] : group->waits) {
    wait.stuck_lease_id = 0;
    const auto one = rows.partitions.find(partition);
    if (!wait.is_held || one == rows.partitions.end() || one->second.lease_id == 0) continue;
    const uint64_t sum = sums[one->second.lease_id];
    if (std::exchange(wait.positions_sum, sum) != sum) wait.held = {};
    if (wait.held >= options_->logs.stall_duration) wait.stuck_lease_id = one->second.lease_id;
  }
}

// The version of the batch counts, because a producer may choose the time of its records.
Task<> GroupMonitor::DateWait(uint64_t range_id, Findings::Name name, LogPartition place,
                              uint32_t partition, Findings::Wait asked, uint64_t lease_id) {
  const storage::v1::LogRead read =
      LogRanges::NewRead(storage::v1::LogRead::KIND_PAGE, place, asked.offset, asked.offset + 1);
  const LogAnswer answer = co_await ranges_->Read(place.collection, read, Instant::max());
  Findings::Group* const group = FindGroup(range_id, name);
  if (!answer.ok() || group == nullptr || !group->waits.contains(partition)) co_return;
  Findings::Wait& wait = group->waits.at(partition);
  if (!wait.is_held || wait.offset != asked.offset || wait.positions_sum != asked.positions_sum)
    co_return;
  log::v1::ReadResponse page;
  if (!page.ParseFromString(std::string(answer.response)) || page.batches().empty()) co_return;
  const uint64_t clock = store_->ClockVersion(now());
  const Duration age =
      std::chrono::milliseconds((clock - std::min(clock, page.batches(0).version())) >> 16);
  const Duration stall = options_->logs.stall_duration;
  wait.is_dated = true;
  wait.held = std::max(wait.held, std::min(age, stall));
  if (wait.held >= stall) wait.stuck_lease_id = lease_id;
}

void GroupMonitor::Report(const ClockReading& now, inspection::v1::StoreHealth* health) {
  GroupLags lags;
  for (auto range = by_range_.begin(); range != by_range_.end();) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now, RangeId(range->first));
    const bool leads =
        replica.has_value() && !replica->descriptor.dropped() && replica->leader_store == self_;
    if (leads && replica->serving) {
      const Findings& found = range->second;
      for (const auto& [group, records] : found.lags_)
        lags[{found.collection_id_, group}] += records;
      ReportStalls(found, health);
      ReportGroupWarnings(found.warnings_, health);
    }
    range = leads ? std::next(range) : by_range_.erase(range);
  }
  ReportLargestLags(lags, health);
}

void GroupMonitor::ReportStalls(const Findings& found, inspection::v1::StoreHealth* health) {
  for (const auto& [name, group] : found.groups_) {
    const int size_max = std::min(health->log_stalls_size() + kStallsOfGroupMax, kStallsOfStoreMax);
    for (const auto& [partition, wait] : group.waits) {
      if (health->log_stalls_size() >= size_max) break;
      if (wait.stuck_lease_id == 0 && wait.failures < kReportedFailuresMin) continue;
      inspection::v1::LogGroupStall* stall = health->add_log_stalls();
      stall->mutable_names()->set_collection_id(found.collection_id_);
      stall->mutable_names()->set_collection(found.collection_);
      stall->mutable_names()->set_stream(name.first);
      stall->mutable_names()->set_group(name.second);
      stall->set_partition(partition);
      stall->set_offset(wait.offset);
      stall->set_failures(wait.failures);
      stall->set_lease_id(wait.stuck_lease_id);
      stall->set_seconds(wait.held / std::chrono::seconds(1));
    }
  }
}

}  // namespace rasputin::server
