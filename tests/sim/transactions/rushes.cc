// See rushes.h.

#include "tests/sim/transactions/rushes.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::sim::transactions {

namespace {

// No adds bridge this distance, so each set of a counter has a value of its own.
constexpr uint64_t kCounterStep = 1'000'000;
// A set that keeps the expiry needs one for a missing key [L-34]. This outlasts every run.
constexpr uint64_t kLastingMs = 1'000'000'000;

}  // namespace

void Rushes::Act(const Then& then) {
  const bool meets = random_.Chance(0.75);
  const int group = random_.Chance(0.7) ? 0 : stage_->SomeGroup();
  const int node = stage_->SomeNode();
  const auto members = static_cast<int>(random_.Between(2, meets ? 7 : kOrdersInAGroup));
  const auto open = std::make_shared<int>(members);
  // The node is busy for a moment, and then finds all calls in one iteration.
  if (random_.Chance(0.5)) stage_->cluster.node(node).HangLoop(kMillisecond);
  Write last{Stage::Key(group, "order0")};
  for (int member = 0; member < members; ++member) {
    Plan plan = meets ? OnCounter(group, last) : OnOwnKeys(member);
    plan.node = node;
    const Op& op = writer_->Submit("commit in a rush", std::move(plan), [open, then](const Op&) {
      if (--*open == 0) then();
    });
    for (const Write& write : op.writes) {
      if (write.key == last.key) last = write;
    }
  }
}

Write Rushes::WriteOf(const std::string& key) {
  Write write{key};
  if (random_.Chance(0.1)) return write;
  write.value = IsCounter(key) ? absl::StrCat(kCounterStep * stage_->journal.ops.size()) : "";
  write.ttl_ms = stage_->SomeTtlMs();
  if (IsCounter(key) && random_.Chance(0.7)) {
    write.amount = random_.Between(1, 9);
  } else {
    write.keeps_expiry = random_.Chance(0.4);
    if (write.keeps_expiry && write.ttl_ms == 0) write.ttl_ms = kLastingMs;
  }
  return write;
}

Plan Rushes::OnOwnKeys(int member) {
  Plan plan;
  for (int group = 0; group < 2; ++group)
    plan.operations.writes.push_back(WriteOf(Stage::Key(group, absl::StrCat("order", member))));
  const std::string& key = plan.operations.writes[random_.Below(2)].key;
  if (random_.Chance(0.2)) plan.conditions = {Condition{{Fact{key, random_.Chance(0.7)}}}};
  if (random_.Chance(0.2)) plan.operations.gets = {key};
  return plan;
}

Plan Rushes::OnCounter(int group, const Write& last) {
  const std::string counter = Stage::Key(group, "counter");
  Plan plan;
  auto& writes = plan.operations.writes;
  // Without an id the answer may never come, so the request alone must tell what it writes.
  if (random_.Chance(0.1) && stage_->HasReceipts()) {
    writes = {{stage_->NextReceipt(), ""},
              {counter, absl::StrCat(kCounterStep * stage_->journal.ops.size())}};
    plan.without_id = true;
    return plan;
  }
  writes = {WriteOf(counter)};
  if (random_.Chance(0.85)) {
    writes.push_back(WriteOf(Stage::Key(stage_->OtherGroup(group),
                                        absl::StrCat("order", random_.Below(kOrdersInAGroup)))));
  }
  if (random_.Chance(0.4)) writes.push_back(WriteOf(last.key));
  if (random_.Chance(0.3))
    plan.conditions = {Condition{{Fact{last.key, last.value.has_value(), {}, last.value}}}};
  if (random_.Chance(0.1)) plan.conditions.push_back({{Fact{counter, random_.Chance(0.7)}}});
  if (!plan.conditions.empty() && random_.Chance(0.15)) plan.otherwise.writes = {WriteOf(counter)};
  if (random_.Chance(0.3))
    plan.operations.gets = {random_.Chance(0.5) ? counter : stage_->SomeKey()};
  if (stage_->load.mix.leases != 0 && random_.Chance(0.3)) AddLeasedKey(group, &plan);
  plan.has_event = stage_->load.events && random_.Chance(0.6);
  return plan;
}

// Only a get tells the judge whether the key still had the lease that a write keeps.
void Rushes::AddLeasedKey(int group, Plan* plan) {
  Write write{Stage::Key(group, "leased"), ""};
  write.keeps_expiry = random_.Chance(0.5);
  if (write.keeps_expiry) {
    write.ttl_ms = kLastingMs;
    plan->operations.gets.push_back(write.key);
  } else {
    write.lease_id = leases_->latest();
  }
  plan->operations.writes.insert(plan->operations.writes.begin(), write);
}

}  // namespace rasputin::sim::transactions
