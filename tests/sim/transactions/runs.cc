// See runs.h.

#include "tests/sim/transactions/runs.h"

#include <glog/logging.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::sim::transactions {

struct Runs::Run {
  using Rows = std::map<std::string, Fact>;

  // What one run of the function has gathered.
  struct Progress {
    size_t steps = 0;
    std::vector<Condition> reads;
    Rows rows;
    std::vector<txn::v1::Comparison> summary;
    size_t summarised = 0;  // The summary stands for this many of the reads.
    bool lacks_version = false;
  };

  void Add(Condition read) {
    for (const Fact& fact : read.facts) progress.rows.emplace(fact.key, fact);
    progress.reads.push_back(std::move(read));
  }

  std::vector<Span> steps;  // A span of one key is a get, and any other is a scan.
  std::function<std::vector<Write>(const Rows&)> decide;  // A reader has none.
  Then then;
  RealTime began = 0;
  int tries_left = 5;  // Each further run takes one, and so does each wait without a turn.
  std::string turn;
  Progress progress;
};

void Runs::Act(const Then& then) {
  const auto run = std::make_shared<Run>();
  run->then = then;
  run->began = stage_->now();
  DrawFunction(run.get());
  while (run->steps.size() < 2 || random_.Chance(0.4)) {
    const auto place = static_cast<ptrdiff_t>(random_.Below(run->steps.size() + 1));
    run->steps.insert(run->steps.begin() + place,
                      random_.Chance(0.25) ? stage_->SomeSpan() : Span::Of(stage_->SomeKey()));
  }
  Continue(run);
}

void Runs::DrawFunction(Run* run) {
  const int group = stage_->SomeGroup();
  const uint64_t choice = random_.Below(6);
  if (choice == 0) {
    const std::string from = Stage::Key(group, "account");
    const std::string to = Stage::Key(stage_->OtherGroup(group), "account");
    run->steps = {Span::Of(from), Span::Of(to)};
    run->decide = [from, to, amount = random_.Between(1, 99)](const Run::Rows& rows) {
      return std::vector<Write>{{from, absl::StrCat(BalanceOf(rows.at(from)) - amount)},
                                {to, absl::StrCat(BalanceOf(rows.at(to)) + amount)}};
    };
  } else if (choice < 3) {
    // The adds to this counter never lose, so the transaction may need a reservation [T-71].
    const std::string key = Stage::Key(0, "counter");
    run->steps = {Span::Of(key)};
    run->decide = [key, keeps = random_.Chance(0.5)](const Run::Rows& rows) {
      const Fact& row = rows.at(key);
      return std::vector<Write>{
          {key, absl::StrCat(BalanceOf(row) + 1), 0, 0, keeps && row.present}};
    };
  } else {
    // One commit often writes the keys of one kind in several groups.
    const std::string key = stage_->SomeKey();
    for (int i = 0; i < stage_->load.groups; ++i) {
      run->steps.push_back(
          Span::Of(Stage::Key((group + i) % stage_->load.groups, key.substr(key.find('/') + 1))));
    }
  }
}

void Runs::Continue(const Shared& run) {
  stage_->After(random_.ExponentialNs(stage_->load.pause_mean), [this, run] {
    if (run->progress.steps < run->steps.size())
      return Read(run, run->steps[run->progress.steps++]);
    // [L-31] A reader commits only if it needs that for its version.
    if (run->decide == nullptr && !run->progress.lacks_version) return Leave(run);
    Commit(run);
  });
}

void Runs::Read(const Shared& run, const Span& span) {
  const bool scans = span.end != Span::Of(span.start).end;
  if (!scans && run->progress.rows.count(span.start) != 0) return Continue(run);
  if (!scans && !run->progress.reads.empty()) return Check(run, span.start);
  const auto done = [this, run, span, scans](const std::vector<Fact>& facts, uint64_t) {
    if (facts.empty()) return Leave(run);
    if (!scans) {
      run->Add({facts});
      return Continue(run);
    }
    run->Add({facts, span});
    Check(run, "");
  };
  if (scans) return reader_->Scan(span, {.each_page = true}, done);
  reader_->Get(span.start, {}, done);
}

void Runs::Check(const Shared& run, const std::string& key) {
  const Run::Progress& progress = run->progress;
  txn::v1::CommitRequest request;
  request.set_within_run(true);
  request.set_turn(run->turn);
  for (const txn::v1::Comparison& part : progress.summary) *request.add_comparisons() = part;
  for (size_t i = progress.summarised; i < progress.reads.size(); ++i)
    FillComparison(progress.reads[i], stage_->collection, request.add_comparisons());
  if (!key.empty()) {
    txn::v1::Operation* get = request.add_operations();
    get->set_collection(stage_->collection);
    get->mutable_get()->set_key(key);
  }
  Op* op = stage_->Begin("read within a run");
  stage_->Call(Rpc::kTxnCommit, request, [this, run, key, op](const Reply& reply) {
    if (!reply.ok()) return Leave(run);
    OnChecked(run, key, Parse<txn::v1::CommitResponse>(reply.body), op);
  });
}

void Runs::OnChecked(const Shared& run, const std::string& key,
                     const txn::v1::CommitResponse& response, Op* op) {
  Run::Progress& progress = run->progress;
  if (!response.success() && response.failed_comparison() < progress.summary.size()) {
    stage_->Hit(Situation::kSummaryOutdated);
    progress.summary.clear();
    progress.summarised = 0;
    return Check(run, key);
  }
  op->version = response.version();
  if (op->version != 0) op->reads = Op::Reads::kAt;
  if (!response.success()) {
    const size_t failed = response.failed_comparison() - progress.summary.size();
    op->refuted = progress.reads.at(progress.summarised + failed).facts;
    stage_->Complete(op);
    stage_->Hit(Situation::kRunEndedAtARead);
    return Lose(run, response.queue());
  }
  CHECK_EQ(response.results_size(), key.empty() ? 0 : 1);
  for (const kv::v1::BatchResult& result : response.results())
    run->Add({{FactOf(key, result.get().found(), result.get())}});
  for (const Condition& read : progress.reads)
    op->facts.insert(op->facts.end(), read.facts.begin(), read.facts.end());
  progress.lacks_version = op->version == 0;
  if (op->version == 0) {
    op->version = response.read_version();
    stage_->Hit(Situation::kRunWithoutAVersion);
  }
  stage_->Complete(op);
  if (!progress.summary.empty()) stage_->Hit(Situation::kSummaryHeld);
  progress.summary.assign(response.summary().begin(), response.summary().end());
  progress.summarised = progress.summary.empty() ? 0 : progress.reads.size();
  Continue(run);
}

void Runs::Commit(const Shared& run) {
  Plan plan;
  plan.conditions = run->progress.reads;
  if (run->decide != nullptr) plan.operations.writes = run->decide(run->progress.rows);
  plan.turn = run->turn;
  writer_->Submit("commit of a run", plan, [this, run](const Op& op) {
    if (!op.refuted.empty()) return Lose(run, op.queue);
    if (op.fate == Op::Fate::kDone && !run->turn.empty()) stage_->Hit(Situation::kWonInATurn);
    run->then();
  });
}

void Runs::Lose(const Shared& run, const std::string& queue) {
  run->turn.clear();
  run->progress = {};
  if (--run->tries_left == 0 || stage_->ending) return run->then();
  if (queue.empty()) return Continue(run);
  AwaitTurn(run, queue);
}

void Runs::AwaitTurn(const Shared& run, const std::string& queue) {
  txn::v1::AwaitTurnRequest request;
  request.set_queue(queue);
  request.set_waited_ms((stage_->now() - run->began) / kMillisecond);
  stage_->Call(Rpc::kTxnAwaitTurn, request, [this, run, queue](const Reply& reply) {
    if (!reply.ok()) return Continue(run);
    run->turn = Parse<txn::v1::AwaitTurnResponse>(reply.body).turn();
    if (run->turn.empty()) return Lose(run, queue);
    if (Parse<storage::v1::TxnTurn>(absl::Cord(run->turn)).reserves())
      stage_->Hit(Situation::kKeyReserved);
    // A client that dies leaves its turn unused.
    if (random_.Chance(0.03)) return run->then();
    Continue(run);
  });
}

void Runs::Leave(const Shared& run) {
  if (!run->turn.empty()) {
    txn::v1::CommitRequest request;
    request.set_turn(run->turn);
    stage_->Call(Rpc::kTxnCommit, request, [](const Reply&) {});
  }
  run->then();
}

}  // namespace rasputin::sim::transactions
