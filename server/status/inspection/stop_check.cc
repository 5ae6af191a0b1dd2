// See stop_check.h.

#include "server/status/inspection/stop_check.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "range/types/descriptor.h"
#include "server/status/inspection/coverage.h"
#include "server/status/inspection/problem_kinds.h"

namespace rasputin::server {
namespace {

std::string DescribeUncovered(const Survey& survey, const Coverage& coverage) {
  if (survey.own_store_id == 0) return "the node that was asked has no store in service";
  if (!coverage.overlapping.empty())
    return absl::StrCat(NameIds("range", coverage.overlapping), " overlap");
  if (!coverage.has_gap) return "";
  std::set<uint64_t> unled;
  for (const range::RangeDescriptor& range : survey.directory) {
    if (!coverage.led.contains(range.range_id())) unled.insert(range.range_id());
  }
  return absl::StrCat("no leader answers for ",
                      unled.empty() ? "some keys" : NameIds("range", unled));
}

// The directory may be out of date, so only an operator's order rests on this.
bool AreGapsElsewhere(const Survey& survey, const Coverage& coverage,
                      const std::set<uint64_t>& stores) {
  bool is_listed = false;
  for (const range::RangeDescriptor& range : survey.directory) {
    if (coverage.led.contains(range.range_id())) continue;
    is_listed = true;
    for (const auto& member : range.replicas()) {
      if (stores.contains(member.store_id())) return false;
    }
  }
  return is_listed && coverage.overlapping.empty() && coverage.led.contains(range::kMetaRangeId);
}

// The present leader may be the only store that reaches the others.
bool CanElect(const Survey& survey, const range::RangeDescriptor& range,
              const std::function<bool(uint64_t)>& counts) {
  return std::any_of(range.replicas().begin(), range.replicas().end(), [&](const auto& member) {
    const auto candidate =
        std::lower_bound(survey.stores.begin(), survey.stores.end(), member.store_id(),
                         [](const SurveyedStore& store, uint64_t id) { return store.id() < id; });
    if (!counts(member.store_id()) || candidate == survey.stores.end()) return false;
    const auto& supporting = candidate->answer.health().store().supporting_store_ids();
    return range::HasQuorumOn(range, [&](uint64_t store) {
      return counts(store) && (store == member.store_id() ||
                               std::count(supporting.begin(), supporting.end(), store) > 0);
    });
  });
}

}  // namespace

SoundReplicas::SoundReplicas(const Survey& survey) {
  for (const SurveyedStore& store : survey.stores) {
    const inspection::v1::Health& health = store.answer.health();
    const inspection::v1::StoreHealth& own = health.store();
    if (store.lacks_data()) lacking_.insert(store.id());
    if (health.disk_stalled() || health.shard_hung() || own.disk_full()) continue;
    if (api::GivesReason(store.answer.not_ready(), api::Reason::kCatchingUp)) continue;
    for (const auto* ranges : {&own.led_range_ids(), &own.other_range_ids()}) {
      for (const uint64_t range : *ranges) working_.emplace(range, store.id());
    }
    for (const auto& halt : own.halted()) working_.erase({halt.range_id(), store.id()});
  }
  for (const SurveyedStore& leader : survey.stores) {
    const inspection::v1::StoreHealth& own = leader.answer.health().store();
    for (int i = 0; i < std::min(own.lagging_range_ids_size(), own.lagging_store_ids_size()); ++i) {
      working_.erase({own.lagging_range_ids(i), own.lagging_store_ids(i)});
    }
  }
}

admin::v1::CheckStopResponse CheckStop(const Survey& survey, const std::set<uint64_t>& stores) {
  admin::v1::CheckStopResponse response;
  response.set_cluster_id(survey.cluster_id);
  std::set<uint64_t> gone = stores;
  for (const SurveyedStore& store : survey.stores) {
    if (store.descriptor.state() == type::v1::STORE_STATE_DECOMMISSIONING) gone.insert(store.id());
    if (store.answered() && stores.contains(store.id())) response.add_running_store_ids(store.id());
  }
  // A leaving store keeps each replica until it has a successor, so a healing may count on it.
  if (response.running_store_ids().empty()) gone = stores;
  const Coverage coverage = FindCoverage(survey);
  response.set_obstacle(DescribeUncovered(survey, coverage));
  response.set_keeps_quorums(response.obstacle().empty() ||
                             AreGapsElsewhere(survey, coverage, stores));
  const SoundReplicas replicas(survey);
  std::set<uint64_t> endangered;
  std::set<uint64_t> awaited;
  for (const auto& led : coverage.led) {
    const auto stays = [&](uint64_t store) { return !stores.contains(store); };
    const auto works = [&](uint64_t store) {
      return !gone.contains(store) && replicas.Works(led.first, store);
    };
    const auto counts = [&](uint64_t store) {
      return works(store) && replicas.IsSound(led.first, store);
    };
    bool is_touched = false;
    bool is_needed = false;
    const bool has_quorum = range::HasQuorumOn(*led.second, counts);
    std::set<uint64_t> unsound;
    for (const type::v1::ReplicaDescriptor& member : led.second->replicas()) {
      const uint64_t store = member.store_id();
      if (!range::IsVoter(member)) continue;
      is_touched |= !stays(store);
      is_needed |= !stays(store) && replicas.Works(led.first, store);
      if (stays(store) && (has_quorum || !counts(store))) unsound.insert(store);
    }
    if (!is_touched || CanElect(survey, *led.second, counts)) continue;
    endangered.insert(led.first);
    if (!range::HasQuorumOn(*led.second, works)) response.set_keeps_quorums(false);
    if (is_needed && range::HasQuorumOn(*led.second, stays)) awaited.merge(unsound);
  }
  response.mutable_awaited_store_ids()->Add(awaited.begin(), awaited.end());
  if (response.obstacle().empty() && !endangered.empty()) {
    response.set_obstacle(
        absl::StrCat(NameIds("range", endangered), " would have no quorum of sound replicas",
                     awaited.empty() ? ""
                                     : " as long as those on " + NameIds("store", awaited) +
                                           " are away, cut off, behind, leaving or without their "
                                           "files"));
  }
  response.set_may_stop(response.obstacle().empty());
  return response;
}

}  // namespace rasputin::server
