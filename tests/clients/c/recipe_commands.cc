// Carries out the driver's commands for locks, elections, caches, producers and members of groups.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "tests/clients/c/session.h"

namespace rasputin::tests {
namespace {

Duration WaitOf(const Fields& in) {
  return in.Has("wait_ms") ? in.Milliseconds("wait_ms") : kForever;
}

Json RunLock(const Fields& in, Session* session) {
  const Client& client = *session->client;
  const std::string holder = in.Bytes("holder");
  const Duration ttl = in.Milliseconds("ttl_ms");
  Result<std::optional<Lock>> lock =
      in.Flag("campaign")
          ? client.election(in.key(), in.collection())
                .TryCampaign(holder, WaitOf(in), {in.call(), ttl})
          : client.TryLock(in.key(), WaitOf(in), {in.call(), in.collection(), holder, ttl});
  if (!lock) return Failure(lock.error());
  if (!*lock) return Ok(nullptr);
  session->lock = std::move(*lock);
  return Ok({{"token", session->lock->token()}});
}

Json ShowLeader(const std::optional<Leader>& leader) {
  if (!leader) return nullptr;
  return {{"name", Encode(leader->name)}, {"term", leader->term}};
}

Json RunProducer(const Fields& in, const Client& client) {
  Result<Producer> producer =
      client.OpenProducer(in.collection(), in.Bytes("stream"), {in.call(), in.Flag("quorum")});
  if (!producer) return Failure(producer.error());
  for (const Record& record : RecordsOf(in)) {
    if (const Status sent = producer->Send(record); !sent) return Failure(sent.error());
  }
  const Status closed = in.Flag("close_client") ? client.Finish() : Status();
  if (!closed && !in.Flag("hand_back")) return Failure(closed.error());
  const Status flushed = producer->Flush();
  if (!flushed && in.Flag("hand_back")) {
    return Ok({{"appended", producer->appended()},
               {"unconfirmed", ListOf(producer->Unconfirmed(), ShowRecord)}});
  }
  if (!flushed) return Failure(flushed.error());
  return Ok({{"appended", producer->appended()}});
}

// Nothing destroys what it makes, which keeps the client open too.
Json EndUnclosed(const Fields& in, Session* session) {
  const Client& client = *session->client;
  session->ends_unclosed = true;
  if (in.Has("records")) {
    static auto* const producer =
        new Producer(client.OpenProducer(in.collection(), in.Bytes("stream")).value());
    for (const Record& record : RecordsOf(in)) producer->Send(record).value();
  } else {
    static auto* const pipeline = new Pipeline(client.OpenPipeline().value());
    for (const Fields& one : in.List("operations")) pipeline->Set(one.key(), one.Bytes("value"));
  }
  return Ok(nullptr);
}

Json CommitDelivery(const Fields& in, const Session& session) {
  const auto add = [&](Transaction& transaction) -> Status {
    const auto value = transaction.Get(in.key());
    if (!value) return value.error();
    const auto sum = std::stoll(value->value_or("0")) + in.amount();
    transaction.Set(in.key(), std::to_string(sum));
    transaction.SetPosition(session.position);
    Json reads;
    return RunSteps(in, transaction, &reads);
  };
  return Answer(session.client->Transact(add, in.call()), [](std::uint64_t) { return Json(); });
}

}  // namespace

Json RunLockCommand(const Fields& in, Session* session) {
  const std::string op = in.op();
  if (op == "lock") return RunLock(in, session);
  if (op == "lock_lost") return Ok(!session->lock->WaitForLoss(in.Milliseconds("wait_ms")));
  if (op == "unlock") return Answer(session->lock->Release(in.call()));
  if (op == "lock_set") {
    CommitRequest request{{session->lock->guard()}, {Operation::Set(in.key(), in.Bytes("value"))}};
    request.operations[0].collection = in.collection();
    return Answer(session->client->Commit(request, in.call()),
                  [](const CommitResult& done) -> Json {
                    return {{"success", done.success}, {"version", done.version}};
                  });
  }
  const Election election = session->client->election(in.key(), in.collection());
  if (op == "leader") return Answer(election.CurrentLeader(in.call()), ShowLeader);
  if (op != "observe") return nullptr;
  return session->Open(in, election.Observe(in.call()), ShowLeader);
}

Json RunCacheCommand(const Fields& in, Session* session) {
  if (in.op() == "cache_open") {
    session->cache.reset();
    Result<Cache> cache = session->client->OpenCache(
        in.Bytes("prefix"), {in.call(), in.collection(), in.Number("bytes_max")});
    if (!cache) return Failure(cache.error());
    session->cache = std::move(*cache);
    return Ok(nullptr);
  }
  if (in.op() == "cache_get") return Answer(session->cache->Get(in.key()), Encode);
  if (in.op() != "cache_rows") return nullptr;
  const Status reached = session->cache->Await(in.Number("version"), WaitOf(in));
  if (!reached) return Failure(reached.error());
  return Answer(session->cache->Rows(), [](const Cache::RowMap& rows) {
    return ListOf(rows, [](const auto& row) -> Json {
      return {{"key", Encode(row.first)}, {"value", Encode(row.second)}};
    });
  });
}

Json RunWorkerCommand(const Fields& in, Session* session) {
  if (in.op() == "produce") return RunProducer(in, *session->client);
  if (in.op() == "end_unclosed") return EndUnclosed(in, session);
  if (in.op() == "member_commit") return CommitDelivery(in, *session);
  if (in.op() != "member") return nullptr;
  const MemberOptions options{in.call(), in.Milliseconds("ttl_ms"), in.Flag("skip_trimmed"),
                              static_cast<std::uint32_t>(in.Number("limit")),
                              in.Milliseconds("processing_timeout_ms")};
  return session->Open<Delivery>(
      in,
      session->client->JoinGroup(in.collection(), in.Bytes("stream"), in.Text("group"), options),
      [session](const Delivery& delivery) -> Json {
        session->position = delivery.position;
        return {{"partition", delivery.partition},
                {"failures", delivery.failures},
                {"records", ListOf(delivery.records, ShowRecord)}};
      });
}

}  // namespace rasputin::tests
