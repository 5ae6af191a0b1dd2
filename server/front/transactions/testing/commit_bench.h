// Real front ends and a real store, between which a test can hold up single messages.
//
// The network and the clock move only while a method runs them. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_TESTING_COMMIT_BENCH_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_TESTING_COMMIT_BENCH_H_

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "range/testing/test_cluster.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/ports/range_store_port.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {

// Store 1 holds all ranges, so its node is the lock resolver. Nodes 2 and 3 coordinate. The ranges
// begin at "", "h" and "p".
class CommitBench : public ::testing::Test {
 protected:
  using CommitRequest = txn::v1::CommitRequest;
  using CommitResponse = txn::v1::CommitResponse;
  using Operation = kv::Operation;
  using milliseconds = std::chrono::milliseconds;

  // Reads steps: `k=v` sets, `k` gets, `-k` deletes, `+k` adds 1, `?k=v` and `?k` (absent) compare,
  // and `else`.
  static CommitRequest Txn(const std::string& steps, uint64_t sequence = 0) {
    CommitRequest request;
    auto* branch = request.mutable_operations();
    for (const absl::string_view step : absl::StrSplit(steps, ' ', absl::SkipEmpty())) {
      const std::pair<std::string, std::string> words = absl::StrSplit(step, '=');
      const auto& [key, value] = words;
      if (key == "else") {
        branch = request.mutable_otherwise();
      } else if (key[0] == '?') {
        auto* comparison = request.add_comparisons();
        comparison->set_key(key.substr(1));
        value.empty() ? comparison->set_absent(true) : comparison->set_value(value);
      } else if (key[0] == '-') {
        branch->Add()->mutable_delete_()->set_key(key.substr(1));
      } else if (key[0] == '+') {
        auto* add = branch->Add()->mutable_add();
        add->set_key(key.substr(1));
        add->set_amount(1);
      } else if (value.empty()) {
        branch->Add()->mutable_get()->set_key(key);
      } else {
        auto* set = branch->Add()->mutable_set();
        set->set_key(key);
        set->set_value(value);
      }
    }
    if (sequence == 0) return request;
    request.mutable_request_id()->set_client_id(7);
    request.mutable_request_id()->set_sequence(sequence);
    request.mutable_request_id()->set_issued_at_ms(1'700'000'000'000);
    return request;
  }

  // Shows the branch, and the values of gets and deletions: `_` is absent, and `~` left out.
  static std::string Show(const FakeCall& call) {
    if (!call.result.has_value()) return "no answer";
    if (!call.ok()) return absl::StatusCodeToString(call.result->code);
    const auto response = call.Body<CommitResponse>();
    std::string text =
        response.success() ? "ok" : absl::StrCat("else", response.failed_comparison());
    for (const auto& result : response.results()) {
      if (result.has_add()) absl::StrAppend(&text, " +", result.add().sum());
      if (result.has_set() || result.has_add()) continue;
      std::string value = result.get().value() + result.delete_().previous_value();
      if (value.size() > 20) value = absl::StrCat("[", value.size(), "]");
      if (result.get().value_omitted() || result.delete_().value_omitted()) value = "~";
      absl::StrAppend(&text, " ", result.get().found() || result.delete_().found() ? value : "_");
    }
    return text;
  }

  struct Message {
    bool Is(Operation operation, const std::string& key) const {
      return request.payload.operation == operation &&
             request.payload.first_key == api::FullKey(2, key);
    }
    int asker = 0;
    int asked = 0;
    ForwardRequest request;
    std::optional<ForwardReply> reply;
  };

  struct Node final : PeerPort, VersionPort {
    Node(CommitBench* owner, int store)
        : test(owner), id(store), port(&owner->stores_.store(store)) {}
    bool Forward(StoreId to, ForwardRequest request) override {
      ++test->sent_[request.payload.operation];
      test->asked_[request.id] = request;
      test->network_.push_back({id, static_cast<int>(to.value()), std::move(request), {}});
      return true;
    }
    void Reply(StoreId to, ForwardReply reply) override {
      ForwardRequest request = std::move(test->asked_[reply.id]);
      test->network_.push_back(
          {static_cast<int>(to.value()), id, std::move(request), std::move(reply)});
    }
    void Record(uint32_t, uint32_t) override {}
    RecordedVersions recorded() const override {
      return {range::kNewestClusterVersion, range::kNewestClusterVersion, ""};
    }

    CommitBench* const test;
    const int id;
    RangeStorePort port;
    std::unique_ptr<FrontEnd> front;
  };

  CommitBench() : stores_({/*members=*/1, /*stores=*/3, {}, false, {}, {}, {}}) {
    for (const int id : {1, 2, 3}) Restart(id);
    stores_.RunUntil([&] { return stores_.Leader(1) != 0 && stores_.Leader(2) != 0; });
    Split("h");
    Split("p");
    for (const int id : {2, 3}) LearnRoutes(id);
    sent_.clear();
  }

  void TearDown() override {
    holds_ = unled_ = nullptr;
    EXPECT_TRUE(RunUntil([&] { return LockRows() == 0; }));
  }

  void Restart(int id) {
    auto& node = nodes_[id] = std::make_unique<Node>(this, id);
    FrontPorts ports{&node->port, node.get()};
    ports.versions = node.get();
    ++options_.seed;
    node->front = std::make_unique<FrontEnd>(options_, ports);
  }
  void LearnRoutes(int id) { Commit(id, Txn("a i q")); }
  // Gives each commit of node 2 an attempt of its own, as if it could join no group.
  void ForbidGroups() {
    options_.transactions.group_members_max = 1;
    Restart(2);
    LearnRoutes(2);
    sent_.clear();
  }

  bool RunUntil(const std::function<bool()>& done, int ms = 20'000) {
    for (; ms > 0 && !done(); --ms) {
      stores_.RunFor(1);
      for (Message& message : std::exchange(network_, {})) {
        if (holds_ != nullptr && holds_(message)) {
          network_.push_back(std::move(message));
        } else if (message.reply.has_value()) {
          nodes_[message.asker]->front->OnForwardReply(stores_.Now(), StoreId(message.asked),
                                                       *message.reply);
        } else if (unled_ != nullptr && unled_(message)) {
          ForwardReply refusal;
          refusal.id = message.request.id;
          refusal.response.outcome = range::Outcome::kNotLeader;
          nodes_[message.asked]->Reply(StoreId(message.asker), std::move(refusal));
        } else {
          nodes_[message.asked]->front->OnForward(stores_.Now(), StoreId(message.asker),
                                                  message.request);
        }
      }
      for (auto& [id, node] : nodes_) {
        node->front->BeginTurn();
        node->front->Run(stores_.Now());
      }
    }
    return done();
  }
  void RunFor(int ms) {
    RunUntil([] { return false; }, ms);
  }

  // These hold up node 2's requests for a key, or their replies.
  void HoldRequests(Operation operation, const std::string& key) {
    holds_ = [=](const Message& m) { return m.asker == 2 && !m.reply && m.Is(operation, key); };
  }
  void HoldReplies(Operation operation, const std::string& key) {
    holds_ = [=](const Message& m) { return m.asker == 2 && m.reply && m.Is(operation, key); };
  }

  FakeCall& Start(int id, const google::protobuf::MessageLite& request, int timeout_ms = 15'000,
                  Rpc method = Rpc::kTxnCommit) {
    FakeCall& call = calls_.emplace_back();
    const ClockReading now = stores_.Now();
    call.id = nodes_[id]->front->Start(now, {method, absl::Cord(request.SerializeAsString()),
                                             now.boot + milliseconds(timeout_ms), &call, caller_});
    return call;
  }
  FakeCall& Await(FakeCall& call) {
    EXPECT_TRUE(RunUntil([&] { return call.result.has_value(); }));
    return call;
  }
  std::string Commit(int id, const CommitRequest& request, int timeout_ms = 15'000) {
    return Show(Await(Start(id, request, timeout_ms)));
  }
  uint64_t LastVersion() const { return calls_.back().Body<CommitResponse>().version(); }

  void Administer(Rpc method, const google::protobuf::MessageLite& request) {
    EXPECT_EQ(Await(Start(1, request, 15'000, method)).result.value().message, "");
  }
  void Split(const std::string& key) {
    admin::v1::SplitRangeRequest request;
    request.set_split_key(key);
    Administer(Rpc::kClusterSplitRange, request);
  }
  void MergeFirstTwo() {
    admin::v1::MergeRangesRequest request;
    request.set_range_id(2);
    Administer(Rpc::kClusterMergeRanges, request);
  }

  int LockRows() {
    int count = 0;
    const auto rows = stores_.engine(1).NewIterator("l", "m");
    for (rows->Seek("l"); rows->Valid(); rows->Next()) ++count;
    return count;
  }
  const TransactionCounters& Counters(int id) { return nodes_[id]->front->counters().transactions; }

  std::deque<FakeCall> calls_;
  std::map<int, std::unique_ptr<Node>> nodes_;
  range::TestCluster stores_;
  FrontOptions options_;
  const Caller* caller_ = nullptr;
  std::vector<Message> network_;
  std::map<uint64_t, ForwardRequest> asked_;
  std::map<Operation, int> sent_;
  std::function<bool(const Message&)> holds_;
  std::function<bool(const Message&)> unled_;  // These requests find no leader.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_TESTING_COMMIT_BENCH_H_
