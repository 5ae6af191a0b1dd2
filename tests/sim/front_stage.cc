// See front_stage.h.

#include "tests/sim/front_stage.h"

#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "client/status.h"
#include "range/types/descriptor.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/rpc_table.h"

namespace rasputin::sim {

namespace {

// Without faults, each step of the beginning and the ending must succeed within this time.
constexpr RealTime kStepMax = 60 * kSecond;

// The clients send only valid requests to the services of keys, transactions, changes and leases.
bool IsAlwaysValid(Rpc method) {
  for (const char* package : {"kv", "txn", "change", "lease"}) {
    if (absl::StartsWith(server::PathOf(method), absl::StrCat("/rasputin.", package, ".")))
      return true;
  }
  return false;
}

}  // namespace

FrontStage::FrontStage(const ClusterOptions& options, RealTime clock_offset_max)
    : cluster(options),
      random(Random(options.seed).Fork(20)),
      clocks(&cluster, clock_offset_max, random.Fork(1)) {}

int FrontStage::SomeNode() {
  int node = 0;
  for (int tries = 0; tries < 8; ++tries) {
    node = static_cast<int>(random.Below(cluster.stores()));
    if (cluster.node(node).alive()) break;
  }
  return node;
}

Reply FrontStage::ReplyOf(FrontAnswer answer) {
  Reply reply{std::move(answer.result), std::move(answer.pages)};
  if (reply.ok()) {
    ++calls.answered;
    return reply;
  }
  const absl::Status status =
      client::ToAbslStatus(client::MakeCallError(reply.code, reply.message, reply.details));
  reply.reason = client::ReasonOf(status);
  reply.unknown = client::OutcomeIsUnknown(status);
  ++(reply.unknown ? calls.unknown : calls.refused);
  if (reply.reason == v1::ERROR_REASON_CLOCKS_DIFFER) Hit(Situation::kClocksDiffer);
  if (absl::IsInternal(status) || absl::IsUnimplemented(status) ||
      (absl::IsDataLoss(status) && !damaged))
    Violate("Errors", reply.message);
  return reply;
}

void FrontStage::Call(Rpc method, const google::protobuf::Message& request, Replied replied,
                      RealTime patience, int node) {
  if (patience == 0) patience = (ending ? 1000 : random.Between(30, 900)) * kMillisecond;
  if (node < 0) node = SomeNode();
  const int client =
      cluster.ClientEndpoint(static_cast<int>(random.Below(cluster.options().clients)));
  std::string name;
  if (cluster.scheduler().trace()) {
    name = absl::StrCat("call at store ", node + 1, " ", request.GetTypeName(), " ",
                        api::MessageText(request));
    cluster.scheduler().Note(name);
  }
  const auto finish = [this, method, name, once = std::make_shared<Replied>(std::move(replied))](
                          const FrontAnswer& answer) {
    if (*once == nullptr) return;
    if (!name.empty()) cluster.scheduler().Note(name + " has ended: " + answer.result.message);
    cluster.scheduler().Hash(std::string(answer.result.body));
    if (answer.result.code == absl::StatusCode::kInvalidArgument && IsAlwaysValid(method))
      Violate("Errors", answer.result.message);
    std::exchange(*once, nullptr)(ReplyOf(answer));
  };
  const auto answered = [this, node, client, finish](FrontAnswer answer) {
    cluster.network().Send(node, client, "answer", false,
                           [finish, answer = std::move(answer)] { finish(answer); });
  };
  absl::Cord body(request.SerializeAsString());
  if (method == Rpc::kMetricsExport || method == Rpc::kRemoteStorageWritePrometheus ||
      method == Rpc::kRemoteStorageReadPrometheus) {
    body = server::SealOtlp(metrics_collection, std::move(body));
  }
  const int turns = ending ? 0 : cluster.DrawPatience();
  cluster.network().Send(
      client, node, "call", false, [this, node, method, patience, answered, body, turns] {
        cluster.node(node).Call(method, body, patience, answered, caller, nullptr, keyspace, turns);
      });
  After(patience + 20 * kMillisecond, [finish] {
    finish({{absl::StatusCode::kDeadlineExceeded, "no answer in time", {}, {}}, {}, {}});
  });
}

void FrontStage::Move(const range::RangeDescriptor& range) {
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(range.range_id());
  for (int store = 1; store <= cluster.stores(); ++store) {
    if (range::FindStore(range, range::StoreId(store)) == nullptr) request.set_add_store_id(store);
  }
  if (range.replicas_size() > 2) {
    request.set_remove_store_id(
        range.replicas(static_cast<int>(random.Below(range.replicas_size()))).store_id());
  }
  ++totals["moves asked for"];
  Call(
      Rpc::kClusterChangeReplicas, request,
      [this](const Reply& reply) {
        if (reply.ok()) ++totals["moves done"];
      },
      2 * kSecond);
}

void FrontStage::Await(const std::function<std::string()>& problem) {
  const RealTime begin = now();
  while (!Failed() && !problem().empty()) {
    if (now() - begin > kStepMax) return Violate("Liveness", problem());
    cluster.RunFor(5 * kMillisecond + (now() - begin) / 8);
  }
}

void FrontStage::Insist(const std::string& what, const std::function<void(const Tried&)>& attempt) {
  bool succeeded = false;
  RealTime next = 0;
  Await([&] {
    if (!succeeded && now() >= next) {
      next = INT64_MAX;
      attempt([&](bool success) {
        succeeded = success;
        next = now() + 150 * kMillisecond;
      });
    }
    return succeeded ? "" : what + " does not succeed";
  });
}

}  // namespace rasputin::sim
