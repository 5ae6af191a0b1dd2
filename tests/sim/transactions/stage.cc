// See stage.h.

#include "tests/sim/transactions/stage.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

Stage::Stage(const ClusterOptions& cluster_options, const LoadOptions& load_options)
    : FrontStage(cluster_options, load_options.clock_offset_max),
      load(load_options),
      collection_id(api::kDefaultCollectionId) {
  journal.real_time_order = load.real_time_order;
  for (int group = 0; group < load.groups; ++group) {
    for (const char* kind : {"account", "duty", "free", "leased", "list", "token"})
      keys.push_back(Key(group, kind));
    for (int i = 0; i < kReceiptsInAGroup; ++i)
      keys.push_back(Key(group, absl::StrCat("receipt", i)));
    if (load.mix.runs != 0 || load.mix.rushes != 0) keys.push_back(Key(group, "counter"));
    for (int i = 0; i < kOrdersInAGroup && load.mix.rushes != 0; ++i)
      keys.push_back(Key(group, absl::StrCat("order", i)));
  }
  std::sort(keys.begin(), keys.end());
}

std::string Stage::Key(int group, const std::string& kind) {
  return static_cast<char>('a' + group) + ("/" + kind);
}

std::string Stage::SomeKey() {
  if (written.empty() || random.Chance(0.2)) return keys[random.Below(keys.size())];
  return written[written.size() - 1 - random.Below(std::min<size_t>(written.size(), 6))].first;
}

Span Stage::SomeSpan() {
  if (random.Chance(0.4)) return {};
  Span span{SomeKey(), SomeKey()};
  if (span.end < span.start) std::swap(span.start, span.end);
  if (span.start == span.end || random.Chance(0.5)) span.end += '+';
  return span;
}

uint64_t Stage::SomeTtlMs() {
  if (!random.Chance(load.expiring)) return 0;
  ++totals["sets with a time to live"];
  return 1 + random.ExponentialNs(load.ttl_mean) / kMillisecond;
}

std::string Stage::NextReceipt() {
  const int number = receipts++;
  return Key(number % load.groups, absl::StrCat("receipt", number / load.groups));
}

Op* Stage::Begin(const std::string& kind) {
  Op& op = journal.ops.emplace_back();
  op.what = absl::StrCat(kind, " #", journal.ops.size());
  op.start = now();
  op.oldest = clocks.Lowest();
  return &op;
}

void Stage::Complete(Op* op) {
  op->fate = Op::Fate::kDone;
  op->end = now();
  op->newest = newest;
  for (const Write& write : op->writes) written.emplace_back(write.key, op->version);
  ++totals["answered: " + op->what.substr(0, op->what.find(" #"))];
  if (cluster.scheduler().trace()) cluster.scheduler().Note("answered: " + ToString(*op));
}

void Stage::AddAbsent(const Span& span, std::vector<Fact>* facts) const {
  std::set<std::string> named;
  for (const Fact& fact : *facts) named.insert(fact.key);
  for (const std::string& key : keys) {
    if (span.Has(key) && named.count(key) == 0) facts->push_back({key});
  }
}

}  // namespace rasputin::sim::transactions
