// See merge_steps.h.

#include "range/testing/merge_steps.h"

#include <glog/logging.h>

#include <deque>
#include <optional>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using kv::Operation;
using storage::v1::FreezeResult;

struct KeptAnswer final : public Completion {
  void Done(Response response) override { got = std::move(response); }
  std::optional<Response> got;
};

template <typename Body>
std::string Noted(const RangeDescriptor& left) {
  Body body;
  body.set_right_range_id(left.merge().right_range_id());
  body.set_right_generation(left.merge().right_generation());
  return body.SerializeAsString();
}

}  // namespace

std::string DefaultKey(const std::string& user_key) {
  return CollectionPrefix(kDefaultCollectionId) + user_key;
}

RangeDescriptor MergeSteps::Of(uint64_t range) {
  CHECK(cluster_->RunUntil([&] { return cluster_->Leader(range) != 0; }))
      << "nobody leads range " << range;
  return *cluster_->Descriptor(cluster_->Leader(range), range);
}

Response MergeSteps::Step(uint64_t range, Operation operation, const std::string& body) {
  return cluster_->CallLeader(range, operation, Of(range).start_key(), body);
}

Response MergeSteps::Set(uint64_t range, const std::string& key, const std::string& value) {
  return cluster_->CallLeader(range, Operation::kSet, DefaultKey(key), SetBody(key, value));
}

std::string MergeSteps::Value(uint64_t range, const std::string& key) {
  const Response response =
      cluster_->CallLeader(range, Operation::kGet, DefaultKey(key), GetBody(key));
  if (response.outcome != Outcome::kOk) return "(" + response.message + ")";
  return ValueOf(response).value_or("(none)");
}

Response MergeSteps::Split(uint64_t range, const std::string& key, uint64_t child) {
  return Step(range, Operation::kSplit, SplitBody(DefaultKey(key), child, kDefaultCollectionId));
}

Response MergeSteps::Note(uint64_t left, uint64_t right) {
  storage::v1::MergeBegin begin;
  *begin.mutable_right() = Of(right);
  return Step(left, Operation::kMergeBegin, begin.SerializeAsString());
}

Response MergeSteps::Freeze(uint64_t left, uint64_t right) {
  storage::v1::FreezeRange freeze;
  freeze.set_left_range_id(left);
  const RangeDescriptor descriptor = Of(left);
  for (const auto& replica : descriptor.replicas()) freeze.add_store_ids(replica.store_id());
  return Step(right, Operation::kFreeze, freeze.SerializeAsString());
}

FreezeResult MergeSteps::Frozen(const Response& response) {
  FreezeResult frozen;
  CHECK(response.outcome == Outcome::kOk) << response.message;
  CHECK(frozen.ParseFromString(std::string(response.body)));
  return frozen;
}

Response MergeSteps::Absorb(uint64_t left, const FreezeResult& frozen) {
  storage::v1::MergeRanges merge;
  *merge.mutable_frozen() = frozen;
  return Step(left, Operation::kMerge, merge.SerializeAsString());
}

Response MergeSteps::GiveUp(uint64_t left) {
  const RangeDescriptor noted = Of(left);
  CHECK(noted.has_merge());
  Response response = Step(left, Operation::kMergeAbandon, Noted<storage::v1::MergeAbandon>(noted));
  if (response.outcome != Outcome::kOk) return response;
  storage::v1::ThawRange thaw;
  thaw.set_left_range_id(left);
  thaw.set_right_generation(noted.merge().right_generation());
  response = Step(noted.merge().right_range_id(), Operation::kThaw, thaw.SerializeAsString());
  if (response.outcome != Outcome::kOk) return response;
  return Step(left, Operation::kMergeEnd, Noted<storage::v1::MergeEnd>(noted));
}

Response MergeSteps::Merge(uint64_t left, uint64_t right) {
  Response response = Note(left, right);
  if (response.outcome != Outcome::kOk) return response;
  response = Freeze(left, right);
  if (response.outcome != Outcome::kOk) return response;
  return Absorb(left, Frozen(response));
}

std::string MergeSteps::FreezeAfterAThaw(uint64_t left, uint64_t right) {
  storage::v1::MergeBegin begin;
  *begin.mutable_right() = Of(right);
  CHECK(Note(left, right).outcome == Outcome::kOk);
  const uint64_t generation = Frozen(Freeze(left, right)).right().generation();
  cluster_->RunFor(100);
  for (int id = 1; id <= 3; ++id) {
    CHECK(cluster_->engine(id).StartFlush().ok());
    cluster_->engine(id).CompleteFlush();
  }
  CHECK(GiveUp(left).outcome == Outcome::kOk);
  CHECK(Set(right, "z", "after the thaw").outcome == Outcome::kOk);
  CHECK(Step(left, Operation::kMergeBegin, begin.SerializeAsString()).outcome == Outcome::kOk);
  for (int id = 1; id <= 3; ++id) cluster_->Crash(id);
  for (int id = 1; id <= 3; ++id) cluster_->Restart(id);

  storage::v1::FreezeRange freeze;
  freeze.set_left_range_id(left);
  std::deque<KeptAnswer> answers;
  cluster_->before_turn = [&](int id) {
    Request request;
    request.range = RangeId(right);
    request.generation = Generation(generation);
    request.operation = Operation::kFreeze;
    request.first_key = DefaultKey("m");
    request.body = absl::Cord(freeze.SerializeAsString());
    request.completion = &answers.emplace_back();
    cluster_->store(id).Submit(cluster_->NowAt(id), std::move(request));
  };
  CHECK_EQ(Value(right, "z"), "after the thaw");
  cluster_->before_turn = nullptr;
  cluster_->RunFor(100);
  for (const KeptAnswer& answer : answers) {
    CHECK(answer.got.has_value());
    if (answer.got->outcome == Outcome::kOk &&
        Absorb(left, Frozen(*answer.got)).outcome == Outcome::kOk) {
      return "One Serving Range: a range that serves was absorbed";
    }
    if (answer.got->outcome == Outcome::kOk) return "One Serving Range: a thaw was overlooked";
  }
  return "";
}

std::string MergeSteps::AbsorbTwice(uint64_t left, uint64_t right, bool by_snapshot) {
  CHECK(Lead(left, 1));
  CHECK(Lead(right, 2));
  storage::v1::MergeBegin begin;
  *begin.mutable_right() = Of(right);
  CutOff(left, 2);
  CHECK(Merge(left, right).outcome == Outcome::kOk);
  CHECK(Split(left, "m", right + 1).outcome == Outcome::kOk);
  Of(right + 1);
  if (by_snapshot) {
    // Store 2 hears nothing of the keys from "m" on, so it keeps its leftover.
    bool cut_off = true;
    cluster_->drop = [&](const consensus::Message& message) {
      return message.to_store == StoreId(2) && (cut_off || message.range != RangeId(left));
    };
    for (int i = 0; i < 60; ++i) {
      CHECK(Set(left, "b" + std::to_string(i), std::string(100, 'v')).outcome == Outcome::kOk);
    }
    cluster_->RunFor(1500);  // The others cut their logs.
    cut_off = false;
    CHECK(cluster_->Converges(left));
    CHECK(Lead(left, 2));
    CHECK(!IsGone(2, right));
    CutOff(right, 2);
  }
  const Response noted = Step(left, Operation::kMergeBegin, begin.SerializeAsString());
  if (noted.outcome == Outcome::kOk) Absorb(left, Frozen(Freeze(left, right)));
  cluster_->drop = nullptr;
  if (Set(left, "a", "goes on").outcome != Outcome::kOk || !cluster_->Converges(left)) {
    return "Convergence: a member waits for ever to absorb a range again";
  }
  return noted.outcome == Outcome::kFailedPrecondition ? "" : "an absorbed range was not refused";
}

bool MergeSteps::Lead(uint64_t range, int store) {
  return cluster_->RunUntil([&] {
    const int leader = cluster_->Leader(range);
    if (leader != 0 && leader != store) {
      (void)cluster_->store(leader).TransferLease(cluster_->NowAt(leader), RangeId(range),
                                                  StoreId(static_cast<uint64_t>(store)));
    }
    return leader == store;
  });
}

void MergeSteps::CutOff(uint64_t range, int store) {
  cluster_->drop = [=](const consensus::Message& message) {
    return message.range == RangeId(range) &&
           message.to_store == StoreId(static_cast<uint64_t>(store));
  };
}

}  // namespace rasputin::range
