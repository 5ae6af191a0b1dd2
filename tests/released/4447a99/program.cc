// A program of a user, written against the C++ client of 4447a99: program HOST:PORT,...
//
// It uses the names that the manual of that release shows, and expects what the manual promised.
// Never edited: if it does not compile any more, or says "wrong", programs of users break. Exit
// code 1: something is wrong.

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_split.h"
#include "client/admin.h"
#include "client/bulk_writer.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/client_logger.h"
#include "client/client_options.h"
#include "client/endpoint_text.h"
#include "client/log_group_member.h"
#include "client/log_member.h"
#include "client/log_producer.h"
#include "client/objects.h"
#include "client/pipeline.h"
#include "client/recipes/cache.h"
#include "client/recipes/election.h"
#include "client/recipes/lock.h"
#include "client/status.h"
#include "client/timeseries_recorder.h"
#include "client/transaction.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace {

using namespace rasputin::client;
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

WaitOptions Patiently() { return {nullptr, std::chrono::steady_clock::now() + kPatience}; }

void UseKeys(Client* store) {
  kv::SetRequest set;
  set.set_key("program/a");
  set.set_value("1");
  const auto written = store->Set(set);
  if (!Expect(written.status(), "Set")) return;
  kv::GetRequest get;
  get.set_key(set.key());
  const auto read = store->Get(get);
  Expect(read.ok() && read->found() && read->value() == "1", "Get");

  kv::GetResponse response;
  grpc::ClientContext context;
  const auto stub = kv::KvService::NewStub(
      grpc::CreateChannel(store->options().endpoints[0], grpc::InsecureChannelCredentials()));
  Expect(stub->Get(&context, get, &response).ok() && response.value() == "1", "the stub");

  rasputin::change::v1::WatchRequest watch;
  watch.set_key(set.key());
  watch.set_after(written->version() - 1);
  const auto woken = store->Watch(watch, Patiently());
  Expect(woken.ok() && woken->changed(), "Watch");

  Cancellation stop;
  stop.Cancel();
  Expect(absl::IsCancelled(store->With({kPatience, &stop}).Set(set).status()), "With");
  set.set_collection("missing");
  const absl::Status refused = store->Set(set).status();
  Expect(absl::IsNotFound(refused) && !OutcomeIsUnknown(refused), "OutcomeIsUnknown");
}

void UseManyKeys(Client* store) {
  kv::BatchRequest batch;
  batch.add_operations()->mutable_set()->set_key("many/1");
  type::RequestId id;
  Expect(store->Batch(batch, &id).status(), "Batch");
  kv::SetRequest set;
  set.set_key("many/2");
  PipelineOptions patient;
  patient.deadline = kPatience;
  Pipeline pipeline(store->options(), patient);
  std::atomic<int> done{0};
  pipeline.Set(set, [&](absl::StatusOr<kv::SetResponse> answer) { done += answer.ok(); });
  pipeline.Flush();
  Expect(done == 1, "Pipeline");
  BulkWriter writer(store, BulkOptions());
  kv::BatchOperation operation;
  operation.mutable_set()->set_key("many/3");
  Expect(writer.Add(operation, 1), "BulkWriter::Add");
  Expect(writer.Finish().ok(), "BulkWriter::Finish");

  kv::ScanRequest scan;
  scan.set_prefix("many/");
  int rows = 0;
  Expect(store->Scan(scan, [&](const kv::KeyValue&) { return ++rows > 0; }), "Scan");
  kv::ScanResponse page;
  Expect(store->OpenScan(scan)->Next(&page).value_or(false) && page.rows_size() == 3 && rows == 3,
         "OpenScan");
}

void UseTransactions(Client* store) {
  rasputin::txn::v1::CommitRequest commit;
  commit.add_operations()->mutable_set()->set_key("txn/committed");
  type::RequestId id;
  const auto committed = store->Commit(commit, &id);
  Expect(committed.ok() && committed->success(), "Commit");

  const auto append = [](Transaction* own) {
    const auto found = own->Get("txn/a");
    if (found.ok()) own->Set("txn/a", found->value_or("") + "1");
    return found.status();
  };
  Expect(RunTransaction(store, append).status(), "RunTransaction");
  TransactionOptions once;
  once.idempotency_key = "program";
  Expect(RunTransaction(store, once, append).status(), "idempotency_key");
  Expect(absl::IsAlreadyExists(RunTransaction(store, once, append).status()), "its repeat");
  TransactionOptions reading;
  reading.read_only = true;
  Expect(absl::IsFailedPrecondition(RunTransaction(store, reading, append).status()), "read_only");
  Transaction own(store);
  Expect(own.Get("txn/a").value_or("") == "11", "Transaction::Get");
  Expect(own.Validate(), "Validate");
}

void UseRecipes(Client* store) {
  LockOptions options{"lock", "me", kPatience};
  options.must_be_fair = true;
  const auto lock = Lock::Acquire(store, options);
  if (!Expect(lock.status(), "Lock::Acquire")) return;
  Transaction write(store);
  write.Require((*lock)->guard());
  write.Set("report", "line");
  Expect(write.Commit().status(), "Require");

  const Election election(store, {"leader", "node-1", kPatience});
  const auto term = election.Campaign();
  Expect(term.ok() && election.Current().value().value().name == "node-1", "Election");
  const auto cache = Cache::Open(store, {"txn/"});
  if (!Expect(cache.status(), "Cache::Open")) return;
  Expect((*cache)->Get("txn/a") == "11" && (*cache)->Rows().size() == 2, "Cache");
  Expect((*cache)->TryGet("txn/a").ok() && (*cache)->TryRows().ok(), "TryGet and TryRows");
}

void UseLog(Client* store) {
  Log log(store->options());
  LogProducerOptions options{"program-log", "work"};
  options.divide_at_node = true;
  options.spread = true;
  const auto producer = LogProducer::Open(&log, options);
  if (!Expect(producer.status(), "LogProducer::Open")) return;
  rasputin::log::v1::Record job;
  job.set_value("resize photo");
  Expect((*producer)->Send(job).ok() && (*producer)->Flush().ok(), "Send and Flush");

  LogMember member(*store, log, {"program-log", "work", "workers", kPatience});
  LogMember::Delivery delivery;
  if (!Expect(member.Next(&delivery, Patiently()).value_or(false), "LogMember::Next")) return;
  Expect(delivery.batches[0].records(0).value() == job.value(), "the delivery");
  Transaction transaction(store);
  transaction.SetPosition(delivery.position);
  Expect(transaction.Commit().status(), "SetPosition");

  int deliveries = 0;
  const auto handler = [&](LogDelivery* one) {
    deliveries += !one->committed;
    return absl::OkStatus();
  };
  Expect(RunLogGroupMember(store, &log, {"program-log", "work", "counters", false}, handler),
         "RunLogGroupMember");
  Expect(deliveries == 1, "the handler");
}

void UseObjectsAndSeries(Client* store) {
  std::FILE* const file = std::tmpfile();
  if (!Expect(file != nullptr, "a temporary file")) return;
  std::fputs("bytes", file);
  std::rewind(file);
  rasputin::object::v1::PutRequest put;
  put.set_collection("program-objects");
  put.set_name("o");
  Expect(Objects(store->options()).PutFile(put, fileno(file)).status(), "PutFile");
  std::fclose(file);

  Timeseries series(store->options());
  TimeseriesRecorder recorder(&series, {"program-series"});
  const auto rtt = recorder.GetSeries("rtt", {{"zone", "a"}});
  if (!Expect(rtt.status(), "GetSeries")) return;
  (*rtt)->Add(7);
  Expect(recorder.Flush().ok(), "TimeseriesRecorder::Flush");
}

void Create(Admin* cluster, const std::string& name, type::CollectionType kind) {
  rasputin::admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(kind);
  Expect(cluster->CreateCollection(request).status(), "CreateCollection " + name);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.deadline = kPatience;
  options.random_first_endpoint = true;
  options.certs_dir = options.token_file = "";
  options.logger = ClientLogger::Silent();
  Expect(ParseEndpoint(options.endpoints[0]).status(), "ParseEndpoint");
  Admin cluster(options);
  Create(&cluster, "program-log", type::COLLECTION_TYPE_LOG);
  Create(&cluster, "program-objects", type::COLLECTION_TYPE_OBJECT);
  Create(&cluster, "program-series", type::COLLECTION_TYPE_TIMESERIES);
  Client store(options);
  UseKeys(&store);
  UseManyKeys(&store);
  UseTransactions(&store);
  UseRecipes(&store);
  UseLog(&store);
  UseObjectsAndSeries(&store);
  std::printf("%d wrong\n", wrong);
  return wrong == 0 ? 0 : 1;
}
