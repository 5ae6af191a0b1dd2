// The driver's commands for keys, batches, pipelines, scans and transactions.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/pipeline.h"
#include "client/prefix.h"
#include "client/transaction.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using Result = absl::StatusOr<Json>;

constexpr char kOwnError[] = "the driver's own error";

Json Shown(const Json& command, const kv::v1::GetResponse& response) {
  return EntryJson(command["key"], response);
}

Json Shown(const Json& /*command*/, const kv::v1::SetResponse& response) {
  return Pick(response, {"version", "early"});
}

Json Shown(const Json& /*command*/, const kv::v1::CasResponse& response) {
  Json result = Pick(response, {"success", "found", "version", "value", "value_omitted"});
  if (response.value_omitted() || !response.found()) result["value"] = nullptr;
  return result;
}

Json Shown(const Json& /*command*/, const kv::v1::DeleteResponse& response) {
  Json result =
      Pick(response, {"found", "version", "previous_version", "previous_value", "value_omitted"});
  if (response.value_omitted() || !response.found()) result["previous_value"] = nullptr;
  return result;
}

Json Shown(const Json& /*command*/, const kv::v1::AddResponse& response) {
  return {{"sum", response.sum()}};
}

template <typename Response>
Result ResultOf(const Json& command, const absl::StatusOr<Response>& response) {
  if (!response.ok()) return response.status();
  return Shown(command, *response);
}

Result ResultOf(const Json& command, const kv::v1::BatchResult& result) {
  if (result.has_error()) return client::StatusOf(result.error());
  if (result.has_get()) return Shown(command, result.get());
  if (result.has_set()) return Shown(command, result.set());
  if (result.has_add()) return Shown(command, result.add());
  return result.has_cas() ? Shown(command, result.cas()) : Shown(command, result.delete_());
}

Json AnswersOf(const Json& commands,
               const google::protobuf::RepeatedPtrField<kv::v1::BatchResult>& results) {
  Json answers = Json::array();
  for (const kv::v1::BatchResult& result : results) {
    const Json& command = commands.at(answers.size());
    answers.push_back(AnswerOf(ResultOf(command, result), command["op"] != "get"));
  }
  return answers;
}

// An operation of a batch or a commit has a field with the name of its command.
void FillOperation(const Json& command, google::protobuf::Message* operation) {
  const std::string name = command["op"];
  const auto* const kind =
      operation->GetDescriptor()->FindFieldByName(name == "atomic_add" ? "add" : name);
  Fill(command, operation->GetReflection()->MutableMessage(operation, kind));
}

// Returns whether an operation has an option for which the messages have no place.
bool LacksPlace(const Json& command) {
  const Json& operations = ListIn(command, "operations");
  return std::any_of(operations.begin(), operations.end(), [](const Json& one) {
    return Has(one, "idempotency_key") || Has(one, "at") ||
           (one["op"] == "cas" && Has(one, "lease"));
  });
}

Result Get(const Invocation& call) {
  return ResultOf(call.command, call.clients->keys.Get(call.As<kv::v1::GetRequest>()));
}

Result Set(const Invocation& call) {
  return ResultOf(call.command, call.clients->keys.Set(call.As<kv::v1::SetRequest>()));
}

Result Cas(const Invocation& call) {
  return ResultOf(call.command, call.clients->keys.Cas(call.As<kv::v1::CasRequest>()));
}

Result Delete(const Invocation& call) {
  return ResultOf(call.command, call.clients->keys.Delete(call.As<kv::v1::DeleteRequest>()));
}

Result AtomicAdd(const Invocation& call) {
  return ResultOf(call.command, call.clients->keys.Add(call.As<kv::v1::AddOperation>(),
                                                       call.command.value("collection", ""),
                                                       call.command.value("idempotency_key", "")));
}

Result Counted(const absl::StatusOr<uint64_t>& count) {
  if (!count.ok()) return count.status();
  return Json{{"count", *count}};
}

Result Count(const Invocation& call) {
  kv::v1::ScanRequest request;
  FillInterval(call.command, &request);
  return Counted(call.clients->keys.Count(request));
}

Result DeleteInterval(const Invocation& call) {
  txn::v1::Interval interval;
  FillInterval(call.command, &interval);
  return Counted(call.clients->keys.DeleteInterval(interval));
}

Result Batch(const Invocation& call) {
  if (LacksPlace(call.command)) return Json{{"not_applicable", true}};
  auto request = call.As<kv::v1::BatchRequest>();
  request.clear_operations();
  const Json& operations = ListIn(call.command, "operations");
  for (const Json& operation : operations) FillOperation(operation, request.add_operations());
  const auto response = call.clients->keys.Batch(std::move(request));
  if (!response.ok()) return response.status();
  return AnswersOf(operations, response->results());
}

Result Pipeline(const Invocation& call) {
  const Json& operations = ListIn(call.command, "operations");
  std::vector<Json> answers(operations.size());
  client::PipelineOptions options;
  options.cancellation = call.cancellation.get();
  options.unordered = Has(call.command, "unordered");
  client::Pipeline pipeline(call.clients->keys.options(), options);
  for (size_t i = 0; i < operations.size(); ++i) {
    Json command = operations[i];
    command.emplace("collection", call.command.value("collection", ""));
    const auto done = [&, i](const auto& response) {
      answers[i] = AnswerOf(ResultOf(operations[i], response), operations[i]["op"] != "get");
    };
    if (command["op"] == "get") pipeline.Get(MessageOf<kv::v1::GetRequest>(command), done);
    if (command["op"] == "set") pipeline.Set(MessageOf<kv::v1::SetRequest>(command), done);
    if (command["op"] == "cas") pipeline.Cas(MessageOf<kv::v1::CasRequest>(command), done);
    if (command["op"] == "delete") pipeline.Delete(MessageOf<kv::v1::DeleteRequest>(command), done);
  }
  pipeline.Flush();
  return Has(call.command, "unread") ? Json() : Json(answers);
}

Result Scan(const Invocation& call) {
  kv::v1::ScanRequest request;
  FillInterval(call.command, &request);
  return call.Open(call.clients->keys.OpenScan(request), [](const auto& page, auto* items) {
    for (const kv::v1::KeyValue& row : page.rows()) {
      items->push_back(Pick(row, {"key", "value", "version", "expires", "lease_id"}));
    }
  });
}

Result Snapshot(const Invocation& call) {
  auto request = call.As<txn::v1::SnapshotRequest>();
  FillInterval(call.command, request.add_intervals());
  return Pick(call.clients->keys.Snapshot(request), {"version"});
}

Result Commit(const Invocation& call) {
  if (LacksPlace(call.command)) return Json{{"not_applicable", true}};
  txn::v1::CommitRequest request;
  request.set_idempotency_key(call.command.value("idempotency_key", ""));
  for (const Json& one : ListIn(call.command, "comparisons")) Fill(one, request.add_comparisons());
  for (const Json& one : ListIn(call.command, "appends")) Fill(one, request.add_appends());
  for (const auto& [name, branch] : {std::pair("operations", request.mutable_operations()),
                                     std::pair("otherwise", request.mutable_otherwise())}) {
    for (const Json& command : ListIn(call.command, name)) {
      txn::v1::Operation* const operation = branch->Add();
      operation->set_collection(command.value("collection", ""));
      FillOperation(command, operation);
    }
  }
  const auto response = call.clients->keys.Commit(request);
  if (!response.ok()) return response.status();
  Json result = Pick(*response, {"success", "version", "repeated", "failed_comparison"});
  const char* const branch = response->success() ? "operations" : "otherwise";
  result["appended"] = PickEach(response->appended(), {"stream", "partition", "first_offset"});
  result["results"] = AnswersOf(ListIn(call.command, branch), response->results());
  return result;
}

template <typename Rows>
absl::Status AddRows(const absl::StatusOr<Rows>& rows, Json* reads) {
  if (!rows.ok()) return rows.status();
  Json list = Json::array();
  for (const auto& [key, value] : *rows) {
    list.push_back({{"key", Encoded(key)}, {"value", Encoded(value)}});
  }
  reads->push_back(list);
  return absl::OkStatus();
}

absl::Status ScanStep(const Json& step, client::Transaction* transaction, Json* reads) {
  const std::string start = BytesIn(step, "prefix");
  const std::string end = client::EndOfPrefix(start);
  const uint64_t limit = NumberIn(step, "limit");
  const std::string collection = step.value("collection", "");
  return Has(step, "reverse")
             ? AddRows(transaction->ScanReverse(start, end, limit, collection), reads)
             : AddRows(transaction->Scan(start, end, limit, collection), reads);
}

absl::Status GetManyStep(const Json& step, client::Transaction* transaction, Json* reads) {
  std::vector<std::string> keys;
  for (const Json& key : step["keys"]) keys.push_back(BytesIn(Json{{"key", key}}, "key"));
  const auto values = transaction->GetMany(keys, step.value("collection", ""));
  if (!values.ok()) return values.status();
  for (const auto& value : *values) reads->push_back(value.has_value() ? Encoded(*value) : Json());
  return absl::OkStatus();
}

// A transaction is not thread-safe, so the gets follow each other.
absl::Status GetEach(const Json& step, client::Transaction* transaction, Json* reads) {
  Json values = Json::array();
  for (const Json& key : step["keys"]) {
    const auto value = transaction->Get(BytesIn(Json{{"key", key}}, "key"));
    if (!value.ok()) return value.status();
    values.push_back(value->has_value() ? Encoded(**value) : Json());
  }
  reads->insert(reads->end(), values.begin(), values.end());
  return absl::OkStatus();
}

absl::Status Step(const Json& step, client::Transaction* transaction, Json* reads) {
  const std::string name = step["op"];
  const std::string key = BytesIn(step, "key");
  const std::string collection = step.value("collection", "");
  if (name == "fail") return absl::AbortedError(kOwnError);
  if (name == "scan") return ScanStep(step, transaction, reads);
  if (name == "get_many") return GetManyStep(step, transaction, reads);
  if (name == "get_at_once") return GetEach(step, transaction, reads);
  if (name == "sleep") std::this_thread::sleep_until(EndOfWait(step));
  if (name == "set") transaction->Set(MessageOf<kv::v1::SetOperation>(step), collection);
  if (name == "delete") transaction->Delete(key, collection);
  if (name == "atomic_add") transaction->Add(MessageOf<kv::v1::AddOperation>(step), collection);
  if (name == "log_append") transaction->Append(MessageOf<txn::v1::LogAppend>(step));
  if (name == "require") transaction->Require(MessageOf<txn::v1::Comparison>(step));
  if (name == "log_set_position") transaction->SetPosition(MessageOf<txn::v1::LogPosition>(step));
  if (name != "get" && name != "add") return absl::OkStatus();
  const absl::StatusOr<std::optional<std::string>> value = transaction->Get(key, collection);
  if (!value.ok()) return value.status();
  if (name == "get") {
    reads->push_back(value->has_value() ? Encoded(**value) : Json());
  } else {
    const int64_t sum = std::stoll(value->value_or("0")) + step["amount"].get<int64_t>();
    transaction->Set(key, std::to_string(sum), collection);
  }
  return absl::OkStatus();
}

Result Transact(const Invocation& call) {
  int runs = 0;
  Json reads;
  Json all_reads = Json::array();
  const auto body = [&](client::Transaction* transaction) {
    ++runs;
    reads = Json::array();
    absl::Status status = RunSteps(call.command, transaction, &reads);
    all_reads.insert(all_reads.end(), reads.begin(), reads.end());
    return status;
  };
  client::TransactionOptions options;
  options.idempotency_key = call.command.value("idempotency_key", "");
  options.read_only = Has(call.command, "read_only");
  for (const Json& name : ListIn(call.command, "collections")) {
    options.collections.push_back(name.get<std::string>());
  }
  const auto version = RunTransaction(&call.clients->keys, options, body);
  const bool failed = version.status().message() == kOwnError;
  if (!version.ok() && !failed) return version.status();
  return Json{{"runs", runs},
              {"failed", failed},
              {"reads", reads},
              {"all_reads", all_reads},
              {"version", version.value_or(0)}};
}

}  // namespace

absl::Status RunSteps(const Json& command, client::Transaction* transaction, Json* reads) {
  for (const Json& step : ListIn(command, "steps")) {
    absl::Status done = Step(step, transaction, reads);
    if (!done.ok() && (!Has(command, "swallow") || step["op"] == "fail")) return done;
  }
  return absl::OkStatus();
}

Json EntryJson(const Json& key, const kv::v1::GetResponse& response) {
  if (!response.found()) return nullptr;
  Json entry = Pick(response, {"value", "version", "expires", "lease_id"});
  entry["key"] = key;
  if (response.value_omitted()) entry["value"] = nullptr;
  return entry;
}

DriverCommands KeyCommands() {
  constexpr auto kReads = DriverCommand::kReads;
  constexpr auto kWrites = DriverCommand::kWrites;
  return {{"get", {kReads, Get}},
          {"set", {kWrites, Set}},
          {"cas", {kWrites, Cas}},
          {"delete", {kWrites, Delete}},
          {"batch", {kWrites, Batch}},
          {"pipeline", {kWrites, Pipeline}},
          {"scan", {kReads, Scan}},
          {"snapshot", {kReads, Snapshot}},
          {"commit", {kWrites, Commit}},
          {"transaction", {kWrites, Transact}},
          {"atomic_add", {kWrites, AtomicAdd}},
          {"count", {kReads, Count}},
          {"delete_interval", {kWrites, DeleteInterval}}};
}

}  // namespace rasputin::tests
