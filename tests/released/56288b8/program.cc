// A program of a user, written against the C++ client of 56288b8: program HOST:PORT,...
//
// It names what that release added to the headers, and expects what they promised. Never edited: if
// it does not compile any more, or says "wrong", programs of users break. Exit code 1: something is
// wrong.

#include <grpcpp/support/client_interceptor.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_split.h"
#include "client/admin.h"
#include "client/client.h"
#include "client/client_logger.h"
#include "client/lease_keeper.h"
#include "client/log.h"
#include "client/log_group_member.h"
#include "client/log_member.h"
#include "client/log_producer.h"
#include "client/pipeline.h"
#include "client/timeseries.h"
#include "client/transaction.h"
#include "rasputin/type/v1/comparison.pb.h"

namespace {

namespace admin = rasputin::admin::v1;
namespace client = rasputin::client;
namespace kv = rasputin::kv::v1;
namespace txn = rasputin::txn::v1;
namespace type = rasputin::type::v1;

constexpr std::chrono::seconds kPatience(60);
constexpr char kLog[] = "program-log";

int wrong = 0;

bool Expect(bool right, const std::string& what) {
  if (!right) std::printf("wrong: %s\n", what.c_str());
  wrong += !right;
  return right;
}

bool Expect(const absl::Status& status, const std::string& what) {
  return Expect(status.ok(), what + ": " + std::string(status.message()));
}

client::WaitOptions Patiently() { return {nullptr, std::chrono::steady_clock::now() + kPatience}; }

struct AttemptCounter : grpc::experimental::ClientInterceptorFactoryInterface {
  grpc::experimental::Interceptor* CreateClientInterceptor(
      grpc::experimental::ClientRpcInfo*) override {
    ++attempts;
    return nullptr;
  }

  std::atomic<int> attempts{0};
};

void UseLogger() {
  using Severity = client::ClientLogger::Severity;
  std::string lines;
  const client::ClientLogger::Sink sink = [&](Severity, const std::string& line) { lines += line; };
  const client::ClientLogger logger(sink, Severity::kWarning);
  logger.Write(Severity::kDebug, "quiet");
  logger.Write(Severity::kInfo, "quiet");
  Expect(lines.empty(), "the lowest severity");
  logger.Write(Severity::kWarning, "loud");
  Expect(lines.find("loud") != std::string::npos, "ClientLogger::Sink");
}

void UseAdmin(client::Admin* cluster) {
  admin::ListCollectionsRequest list;
  const auto all = cluster->ListCollectionsPage(list);
  if (!Expect(all.ok() && all->collections_size() > 1, "ListCollectionsPage")) return;
  list.set_after_id(all->collections(0).id());
  const auto rest = cluster->ListCollectionsPage(list);
  Expect(rest.ok() && rest->collections_size() == all->collections_size() - 1, "after_id");
  Expect(cluster->ListHolds("orders").status(), "ListHolds");
  Expect(cluster->EndHolds("orders").status(), "EndHolds");
  admin::VerifyRangeRequest verify;
  verify.set_range_id(2);
  verify.set_run_id(1);
  const auto verified = cluster->VerifyRange(verify);
  if (!Expect(verified.status(), "VerifyRange")) return;
  [[maybe_unused]] const type::RangeComparison& comparison = verified->comparison();
}

void UseCounters(client::Client* store) {
  Expect(store->Add("sums/a", 5).value_or(0) == 5, "Add");
  kv::AddOperation add;
  add.set_key("sums/a");
  add.set_amount(-7);
  const auto added = store->Add(add, "default");
  Expect(added.ok() && added->sum() == -2, "Add of an operation");
  Expect(absl::IsFailedPrecondition(store->Add("key001", 1).status()), "Add to a text");
  const auto body = [&](client::Transaction* transaction) {
    transaction->Add(add);
    transaction->Add("sums/b", 1);
    return absl::OkStatus();
  };
  Expect(client::RunTransaction(store, body, kPatience).status(), "RunTransaction");
  Expect(store->Add("sums/a", 1).value_or(0) == -8, "Transaction::Add");
  Expect(absl::IsInvalidArgument(store->AwaitTurn({}, Patiently()).status()), "AwaitTurn");

  kv::ScanRequest scan;
  scan.set_start("sums/");
  scan.set_end("sums0");
  Expect(store->Count(scan).value_or(0) == 2, "Count");
  txn::Interval interval;
  interval.set_start(scan.start());
  interval.set_end(scan.end());
  Expect(store->DeleteInterval(interval).value_or(0) == 2, "DeleteInterval");
  Expect(store->Count(scan).value_or(1) == 0, "Count of nothing");
}

void UseLeaseAndPipeline(client::Client* store) {
  const auto lease = client::LeaseKeeper::Grant(store, kPatience);
  if (!Expect(lease.status(), "LeaseKeeper::Grant")) return;
  const auto page = store->GetLease((*lease)->id(), "");
  Expect(page.ok() && page->next_page_token().empty(), "GetLease");
  client::PipelineOptions options;
  options.deadline = kPatience;
  client::Pipeline pipeline(store->options(), options);
  kv::GetRequest get;
  get.set_key("key001");
  std::atomic<bool> found{false};
  pipeline.Get(get, [&](absl::StatusOr<kv::GetResponse> got) { found = got.ok() && got->found(); });
  pipeline.Flush();
  Expect(found.load(), "Pipeline::Get");
}

// Appends the records "a" and "b".
void WriteLog(client::Client* store, client::Log* log) {
  txn::LogAppend append;
  append.set_collection(kLog);
  append.set_stream("s");
  append.add_records()->set_value("a");
  client::Transaction transaction(store);
  transaction.Append(append);
  Expect(transaction.Commit().status(), "Transaction::Append");
  Expect(transaction.appended().size() == 1 && transaction.appended()[0].first_offset() == 0,
         "Transaction::appended");

  const auto partition = [&](bool spread) {
    const auto count = [] { return 4u; };
    return log->PartitionFor({}, count, spread).value_or(4);
  };
  Expect(partition(false) + partition(false) == 0, "PartitionFor");
  Expect(partition(true) != partition(true), "PartitionFor with spread");
  client::LogProducerOptions options{kLog, "s"};
  options.spread = true;
  options.deadline = kPatience;
  // The producer outlives its Log.
  const auto producer =
      client::LogProducer::Open(std::make_unique<client::Log>(log->options()).get(), options);
  if (!Expect(producer.status(), "LogProducer::Open")) return;
  rasputin::log::v1::Record record;
  record.set_value("b");
  Expect((*producer)->Send(record), "Send");
  Expect((*producer)->Await() && (*producer)->Await(std::chrono::steady_clock::now() + kPatience),
         "Await");
  Expect((*producer)->appended() == 1 && (*producer)->Unconfirmed().empty(), "Unconfirmed");
}

void ReadLog(client::Client* store, client::Log* log) {
  client::LogMemberOptions options{kLog, "s", "members", kPatience};
  options.processing_timeout = kPatience;
  client::LogMember member(*store, *log, options);
  client::LogMember::Delivery first;
  Expect(member.Next(&first, Patiently()).value_or(false) && first.failures == 0,
         "LogMember::Next");
  Expect(member.Close(), "LogMember::Close");

  client::LogGroupOptions group{kLog, "s", "handlers", false, false, kPatience};
  group.limit = 1;
  group.processing_timeout = kPatience;
  group.isolate_failures = true;
  int deliveries = 0;
  const auto handler = [&](client::LogDelivery* delivery) {
    deliveries += delivery->failures == 0;
    return absl::OkStatus();
  };
  Expect(client::RunLogGroupMember(store, log, group, handler, Patiently()), "RunLogGroupMember");
  Expect(deliveries == 2, "the limit of a delivery");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto counter = std::make_shared<AttemptCounter>();
  client::ClientOptions options;
  options.endpoints = absl::StrSplit(argv[1], ',');
  options.deadline = kPatience;
  options.respect_proxies = true;
  options.logger = client::ClientLogger::Silent();
  options.interceptors = client::ClientInterceptors{counter};
  client::Admin cluster(options);
  admin::CreateCollectionRequest create;
  create.set_name(kLog);
  create.set_type(type::COLLECTION_TYPE_LOG);
  if (!Expect(cluster.CreateCollection(create).status(), "CreateCollection")) return 1;
  Expect(counter->attempts > 0, "interceptors");
  Expect(client::Timeseries(options).options().respect_proxies, "Timeseries::options");
  client::Client store(options);
  client::Log log(options);
  UseLogger();
  UseAdmin(&cluster);
  UseCounters(&store);
  UseLeaseAndPipeline(&store);
  WriteLog(&store, &log);
  ReadLog(&store, &log);
  std::printf("%d wrong\n", wrong);
  return wrong == 0 ? 0 : 1;
}
