// A program of a user, written against the C++ client of 8a8308a: program HOST:PORT,...
//
// It names what that release added to the headers, and expects what they promised. Never edited: if
// it does not compile any more, or says "wrong", programs of users break. Exit code 1: something is
// wrong.

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_split.h"
#include "client/admin.h"
#include "client/auth.h"
#include "client/bulk_writer.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/client_options.h"
#include "client/endpoint_text.h"
#include "client/lease_keeper.h"
#include "client/log.h"
#include "client/log_group_member.h"
#include "client/log_producer.h"
#include "client/objects.h"
#include "client/pipeline.h"
#include "client/prefix.h"
#include "client/reader.h"
#include "client/recipes/cache.h"
#include "client/recipes/election.h"
#include "client/recipes/follow_key.h"
#include "client/recipes/lock.h"
#include "client/timeseries.h"
#include "client/timeseries_recorder.h"
#include "client/transaction.h"
#include "client/versions.h"

namespace {

namespace client = rasputin::client;
namespace kv = rasputin::kv::v1;
namespace type = rasputin::type::v1;

constexpr std::chrono::seconds kPatience(60);

int wrong = 0;

bool Expect(bool right, const std::string& what) {
  if (!right) std::printf("wrong: %s\n", what.c_str());
  wrong += !right;
  return right;
}

bool Expect(const absl::Status& status, const std::string& what) {
  return Expect(status.ok(), what + ": " + std::string(status.message()));
}

void UseTransactionsAndChanges(client::Client* store) {
  rasputin::txn::v1::SnapshotRequest snapshot;
  snapshot.add_intervals()->set_start("txn/");
  snapshot.mutable_intervals(0)->set_end(client::EndOfPrefix("txn/"));
  const auto before = store->Snapshot(snapshot);
  if (!Expect(before.status(), "Snapshot")) return;
  const auto version = client::RunTransaction(store, [](client::Transaction* txn) {
    const auto found = txn->Get("txn/a");
    if (!found.ok()) return found.status();
    txn->Set("txn/a", found->value_or("") + "1");
    txn->Delete("txn/b");
    return txn->Scan("txn/c", "txn/d").status();
  });
  if (!Expect(version.status(), "RunTransaction")) return;
  Expect(client::VersionAtMs(client::MsOfVersion(*version)) <= *version, "versions");

  rasputin::change::v1::SubscribeRequest subscribe;
  subscribe.set_start("txn/");
  subscribe.set_end("txn0");
  subscribe.set_after(before->version());
  std::string changed;
  const auto take = [&](const rasputin::change::v1::SubscribeResponse& response) {
    for (const auto& change : response.changes()) changed += change.key();
    return response.complete_to() < *version;
  };
  Expect(store->Subscribe(subscribe, take), "Subscribe");
  Expect(changed.find("txn/a") == 0, "the change");
  Expect(store->OpenSubscription(subscribe)->ForEach(take), "OpenSubscription");
  rasputin::change::v1::WatchRequest watch;
  watch.set_key("txn/a");
  watch.set_after(before->version());
  const auto woken = store->Watch(watch);
  Expect(woken.ok() && woken->changed(), "Watch");
}

void UseLeasesAndRecipes(client::Client* store) {
  const auto keeper = client::LeaseKeeper::Grant(store, kPatience);
  if (!Expect(keeper.status(), "LeaseKeeper::Grant")) return;
  Expect(store->KeepLeaseAlive((*keeper)->id()).status(), "KeepLeaseAlive");
  Expect(store->GetLease((*keeper)->id()).status(), "GetLease");
  Expect(!(*keeper)->lost().cancelled(), "the lease is not lost");
  Expect((*keeper)->Revoke(), "Revoke");

  const auto lock = client::Lock::Acquire(store, {"lock", "me", kPatience});
  if (Expect(lock.status(), "Lock::Acquire")) {
    Expect((*lock)->token() > 0 && (*lock)->guard().key() == "lock", "the token");
    Expect((*lock)->Release(), "Release");
  }
  const client::Election election(store, {"election", "me", kPatience});
  const auto term = election.Campaign();
  const auto leader = election.Current();
  Expect(term.ok() && leader.ok() && leader->has_value() && (*leader)->name == "me", "Election");
  const auto cache = client::Cache::Open(store, {"txn/"});
  Expect(cache.ok() && (*cache)->Get("txn/a") == "1" && (*cache)->Rows().size() == 1, "Cache");
  const auto first_state = [](const kv::GetResponse& state) -> absl::StatusOr<bool> {
    return !Expect(state.value() == "1", "the followed value");
  };
  Expect(client::FollowKey(store, "", "txn/a", first_state), "FollowKey");
}

void UseManyKeys(client::Client* store) {
  kv::SetRequest set;
  set.set_key("many/1");
  client::Pipeline pipeline(store->options());
  int done = 0;
  pipeline.Set(set, [&](absl::StatusOr<kv::SetResponse> answer) { done += answer.ok(); });
  pipeline.Flush();
  Expect(done == 1, "Pipeline");
  client::BulkWriter writer(store, client::BulkOptions());
  kv::BatchOperation operation;
  operation.mutable_set()->set_key("many/2");
  Expect(writer.Add(operation, 1), "BulkWriter::Add");
  Expect(writer.Finish().ok() && writer.done() == 1, "BulkWriter::Finish");
  kv::ScanRequest scan;
  scan.set_start("many/");
  scan.set_end("many0");
  kv::ScanResponse page;
  Expect(store->OpenScan(scan)->Next(&page).value_or(false) && page.rows_size() == 2, "OpenScan");

  client::Cancellation cancellation;
  cancellation.Cancel();
  Expect(absl::IsCancelled(store->With({kPatience, &cancellation}).Set(set).status()), "With");
}

void Create(client::Admin* cluster, const std::string& name, type::CollectionType kind) {
  rasputin::admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(kind);
  Expect(cluster->CreateCollection(request).status(), "CreateCollection " + name);
}

void UseLog(client::Client* store) {
  client::Log log(store->options());
  rasputin::log::v1::AppendRequest append;
  append.set_collection("program-log");
  append.set_stream("s");
  append.add_records()->set_value("a");
  Expect(log.Append(append).status(), "Append");
  const auto producer = client::LogProducer::Open(&log, {"program-log", "s"});
  if (!Expect(producer.status(), "LogProducer::Open")) return;
  Expect((*producer)->Send(append.records(0)), "Send");
  Expect((*producer)->Flush(), "Flush");

  std::string values;
  const auto take = [&](const rasputin::log::v1::ReadResponse& response) {
    for (const auto& batch : response.batches()) {
      for (const auto& record : batch.records()) values += record.value();
    }
    return true;
  };
  rasputin::log::v1::ReadRequest read;
  read.set_collection("program-log");
  read.set_stream("s");
  Expect(log.Read(read, take), "Read");
  const auto handle = [&](client::LogDelivery* delivery) {
    take(delivery->records);
    return absl::OkStatus();
  };
  Expect(client::RunLogGroupMember(store, &log, {"program-log", "s", "g", false}, handle), "group");
  Expect(values == "aaaa", "the records");
  Expect(log.PartitionCount("program-log").value_or(0) == 1, "PartitionCount");
  Expect(client::PartitionOfKey("key", 1) == 0, "PartitionOfKey");
}

void UseObjects(const client::ClientOptions& options) {
  client::Objects objects(options);
  rasputin::object::v1::PutRequest put;
  put.set_collection("program-objects");
  put.set_name("o");
  put.set_data("bytes");
  Expect(objects.Put(put).status(), "Put");
  rasputin::object::v1::GetRequest get;
  get.set_collection("program-objects");
  get.set_name("o");
  std::string data;
  const auto info = objects.Get(get, [&](const auto&, absl::string_view bytes) {
    data.append(bytes.data(), bytes.size());
    return absl::OkStatus();
  });
  Expect(info.ok() && info->has_value() && data == "bytes", "Objects::Get");
}

void UseTimeseries(const client::ClientOptions& options) {
  client::Timeseries series(options);
  client::TimeseriesRecorder recorder(&series, {"program-series"});
  const auto rtt = recorder.GetSeries("rtt", {{"zone", "a"}});
  if (!Expect(rtt.status(), "GetSeries")) return;
  (*rtt)->Add(7);
  Expect(recorder.Flush().ok() && recorder.lost() == 0, "TimeseriesRecorder::Flush");
  rasputin::timeseries::v1::ScanRequest scan;
  scan.set_collection("program-series");
  const auto cells = series.Scan(scan);
  Expect(cells.ok() && cells->cells_size() == 1 && cells->cells(0).histogram().sum() == 7, "Scan");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  client::ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.deadline = kPatience;
  Expect(client::ParseEndpoint(options.endpoints[0]).status(), "ParseEndpoint");
  client::Admin cluster(options);
  Expect(cluster.ListProblems().status(), "ListProblems");
  Expect(cluster.GetOverview().status(), "GetOverview");
  Expect(client::Auth(options).WhoAmI().status(), "WhoAmI");
  Create(&cluster, "program-log", type::COLLECTION_TYPE_LOG);
  Create(&cluster, "program-objects", type::COLLECTION_TYPE_OBJECT);
  Create(&cluster, "program-series", type::COLLECTION_TYPE_TIMESERIES);
  client::Client store(options);
  UseTransactionsAndChanges(&store);
  UseLeasesAndRecipes(&store);
  UseManyKeys(&store);
  UseLog(&store);
  UseObjects(options);
  UseTimeseries(options);
  std::printf("%d wrong\n", wrong);
  return wrong == 0 ? 0 : 1;
}
