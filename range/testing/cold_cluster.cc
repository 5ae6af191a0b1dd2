// See cold_cluster.h.

#include "range/testing/cold_cluster.h"

#include <glog/logging.h>

#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

kv::v1::ScanResponse ColdPageOf(const Response& response) {
  kv::v1::ScanResponse page;
  CHECK(response.outcome == Outcome::kOk && page.ParseFromString(std::string(response.body)));
  return page;
}

}  // namespace

TestClusterOptions ColdCluster::Options(uint64_t seed) {
  TestClusterOptions options;
  options.store.seed = seed;
  options.readers = [this](int store) { return &readers(store); };
  return options;
}

ColdCluster::ColdCluster(uint64_t seed) : cluster(Options(seed)) {
  for (const char* key : {"a", "b"}) CHECK(steps.Set(kRange, key, "old").outcome == Outcome::kOk);
  CHECK(steps.Lead(kRange, 1));
  cluster.RunFor(100);
}

void ColdCluster::Chill(int store) {
  cluster.engine(store).SetCold(/*seed=*/1, /*one_in=*/1);
  readers(store).holds = true;
}

const ColdCluster::Reply& ColdCluster::Send(kv::Operation operation, const std::string& key,
                                            const std::string& body, uint64_t range,
                                            std::optional<kv::RequestId> id) {
  Request request;
  request.range = RangeId(range);
  request.generation = Generation(cluster.Descriptor(1, range)->generation());
  request.operation = operation;
  request.first_key = request.last_key = DefaultKey(key);
  request.body = body;
  request.id = id;
  request.completion = &calls_.emplace_back();
  cluster.store(1).Submit(cluster.NowAt(1), std::move(request));
  return calls_.back().reply;
}

const Response& ColdCluster::Await(const Reply& reply) {
  for (HeldReaders& one : readers_) one.holds = false;
  CHECK(cluster.RunUntil([&reply] { return reply.has_value(); }));
  return *reply;
}

std::string ColdCluster::ScanBesideAWrite() {
  Chill(1);
  const Reply& scan = Send(kv::Operation::kScan, "", "");
  cluster.RunFor(5);
  CHECK_EQ(readers(1).waiting(), 1u);
  CHECK(steps.Set(kRange, "b", "new").outcome == Outcome::kOk);
  const kv::v1::ScanResponse page = ColdPageOf(Await(scan));
  CHECK_EQ(page.rows_size(), 2);
  return page.rows(1).version() <= page.read_version()
             ? ""
             : "Snapshot: a page has a row from after its version";
}

std::string ColdCluster::ScanUpToALock() {
  storage::v1::TxnPart part;
  part.mutable_attempt()->set_client_id(7);
  part.mutable_attempt()->set_first_sequence(1);
  part.mutable_attempt()->set_issued_at_ms(static_cast<uint64_t>(cluster.Now().wall_us / 1000));
  part.set_home(DefaultKey("b"));
  storage::v1::TxnParticipant& participant = *part.add_participants();
  participant.set_key(DefaultKey("b"));
  participant.set_exclusive(true);
  participant.mutable_write()->set_kind(storage::v1::TxnOperation::KIND_SET);
  CHECK(Await(Send(kv::Operation::kPrepare, "b", part.SerializeAsString())).outcome ==
        Outcome::kOk);
  Chill(1);
  const kv::v1::ScanResponse page = ColdPageOf(Await(Send(kv::Operation::kScan, "", "")));
  CHECK_EQ(cluster.store(1).counters().read_jobs, 1u);
  return page.rows_size() == 1 ? "" : "Linearizability: a scan has read a key under a write lock";
}

std::string ColdCluster::RepeatBehindAColdSplit() {
  constexpr uint64_t kChild = 10;
  const kv::RequestId id{7, 1, 1, static_cast<uint64_t>(cluster.Now().wall_us / 1000)};
  // With few outcomes, the split would copy the sessions at once instead of in jobs. They belong
  // to few clients, so that the first job takes the rows of all clients.
  const Reply* last = nullptr;
  for (uint64_t other = 1; other <= 5 * StoreOptions().slice_rows; ++other) {
    last = &Send(kv::Operation::kSet, "z", SetBody("z", "old"), kRange,
                 kv::RequestId{100 + other % 8, 1 + other / 8, 0, id.issued_at_ms});
  }
  CHECK(Await(*last).outcome == Outcome::kOk);
  cluster.RunFor(100);
  Chill(1);
  const Reply& set = Send(kv::Operation::kSet, "z", SetBody("z", "first"), kRange, id);
  const Reply& split =
      Send(kv::Operation::kSplit, "m", SplitBody(DefaultKey("m"), kChild, kDefaultCollectionId));
  cluster.RunFor(20);
  CHECK(!split.has_value());
  CHECK(Await(set).outcome == Outcome::kOk && Await(split).outcome == Outcome::kOk);
  CHECK(steps.Lead(kChild, 1));
  CHECK(steps.Set(kChild, "z", "second").outcome == Outcome::kOk);
  CHECK(Await(Send(kv::Operation::kSet, "z", SetBody("z", "first"), kChild, id)).outcome ==
        Outcome::kOk);
  return steps.Value(kChild, "z") == "second" ? "" : "ExactlyOnce: the child has run a set again";
}

}  // namespace rasputin::range
