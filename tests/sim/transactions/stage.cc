// See stage.h.

#include "tests/sim/transactions/stage.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "client/status.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

Stage::Stage(const ClusterOptions& cluster_options, const LoadOptions& load_options)
    : load(load_options),
      cluster(cluster_options),
      random(Random(cluster_options.seed).Fork(20)),
      clocks(&cluster, load.clock_offset_max, random.Fork(1)),
      collection_id(client::kDefaultCollectionId) {
  journal.real_time_order = load.real_time_order;
  for (int group = 0; group < load.groups; ++group) {
    for (const char* kind : {"account", "duty", "free", "leased", "list", "token"})
      keys.push_back(Key(group, kind));
    for (int i = 0; i < kReceiptsInAGroup; ++i)
      keys.push_back(Key(group, absl::StrCat("receipt", i)));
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

int Stage::SomeNode() {
  int node = 0;
  for (int tries = 0; tries < 8; ++tries) {
    node = static_cast<int>(random.Below(cluster.stores()));
    if (cluster.node(node).alive()) break;
  }
  return node;
}

Reply Stage::ReplyOf(FrontAnswer answer) {
  Reply reply{std::move(answer.result), std::move(answer.pages)};
  if (reply.ok()) return reply;
  const absl::Status status =
      client::ToAbslStatus(client::MakeCallError(reply.code, reply.message, reply.details));
  reply.reason = client::ReasonOf(status);
  reply.unknown = client::OutcomeIsUnknown(status);
  if (reply.reason == v1::ERROR_REASON_CLOCKS_DIFFER) Hit(Situation::kClocksDiffer);
  if (absl::StrContains(reply.message, "needs cluster version"))
    Hit(Situation::kRefusedBeforeTheUpgrade);
  if (absl::IsInternal(status) || absl::IsUnimplemented(status) || absl::IsDataLoss(status))
    Violate("Errors", reply.message);
  return reply;
}

void Stage::Call(Method method, const google::protobuf::Message& request, Replied replied,
                 RealTime patience) {
  if (patience == 0) patience = (ending ? 1000 : random.Between(30, 900)) * kMillisecond;
  const int node = SomeNode();
  const int client =
      cluster.ClientEndpoint(static_cast<int>(random.Below(cluster.options().clients)));
  std::string name;
  if (cluster.scheduler().trace()) {
    name = absl::StrCat("call at store ", node + 1, " ", request.GetTypeName(), " ",
                        request.ShortDebugString());
    cluster.scheduler().Note(name);
  }
  const auto finish = [this, method, name, once = std::make_shared<Replied>(std::move(replied))](
                          const FrontAnswer& answer) {
    if (*once == nullptr) return;
    if (!name.empty()) cluster.scheduler().Note(name + " has ended: " + answer.result.message);
    cluster.scheduler().Hash(std::string(answer.result.body));
    if (answer.result.code == absl::StatusCode::kInvalidArgument &&
        method < Method::kCreateCollection)
      Violate("Errors", answer.result.message);
    std::exchange(*once, nullptr)(ReplyOf(answer));
  };
  const auto answered = [this, node, client, finish](FrontAnswer answer) {
    cluster.network().Send(node, client, "answer", false,
                           [finish, answer = std::move(answer)] { finish(answer); });
  };
  cluster.network().Send(
      client, node, "call", false,
      [this, node, method, patience, answered, body = absl::Cord(request.SerializeAsString())] {
        cluster.node(node).Call(method, body, patience, answered);
      });
  After(patience + 20 * kMillisecond, [finish] {
    finish({{absl::StatusCode::kDeadlineExceeded, "no answer in time", {}, {}}, {}, {}});
  });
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
