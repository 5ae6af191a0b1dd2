// See order_book.h.

#include "tests/sim/collections/order_book.h"

#include <glog/logging.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kShopStart[] = "a-shop/";
constexpr char kShopEnd[] = "a-shop0";
constexpr char kOrderPrefix[] = "a-shop/order/";
constexpr char kNoCounter[] = "a-shop/text";
// The first exists from the start, and expires long after the run.
constexpr const char* kShopCounters[] = {"a-shop/expiring", "a-shop/sold"};

kv::v1::AddOperation* AddTo(const char* key, int64_t amount, txn::v1::CommitRequest* commit) {
  kv::v1::AddOperation* add = commit->add_operations()->mutable_add();
  add->set_key(key);
  add->set_amount(amount);
  return add;
}

}  // namespace

void OrderBook::Require(bool holds, const std::string& what) const {
  if (!holds) stage_->Violate("Orders", what);
}

void OrderBook::Prepare() {
  constexpr uint64_t kDayMs = 86'400'000;
  txn::v1::CommitRequest commit;
  *commit.mutable_request_id() = stage_->NewRequestId();
  AddTo(kShopCounters[0], 0, &commit)->set_expires_after_ms(kDayMs);
  kv::v1::SetOperation* text = commit.add_operations()->mutable_set();
  text->set_key(kNoCounter);
  text->set_value("12 apples");
  const Reply reply = stage_->Demand(Rpc::kTxnCommit, commit);
  counter_expires_ = Parse<txn::v1::CommitResponse>(reply.body).version() + (kDayMs << 16);
}

// Without keys or without events, the commit may lie in one range.
void OrderBook::Place(const Events& events, const Then& done) {
  Random& random = stage_->random;
  Order order{{}, events};
  txn::v1::CommitRequest& commit = order.commit;
  *commit.mutable_request_id() = stage_->NewRequestId();
  for (const auto& [ledger, event] : events) {
    event->request.clear_expected_offset();
    event->request.clear_time_ms();
    txn::v1::LogAppend* append = commit.add_appends();
    append->set_collection(event->request.collection());
    append->set_stream(ledger->stream);
    append->set_partition(ledger->partition);
    for (const auto& record : event->request.records())
      CHECK(append->add_records()->ParseFromString(record.SerializeAsString()));
  }
  if (events.empty() || random.Chance(0.8)) {
    commit.add_operations()->mutable_set()->set_key(
        absl::StrCat(kOrderPrefix, commit.request_id().client_id()));
    for (const char* counter : kShopCounters) {
      if (random.Chance(0.5)) AddTo(counter, random.Between(-9, 9), &commit);
    }
    order.must_fail = random.Chance(0.15);
  }
  if (order.must_fail && random.Chance(0.5)) {
    AddTo(kNoCounter, 1, &commit);
  } else if (order.must_fail) {
    commit.add_comparisons()->set_key(kNoCounter);
    commit.mutable_comparisons(0)->set_absent(true);
  }
  if (random.Chance(0.1)) return Send(std::move(order), [this, done] { LoseCounter("", done); });
  Send(std::move(order), done);
}

void OrderBook::LoseCounter(const std::string& turn, const Then& done) {
  txn::v1::CommitRequest commit;
  commit.add_comparisons()->set_key(kShopCounters[0]);
  commit.mutable_comparisons(0)->set_version(1);
  commit.add_operations()->mutable_set()->set_key(kShopCounters[0]);
  *commit.mutable_request_id() = stage_->NewRequestId();
  commit.set_turn(turn);
  stage_->Write(Rpc::kTxnCommit, commit, [this, turn, done](const Reply& lost) {
    if (!lost.ok()) return done();
    if (!turn.empty()) {
      stage_->Hit("log: a transaction has lost in its turn");
      return done();
    }
    txn::v1::AwaitTurnRequest request;
    request.set_queue(Parse<txn::v1::CommitResponse>(lost.body).queue());
    const auto on_turn = [this, done](const Reply& reply) {
      const std::string given = Parse<txn::v1::AwaitTurnResponse>(reply.body).turn();
      if (given.empty()) return done();
      stage_->After(stage_->random.Between(0, 300) * kMillisecond,
                    [this, given, done] { LoseCounter(given, done); });
    };
    stage_->Write(Rpc::kTxnAwaitTurn, request, on_turn, [](const Reply&) {});
  });
}

// The ledgers need every outcome, so a commit is repeated for as long as that can help.
void OrderBook::Send(Order order, const Then& done) {
  stage_->Write(Rpc::kTxnCommit, order.commit, [this, order, done](const Reply& reply) mutable {
    Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
    const auto response = Parse<txn::v1::CommitResponse>(reply.body);
    if (reply.ok())
      Require(response.success() != order.must_fail, "a commit has the wrong outcome");
    if (response.success()) OnCommitted(order, response);
    if (absl::StrContains(reply.message, "no decimal integer")) {
      Require(order.must_fail, reply.message);
      stage_->Hit("log: an add has failed its commit");
    }
    order.unknown |= reply.unknown;
    if (reply.ok() || !order.unknown || order.must_fail) return done();
    if (reply.reason != v1::ERROR_REASON_SESSION_EXPIRED)
      return stage_->After(100 * kMillisecond, [this, order, done] { Send(order, done); });
    has_unknown_ = true;
    for (const auto& [ledger, event] : order.events) event->unknown = true;
    done();
  });
}

void OrderBook::OnCommitted(const Order& order, const txn::v1::CommitResponse& response) {
  if (response.results_size() != order.commit.operations_size() ||
      response.appended_size() != order.commit.appends_size()) {
    return Require(false, "an answer lacks results");
  }
  for (int i = 0; i < response.results_size(); ++i) {
    const txn::v1::Operation& operation = order.commit.operations(i);
    if (operation.has_set()) orders_[operation.set().key()] = response.version();
    if (!operation.has_add()) continue;
    adds_[operation.add().key()][response.version()] = {operation.add().amount(),
                                                        response.results(i).add().sum()};
  }
  for (int i = 0; i < response.appended_size(); ++i) {
    const auto& [ledger, event] = order.events[i];
    const txn::v1::LogAppended& appended = response.appended(i);
    Require(appended.stream() == ledger->stream && appended.partition() == ledger->partition,
            "an answer names the wrong partition");
    log::v1::AppendResponse alone;
    alone.set_success(true);
    alone.set_first_offset(appended.first_offset());
    alone.set_version(response.version());
    ledger->OnAnswer(event, alone);
    stage_->Hit("log: an event was committed");
  }
}

void OrderBook::Finish() {
  if (has_unknown_) {
    ++stage_->totals["runs with an unknown order"];
    return;
  }
  kv::v1::ScanRequest scan;
  scan.set_start(kShopStart);
  scan.set_end(kShopEnd);
  std::map<std::string, uint64_t> orders;
  std::map<std::string, kv::v1::KeyValue> rows;
  const Reply reply = stage_->Demand(Rpc::kKvScan, scan);
  for (const absl::Cord& bytes : reply.pages) {
    const auto page = Parse<kv::v1::ScanResponse>(bytes);
    for (const kv::v1::KeyValue& row : page.rows()) {
      rows[row.key()] = row;
      if (absl::StartsWith(row.key(), kOrderPrefix)) orders[row.key()] = row.version();
    }
  }
  Require(orders == orders_, "the stored orders are not those that were committed");
  Require(rows[kShopCounters[0]].expires() == counter_expires_, "an add has changed an expiry");
  for (const char* counter : kShopCounters) {
    int64_t sum = 0;
    for (const auto& [version, add] : adds_[counter]) {
      Require((sum += add.first) == add.second, "an add has answered with a wrong sum");
    }
    const bool exists = counter == kShopCounters[0] || !adds_[counter].empty();
    Require(rows[counter].value() == (exists ? absl::StrCat(sum) : ""), "a counter is wrong");
  }
}

}  // namespace rasputin::sim::collections
