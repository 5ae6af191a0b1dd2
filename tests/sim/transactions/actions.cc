// See actions.h.

#include "tests/sim/transactions/actions.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::sim::transactions {

namespace {

Reader::Done Ignoring(const Then& then) {
  return [then](const std::vector<Fact>&, uint64_t) { then(); };
}

}  // namespace

const std::vector<Actions::Kind>& Actions::Kinds() {
  static const std::vector<Kind> kinds = {
      {"payments", &Mix::payments, &Actions::Pay},
      {"appends", &Mix::appends, &Actions::Append},
      {"skews", &Mix::skews, &Actions::ChangeDuty},
      {"tokens", &Mix::tokens, &Actions::PassToken},
      {"intervals", &Mix::intervals, &Actions::CompareInterval},
      {"mixes", &Mix::mixes, &Actions::CommitAnything},
      {"receipts", &Mix::receipts, &Actions::CommitWithReceipt},
      {"sums", &Mix::sums, &Actions::Sum},
      {"writes", &Mix::writes, &Actions::WriteOne},
      {"gets", &Mix::gets, &Actions::GetOne},
      {"snapshots", &Mix::snapshots, &Actions::TakeSnapshot},
      {"old_reads", &Mix::old_reads, &Actions::ReadOld},
      {"watches", &Mix::watches, &Actions::Watch},
      {"leases", &Mix::leases, &Actions::UseLease},
      {"runs", &Mix::runs, &Actions::RunFunction},
      {"rushes", &Mix::rushes, &Actions::Rush},
  };
  return kinds;
}

Actions::Actions(Stage* stage, Reader* reader, Writer* writer)
    : stage_(stage),
      random_(stage->random),
      reader_(reader),
      writer_(writer),
      leases_(stage, writer),
      runs_(stage, reader, writer),
      rushes_(stage, writer, &leases_) {
  for (const Kind& kind : Kinds())
    choices_.insert(choices_.end(), stage->load.mix.*kind.weight, &kind);
}

void Actions::Burst() {
  for (int i = 0; i < stage_->load.clients && clients_ < 3 * stage_->load.clients; ++i) {
    ++clients_;
    Continue(stage_->load.actions);
  }
}

void Actions::Continue(int actions_left) {
  if (actions_left == 0 || stage_->ending || choices_.empty()) {
    --clients_;
    return;
  }
  stage_->After(random_.ExponentialNs(300 * kMicrosecond), [this, actions_left] {
    const Kind* kind = choices_[random_.Below(choices_.size())];
    (this->*kind->act)([this, actions_left] { Continue(actions_left - 1); });
  });
}

void Actions::Submit(const char* kind, const Plan& plan, const Then& then) {
  writer_->Submit(kind, plan, [then](const Op&) { then(); });
}

Condition Actions::Unchanged(Fact fact) {
  if (random_.Chance(0.3)) fact.version.reset();
  return {{fact}};
}

void Actions::Update(const char* kind, const std::string& first, const std::string& second,
                     const Decide& decide, const Then& then) {
  reader_->Get(first, {}, [=, this](const Facts& a, uint64_t) {
    if (a.empty()) return then();
    reader_->Get(second, {}, [=, this](const Facts& b, uint64_t) {
      if (b.empty()) return then();
      Plan plan;
      plan.conditions = {Unchanged(a[0]), Unchanged(b[0])};
      plan.operations.writes = decide(a[0], b[0]);
      Submit(kind, plan, then);
    });
  });
}

void Actions::Pay(const Then& then) {
  const auto pay = [amount = random_.Between(1, 99)](const Fact& from, const Fact& to) {
    return std::vector<Write>{{from.key, absl::StrCat(BalanceOf(from) - amount)},
                              {to.key, absl::StrCat(BalanceOf(to) + amount)}};
  };
  const int group = stage_->SomeGroup();
  Update("bank transfer", Stage::Key(group, "account"),
         Stage::Key(stage_->OtherGroup(group), "account"), pay, then);
}

// The suffix that the writer adds is the new element. A list keeps only its latest ones.
void Actions::Append(const Then& then) {
  const auto append = [](const Fact& a, const Fact& b) {
    std::vector<Write> writes = {{a.key, a.value.value_or("")}, {b.key, b.value.value_or("")}};
    for (Write& write : writes) {
      if (write.value->size() > 100) write.value->erase(0, write.value->find('#', 10));
    }
    return writes;
  };
  const int group = stage_->SomeGroup();
  Update("list append", Stage::Key(group, "list"), Stage::Key(stage_->OtherGroup(group), "list"),
         append, then);
}

void Actions::ChangeDuty(const Then& then) {
  const auto change = [](const Fact& own, const Fact& other) {
    if (own.present || other.present)
      return std::vector<Write>{{own.present ? own.key : other.key}};
    return std::vector<Write>{{own.key, "off"}};
  };
  const int group = static_cast<int>(random_.Below(2));
  Update("write skew", Stage::Key(group, "duty"), Stage::Key(1 - group, "duty"), change, then);
}

void Actions::PassToken(const Then& then) {
  const std::string left = Stage::Key(0, "token");
  const std::string right = Stage::Key(1, "token");
  Plan plan;
  if (random_.Chance(0.4)) {
    plan.operations.gets = {left, right};
    return Submit("read-only transaction", plan, then);
  }
  plan.operations.writes = {{left, ""}, {right}};
  plan.otherwise.writes = {{left}, {right, ""}};
  if (random_.Chance(0.5)) {
    plan.conditions = {Condition{{Fact{left}}}};
  } else if (random_.Chance(0.5)) {
    std::swap(plan.operations, plan.otherwise);
  }
  Submit("move of a token", plan, then);
}

Write Actions::SomeWrite(int group) {
  Write write{Stage::Key(group, "free")};
  if (random_.Chance(0.25)) return write;
  write.value = "";
  write.ttl_ms = stage_->SomeTtlMs();
  return write;
}

Branch Actions::SomeBranch() {
  Branch branch;
  for (int group = 0; group < stage_->load.groups; ++group) {
    if (random_.Chance(0.5)) branch.writes.push_back(SomeWrite(group));
    if (random_.Chance(0.3)) branch.gets.push_back(stage_->SomeKey());
  }
  return branch;
}

void Actions::CompareInterval(const Then& then) {
  const Span span = stage_->SomeSpan();
  reader_->Scan(span, {}, [this, span, then](const Facts& facts, uint64_t) {
    if (facts.empty()) return then();
    Plan plan;
    plan.conditions = {{facts, span}};
    if (random_.Chance(0.8)) plan.operations.writes = {SomeWrite(stage_->SomeGroup())};
    if (random_.Chance(0.3)) plan.otherwise = SomeBranch();
    Submit("interval comparison", plan, then);
  });
}

void Actions::CommitAnything(const Then& then) {
  Plan plan;
  while (random_.Chance(0.4))
    plan.conditions.push_back({{Fact{stage_->SomeKey(), random_.Chance(0.7)}}});
  plan.operations = SomeBranch();
  if (plan.operations.writes.empty()) plan.operations.gets.push_back(stage_->SomeKey());
  if (random_.Chance(0.5)) plan.otherwise = SomeBranch();
  Submit("mixed commit", plan, then);
}

void Actions::CommitWithReceipt(const Then& then) {
  if (!stage_->HasReceipts()) return CommitAnything(then);
  const int group = stage_->receipts % stage_->load.groups;
  Plan plan;
  plan.operations.writes = {{stage_->NextReceipt(), ""},
                            {Stage::Key(stage_->OtherGroup(group), "free"), ""}};
  plan.into_dropped = stage_->dropped_collection_id != 0;
  plan.without_id = !plan.into_dropped || random_.Chance(0.5);
  Submit("commit with a receipt", plan, then);
}

void Actions::Sum(const Then& then) {
  const std::string key = stage_->SomeKey();
  Plan plan;
  for (int group = 0; group < stage_->load.groups; ++group)
    plan.operations.gets.push_back(Stage::Key(group, key.substr(key.find('/') + 1)));
  Submit("read-only transaction", plan, then);
}

void Actions::WriteOne(const Then& then) {
  const Write write = SomeWrite(stage_->SomeGroup());
  Plan plan;
  plan.operations.writes = {write};
  plan.method = write.value ? Rpc::kKvSet : Rpc::kKvDelete;
  if (!write.value || random_.Chance(0.5)) return Submit("single write", plan, then);
  if (write.ttl_ms == 0 && random_.Chance(0.5) && unguarded_.insert(write.key).second) {
    plan.without_id = true;
    writer_->Submit("single write", plan, [this, write, then](const Op& op) {
      if (op.fate != Op::Fate::kUnknown) unguarded_.erase(write.key);
      then();
    });
    return;
  }
  reader_->Get(write.key, {}, [this, plan, then](const Facts& facts, uint64_t) mutable {
    if (facts.empty()) return then();
    plan.method = Rpc::kKvCas;
    plan.conditions = {{facts}};
    Submit("single write", plan, then);
  });
}

void Actions::GetOne(const Then& then) {
  reader_->Get(stage_->SomeKey(), {}, [this, then](const Facts& facts, uint64_t) {
    if (facts.empty() || random_.Chance(0.4)) return then();
    GetOne(then);
  });
}

void Actions::TakeSnapshot(const Then& then) {
  const Span span = stage_->SomeSpan();
  if (random_.Chance(0.5)) return reader_->Scan(span, {0, 0, true}, Ignoring(then));
  reader_->Snapshot(span, 0, [this, span, then](uint64_t version) {
    if (version == 0) return then();
    reader_->Scan(span, {version}, Ignoring(then));
    stage_->After(random_.ExponentialNs(400 * kMillisecond), [this, span, version] {
      if (stage_->ending) return;
      if (random_.Chance(0.3)) reader_->Snapshot(span, version, [](uint64_t) {});
      reader_->Scan(span, {version}, Ignoring([] {}));
    });
  });
}

void Actions::ReadOld(const Then& then) {
  const auto& written = stage_->written;
  Moment moment;
  if (written.empty() || random_.Chance(0.4)) {
    moment.staleness = random_.Between(1, 500) * kMillisecond;
  } else {
    const size_t back = random_.Chance(0.4) ? 0 : random_.Below(written.size());
    moment.at = written[written.size() - 1 - back].second - random_.Below(2);
  }
  if (random_.Chance(0.5)) return reader_->Get(stage_->SomeKey(), moment, Ignoring(then));
  reader_->Scan(stage_->SomeSpan(), moment, Ignoring(then));
}

// The client goes on while the watch waits.
void Actions::Watch(const Then& then) {
  const std::string key = stage_->SomeKey();
  reader_->Get(key, {}, [this, key, then](const Facts&, uint64_t version) {
    const Span span = random_.Chance(0.6) ? Span::Of(key) : stage_->SomeSpan();
    stage_->After(random_.ExponentialNs(10 * kMillisecond), [this, span, version] {
      reader_->Watch(span, version, [this, span](bool, uint64_t next) {
        if (!stage_->ending) reader_->Watch(span, next, [](bool, uint64_t) {});
      });
    });
    then();
  });
}

void Actions::UseLease(const Then& then) { leases_.Act(then); }

void Actions::RunFunction(const Then& then) { runs_.Act(then); }

void Actions::Rush(const Then& then) { rushes_.Act(then); }

}  // namespace rasputin::sim::transactions
