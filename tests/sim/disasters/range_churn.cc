// See range_churn.h.

#include "tests/sim/disasters/range_churn.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "range/testing/merge_steps.h"
#include "range/types/merge.h"

namespace rasputin::sim {
namespace {

range::TestClusterOptions ChurnOptions(uint64_t seed) {
  range::TestClusterOptions options;
  options.members = seed % 4 == 0 ? 5 : 3;
  options.stores = RangeChurn::kStores;
  options.store.lease_duration = std::chrono::milliseconds(100);
  options.complete_flushes = true;
  options.seed = seed;
  return options;
}

template <typename Body>
std::string NotedMerge(const range::RangeDescriptor& left) {
  Body body;
  body.set_right_range_id(left.merge().right_range_id());
  body.set_right_generation(left.merge().right_generation());
  return body.SerializeAsString();
}

}  // namespace

RangeChurn::RangeChurn(uint64_t seed) : draws_(seed << 32), cluster_(ChurnOptions(seed)) {
  storage::v1::MetaCommand command;
  command.mutable_allocate_ids()->set_range_ids(64);
  const range::Response allocated = cluster_.CallLeader(
      range::kMetaRangeId, kv::Operation::kMeta, range::CollectionPrefix(range::kMetaCollectionId),
      command.SerializeAsString());
  CHECK(allocated.outcome == range::Outcome::kOk) << allocated.message;
}

void RangeChurn::Stop(int store) {
  if (!stopped_.insert(store).second) return;
  for (const range::ReplicaStatus& replica : cluster_.store(store).ListReplicas(cluster_.Now())) {
    for (char key = kFirstKey; key <= kLastKey; ++key) {
      if (range::Contains(replica.descriptor, range::DefaultKey({key})) &&
          replica.descriptor.generation() > newest_[key].generation())
        newest_[key] = replica.descriptor;
    }
  }
  if (Below(2) == 0) {
    CHECK(cluster_.engine(store).StartFlush().ok());
    cluster_.engine(store).CompleteFlush();
  }
  cluster_.Crash(store);
}

void RangeChurn::Start(int store) {
  cluster_.Isolate(store, false);
  if (stopped_.erase(store) != 0) cluster_.Restart(store);
}

std::multimap<std::string, std::pair<int, range::RangeDescriptor>> RangeChurn::ListServing() {
  std::multimap<std::string, std::pair<int, range::RangeDescriptor>> serving;
  for (int store = 1; store <= kStores; ++store) {
    if (stopped_.contains(store)) continue;
    for (const range::LedRange& led : cluster_.store(store).ListLed(cluster_.Now())) {
      const auto range =
          cluster_.store(store).DescribeReplica(cluster_.Now(), led.range)->descriptor;
      serving.emplace(range.start_key(), std::pair(store, range));
    }
  }
  return serving;
}

std::optional<std::pair<int, range::RangeDescriptor>> RangeChurn::FindServing(
    const std::string& full_key) {
  for (const auto& [start, led] : ListServing()) {
    if (range::Contains(led.second, full_key)) return led;
  }
  return std::nullopt;
}

void RangeChurn::Send(const std::string& full_key, kv::Operation operation, const std::string& body,
                      Then then) {
  const auto led = FindServing(full_key);
  if (!led.has_value()) return;
  range::Request request;
  request.range = consensus::RangeId(led->second.range_id());
  request.generation = consensus::Generation(led->second.generation());
  request.operation = operation;
  request.first_key = request.last_key = full_key;
  request.body = absl::Cord(body);
  pending_.emplace_back().then = std::move(then);
  request.completion = &pending_.back();
  cluster_.store(led->first).Submit(cluster_.Now(), std::move(request));
}

void RangeChurn::Step() {
  const auto key = static_cast<char>(kFirstKey + Below(kLastKey - kFirstKey + 1));
  const std::string full_key = range::DefaultKey({key});
  const uint64_t number = next_number_++;
  const uint64_t choice = Below(100);
  if (const auto led = FindServing(full_key)) {
    const range::RangeDescriptor& range = led->second;
    Send(full_key, kv::Operation::kSet, range::SetBody({key}, absl::StrCat(number)),
         [this, key, number](const auto&) {
           acknowledged_[key] = std::max(acknowledged_[key], number);
         });
    if (range.has_merge() || choice < 25) {
      Merge(range, /*gives_up=*/Below(8) == 0);
    } else if (choice < 33) {
      Send(full_key, kv::Operation::kSplit,
           range::SplitBody(full_key, number, range::kDefaultCollectionId));
    } else if (choice < 38 ||
               range::CountFutureVoters(range) < static_cast<size_t>(range.replicas_size())) {
      Move(led->first, range, 1 + Below(kStores));
    } else if (choice < 60) {
      Publish(range);
    }
  }
  cluster_.RunFor(1 + static_cast<int>(Below(6)));
  if (Below(20) == 0) Disturb();
}

void RangeChurn::Disturb() {
  const int store = 1 + static_cast<int>(Below(kStores));
  const uint64_t choice = Below(6);
  if (choice == 0) return cluster_.Isolate(store, true);
  if (choice == 1 && stopped_.size() < 2) return Stop(store);
  Start(store);
}

void RangeChurn::Settle() {
  for (const auto& [start, led] : ListServing()) {
    if (led.second.has_merge()) Merge(led.second, /*gives_up=*/true);
  }
  cluster_.RunFor(20);
}

void RangeChurn::Publish(const range::RangeDescriptor& range) {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = range;
  Send(range::CollectionPrefix(range::kMetaCollectionId), kv::Operation::kMeta,
       command.SerializeAsString());
}

void RangeChurn::Move(int leader, const range::RangeDescriptor& range, uint64_t store) {
  range::ReplicaChange change;
  change.store = consensus::StoreId(store);
  const consensus::Configuration members = range::ToConfiguration(range);
  if (!members.learners.empty()) {
    change.kind = Below(20) == 0 ? range::ReplicaChange::Kind::kRemoveLearner
                                 : range::ReplicaChange::Kind::kSetVoters;
    change.store = members.learners[0].store;
    for (const consensus::Member& voter : members.voters) change.voters.push_back(voter.store);
    change.voters[Below(change.voters.size())] = change.store;
  }
  cluster_.store(leader)
      .ChangeReplicas(cluster_.Now(), consensus::RangeId(range.range_id()),
                      consensus::Generation(range.generation()), change, &pending_.emplace_back())
      .IgnoreError();
}

void RangeChurn::Merge(const range::RangeDescriptor& left, bool gives_up) {
  const auto right = left.end_key().empty() ? std::nullopt : FindServing(left.end_key());
  const std::pair attempt(left.range_id(), left.generation());
  const std::string& start = left.start_key();
  if (!left.has_merge()) {
    if (!right.has_value()) return;
    storage::v1::MergeBegin begin;
    *begin.mutable_right() = right->second;
    Send(start, kv::Operation::kMergeBegin, begin.SerializeAsString());
  } else if (thaws_.contains(attempt)) {
    Send(start, kv::Operation::kMergeEnd, NotedMerge<storage::v1::MergeEnd>(left));
  } else if (left.merge().abandoned()) {
    storage::v1::ThawRange thaw;
    thaw.set_left_range_id(left.range_id());
    thaw.set_right_generation(left.merge().right_generation());
    Send(left.end_key(), kv::Operation::kThaw, thaw.SerializeAsString(),
         [this, attempt](const auto&) { thaws_.insert(attempt); });
  } else if (gives_up) {
    Send(start, kv::Operation::kMergeAbandon, NotedMerge<storage::v1::MergeAbandon>(left));
  } else if (freezes_.contains(attempt)) {
    storage::v1::MergeRanges merge;
    CHECK(merge.mutable_frozen()->ParseFromString(freezes_[attempt]));
    Send(start, kv::Operation::kMerge, merge.SerializeAsString());
  } else if (right.has_value() && right->second.generation() == left.merge().right_generation()) {
    storage::v1::FreezeRange freeze;
    freeze.set_left_range_id(left.range_id());
    for (const auto& replica : left.replicas()) freeze.add_store_ids(replica.store_id());
    Send(left.end_key(), kv::Operation::kFreeze, freeze.SerializeAsString(),
         [this, attempt](const auto& answer) { freezes_[attempt] = std::string(answer.body); });
  }
}

}  // namespace rasputin::sim
