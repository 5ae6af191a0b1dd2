// A program of a user, written against the C++ client of 055c51e: program HOST:PORT,...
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
#include "client/client.h"
#include "client/lease_keeper.h"
#include "client/log.h"
#include "client/log_member.h"
#include "client/log_producer.h"
#include "client/objects.h"
#include "client/recipes/cache.h"
#include "client/recipes/election.h"
#include "client/recipes/lock.h"
#include "client/timeseries.h"
#include "client/timeseries_recorder.h"
#include "rasputin/lock/v1/lock.grpc.pb.h"
#include "rasputin/lock/v1/lock.pb.h"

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

void Create(client::Admin* cluster, const std::string& name, type::CollectionType kind) {
  rasputin::admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(kind);
  Expect(cluster->CreateCollection(request).status(), "CreateCollection " + name);
}

void UseLeasesAndLockCalls(client::Client* store) {
  const auto lease = client::LeaseKeeper::Grant(store, kPatience);
  if (!Expect(lease.status(), "LeaseKeeper::Grant")) return;
  const auto listed = store->ListLeases({});
  Expect(listed.ok() && listed->leases_size() >= 1, "ListLeases");
  rasputin::lock::v1::AcquireRequest acquire;
  acquire.set_key("locks/plain");
  acquire.set_lease_id((*lease)->id());
  const auto acquired = store->AcquireLock(acquire);
  Expect(acquired.ok() && acquired->acquired() && acquired->token() != 0, "AcquireLock");
  rasputin::lock::v1::ReleaseRequest release;
  release.set_key(acquire.key());
  release.set_lease_id(acquire.lease_id());
  Expect(store->ReleaseLock(release), "ReleaseLock");
  Expect(absl::IsNotFound((*lease)->Explain(absl::NotFoundError("missing"), {})), "Explain");
  (*lease)->Discard();
}

void UseRecipes(client::Client* store) {
  client::LockOptions options;
  options.key = "locks/fair";
  options.holder = "me";
  options.ttl = kPatience;
  options.must_be_fair = true;
  const auto lock = client::Lock::Acquire(store, options);
  if (!Expect(lock.status(), "Lock::Acquire")) return;
  const client::WaitOptions no_wait{nullptr, std::chrono::steady_clock::now()};
  Expect(client::IsHeldByAnother(client::Lock::Acquire(store, options, no_wait).status()),
         "IsHeldByAnother");
  const client::Election election(store, options);
  std::optional<client::Election::Leader> leader;
  Expect(election.OpenLeaders()->Next(&leader).value_or(false) && leader.has_value() &&
             leader->name == "me",
         "OpenLeaders");
  Expect((*lock)->Release({kPatience}), "Lock::Release");
  const auto cache = client::Cache::Open(store, {"locks/"});
  Expect(cache.ok() && !(*cache)->stopped(), "Cache::stopped");
}

void UseLog(client::Client* store) {
  client::Log log(store->options());
  rasputin::log::v1::ProduceRequest produce;
  produce.set_collection("program-log");
  produce.set_stream("s");
  produce.add_records()->set_value("a");
  Expect(log.Produce(produce).status(), "Produce");
  client::LogProducerOptions options{"program-log", "s"};
  options.divide_at_node = true;
  const auto producer = client::LogProducer::Open(&log, options);
  if (!Expect(producer.status(), "LogProducer::Open")) return;
  Expect((*producer)->Send(produce.records(0)), "Send");
  Expect((*producer)->Flush(), "Flush");
  Expect(log.PartitionFor({}, [] { return 1u; }).value_or(1) == 0, "PartitionFor");
  Expect(absl::IsInvalidArgument(log.Poll({}).status()), "Poll");

  client::LogMember member(*store, log, {"program-log", "s", "g", kPatience, false, 0});
  const client::WaitOptions wait{nullptr, std::chrono::steady_clock::now() + kPatience};
  std::string values;
  client::LogMember::Delivery delivery;
  while (values.size() < 2 && member.Next(&delivery, wait).value_or(false)) {
    for (const auto& batch : delivery.batches) {
      for (const auto& record : batch.records()) values += record.value();
    }
  }
  Expect(values == "aa" && delivery.position.next_offset() == 2, "LogMember::Next");
  Expect(member.Close(), "LogMember::Close");
}

void UseObjects(const client::ClientOptions& options) {
  client::Objects objects(options);
  std::FILE* const file = std::tmpfile();
  if (!Expect(file != nullptr, "a temporary file")) return;
  std::fputs("bytes", file);
  std::rewind(file);
  rasputin::object::v1::PutRequest put;
  put.set_collection("program-objects");
  put.set_name("folder/o");
  uint64_t read = 0;
  Expect(objects.PutFile(put, fileno(file), [&](uint64_t bytes) { read = bytes; }).status(),
         "PutFile");
  Expect(read == 5, "the progress of PutFile");
  std::fclose(file);
  rasputin::object::v1::ListRequest list;
  list.set_collection("program-objects");
  list.set_delimiter("/");
  std::string names;
  const auto take = [&](const std::string& name) { return !(names += name).empty(); };
  Expect(objects.ListByFolder(
             list, [&](const auto& info) { return take(info.name()); }, take),
         "ListByFolder");
  Expect(names == "folder/", "the folders");
}

void UseTimeseries(const client::ClientOptions& options) {
  client::Timeseries series(options);
  client::TimeseriesRecorder recorder(&series, {"program-series"});
  const auto rtt = recorder.GetSeries("rtt", {{"zone", "a"}});
  if (!Expect(rtt.status(), "GetSeries")) return;
  (*rtt)->Add(7);
  Expect(recorder.Flush().ok(), "TimeseriesRecorder::Flush");
  rasputin::timeseries::v1::DeleteSeriesRequest request;
  request.set_collection("program-series");
  request.set_metric("rtt");
  const auto deleted = series.DeleteSeries(request, [](uint64_t) {});
  Expect(deleted.ok() && deleted->series() == 1, "DeleteSeries");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  client::ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.deadline = kPatience;
  client::Admin cluster(options);
  const auto status = cluster.GetStatus();
  if (!Expect(status.status(), "GetStatus")) return 1;
  kv::GetRequest get;
  get.set_key("key001");
  options.cluster_id = status->cluster_id() + 1;
  Expect(absl::IsOutOfRange(client::Client(options).Get(get).status()), "another cluster_id");
  options.cluster_id = status->cluster_id();
  // Without TLS, nobody has the right admin.
  Expect(!client::Auth(options).ReadRights().ok(), "ReadRights");
  Expect(!client::Auth(options).ReadRightsState().ok(), "ReadRightsState");
  Create(&cluster, "program-log", type::COLLECTION_TYPE_LOG);
  Create(&cluster, "program-objects", type::COLLECTION_TYPE_OBJECT);
  Create(&cluster, "program-series", type::COLLECTION_TYPE_TIMESERIES);
  client::Client store(options);
  UseLeasesAndLockCalls(&store);
  UseRecipes(&store);
  UseLog(&store);
  UseObjects(options);
  UseTimeseries(options);
  std::printf("%d wrong\n", wrong);
  return wrong == 0 ? 0 : 1;
}
