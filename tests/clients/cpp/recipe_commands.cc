// The driver's commands for locks, elections, caches, producers and members of groups.

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/log_member.h"
#include "client/log_producer.h"
#include "client/pipeline.h"
#include "client/recipes/election.h"
#include "client/timeseries_recorder.h"
#include "client/transaction.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using Result = absl::StatusOr<Json>;
using std::chrono::milliseconds;

client::LockOptions LockOf(const Json& command) {
  client::LockOptions options{BytesIn(command, "key"), BytesIn(command, "holder")};
  if (Has(command, "ttl_ms")) options.ttl = milliseconds(NumberIn(command, "ttl_ms"));
  options.collection = command.value("collection", "");
  options.must_be_fair = true;
  return options;
}

Result TakeLock(const Invocation& call) {
  client::Client* const keys = &call.state.clients->keys;
  const client::LockOptions options = LockOf(call.command);
  const client::WaitOptions wait{call.cancellation.get(), EndOfWait(call.command)};
  auto lock = Has(call.command, "campaign") ? client::Election(keys, options).Campaign(wait)
                                            : client::Lock::Acquire(keys, options, wait);
  if (client::IsHeldByAnother(lock.status())) return Json();
  if (!lock.ok()) return lock.status();
  call.state.lock = *std::move(lock);
  return Json{{"token", call.state.lock->token()}};
}

Result LockLost(const Invocation& call) {
  call.state.lock->lost().Await(EndOfWait(call.command));
  return Json(!call.state.lock->status().ok());
}

Result SetUnderLock(const Invocation& call) {
  txn::v1::CommitRequest request;
  *request.add_comparisons() = call.state.lock->guard();
  txn::v1::Operation* const write = request.add_operations();
  write->set_collection(call.command.value("collection", ""));
  Fill(call.command, write->mutable_set());
  return Pick(call.clients->keys.Commit(request), {"success", "version"});
}

Result Unlock(const Invocation& call) { return NoResult(call.state.lock->Release(call.options)); }

Json LeaderJson(const std::optional<client::Election::Leader>& leader) {
  if (!leader.has_value()) return nullptr;
  return {{"name", Encoded(leader->name)}, {"term", leader->term}};
}

Result FindLeader(const Invocation& call) {
  const auto leader = client::Election(&call.clients->keys, LockOf(call.command)).Current();
  if (!leader.ok()) return leader.status();
  return LeaderJson(*leader);
}

Result Observe(const Invocation& call) {
  return call.Open(client::Election(&call.clients->keys, LockOf(call.command)).OpenLeaders(),
                   [](const auto& leader, auto* items) { items->push_back(LeaderJson(leader)); });
}

Result OpenCache(const Invocation& call) {
  call.state.cache.reset();
  client::CacheOptions options{BytesIn(call.command, "prefix"),
                               call.command.value("collection", "")};
  if (Has(call.command, "bytes_max")) options.bytes_max = NumberIn(call.command, "bytes_max");
  auto cache = client::Cache::Open(&call.state.clients->keys, options);
  if (!cache.ok()) return cache.status();
  call.state.cache = *std::move(cache);
  return Json();
}

Result CacheRows(const Invocation& call) {
  const client::Cache& cache = *call.state.cache;
  if (!cache.Await(NumberIn(call.command, "version"),
                   milliseconds(NumberIn(call.command, "wait_ms")))) {
    return cache.stopped() ? cache.status() : absl::DeadlineExceededError("the cache lags");
  }
  Json rows = Json::array();
  for (const auto& [key, value] : cache.Rows()) {
    rows.push_back({{"key", Encoded(key)}, {"value", Encoded(value)}});
  }
  return rows;
}

Result CacheGet(const Invocation& call) {
  const std::optional<std::string> value = call.state.cache->Get(BytesIn(call.command, "key"));
  return value.has_value() ? Encoded(*value) : Json();
}

Result Produce(const Invocation& call) {
  const auto request = call.As<log::v1::ProduceRequest>();
  client::LogProducerOptions options{request.collection(), request.stream(), request.durability()};
  options.divide_at_node = true;
  const auto producer = client::LogProducer::Open(&call.clients->log, options);
  if (!producer.ok()) return producer.status();
  for (const log::v1::Record& record : request.records()) {
    if (absl::Status sent = (*producer)->Send(record); !sent.ok()) return sent;
  }
  absl::Status flushed = (*producer)->Flush();
  if (!flushed.ok() && !Has(call.command, "hand_back")) return flushed;
  return Json{{"appended", (*producer)->appended()},
              {"unconfirmed", PickEach((*producer)->Unconfirmed(), {"key", "value"})}};
}

// Nothing destroys what it makes. So those objects use no cancellation of the command.
Result EndUnclosed(const Invocation& call) {
  Clients& own = *call.state.clients;
  const std::string collection = call.command.value("collection", "");
  call.state.ends_unclosed = true;
  if (Has(call.command, "records")) {
    const auto request = call.As<log::v1::ProduceRequest>();
    client::LogProducerOptions options{collection, request.stream()};
    options.divide_at_node = true;
    static auto* const producer = client::LogProducer::Open(&own.log, options).value().release();
    for (const log::v1::Record& record : request.records()) producer->Send(record).IgnoreError();
  } else if (Has(call.command, "operations")) {
    static auto* const pipeline = new client::Pipeline(own.keys.options());
    for (const Json& one : ListIn(call.command, "operations"))
      pipeline->Set(MessageOf<kv::v1::SetRequest>(one), [](const auto& /*response*/) {});
  } else {
    static auto* const recorder = new client::TimeseriesRecorder(&own.timeseries, {collection});
    const auto request = call.As<timeseries::v1::RecordRequest>();
    for (const timeseries::v1::Cell& cell : request.cells()) {
      for (const double value : cell.values())
        recorder->GetSeries(cell.metric()).value()->Add(value);
    }
  }
  return Json();
}

Result OpenMember(const Invocation& call) {
  const auto request = call.As<log::v1::PollRequest>();
  client::LogMemberOptions options{request.collection(), request.stream(), request.group()};
  if (Has(call.command, "ttl_ms")) options.ttl = milliseconds(NumberIn(call.command, "ttl_ms"));
  options.skip_trimmed = request.skip_trimmed();
  options.limit = request.limit();
  options.processing_timeout = milliseconds(NumberIn(call.command, "processing_timeout_ms"));
  const Clients& own = *call.state.clients;
  return call.Open([member = std::make_shared<client::LogMember>(own.keys, own.log, options),
                    stop = call.cancellation, &state = call.state](OpenIterator::Items* items) {
    client::LogMember::Delivery delivery;
    absl::StatusOr<bool> found = member->Next(&delivery, {stop.get()});
    if (!found.value_or(false)) return found;
    OpenIterator::Items records;
    AddRecords(delivery.batches, delivery.position.partition(), &records);
    items->push_back({{"partition", delivery.position.partition()},
                      {"records", records},
                      {"failures", delivery.failures}});
    state.position = delivery.position;
    return found;
  });
}

Result CommitDelivery(const Invocation& call) {
  const std::string key = BytesIn(call.command, "key");
  const auto add = [&](client::Transaction* transaction) {
    const absl::StatusOr<std::optional<std::string>> value = transaction->Get(key);
    if (!value.ok()) return value.status();
    const int64_t sum = std::stoll(value->value_or("0")) + call.command["amount"].get<int64_t>();
    transaction->Set(key, std::to_string(sum));
    transaction->SetPosition(call.state.position);
    Json reads;
    return RunSteps(call.command, transaction, &reads);
  };
  return NoResult(RunTransaction(&call.clients->keys, add).status());
}

}  // namespace

DriverCommands RecipeCommands() {
  constexpr auto kReads = DriverCommand::kReads;
  constexpr auto kWrites = DriverCommand::kWrites;
  return {{"lock", {kReads, TakeLock}},
          {"lock_lost", {kReads, LockLost}},
          {"lock_set", {kWrites, SetUnderLock}},
          {"unlock", {kWrites, Unlock}},
          {"leader", {kReads, FindLeader}},
          {"observe", {kReads, Observe}},
          {"cache_open", {kReads, OpenCache}},
          {"cache_rows", {kReads, CacheRows}},
          {"cache_get", {kReads, CacheGet}},
          {"produce", {kWrites, Produce}},
          {"member", {kReads, OpenMember}},
          {"member_commit", {kWrites, CommitDelivery}},
          {"end_unclosed", {kWrites, EndUnclosed}}};
}

}  // namespace rasputin::tests
