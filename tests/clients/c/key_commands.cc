// Carries out the driver's commands for keys, transactions, changes and leases.

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/clients/c/session.h"

namespace rasputin::tests {
namespace {

Json ShowState(const std::optional<Entry>& entry) {
  if (!entry) return nullptr;
  return {{"key", Encode(entry->key)},
          {"value", Encode(entry->value)},
          {"version", entry->version},
          {"expires", entry->expires},
          {"lease", entry->lease}};
}

Json ShowOutcome(const Fields& operation, const Outcome& outcome) {
  const Json value = Encode(outcome.value);
  if (operation.op() == "set") return {{"version", outcome.version}, {"early", outcome.early}};
  if (operation.op() == "atomic_add") return {{"sum", outcome.sum}};
  if (operation.op() == "get") {
    if (!outcome.found) return nullptr;
    return {{"key", Encode(operation.key())},
            {"value", value},
            {"version", outcome.version},
            {"expires", outcome.expires},
            {"lease", outcome.lease}};
  }
  Json shown = {{"found", outcome.found},
                {"version", outcome.version},
                {"value_omitted", outcome.value_omitted}};
  if (operation.op() == "cas") {
    shown.update({{"success", outcome.success}, {"value", value}});
  } else {
    shown.update({{"previous_version", outcome.previous_version}, {"previous_value", value}});
  }
  return shown;
}

Json AnswerTo(const Fields& operation, const Result<Outcome>& result) {
  return result ? Ok(ShowOutcome(operation, *result)) : Failure(result.error());
}

GetOptions GetOptionsOf(const Fields& in) {
  return {in.call(),
          in.collection(),
          in.Number("at"),
          in.Milliseconds("staleness_ms"),
          in.Number("at_least_version"),
          in.Flag("read_index")};
}

WriteOptions WriteOptionsOf(const Fields& in) {
  return {in.call(),
          in.collection(),
          in.Milliseconds("expires_after_ms"),
          in.IfGiven("lease"),
          in.Flag("quorum"),
          in.idempotency_key(),
          in.Flag("keep_expiry")};
}

// `Target` is a client or a pipeline.
template <typename Target>
auto Write(const Fields& in, const WriteOptions& options, Target* target) {
  if (in.op() == "set") return target->Set(in.key(), in.Bytes("value"), options);
  if (in.op() == "delete") return target->Delete(in.key(), options);
  return target->CompareAndSet(in.key(), in.Bytes("value"), in.expected(), options);
}

std::vector<Operation> OperationsOf(const std::vector<Fields>& list) {
  std::vector<Operation> operations;
  for (const Fields& in : list) {
    Operation one = Operation::Get(in.key());
    if (in.op() == "set") one = Operation::Set(in.key(), in.Bytes("value"));
    if (in.op() == "delete") one = Operation::Delete(in.key());
    if (in.op() == "atomic_add") one = Operation::Add(in.key(), in.amount());
    if (in.op() == "cas")
      one = Operation::CompareAndSet(in.key(), in.Bytes("value"), in.expected());
    one.expires_after = in.Milliseconds("expires_after_ms");
    one.lease = in.IfGiven("lease");
    one.collection = in.collection();
    one.keep_expiry = in.Flag("keep_expiry");
    operations.push_back(std::move(one));
  }
  return operations;
}

// Returns whether an operation has an option for which its type has no place.
bool LacksPlace(const Fields& command) {
  const std::vector<Fields> operations = command.List("operations");
  return std::any_of(operations.begin(), operations.end(),
                     [](const Fields& one) { return one.Has("idempotency_key") || one.Has("at"); });
}

template <typename Results>
Json AnswersTo(const std::vector<Fields>& operations, const Results& results) {
  Json answers = Json::array();
  for (size_t i = 0; i < results.size(); ++i)
    answers.push_back(AnswerTo(operations[i], results[i]));
  return answers;
}

Json RunPipeline(const Fields& command, const Client& client) {
  Result<Pipeline> pipeline =
      client.OpenPipeline({command.call(), 0, 0, command.Flag("unordered")});
  if (!pipeline) return Failure(pipeline.error());
  const std::vector<Fields> operations = command.List("operations");
  std::vector<Future<std::optional<Entry>>> gets(operations.size());
  std::vector<Future<Outcome>> writes(operations.size());
  for (size_t i = 0; i < operations.size(); ++i) {
    const Fields& in = operations[i];
    const std::string collection = (in.Has("collection") ? in : command).collection();
    if (in.op() == "get") {
      GetOptions options = GetOptionsOf(in);
      options.collection = collection;
      gets[i] = pipeline->Get(in.key(), options);
    } else {
      WriteOptions options = WriteOptionsOf(in);
      options.collection = collection;
      writes[i] = Write(in, options, &*pipeline);
    }
  }
  if (command.Flag("unread")) {
    return Answer(command.Flag("close_client") ? client.Finish() : pipeline->Flush());
  }
  Json answers = Json::array();
  for (size_t i = 0; i < operations.size(); ++i) {
    answers.push_back(gets[i].valid() ? Answer(gets[i].get(), ShowState)
                                      : AnswerTo(operations[i], writes[i].get()));
  }
  if (const Status flushed = pipeline->Flush(); !flushed) return Failure(flushed.error());
  return Ok(std::move(answers));
}

Condition ComparedBy(const Fields& in) {
  if (in.Has("value")) return IfValue(in.Bytes("value"));
  if (in.Has("version")) return IfVersion(in.Number("version"));
  if (in.Flag("absent")) return IfAbsent();
  return in.Flag("present") ? IfPresent() : Condition();
}

LogAppend LogAppendOf(const Fields& in) {
  return {in.collection(), in.Bytes("stream"), RecordsOf(in), in.IfGiven("partition")};
}

Json ShowAppended(const LogAppended& one) {
  return {{"stream", Encode(one.stream)},
          {"partition", one.partition},
          {"first_offset", one.first_offset}};
}

Json ShowSum(std::int64_t sum) { return {{"sum", sum}}; }
Json ShowCount(std::uint64_t count) { return {{"count", count}}; }

Json RunCommit(const Fields& command, const Client& client) {
  if (LacksPlace(command)) return Ok({{"not_applicable", true}});
  CommitRequest request;
  for (const Fields& in : command.List("comparisons")) {
    request.comparisons.push_back({in.key(), ComparedBy(in), in.collection()});
  }
  request.operations = OperationsOf(command.List("operations"));
  request.otherwise = OperationsOf(command.List("otherwise"));
  for (const Fields& in : command.List("appends")) request.appends.push_back(LogAppendOf(in));
  request.idempotency_key = command.idempotency_key();
  return Answer(client.Commit(request, command.call()), [&](const CommitResult& done) -> Json {
    const std::vector<Fields> branch = command.List(done.success ? "operations" : "otherwise");
    return {{"success", done.success},
            {"version", done.version},
            {"repeated", done.repeated},
            {"failed_comparison", done.failed_comparison},
            {"appended", ListOf(done.appended, ShowAppended)},
            {"results", AnswersTo(branch, done.results)}};
  });
}

constexpr char kFunctionFails[] = "the driver's function fails";

// A transaction is not thread-safe, so the gets follow each other.
Status GetEach(const Fields& step, Transaction& transaction, Json* reads) {
  Json values = Json::array();
  for (const Json& key : step.Get("keys")) {
    const auto value = transaction.Get(Decode(key));
    if (!value) return value.error();
    values.push_back(Encode(*value));
  }
  reads->insert(reads->end(), values.begin(), values.end());
  return {};
}

Status GetManyStep(const Fields& step, Transaction& transaction, Json* reads) {
  std::vector<std::string> keys;
  for (const Json& key : step.Get("keys")) keys.push_back(Decode(key));
  const auto values = transaction.GetMany(keys, step.collection());
  if (!values) return values.error();
  for (const auto& value : *values) reads->push_back(Encode(value));
  return {};
}

template <typename Rows>
Status AddRows(const Result<Rows>& rows, Json* reads) {
  if (!rows) return rows.error();
  reads->push_back(ListOf(*rows, [](const auto& row) -> Json {
    return {{"key", Encode(row.first)}, {"value", Encode(row.second)}};
  }));
  return {};
}

Status RunStep(const Fields& step, Transaction& transaction, Json* reads) {
  const std::string op = step.op();
  if (op == "fail") return Error{Code::kAborted, kFunctionFails};
  if (op == "get_many") return GetManyStep(step, transaction, reads);
  if (op == "get_at_once") return GetEach(step, transaction, reads);
  if (op == "sleep") std::this_thread::sleep_for(std::chrono::milliseconds(step.Number("wait_ms")));
  if (op == "set") transaction.Set(step.key(), step.Bytes("value"), WriteOptionsOf(step));
  if (op == "delete") transaction.Delete(step.key(), step.collection());
  if (op == "atomic_add") transaction.Add(step.key(), step.amount(), WriteOptionsOf(step));
  if (op == "log_append") transaction.Append(LogAppendOf(step));
  if (op == "require") transaction.Require(step.key(), ComparedBy(step), step.collection());
  if (op == "log_set_position") {
    transaction.SetPosition({step.collection(), step.Bytes("stream"), step.position()});
  }
  if (op == "scan") {
    const Interval keys = step.interval();
    const std::uint64_t limit = step.Number("limit");
    return step.Flag("reverse")
               ? AddRows(transaction.ScanReverse(keys, limit, step.collection()), reads)
               : AddRows(transaction.Scan(keys, limit, step.collection()), reads);
  }
  if (op != "get" && op != "add") return {};
  const auto value = transaction.Get(step.key(), step.collection());
  if (!value) return value.error();
  if (op == "get") {
    reads->push_back(Encode(*value));
  } else {
    const auto sum = std::stoll(value->value_or("0")) + step.amount();
    transaction.Set(step.key(), std::to_string(sum), WriteOptionsOf(step));
  }
  return {};
}

Json RunTransaction(const Fields& command, const Client& client) {
  int runs = 0;
  Json reads;
  Json all_reads = Json::array();
  const auto function = [&](Transaction& transaction) -> Status {
    ++runs;
    reads = Json::array();
    Status status = RunSteps(command, transaction, &reads);
    all_reads.insert(all_reads.end(), reads.begin(), reads.end());
    return status;
  };
  TransactOptions options{command.call(), command.idempotency_key(), command.Flag("read_only")};
  for (const Json& name : command.Get("collections")) {
    options.collections.push_back(name.get<std::string>());
  }
  const Result<std::uint64_t> done = client.Transact(options, function);
  if (!done && done.error().message != kFunctionFails) return Failure(done.error());
  return Ok({{"runs", runs},
             {"failed", !done},
             {"reads", reads},
             {"all_reads", all_reads},
             {"version", done ? *done : 0}});
}

Json ShowChanges(const ChangeBatch& batch) {
  const Json changes = ListOf(batch.changes, [](const Change& change) -> Json {
    return {{"key", Encode(change.key)},
            {"value", Encode(change.value)},
            {"version", change.version},
            {"deleted", change.deleted},
            {"expired", change.expired},
            {"transaction", change.transaction},
            {"previous", ShowState(change.previous)}};
  });
  return {{"complete_to", batch.complete_to}, {"position", batch.position}, {"changes", changes}};
}

Json ShowSubscriber(const Subscriber& one) {
  return {{"subscriber", one.name},         {"user", one.user},
          {"start", Encode(one.start)},     {"end", Encode(one.end)},
          {"complete_to", one.complete_to}, {"lag_ms", one.lag.count()}};
}

Json ShowLease(const LeaseInfo& info) {
  return {{"ttl_ms", info.ttl.count()},
          {"remaining_ms", info.remaining.count()},
          {"keys", ListOf(info.keys, [](const LeasedKey& one) { return Encode(one.key); })}};
}

}  // namespace

Status RunSteps(const Fields& command, Transaction& transaction, Json* reads) {
  for (const Fields& step : command.List("steps")) {
    Status status = RunStep(step, transaction, reads);
    if (!status && (!command.Flag("swallow") || step.op() == "fail")) return status;
  }
  return {};
}

Json RunKeyCommand(const Fields& in, Session* session) {
  const Client& client = *session->client;
  const std::string op = in.op();
  if (op == "get") return Answer(client.Get(in.key(), GetOptionsOf(in)), ShowState);
  if (op == "set" || op == "cas" || op == "delete") {
    return AnswerTo(in, Write(in, WriteOptionsOf(in), &client));
  }
  if (op == "batch") {
    if (LacksPlace(in)) return Ok({{"not_applicable", true}});
    const std::vector<Fields> operations = in.List("operations");
    return Answer(
        client.Batch(OperationsOf(operations),
                     {in.call(), in.collection(), in.Flag("read_index"), in.Flag("quorum")}),
        [&](const auto& results) { return AnswersTo(operations, results); });
  }
  if (op == "pipeline") return RunPipeline(in, client);
  if (op == "atomic_add")
    return Answer(client.Add(in.key(), in.amount(), WriteOptionsOf(in)), ShowSum);
  if (op == "delete_interval")
    return Answer(client.DeleteInterval(in.interval(), WriteOptionsOf(in)), ShowCount);
  if (op != "scan" && op != "count") return nullptr;
  ScanOptions options{in.call(), in.collection(), in.Number("limit")};
  options.page_size = static_cast<std::uint32_t>(in.Number("page_size"));
  options.keys_only = in.Flag("keys_only");
  options.snapshot = in.Flag("snapshot");
  options.at = in.Number("at");
  options.staleness = in.Milliseconds("staleness_ms");
  options.at_least_version = in.Number("at_least_version");
  options.read_index = in.Flag("read_index");
  options.reverse = in.Flag("reverse");
  options.each_page = in.Flag("each_page");
  if (op == "count") return Answer(client.Count(in.interval(), options), ShowCount);
  return session->Open<Entry>(in, client.Scan(in.interval(), options), ShowState);
}

Json RunTransactionCommand(const Fields& in, Session* session) {
  if (in.op() == "commit") return RunCommit(in, *session->client);
  if (in.op() == "transaction") return RunTransaction(in, *session->client);
  if (in.op() != "snapshot") return nullptr;
  const std::vector<Span> spans(1, Span{in.interval(), in.collection()});
  return Answer(
      session->client->Snapshot(spans, {in.call(), in.Milliseconds("hold_ms"), in.Number("at")}),
      [](std::uint64_t version) -> Json {
        return {{"version", version}};
      });
}

Json RunChangeCommand(const Fields& in, Session* session) {
  const Client& client = *session->client;
  if (in.op() == "subscribe") {
    const SubscriptionOptions options{in.call(),
                                      in.collection(),
                                      in.Number("after_version"),
                                      in.Flag("by_key"),
                                      in.Flag("keys_only"),
                                      in.TextIfGiven("after"),
                                      in.TextIfGiven("subscriber"),
                                      in.Flag("previous")};
    session->next_item = nullptr;
    const auto batches = std::make_shared<Subscription>(client.Subscribe(in.interval(), options));
    session->subscription = batches;
    session->receipts.clear();
    return session->OpenShared(in, batches, [session](const ChangeBatch& batch) {
      if (!batch.receipt.empty()) session->receipts.push_back(batch.receipt);
      return ShowChanges(batch);
    });
  }
  if (in.op() == "acknowledge") {
    const std::vector<std::string>& receipts = session->receipts;
    const std::uint64_t back = in.Number("back");
    ChangeBatch batch;
    if (back < receipts.size()) batch.receipt = receipts[receipts.size() - 1 - back];
    return Answer(session->subscription.lock()->Acknowledge(batch));
  }
  if (in.op() == "create_subscriber") {
    const SubscriberOptions options{in.call(), in.collection(), in.TextIfGiven("after")};
    return Answer(client.CreateSubscriber(in.Text("subscriber"), in.interval(), options),
                  ShowSubscriber);
  }
  if (in.op() == "list_subscribers") {
    return Answer(client.ListSubscribers(in.collection(), in.call()),
                  [](const auto& all) { return ListOf(all, ShowSubscriber); });
  }
  if (in.op() == "remove_subscriber") {
    return Answer(client.RemoveSubscriber(in.Text("subscriber"), in.collection(), in.call()),
                  [](bool found) -> Json {
                    return {{"found", found}};
                  });
  }
  if (in.op() == "watch") {
    return session->Open(in, client.Watch(in.key(), {in.call(), in.collection()}), ShowState);
  }
  if (in.op() != "wait_for_change") return nullptr;
  const WaitOptions options{in.call(), in.collection(), in.Number("after")};
  const Duration wait = in.Has("wait_ms") ? in.Milliseconds("wait_ms") : kForever;
  return Answer(in.Has("key") ? client.WaitForChange(in.key(), wait, options)
                              : client.WaitForChangeIn(in.interval(), wait, options),
                [](const WaitResult& done) -> Json {
                  return {{"changed", done.changed}, {"version", done.version}};
                });
}

Json RunLeaseCommand(const Fields& in, Session* session) {
  const std::string op = in.op();
  if (op == "lease_grant") {
    Result<Lease> lease = session->client->GrantLease(in.Milliseconds("ttl_ms"), in.call());
    if (!lease) return Failure(lease.error());
    return Ok({{"lease", session->lease.emplace(std::move(*lease)).id()}});
  }
  if (op == "lease_describe") {
    return Answer(session->client->DescribeLease(in.Number("lease"), in.call()), ShowLease);
  }
  if (op == "lease_list") {
    Json leases = Json::array();
    for (const Result<ListedLease>& one : session->client->ListLeases(in.call())) {
      if (!one) return Failure(one.error());
      leases.push_back({{"lease", one->id}, {"ttl_ms", one->ttl.count()}});
    }
    return Ok(std::move(leases));
  }
  if (op == "lease_lost") return Ok(!session->lease->WaitForLoss(in.Milliseconds("wait_ms")));
  if (op == "lease_revoke") return Answer(session->lease->Revoke(in.call()));
  if (op != "lease_abandon") return nullptr;
  session->lease->Abandon();
  return Ok(nullptr);
}

}  // namespace rasputin::tests
