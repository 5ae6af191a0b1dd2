// See writer.h.

#include "tests/sim/transactions/writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

namespace {

using Operations = google::protobuf::RepeatedPtrField<txn::v1::Operation>;

template <typename Set>
void FillSet(const Write& write, Set* set) {
  set->set_key(write.key);
  set->set_value(*write.value);
  set->set_expires_after_ms(write.ttl_ms);
  set->set_keep_expiry(write.keeps_expiry);
}

void FillBranch(const Branch& branch, const std::string& collection, Operations* out) {
  for (const Write& write : branch.writes) {
    txn::v1::Operation* operation = out->Add();
    if (write.amount) {
      kv::v1::AddOperation* add = operation->mutable_add();
      add->set_key(write.key);
      add->set_amount(*write.amount);
      add->set_expires_after_ms(write.ttl_ms);
    } else if (write.value) {
      FillSet(write, operation->mutable_set());
      operation->mutable_set()->set_lease_id(write.lease_id);
    } else {
      operation->mutable_delete_()->set_key(write.key);
    }
  }
  for (const std::string& key : branch.gets) out->Add()->mutable_get()->set_key(key);
  for (txn::v1::Operation& operation : *out) operation.set_collection(collection);
}

txn::v1::CommitRequest CommitOf(const Plan& plan, const std::string& collection,
                                const std::string& event) {
  txn::v1::CommitRequest commit;
  commit.set_turn(plan.turn);
  for (const Condition& condition : plan.conditions)
    FillComparison(condition, collection, commit.add_comparisons());
  FillBranch(plan.operations, collection, commit.mutable_operations());
  FillBranch(plan.otherwise, collection, commit.mutable_otherwise());
  if (plan.into_dropped) {
    txn::v1::Operation* operation = commit.add_operations();
    operation->set_collection(kDroppedCollection);
    FillSet(plan.operations.writes[0], operation->mutable_set());
  }
  if (plan.has_event) {
    txn::v1::LogAppend* append = commit.add_appends();
    append->set_collection(kEventsCollection);
    append->set_stream(kEventsStream);
    append->add_records()->set_value(event);
  }
  return commit;
}

std::unique_ptr<google::protobuf::Message> MessageOf(const Plan& plan,
                                                     const std::string& collection,
                                                     const type::v1::RequestId& id,
                                                     const std::string& event) {
  const auto with_id = [&](auto message) {
    if (!plan.without_id) *message.mutable_request_id() = id;
    return std::make_unique<decltype(message)>(std::move(message));
  };
  if (plan.method == Rpc::kTxnCommit) return with_id(CommitOf(plan, collection, event));
  const Write& write = plan.operations.writes[0];
  if (plan.method == Rpc::kKvDelete) {
    kv::v1::DeleteRequest deletion;
    deletion.set_collection(collection);
    deletion.set_key(write.key);
    return with_id(deletion);
  }
  if (plan.method == Rpc::kKvSet) {
    kv::v1::SetRequest set;
    set.set_collection(collection);
    FillSet(write, &set);
    set.set_lease_id(write.lease_id);
    return with_id(set);
  }
  kv::v1::CasRequest cas;
  cas.set_collection(collection);
  FillSet(write, &cas);
  cas.set_expected_absent(true);
  if (const auto& version = plan.conditions[0].facts[0].version) cas.set_expected_version(*version);
  return with_id(cas);
}

// [L-46] A failed comparison names its own key, and a lock names one of the request or none.
bool NamesOwnConflict(const Plan& plan, const std::string& collection, const Reply& reply) {
  if (reply.ok() && plan.method != Rpc::kTxnCommit) return true;
  const txn::v1::CommitRequest commit = CommitOf(plan, collection, "");
  v1::ConflictKey named;
  const auto is_named = [&named](const txn::v1::Comparison& one) {
    return one.key() == named.key() && one.has_interval() == named.is_interval() &&
           one.interval().end() == named.end();
  };
  if (reply.ok()) {
    const auto response = Parse<txn::v1::CommitResponse>(reply.body);
    named = response.conflict();
    if (response.success()) return !response.has_conflict();
    return is_named(commit.comparisons(static_cast<int>(response.failed_comparison())));
  }
  const auto detail = client::MakeCallError(reply.code, reply.message, reply.details).detail;
  if (!detail.has_value() || !detail->has_conflict()) return true;
  named = detail->conflict();
  const auto has_key = [&named](const txn::v1::Operation& one) {
    return one.get().key() + one.set().key() + one.delete_().key() + one.add().key() == named.key();
  };
  return absl::c_any_of(commit.comparisons(), is_named) ||
         absl::c_any_of(commit.operations(), has_key) ||
         absl::c_any_of(commit.otherwise(), has_key);
}

void AddConditions(const Plan& plan, Op* op) {
  for (const Condition& condition : plan.conditions) {
    op->facts.insert(op->facts.end(), condition.facts.begin(), condition.facts.end());
  }
}

void AddDeletion(const Write& write, const kv::v1::DeleteResponse& response, Op* op) {
  if (!response.found()) return op->facts.push_back({write.key});
  op->facts.push_back({write.key, true, response.previous_version(), response.previous_value()});
  op->writes.push_back(write);
}

void ReadCommit(const Plan& plan, const txn::v1::CommitResponse& response, Op* op) {
  const Branch& branch = response.success() ? plan.operations : plan.otherwise;
  if (response.success()) {
    AddConditions(plan, op);
  } else {
    CHECK_LT(response.failed_comparison(), plan.conditions.size());
    op->refuted = plan.conditions[response.failed_comparison()].facts;
  }
  CHECK_EQ(static_cast<size_t>(response.results_size()),
           branch.writes.size() + branch.gets.size() +
               (plan.into_dropped && response.success() ? 1 : 0));
  CHECK_EQ(response.appended_size(), plan.has_event && response.success() ? 1 : 0);
  op->version = response.version();
  op->queue = response.queue();
  for (const auto& appended : response.appended()) op->offset = appended.first_offset();
  auto result = response.results().begin();
  for (const Write& write : branch.writes) {
    if (write.amount) {
      CHECK_EQ(result->add().version(), response.version());
      op->writes.emplace_back(write).value = absl::StrCat(result->add().sum());
    } else if (write.value) {
      CHECK_EQ(result->set().version(), response.version());
      op->writes.push_back(write);
    } else {
      AddDeletion(write, result->delete_(), op);
    }
    ++result;
  }
  for (const std::string& key : branch.gets) {
    op->facts.push_back(FactOf(key, result->get().found(), result->get()));
    ++result;
  }
  if (branch.writes.empty()) op->reads = Op::Reads::kAt;
}

// Replaces what `op` says of versions, reads and writes.
void ReadAnswer(const Plan& plan, const absl::Cord& body, Op* op) {
  op->facts.clear();
  op->refuted.clear();
  op->writes.clear();
  op->offset.reset();
  if (plan.method == Rpc::kTxnCommit)
    return ReadCommit(plan, Parse<txn::v1::CommitResponse>(body), op);
  const Write& write = plan.operations.writes[0];
  if (plan.method == Rpc::kKvSet) {
    op->version = Parse<kv::v1::SetResponse>(body).version();
    op->writes = {write};
  } else if (plan.method == Rpc::kKvDelete) {
    const auto response = Parse<kv::v1::DeleteResponse>(body);
    op->version = response.version();
    AddDeletion(write, response, op);
  } else if (const auto cas = Parse<kv::v1::CasResponse>(body); cas.success()) {
    op->version = cas.version();
    op->writes = {write};
    AddConditions(plan, op);
  } else {
    op->refuted = plan.conditions[0].facts;
    op->facts = {cas.found() ? Fact{write.key, true, cas.version(), cas.value()} : Fact{write.key}};
  }
  if (op->writes.empty()) op->reads = Op::Reads::kFrom;
}

std::string Summarise(const Op& op) {
  std::string text = (op.refuted.empty() ? "success at " : "failure at ") + VersionText(op.version);
  for (const Fact& fact : op.facts) absl::StrAppend(&text, ", ", ToString(fact));
  for (const Write& write : op.writes) {
    if (write.amount) absl::StrAppend(&text, ", sum ", *write.value);
  }
  if (op.offset) absl::StrAppend(&text, ", offset ", *op.offset);
  return text;
}

uint64_t LeaseOf(const Plan& plan) {
  return plan.operations.writes.empty() ? 0 : plan.operations.writes[0].lease_id;
}

}  // namespace

void FillComparison(const Condition& condition, const std::string& collection,
                    txn::v1::Comparison* out) {
  out->set_collection(collection);
  if (condition.span) {
    out->set_key(condition.span->start);
    out->mutable_interval()->set_end(condition.span->end);
    for (const Fact& fact : condition.facts) {
      if (!fact.present) continue;
      txn::v1::KeyVersion* row = out->mutable_interval()->add_rows();
      row->set_key(fact.key);
      row->set_version(*fact.version);
    }
    return;
  }
  const Fact& fact = condition.facts[0];
  out->set_key(fact.key);
  if (!fact.present) return out->set_absent(true);
  if (fact.version) return out->set_version(*fact.version);
  if (fact.value) return out->set_value(*fact.value);
  out->set_present(true);
}

struct Writer::Request {
  Plan plan;
  type::v1::RequestId id;
  std::unique_ptr<google::protobuf::Message> message;
  Op* op = nullptr;
  Done done;
  int under_way = 0;
  bool maybe_executed = false;
  std::string answer;  // The summary of the first final answer.
};

type::v1::RequestId Writer::NextId() {
  type::v1::RequestId id;
  id.set_client_id(stage_->random.Next() | 1);
  if (!idle_sessions_.empty()) {
    id = idle_sessions_.back();
    idle_sessions_.pop_back();
  }
  // A step of 1,024 takes the slot of the previous request, whose repeats may still be under way.
  id.set_sequence(id.sequence() + (stage_->random.Chance(0.1) ? 1024 : 1));
  if (stage_->random.Chance(0.3)) id.set_acked_below(id.sequence());
  id.set_issued_at_ms(stage_->clocks.TrueMs());
  return id;
}

const Op& Writer::Submit(const std::string& kind, Plan plan, Done done) {
  const auto request = std::make_shared<Request>();
  Op* op = request->op = stage_->Begin(kind);
  const std::string number = op->what.substr(op->what.find('#'));
  for (Write& write : plan.operations.writes) {
    if (write.value && !IsCounter(write.key)) *write.value += number;
  }
  for (Write& write : plan.otherwise.writes) {
    if (write.value && !IsCounter(write.key)) *write.value += number + "-otherwise";
  }
  op->reads = Op::Reads::kBefore;
  op->writes = plan.operations.writes;
  op->is_transaction = plan.method == Rpc::kTxnCommit || LeaseOf(plan) != 0;
  AddConditions(plan, op);
  if (op->writes.empty() && plan.otherwise.writes.empty()) plan.without_id = true;
  if (!plan.without_id) request->id = NextId();
  request->message = MessageOf(plan, stage_->collection, request->id, op->what);
  request->plan = std::move(plan);
  request->done = std::move(done);
  unsettled_[op->what];
  Send(request, 0, request->plan.node);
  Random& random = stage_->random;
  if (request->plan.without_id || !random.Chance(stage_->load.repeated)) return *op;
  // A repeat at the same node may wait in one queue with its original.
  const int node = random.Chance(0.5) ? request->plan.node : -1;
  Send(request, random.ExponentialNs((random.Chance(0.7) ? 1 : 50) * kMillisecond), node);
  return *op;
}

void Writer::Send(const std::shared_ptr<Request>& request, RealTime delay, int node) {
  ++request->under_way;
  stage_->After(delay, [this, request, node] {
    stage_->Call(
        request->plan.method, *request->message,
        [this, request](const Reply& reply) { OnReply(request, reply); }, 0, node);
  });
}

void Writer::OnReply(const std::shared_ptr<Request>& request, const Reply& reply) {
  const Plan& plan = request->plan;
  if (!NamesOwnConflict(plan, stage_->collection, reply))
    stage_->Violate("Errors", request->op->what + " was told of a conflict on another key");
  Op* op = request->op;
  if (reply.ok() || (reply.reason == v1::ERROR_REASON_NOT_FOUND && LeaseOf(plan) != 0))
    OnAnswer(request.get(), reply);
  request->maybe_executed = request->maybe_executed || reply.unknown;
  if (--request->under_way == 0) {
    if (op->fate == Op::Fate::kUnknown && !request->maybe_executed) op->fate = Op::Fate::kRefused;
    if (op->fate != Op::Fate::kUnknown || plan.without_id || plan.into_dropped) {
      unsettled_.erase(op->what);
    } else {
      unsettled_[op->what] = reply.message;
      Send(request, stage_->random.ExponentialNs(100 * kMillisecond), -1);
    }
  }
  if (request->done != nullptr) std::exchange(request->done, nullptr)(*op);
}

// That the lease of a write has ended is as final as a response.
void Writer::OnAnswer(Request* request, const Reply& reply) {
  Op told = *request->op;
  if (reply.ok()) ReadAnswer(request->plan, reply.body, &told);
  const std::string answer = reply.ok() ? Summarise(told) : "no lease";
  if (!request->answer.empty()) {
    ++stage_->totals["repeats with the same answer"];
    if (answer == request->answer) return;
    return stage_->Violate(
        "Exactly Once", absl::StrCat(ToString(*request->op), " was answered with ", request->answer,
                                     ", and then with ", answer));
  }
  request->answer = answer;
  if (!request->plan.without_id) idle_sessions_.push_back(request->id);
  *request->op = std::move(told);
  if (reply.ok()) return stage_->Complete(request->op);
  request->op->fate = Op::Fate::kRefused;
  LeaseLife& lease = stage_->journal.leases.at(LeaseOf(request->plan));
  lease.found_ended = std::min(lease.found_ended, stage_->now());
}

std::string Writer::Unsettled() const {
  if (unsettled_.empty()) return "";
  return unsettled_.begin()->first + " gets no answer: " + unsettled_.begin()->second;
}

}  // namespace rasputin::sim::transactions
