// See diagnosis.h.

#include "range/health/diagnosis.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;

// A store is much worse than its peers if it takes this many times as long.
constexpr int kWorseFactor = 5;
constexpr Duration kSlowSyncMin = std::chrono::milliseconds(50);
constexpr double kPressureLeadMin = 0.4;
// From here on a leader will soon stop its writes. It should hand over while they still
// flow, so the earlier peaks of its peers no longer excuse it.
constexpr double kNearStopPressure = 0.8;
constexpr std::chrono::duration<double> kPressureFadesIn = std::chrono::minutes(5);
constexpr Duration kBackloggedAfter = std::chrono::seconds(10);
// A store that pauses while its turns get this much is overloaded, as its successor would be.
constexpr double kBusyCoresMin = 0.12;

// Returns a condition for each other node, with the worst figures of its stores. A store
// that has stepped aside for a reason counts as the worst in that respect. So only a minority steps
// aside for one reason, even if leading is what makes a store slow.
std::vector<Condition> JudgeOtherNodes(const Symptoms& symptoms, const Siblings& siblings) {
  std::map<consensus::StoreId, Condition> nodes;
  for (const auto& [store, peer] : symptoms.peers) {
    if (siblings.IsLocal(store)) continue;
    Condition& node = nodes[siblings.NodeOf(store)];
    const Sickness reason = peer.sickness;
    const bool is_late = reason == Sickness::kBadNetwork || reason == Sickness::kPauses;
    node.fitness = std::max(node.fitness, peer.fitness);
    node.sync = std::max(node.sync, reason == Sickness::kSlowDisk ? Duration::max() : peer.sync);
    node.jitter = std::max(node.jitter, is_late ? Duration::max() : peer.jitter);
    node.pressure = std::max(node.pressure, reason == Sickness::kEngineBehind ? 1 : peer.pressure);
  }
  std::vector<Condition> conditions;
  conditions.reserve(nodes.size());
  for (const auto& [name, node] : nodes) conditions.push_back(node);
  return conditions;
}

template <typename Value>
Value UpperMedian(const std::vector<Condition>& nodes, Value Condition::*field) {
  std::vector<Value> values;
  values.reserve(nodes.size());
  for (const Condition& node : nodes) values.push_back(node.*field);
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

std::string CompareTimes(Duration own, Duration peers) {
  constexpr std::chrono::milliseconds kUnit(1);
  return absl::StrCat(own / kUnit, " ms, against ", peers / kUnit, " ms at its peers");
}

}  // namespace

bool Diagnosis::Streak::Lasts(Instant now, bool holds, Duration length) {
  since_ = holds ? std::min(since_, now) : Instant::max();
  return holds && now - since_ >= length;
}

void Diagnosis::Update(Instant now, const Symptoms& symptoms, Health* health) {
  const std::vector<Condition> nodes = JudgeOtherNodes(symptoms, *siblings_);
  const Finding inability = FindInability(now, symptoms, nodes);
  const Finding slowness =
      FindSlowness(now, symptoms, nodes, health->own.fitness == Fitness::kSlow);
  // A fault that hits all stores gets the time to show at the peers too.
  const bool is_slow = slow_.Lasts(now, slowness.sickness != Sickness::kNone, lease_duration_);
  const bool is_unable = inability.sickness != Sickness::kNone;
  Condition& own = health->own;
  if (is_unable || is_slow) {
    if (own.fitness == Fitness::kWell) {
      const bool is_relapse = now < symptom_at_ + 2 * kRecoveryMax;
      recovery_ = is_relapse ? std::min(2 * recovery_, kRecoveryMax) : kRecoveryMin;
    }
    const Finding& finding = is_unable ? inability : slowness;
    symptom_at_ = now;
    own.fitness = is_unable ? Fitness::kUnable : Fitness::kSlow;
    own.sickness = finding.sickness;
    health->symptom = finding.text;
  } else if (now >= symptom_at_ + kSickFor) {
    const bool is_well = now >= symptom_at_ + kSickFor + recovery_;
    own.fitness = is_well ? Fitness::kWell : Fitness::kRecovering;
    if (is_well) own.sickness = Sickness::kNone;
    health->symptom.clear();
  }
  own.sync = symptoms.own.sync;
  own.jitter = symptoms.own.jitter;
  own.pressure = symptoms.own.pressure;
  own.is_disk_full = symptoms.own.is_disk_full;
  health->peers = symptoms.peers;
  const size_t sound = std::count_if(nodes.begin(), nodes.end(),
                                     [](const Condition& node) { return !IsSick(node.fitness); });
  health->is_outlier = IsSick(own.fitness) && 2 * sound > nodes.size() + 1;
  health->is_backlogged = pressed_.Lasts(now, own.pressure > 0, kBackloggedAfter);
  updated_at_ = now;
}

// Writes stand still during a stall. If the peers keep up, it therefore lasts only until their next
// vitals have had time to arrive, which takes a fifth of a lease.
Diagnosis::Finding Diagnosis::FindInability(Instant now, const Symptoms& symptoms,
                                            const std::vector<Condition>& nodes) {
  const bool peers_keep_up =
      !nodes.empty() && UpperMedian(nodes, &Condition::pressure) + kPressureLeadMin <= 1;
  const bool has_stalled =
      stalled_.Lasts(now, symptoms.is_stalled, lease_duration_ / (peers_keep_up ? 3 : 1));
  if (symptoms.own.is_disk_full) return {Sickness::kDiskFull, "its disk is full"};
  if (!has_stalled) return {};
  return {Sickness::kEngineStalled, "its flushes or compactions hang, so it applies no writes"};
}

Diagnosis::Finding Diagnosis::FindSlowness(Instant now, const Symptoms& symptoms,
                                           const std::vector<Condition>& nodes, bool was_slow) {
  if (nodes.empty()) return {};
  const Condition& own = symptoms.own;
  const double pressure = UpperMedian(nodes, &Condition::pressure);
  peers_pressure_ = std::max(pressure, peers_pressure_ - (now - updated_at_) / kPressureFadesIn);
  const Duration sync = UpperMedian(nodes, &Condition::sync);
  if (own.sync >= kSlowSyncMin && own.sync / kWorseFactor > sync) {
    return {Sickness::kSlowDisk, (symptoms.reads_are_slower ? "a read from its disk takes "
                                                            : "a write to its disk takes ") +
                                     CompareTimes(own.sync, sync)};
  }
  const double usual = own.pressure >= kNearStopPressure ? pressure : peers_pressure_;
  if (own.pressure >= usual + kPressureLeadMin) {
    return {Sickness::kEngineBehind,
            "its flushes or compactions are far behind those of its peers"};
  }
  const Duration jitter = UpperMedian(nodes, &Condition::jitter);
  // Jitter varies, and falls with the traffic. So half of it keeps a store sick.
  const Duration weighed = was_slow ? 2 * own.jitter : own.jitter;
  if (weighed < kJitterMin || weighed / kWorseFactor <= jitter) return {};
  const std::string late = "its answers are often late by " + CompareTimes(own.jitter, jitter);
  if (symptoms.timer_jitter < own.jitter / kWorseFactor) {
    if (symptoms.fills_links && weighed < kFullLinkJitterMax) return {};
    return {Sickness::kBadNetwork, "its network loses or delays packets, so " + late};
  }
  if (symptoms.cores >= kBusyCoresMin) return {};
  return {Sickness::kPauses, "its process gets too little processor time, so " + late};
}

}  // namespace rasputin::range
