// See outages.h.

#include "server/status/inspection/outages.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "range/types/descriptor.h"
#include "server/status/inspection/coverage.h"
#include "server/status/inspection/lost_replicas.h"
#include "server/status/inspection/surveyed_nodes.h"

namespace rasputin::server {
namespace {

using Contact = SurveyedStore::Contact;

bool Supports(uint64_t id, const SurveyedStore& holder) {
  const auto& supporting = holder.answer.health().store().supporting_store_ids();
  return std::find(supporting.begin(), supporting.end(), id) != supporting.end();
}

// Returns an answering store whose lease `id` supports, or 0. Then `id` lives.
uint64_t StoreThatHears(const Survey& survey, uint64_t id, uint64_t besides = 0) {
  for (const SurveyedStore& store : survey.stores) {
    if (store.id() != besides && Supports(id, store)) return store.id();
  }
  return 0;
}

// What the answers say of the replicas.
struct Evidence {
  explicit Evidence(const Survey& survey) {
    for (const SurveyedStore& store : survey.stores) Add(survey, store);
  }

  void Add(const Survey& survey, const SurveyedStore& store) {
    const inspection::v1::Health& health = store.answer.health();
    const bool is_gone =
        store.contact == Contact::kAbsent || store.contact == Contact::kOtherSide ||
        (store.contact == Contact::kSilent && StoreThatHears(survey, store.id()) == 0);
    if (is_gone || health.shard_hung() || health.disk_stalled()) {
      down.insert(store.id());
    } else if (!health.has_store()) {
      opaque.insert(store.id());
    }
    const inspection::v1::StoreHealth& own = health.store();
    if (health.has_store()) reporting.insert(store.id());
    led.insert(own.led_range_ids().begin(), own.led_range_ids().end());
    followed.push_back(&own.other_range_ids());
    for (const auto& halt : own.halted()) ++halted[halt.range_id()];
    for (int i = 0; i < std::min(own.lagging_range_ids_size(), own.lagging_store_ids_size()); ++i) {
      lagging.insert({own.lagging_range_ids(i), own.lagging_store_ids(i)});
    }
  }

  bool IsHeld(uint64_t range_id) const {
    return std::any_of(followed.begin(), followed.end(), [range_id](const auto* ids) {
      return std::binary_search(ids->begin(), ids->end(), range_id);
    });
  }

  bool IsUnled(const SurveyedRange& range) const {
    if (led.contains(range.id)) return false;
    // If all have halted, the problem replica-halted has the right advice.
    if (halted.count(range.id) > 0 && halted.at(range.id) >= range.voters.size()) return false;
    const auto count = [&range](const std::set<uint64_t>& stores) {
      return static_cast<size_t>(std::count_if(range.voters.begin(), range.voters.end(),
                                               [&](uint64_t id) { return stores.count(id) > 0; }));
    };
    // The directory may still list a range that was absorbed or has moved.
    if (count(reporting) > 0 && !IsHeld(range.id)) return false;
    const bool has_majority = 2 * count(down) < range.voters.size();
    return !has_majority || count(opaque) == 0;
  }

  std::vector<uint64_t> WorkingVoters(const SurveyedRange& range) const {
    std::vector<uint64_t> working;
    for (const uint64_t id : range.voters) {
      if (down.count(id) == 0 && lagging.count({range.id, id}) == 0) working.push_back(id);
    }
    return working;
  }

  std::set<uint64_t> down;       // These stores do no work.
  std::set<uint64_t> opaque;     // These work, but have not said which ranges they lead.
  std::set<uint64_t> reporting;  // These have listed their replicas.
  absl::flat_hash_set<uint64_t> led;
  std::map<uint64_t, size_t> halted;  // Counts the halted replicas of each range.
  std::vector<const google::protobuf::RepeatedField<uint64_t>*> followed;
  std::set<std::pair<uint64_t, uint64_t>> lagging;  // Each pair is a range and a store.
};

admin::v1::Problem WithAdviceIfLost(const SurveyedStore& store, const Outages& outages,
                                    admin::v1::Problem problem) {
  if (outages.unled_ranges.contains(range::kMetaRangeId)) return problem;  // No command would work.
  const bool is_leaving = store.descriptor.state() == type::v1::STORE_STATE_DECOMMISSIONING;
  AddAdvice(is_leaving ? "store-silent/leaving" : "store-silent/disk-lost", &problem);
  return problem;
}

// Leaders stay until their leases run out, so for some seconds only the silence shows this loss.
std::string DescribeLostMajorities(const Survey& survey, const Outages& outages,
                                   const std::set<uint64_t>& stores) {
  std::set<uint64_t> gone;
  for (const uint64_t id : outages.silent_stores) {
    if (StoreThatHears(survey, id, /*besides=*/survey.own_store_id) == 0) gone.insert(id);
  }
  std::set<uint64_t> lost;
  for (const SurveyedRange& range : survey.ranges) {
    size_t missing = 0;
    for (const uint64_t id : range.voters) missing += gone.count(id);
    const auto is_meant = [&stores](uint64_t id) { return stores.count(id) > 0; };
    if (2 * missing >= range.voters.size() &&
        std::any_of(range.voters.begin(), range.voters.end(), is_meant))
      lost.insert(range.id);
  }
  if (lost.empty()) return "";
  const std::string without = absl::StrCat(" Without ", NameIds("store", gone), ", ");
  if (lost.size() == survey.ranges.size())
    return without + "no range has a majority, so the cluster serves nothing.";
  return absl::StrCat(without, NameIds("range", lost), " cannot serve, for lack of a majority.");
}

// `ids` has `store`, and its siblings too if the whole node is silent.
admin::v1::Problem DescribeSilence(const Survey& survey, const SurveyedStore& store,
                                   const std::set<uint64_t>& ids, const Outages& outages) {
  const std::string name =
      ids.size() == 1
          ? absl::StrCat("Store ", store.id(), " at ", store.descriptor.peer_address())
          : absl::StrCat("Node ", api::NodeOf(store.descriptor), " with ", NameIds("store", ids));
  if (store.declared_lost) {
    return MakeProblem("store-silent/declared-lost", store.id(),
                       absl::StrCat(name, " was declared lost in a recovery, but is still listed."),
                       {{"store", store.id()}});
  }
  if (store.contact == Contact::kAbsent) {
    const std::string& why = store.answer.not_ready();
    const std::string text =
        absl::StrCat(name, " is not open, although a node answers there. ",
                     why.empty() ? "That node has another store." : AsSentence(why),
                     DescribeLostMajorities(survey, outages, ids));
    return WithAdviceIfLost(store, outages, MakeProblem("store-silent/not-open", store.id(), text));
  }
  // Connections from before a change of certificates can last, so others may still hear the store.
  if (store.lacks_tls()) {
    return MakeProblem(
        "store-silent/no-tls", store.id(),
        absl::StrCat(name, " runs, but has no TLS with store ", survey.own_store_id, ": ",
                     store.failure, ".", DescribeLostMajorities(survey, outages, ids)));
  }
  for (const uint64_t id : ids) {
    const uint64_t hearer = StoreThatHears(survey, id, /*besides=*/survey.own_store_id);
    if (hearer == 0) continue;
    return MakeProblem("store-silent/still-heard", store.id(),
                       absl::StrCat(name, " does not answer store ", survey.own_store_id,
                                    ", but store ", hearer, " still hears it."));
  }
  const std::string text = absl::StrCat(name, " does not answer: ", store.failure, ".",
                                        DescribeLostMajorities(survey, outages, ids));
  return WithAdviceIfLost(store, outages, MakeProblem("store-silent", store.id(), text));
}

admin::v1::Problem DescribeSilenceBeside(const Survey& survey, const SurveyedStore& store,
                                         const SurveyedStore& sibling, const Outages& outages) {
  return MakeProblem(
      "store-silent/sibling-runs", store.id(),
      absl::StrCat("Store ", store.id(), " at ", store.descriptor.peer_address(),
                   " does not answer: ", store.failure, ". Store ", sibling.id(),
                   " of the same node runs, so the cause may be the silent store's disk.",
                   DescribeLostMajorities(survey, outages, {store.id()})),
      {{"number", absl::StrCat("store number ", api::StoreNumberOf(store.descriptor))}});
}

void DescribeSilentStores(const Survey& survey, const SurveyedNode& node, const Outages& outages,
                          Problems* problems) {
  std::set<uint64_t> alike;
  const SurveyedStore* running = nullptr;
  for (const SurveyedStore* store : node) {
    if (store->answered() && running == nullptr) running = store;
    if (outages.silent_stores.count(store->id()) > 0 && !store->declared_lost &&
        store->contact == node[0]->contact) {
      alike.insert(store->id());
    }
  }
  if (alike.size() == node.size()) {
    return problems->push_back(DescribeSilence(survey, *node[0], alike, outages));
  }
  for (const SurveyedStore* store : node) {
    if (outages.silent_stores.count(store->id()) == 0) continue;
    const bool has_ended =
        store->contact == Contact::kSilent && !store->declared_lost &&
        StoreThatHears(survey, store->id(), /*besides=*/survey.own_store_id) == 0;
    problems->push_back(running != nullptr && has_ended
                            ? DescribeSilenceBeside(survey, *store, *running, outages)
                            : DescribeSilence(survey, *store, {store->id()}, outages));
  }
}

// Returns the stores that are down, may come back, and hold a voter of one of the ranges.
std::set<uint64_t> DownUnder(const Survey& survey, const Evidence& evidence,
                             const std::set<uint64_t>& ids) {
  std::set<uint64_t> stores;
  for (const SurveyedRange& range : survey.ranges) {
    if (ids.count(range.id) == 0) continue;
    for (const uint64_t store : range.voters) {
      if (evidence.down.count(store) > 0) stores.insert(store);
    }
  }
  for (const SurveyedStore& store : survey.stores) {
    if (store.declared_lost) stores.erase(store.id());
  }
  return stores;
}

admin::v1::Problem DescribeUnled(const Survey& survey, const Evidence& evidence,
                                 const std::set<uint64_t>& ids) {
  const std::set<uint64_t> down = DownUnder(survey, evidence, ids);
  admin::v1::Problem problem = MakeProblem(
      down.empty() ? "range-without-leader/stores-up" : "range-without-leader", 0,
      absl::StrCat(
          AsSentence(absl::StrCat(NameIds("range", ids), ids.size() == 1 ? " has" : " have",
                                  " no leader")),
          " Reads and writes of ", ids.size() == 1 ? "its" : "their", " keys fail.",
          ids.count(range::kMetaRangeId) == 0
              ? ""
              : " Range 1 is the meta range, so the cluster cannot repair itself either, and "
                "this node may not know of all ranges."),
      {{"stores", NameIds("store", down)}, {"range", *ids.begin()}});
  AddLostReplicas(survey, ids, evidence.down, &problem);
  ListRangeIds(ids, &problem);
  return problem;
}

bool IsPlacementHalted(const Survey& survey) {
  return std::any_of(survey.stores.begin(), survey.stores.end(), [](const SurveyedStore& store) {
    const inspection::v1::Health& health = store.answer.health();
    const auto flag = health.flags().find("placement");
    return health.store().placement_paused() || health.store().placement_off() ||
           (flag != health.flags().end() && flag->second == "false");
  });
}

// A running store whose replica cannot recover by itself.
struct StuckMember {
  uint64_t store = 0;
  uint64_t range = 0;
  uint64_t leader = 0;
  bool is_full = false;  // Otherwise it grants the leader no lease.
};

std::optional<StuckMember> FindStuckMember(const Survey& survey, const std::set<uint64_t>& ids) {
  std::set<uint64_t> running;
  std::set<uint64_t> full;
  for (const SurveyedStore& store : survey.stores) {
    if (store.answered()) running.insert(store.id());
    if (store.answer.health().store().disk_full()) full.insert(store.id());
  }
  for (const SurveyedStore& leader : survey.stores) {
    const inspection::v1::StoreHealth& own = leader.answer.health().store();
    for (int i = 0; i < std::min(own.lagging_range_ids_size(), own.lagging_store_ids_size()); ++i) {
      if (ids.count(own.lagging_range_ids(i)) == 0) continue;
      const uint64_t member = own.lagging_store_ids(i);
      if (running.contains(member) && (full.contains(member) || !Supports(member, leader))) {
        return StuckMember{member, own.lagging_range_ids(i), leader.id(), full.contains(member)};
      }
    }
  }
  return std::nullopt;
}

admin::v1::Problem DescribeShort(const Survey& survey, const Evidence& evidence,
                                 const std::set<uint64_t>& ids) {
  const std::string text = absl::StrCat(
      AsSentence(absl::StrCat(NameIds("range", ids), ids.size() == 1 ? " has" : " have",
                              " fewer working replicas than ", ids.size() == 1 ? "it" : "they",
                              " should")),
      " The next fault is more likely to interrupt service.");
  const auto in_case = [&](const char* key, ProblemFacts facts) {
    admin::v1::Problem problem = MakeProblem(key, 0, text, facts);
    ListRangeIds(ids, &problem);
    return problem;
  };
  size_t wanted_max = 0;
  for (const SurveyedRange& range : survey.ranges) {
    if (ids.count(range.id) > 0) wanted_max = std::max<size_t>(wanted_max, range.voters_wanted);
  }
  if (const size_t nodes = ListSurveyedNodes(survey).size(); wanted_max > nodes) {
    const char* const places = nodes == survey.stores.size() ? "stores" : "nodes";
    return in_case("range-short-of-replicas/few-nodes",
                   {{"replicas", wanted_max}, {"places", places}, {"count", nodes}});
  }
  const std::set<uint64_t> down = DownUnder(survey, evidence, ids);
  if (const std::optional<StuckMember> stuck = FindStuckMember(survey, ids);
      stuck && down.empty()) {
    return in_case(
        stuck->is_full ? "range-short-of-replicas/member-full" : "range-short-of-replicas/no-lease",
        {{"store", stuck->store}, {"range", stuck->range}, {"leader", stuck->leader}});
  }
  if (IsPlacementHalted(survey)) return in_case("range-short-of-replicas/no-placement", {});
  if (down.empty()) return in_case("range-short-of-replicas/copying", {});
  return in_case("range-short-of-replicas", {{"stores", NameIds("store", down)}});
}

void DescribeSplitBrain(const Survey& survey, const std::set<uint64_t>& overlapping,
                        Problems* problems) {
  for (const SurveyedStore& store : survey.stores) {
    if (store.contact != Contact::kOtherSide) continue;
    const uint64_t lost = store.declared_lost ? store.id() : survey.own_store_id;
    const uint64_t survivor = store.declared_lost ? survey.own_store_id : store.id();
    problems->push_back(
        MakeProblem("split-brain/both-run", store.id(),
                    absl::StrCat("Store ", lost, " was declared lost in a recovery from store ",
                                 survivor, ", but both run. Their clients may see different data."),
                    {{"survivor", NameIds("store", {survivor})}}));
  }
  if (overlapping.empty()) return;
  problems->push_back(
      MakeProblem("split-brain/overlap", 0,
                  absl::StrCat("Some keys are served twice, by ", NameIds("range", overlapping),
                               ". Clients may see old values or miss keys.")));
  ListRangeIds(overlapping, &problems->back());
}

std::set<uint64_t> InBoth(const std::set<uint64_t>& one, const std::set<uint64_t>& other) {
  std::set<uint64_t> both;
  std::set_intersection(one.begin(), one.end(), other.begin(), other.end(),
                        std::inserter(both, both.end()));
  return both;
}

}  // namespace

Outages FindOutages(const Survey& survey) {
  Outages outages;
  if (survey.own_store_id == 0) return outages;
  for (const SurveyedStore& store : survey.stores) {
    // A damaged store is reported as such.
    const bool is_absent =
        store.contact == Contact::kAbsent && store.answer.health().damage().empty();
    if (is_absent || store.contact == Contact::kSilent) outages.silent_stores.insert(store.id());
  }
  const Evidence evidence(survey);
  for (const SurveyedRange& range : survey.ranges) {
    if (evidence.IsUnled(range)) {
      outages.unled_ranges.insert(range.id);
    } else if (evidence.WorkingVoters(range).size() < range.voters_wanted) {
      outages.short_ranges.insert(range.id);
    }
  }
  outages.overlapping_ranges = FindCoverage(survey).overlapping;
  return outages;
}

std::vector<std::vector<uint64_t>> ListWorkingVoters(const Survey& survey) {
  Evidence evidence(survey);
  // The asking store's own lease outlasts the death of those that support it.
  for (const SurveyedStore& store : survey.stores) {
    if (store.contact == Contact::kSilent &&
        StoreThatHears(survey, store.id(), /*besides=*/survey.own_store_id) == 0)
      evidence.down.insert(store.id());
  }
  std::vector<std::vector<uint64_t>> voters;
  voters.reserve(survey.ranges.size());
  for (const SurveyedRange& range : survey.ranges) voters.push_back(evidence.WorkingVoters(range));
  return voters;
}

Outages Lasting(const Outages& before, const Outages& now) {
  return {InBoth(before.silent_stores, now.silent_stores),
          InBoth(before.unled_ranges, now.unled_ranges),
          InBoth(before.short_ranges, now.short_ranges),
          InBoth(before.overlapping_ranges, now.overlapping_ranges)};
}

void DescribeOutages(const Survey& survey, const Outages& outages, Problems* problems) {
  for (const SurveyedNode& node : ListSurveyedNodes(survey)) {
    DescribeSilentStores(survey, node, outages, problems);
  }
  DescribeSplitBrain(survey, outages.overlapping_ranges, problems);
  if (outages.unled_ranges.empty() && outages.short_ranges.empty()) return;
  const Evidence evidence(survey);
  if (!outages.unled_ranges.empty()) {
    problems->push_back(DescribeUnled(survey, evidence, outages.unled_ranges));
  }
  if (!outages.short_ranges.empty()) {
    problems->push_back(DescribeShort(survey, evidence, outages.short_ranges));
  }
}

}  // namespace rasputin::server
