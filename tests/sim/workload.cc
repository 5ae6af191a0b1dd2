// Clients' operations, encoded and recorded; see workload.h.

#include "tests/sim/workload.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "api/route/full_key.h"
#include "kv/pairs/request_parser.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::sim {
namespace {

using linearizability::History;
using linearizability::Kind;
using linearizability::kNever;
using linearizability::Operation;
using linearizability::Result;

// 2026-01-01T00:00:00Z, as in sim_clock.cc: clients' clocks are right.
constexpr uint64_t kWallOriginMs = 1'767'225'600'000;

std::string FullKey(const std::string& key) { return api::FullKey(api::kDefaultCollectionId, key); }

template <typename Message>
absl::Cord Encode(const Message& message) {
  return absl::Cord(message.SerializeAsString());
}

template <typename Message>
Message Decode(const absl::Cord& body) {
  Message message;
  CHECK(message.ParseFromString(std::string(body)));
  return message;
}

server::Rpc MethodOf(kv::Operation operation) {
  switch (operation) {
    case kv::Operation::kGet:
      return server::Rpc::kKvGet;
    case kv::Operation::kScan:
      return server::Rpc::kKvScan;
    case kv::Operation::kSet:
      return server::Rpc::kKvSet;
    case kv::Operation::kCas:
      return server::Rpc::kKvCas;
    case kv::Operation::kDelete:
      return server::Rpc::kKvDelete;
    default:
      return server::Rpc::kKvBatch;
  }
}

template <typename Request>
void SetExpected(const std::optional<std::string>& expected, Request* request) {
  if (expected.has_value()) {
    request->set_expected_value(*expected);
  } else {
    request->set_expected_absent(true);
  }
}

void Take(const kv::v1::GetResponse& response, Operation* operation) {
  if (response.found()) operation->observed = response.value();
  operation->version = response.version();
}

void Take(const kv::v1::SetResponse& response, Operation* operation) {
  operation->version = response.version();
}

void Take(const kv::v1::CasResponse& response, Operation* operation) {
  operation->swapped = response.success();
  if (!response.success() && response.found()) operation->observed = response.value();
  operation->version = response.version();
}

void Take(const kv::v1::DeleteResponse& response, Operation* operation) {
  if (response.found()) operation->observed = response.previous_value();
  operation->version = response.previous_version();
}

// Takes a BatchResult or a PipelineResult. Returns false if it holds an error.
template <typename AnyResult>
bool TakeResult(const AnyResult& result, Operation* operation) {
  if (result.has_get()) {
    Take(result.get(), operation);
  } else if (result.has_set()) {
    Take(result.set(), operation);
  } else if (result.has_cas()) {
    Take(result.cas(), operation);
  } else if (result.has_delete_()) {
    Take(result.delete_(), operation);
  } else {
    return false;
  }
  return true;
}

// Fills in a BatchOperation or a PipelineOperation.
template <typename AnyOperation>
void Describe(const Operation& operation, AnyOperation* part) {
  switch (operation.kind) {
    case Kind::kGet:
      part->mutable_get()->set_key(operation.key);
      break;
    case Kind::kSet:
      part->mutable_set()->set_key(operation.key);
      part->mutable_set()->set_value(operation.value);
      break;
    case Kind::kCas:
      part->mutable_cas()->set_key(operation.key);
      part->mutable_cas()->set_value(operation.value);
      SetExpected(operation.expected, part->mutable_cas());
      break;
    case Kind::kDelete:
      part->mutable_delete_()->set_key(operation.key);
      break;
  }
}

void SetId(const kv::RequestId& id, type::v1::RequestId* encoded) {
  encoded->set_client_id(id.client_id);
  encoded->set_sequence(id.sequence);
  encoded->set_acked_below(id.acked_below);
  encoded->set_issued_at_ms(id.issued_at_ms);
}

// An operation of a pipeline, with what all its messages have told of it.
struct Pipelined {
  Operation operation;
  std::optional<kv::RequestId> id;
  CallOutcome outcome = CallOutcome::kNotExecuted;
  bool is_expired = false;
};

// Returns the results of a message whose operations have their indexes as ids.
std::vector<kv::v1::PipelineResult> ResultsOf(const CallResult& result, size_t count) {
  std::vector<kv::v1::PipelineResult> results(count);
  std::set<uint64_t> ids;
  for (const absl::Cord& bytes : result.pages) {
    const auto page = Decode<kv::v1::PipelineResponse>(bytes);
    for (const kv::v1::PipelineResult& one : page.results()) {
      CHECK(one.id() < count && ids.insert(one.id()).second) << "a result without an operation";
      results[one.id()] = one;
    }
  }
  CHECK_EQ(ids.size(), count) << "an operation without a result";
  return results;
}

bool SaysNotExecuted(const kv::v1::OperationError& error) {
  const auto code = static_cast<absl::StatusCode>(error.code());
  CHECK(code != absl::StatusCode::kInvalidArgument) << error.message();
  return code != absl::StatusCode::kUnknown && code != absl::StatusCode::kDataLoss;
}

// Does what the greetings between real nodes do [T-2]. Without them, a store that hears few others
// would not believe that the time has leapt.
void KeepTellingClocks(Cluster* cluster) {
  cluster->scheduler().After(500 * kMillisecond, "clocks", 0,
                             [cluster] { KeepTellingClocks(cluster); });
  const RealTime now = cluster->scheduler().now();
  const auto runs = [cluster](int n) {
    return cluster->node(n).alive() && !cluster->node(n).paused();
  };
  for (int to = 0; to < cluster->stores(); ++to) {
    for (int from = 0; from < cluster->stores() && runs(to); ++from) {
      if (from == to || !runs(from)) continue;
      cluster->node(to).store()->OnPeerClock(range::StoreId(from + 1),
                                             cluster->node(to).clock()->At(now).boot,
                                             cluster->node(from).clock()->At(now).wall_us);
    }
  }
}

}  // namespace

// One client: its operation under way, and what comes next.
class Client {
 public:
  Client(Workload* workload, uint64_t number, const Random& random)
      : workload_(workload),
        number_(number),
        random_(random),
        pages_(random.Fork(2)),
        caller_(workload->cluster_, workload->cluster_->ClientEndpoint(static_cast<int>(number)),
                random.Fork(1)),
        late_caller_(workload->cluster_,
                     workload->cluster_->ClientEndpoint(static_cast<int>(number)), random.Fork(3)),
        last_id_{number + 1} {}

  void Think();
  bool busy() const { return caller_.busy() || reading_all_; }
  void ReadAll(std::vector<std::string> keys);

 private:
  void Begin();
  // Starts a write, which may become a late duplicate.
  void StartWrite(Call call, Caller::Done done);
  void SendLateDuplicate();
  // Returns whether the request is issued so long ago that every range must refuse it.
  bool Backdate(kv::RequestId* id);
  void BeginOne(Kind kind);
  void BeginScan();
  void BeginBatch();
  void BeginPipeline();
  // Sends one message. If it is the `first`, some of its operations are repeated in a second one.
  void SendPipeline(std::vector<Pipelined> operations, bool first);
  // `resent` means that the message was sent more than once.
  void OnPipelined(const CallResult& result, bool resent, std::vector<Pipelined>* operations);
  void BeginIncrement();
  void ReadNext();
  Operation NewOperation(Kind kind, const std::string& key);
  Call NewCall(kv::Operation operation, absl::Cord body, const std::string& key);
  // Perhaps with a RequestId for so many operations.
  template <typename Request>
  Call NewMutation(kv::Operation operation, Request* request, const std::string& key,
                   uint64_t operations);
  std::optional<kv::RequestId> NewId(uint64_t operations);
  // Sends `operation`; `then` hears of its end, after it was recorded.
  void Send(Operation operation, std::function<void(const Operation&)> then);
  void OnScanned(const CallResult& result, const Operation& read);
  // Of the keys from `start` on and before `end`, as the page has them; null: they were absent.
  void RecordReads(const Operation& read, const std::string& start, const std::string& end,
                   const kv::v1::ScanResponse* page, RealTime returned);
  void OnBatched(const CallResult& result, std::vector<Operation> operations);
  void Record(Operation operation, CallOutcome outcome);
  std::string NewValue() {
    const uint64_t padding = workload_->options_.padding_max;
    return "v" + std::to_string(number_) + "-" + std::to_string(++values_) +
           std::string(padding == 0 ? 0 : random_.Below(padding), '.');
  }
  const std::string& SomeKey() {
    return workload_->keys_[workload_->options_.counters +
                            random_.Below(static_cast<uint64_t>(workload_->options_.keys))];
  }
  RealTime now() const { return workload_->cluster_->scheduler().now(); }

  Workload* workload_;
  uint64_t number_;
  Random random_;
  Random pages_;  // Of its own: what else a seed means did not change when it came to be.
  Caller caller_;
  Caller late_caller_;
  std::vector<Call> answered_;  // A crowd sends these again.
  kv::RequestId last_id_;       // Its sequence is the last one that was used.
  uint64_t values_ = 0;
  bool reading_all_ = false;
  std::vector<std::string> to_read_;
  std::map<std::string, std::optional<std::string>> last_seen_;
};

void Client::Think() {
  workload_->cluster_->scheduler().After(random_.ExponentialNs(workload_->options_.think_mean),
                                         "think", number_, [this] {
                                           if (!workload_->stopped_ && !busy()) Begin();
                                         });
}

void Client::StartWrite(Call call, Caller::Done done) {
  if (!workload_->options_.crowd || !(call.id.has_value() || call.repeatable)) {
    return caller_.Start(std::move(call), std::move(done));
  }
  caller_.Start(call, [this, call, done = std::move(done)](CallResult result) {
    if (result.outcome == CallOutcome::kAnswered) answered_.push_back(call);
    done(std::move(result));
  });
}

// A duplicate is not recorded, so the history breaks if it is executed.
void Client::SendLateDuplicate() {
  const size_t age = random_.Below(random_.Chance(0.5) ? 4 : answered_.size()) % answered_.size();
  late_caller_.Start(answered_[answered_.size() - 1 - age], [this](const CallResult& result) {
    const bool answered = result.outcome == CallOutcome::kAnswered;
    ++workload_->totals_[answered ? "late duplicates answered" : "late duplicates refused"];
  });
}

bool Client::Backdate(kv::RequestId* id) {
  if (!workload_->options_.crowd || !random_.Chance(0.1)) return false;
  id->client_id = random_.Next() | 1;
  id->issued_at_ms = 1;
  return true;
}

void Client::Begin() {
  if (!answered_.empty() && !late_caller_.busy()) SendLateDuplicate();
  const WorkloadOptions& options = workload_->options_;
  const int weights[] = {options.gets,  options.sets,    options.cases,     options.deletes,
                         options.scans, options.batches, options.increments};
  int total = 0;
  for (const int weight : weights) total += weight;
  int draw = static_cast<int>(random_.Below(static_cast<uint64_t>(total)));
  int choice = 0;
  while (draw >= weights[choice]) draw -= weights[choice++];
  switch (choice) {
    case 0:
      return BeginOne(Kind::kGet);
    case 1:
      return BeginOne(Kind::kSet);
    case 2:
      return BeginOne(Kind::kCas);
    case 3:
      return BeginOne(Kind::kDelete);
    case 4:
      return BeginScan();
    case 5:
      if (!workload_->cluster_->options().front_ends) return BeginBatch();
      return random_.Chance(options.pipelined) ? BeginPipeline() : BeginBatch();
    default:
      return BeginIncrement();
  }
}

Operation Client::NewOperation(Kind kind, const std::string& key) {
  Operation operation;
  operation.process = number_;
  operation.kind = kind;
  operation.key = key;
  operation.called_ns = now();
  if (kind == Kind::kSet || kind == Kind::kCas) operation.value = NewValue();
  if (kind == Kind::kCas) {
    const auto seen = last_seen_.find(key);
    if (seen != last_seen_.end()) operation.expected = seen->second;
  }
  return operation;
}

std::optional<kv::RequestId> Client::NewId(uint64_t operations) {
  if (!random_.Chance(workload_->options_.with_id)) return std::nullopt;
  const bool crowd = workload_->options_.crowd;
  if (crowd && random_.Chance(0.05)) last_id_ = {random_.Next() | 1};
  // Every fourth client of a crowd acknowledges nothing.
  if (!crowd || (number_ % 4 != 3 && random_.Chance(0.7)))
    last_id_.acked_below = last_id_.sequence + 1;
  kv::RequestId id = last_id_;
  ++id.sequence;
  id.issued_at_ms =
      kWallOriginMs + workload_->leapt_ms_ + static_cast<uint64_t>(now() / kMillisecond);
  last_id_.sequence += operations + (crowd && random_.Chance(0.02) ? 1020 : 0);
  return id;
}

Call Client::NewCall(kv::Operation operation, absl::Cord body, const std::string& key) {
  Call call;
  call.operation = operation;
  call.body = std::move(body);
  call.first_key = call.last_key = FullKey(key);
  call.patience = workload_->options_.patience;
  if (workload_->cluster_->options().front_ends) call.method = MethodOf(operation);
  if (operation == kv::Operation::kGet || operation == kv::Operation::kScan) {
    call.is_read = true;
    call.read_index = random_.Chance(workload_->options_.with_read_index);
  }
  return call;
}

template <typename Request>
Call Client::NewMutation(kv::Operation operation, Request* request, const std::string& key,
                         uint64_t operations) {
  const std::optional<kv::RequestId> id = NewId(operations);
  if (id.has_value()) SetId(*id, request->mutable_request_id());
  Call call = NewCall(operation, Encode(*request), key);
  call.id = id;
  return call;
}

void Client::Record(Operation operation, CallOutcome outcome) {
  switch (outcome) {
    case CallOutcome::kAnswered:
      ++workload_->acknowledged_;
      operation.result = Result::kOk;
      operation.returned_ns = now();
      if (operation.kind != Kind::kGet) workload_->last_mutation_ = now();
      last_seen_[operation.key] = operation.kind == Kind::kSet || operation.swapped
                                      ? std::optional<std::string>(operation.value)
                                  : operation.kind == Kind::kDelete ? std::nullopt
                                                                    : operation.observed;
      break;
    case CallOutcome::kNotExecuted:
      ++workload_->not_executed_;
      operation.result = Result::kNotExecuted;
      operation.returned_ns = now();
      break;
    case CallOutcome::kUnknown:
      ++workload_->unknown_;
      break;
  }
  workload_->history_.push_back(std::move(operation));
}

void Client::Send(Operation operation, std::function<void(const Operation&)> then) {
  Call call;
  switch (operation.kind) {
    case Kind::kGet: {
      kv::v1::GetRequest request;
      request.set_key(operation.key);
      call = NewCall(kv::Operation::kGet, Encode(request), operation.key);
      break;
    }
    case Kind::kSet: {
      kv::v1::SetRequest request;
      request.set_key(operation.key);
      request.set_value(operation.value);
      call = NewMutation(kv::Operation::kSet, &request, operation.key, 1);
      break;
    }
    case Kind::kCas: {
      kv::v1::CasRequest request;
      request.set_key(operation.key);
      request.set_value(operation.value);
      SetExpected(operation.expected, &request);
      call = NewMutation(kv::Operation::kCas, &request, operation.key, 1);
      break;
    }
    case Kind::kDelete: {
      kv::v1::DeleteRequest request;
      request.set_key(operation.key);
      call = NewMutation(kv::Operation::kDelete, &request, operation.key, 1);
      break;
    }
  }
  StartWrite(std::move(call), [this, operation = std::move(operation),
                               then = std::move(then)](const CallResult& result) mutable {
    if (result.outcome == CallOutcome::kAnswered) {
      const absl::Cord& body = result.response.body;
      switch (operation.kind) {
        case Kind::kGet:
          Take(Decode<kv::v1::GetResponse>(body), &operation);
          break;
        case Kind::kSet:
          Take(Decode<kv::v1::SetResponse>(body), &operation);
          break;
        case Kind::kCas:
          Take(Decode<kv::v1::CasResponse>(body), &operation);
          break;
        case Kind::kDelete:
          Take(Decode<kv::v1::DeleteResponse>(body), &operation);
          break;
      }
    }
    Record(operation, result.outcome);
    then(workload_->history_.back());
  });
}

void Client::BeginOne(Kind kind) {
  Send(NewOperation(kind, SomeKey()), [this](const Operation&) { Think(); });
}

// Reads the counter, then swaps it for the next count.
void Client::BeginIncrement() {
  const std::string& key =
      workload_->keys_[random_.Below(static_cast<uint64_t>(workload_->options_.counters))];
  Send(NewOperation(Kind::kGet, key), [this, key](const Operation& read) {
    if (read.result != Result::kOk) return Think();
    Operation swap = NewOperation(Kind::kCas, key);
    swap.expected = read.observed;
    swap.value = std::to_string(Workload::CountOf(read.observed) + 1) + "|" + swap.value;
    Send(std::move(swap), [this, key](const Operation& swapped) {
      CounterTally& tally = workload_->tallies_[key];
      if (swapped.result == Result::kUnknown) ++tally.unknown;
      if (swapped.result == Result::kOk && swapped.swapped) ++tally.acknowledged;
      Think();
    });
  });
}

void Client::BeginScan() {
  const std::string& start = workload_->keys_[random_.Below(workload_->keys_.size())];
  kv::v1::ScanRequest request;
  request.set_start(start);
  request.set_each_page(true);  // The workload of transactions judges the other scans.
  request.set_limit(1 + random_.Below(workload_->keys_.size()));
  if (pages_.Chance(0.3)) request.set_page_rows_max(1 + static_cast<uint32_t>(pages_.Below(3)));
  const Operation read = NewOperation(Kind::kGet, start);
  caller_.Start(NewCall(kv::Operation::kScan, Encode(request), start),
                [this, read](const CallResult& result) {
                  if (result.outcome == CallOutcome::kAnswered) OnScanned(result, read);
                  Think();
                });
}

// A store tells where its page ends, a front end which keys each response speaks of. What lies
// before them was found empty as well, at some other instant.
void Client::OnScanned(const CallResult& result, const Operation& read) {
  std::string told_to = read.key;
  if (!workload_->cluster_->options().front_ends) {
    const auto page = Decode<kv::v1::ScanResponse>(result.response.body);
    const std::string& range_end = result.descriptor.end_key();
    const bool bounded = api::CollectionOf(range_end) == api::kDefaultCollectionId;
    const std::string end = page.more() ? page.resume_key()
                            : bounded   ? std::string(api::UserKeyOf(range_end))
                                        : "";
    if (page.more() && page.rows().empty() && FullKey(page.resume_key()) != range_end) {
      workload_->cluster_->coverage().Hit(Situation::kPageOfDeletions);
    }
    return RecordReads(read, told_to, end, &page, now());
  }
  for (size_t i = 0; i < result.pages.size(); ++i) {
    const auto page = Decode<kv::v1::ScanResponse>(result.pages[i]);
    const auto& covered = page.covered();
    CHECK(page.has_covered() && covered.start() >= told_to) << "responses overlap";
    CHECK(!page.rows().empty() || i + 1 == result.pages.size() ||
          (page.more() && page.resume_key() == covered.end()))
        << "an empty response in the middle does not say where to go on";
    if (covered.start() > told_to) {
      workload_->cluster_->coverage().Hit(Situation::kResponseBehindAGap);
      RecordReads(read, told_to, covered.start(), nullptr, result.pages_at[i]);
    }
    RecordReads(read, covered.start(), covered.end(), &page, result.pages_at[i]);
    told_to = covered.end();
  }
}

void Client::RecordReads(const Operation& read, const std::string& start, const std::string& end,
                         const kv::v1::ScanResponse* page, RealTime returned) {
  std::map<std::string, const kv::v1::KeyValue*> rows;
  if (page != nullptr) {
    ++workload_->instants_;
    for (const kv::v1::KeyValue& row : page->rows()) {
      CHECK(row.key() >= start && (end.empty() || row.key() < end)) << "a row of other keys";
      rows[row.key()] = &row;
    }
  }
  for (const std::string& key : workload_->keys_) {
    if (key < start || (!end.empty() && key >= end)) continue;
    Operation one = read;
    one.key = key;
    if (page != nullptr) one.instant = workload_->instants_;
    if (const auto row = rows.find(key); row != rows.end()) {
      one.observed = row->second->value();
      one.version = row->second->version();
    }
    Record(std::move(one), CallOutcome::kAnswered);
    workload_->history_.back().returned_ns = returned;
  }
}

void Client::BeginBatch() {
  std::vector<Operation> operations;
  kv::v1::BatchRequest request;
  const range::RangeDescriptor* range = nullptr;
  std::string first;
  std::string last;
  for (uint64_t i = 0; i < 2 + random_.Below(3); ++i) {
    const std::string& key = SomeKey();
    const range::RangeDescriptor* holder = caller_.router().Locate(FullKey(key));
    if (range == nullptr) range = holder;
    // A front end divides a batch over ranges; a store takes keys of one.
    const bool divided = workload_->cluster_->options().front_ends;
    if (!divided && (holder == nullptr || holder != range)) continue;
    Operation operation = NewOperation(static_cast<Kind>(1 + random_.Below(4)), key);
    Describe(operation, request.add_operations());
    if (operations.empty() || key < first) first = key;
    if (operations.empty() || key > last) last = key;
    operations.push_back(std::move(operation));
  }
  if (operations.empty()) return Think();
  Call call = NewMutation(kv::Operation::kBatch, &request, first, operations.size());
  call.last_key = FullKey(last);
  StartWrite(std::move(call),
             [this, operations = std::move(operations)](const CallResult& result) mutable {
               OnBatched(result, std::move(operations));
               Think();
             });
}

void Client::OnBatched(const CallResult& result, std::vector<Operation> operations) {
  if (result.outcome != CallOutcome::kAnswered) {
    for (Operation& operation : operations) Record(std::move(operation), result.outcome);
    return;
  }
  const auto response = Decode<kv::v1::BatchResponse>(result.response.body);
  CHECK_EQ(response.results_size(), static_cast<int>(operations.size()));
  for (size_t i = 0; i < operations.size(); ++i) {
    // An operation may fail alone, for a forgotten session or with its part of a divided batch.
    const bool answered = TakeResult(response.results(static_cast<int>(i)), &operations[i]);
    Record(std::move(operations[i]), answered ? CallOutcome::kAnswered : CallOutcome::kUnknown);
  }
}

// Most operations are sets, which a front end combines.
void Client::BeginPipeline() {
  std::vector<Pipelined> operations(2 + random_.Below(4));
  std::optional<kv::RequestId> id = NewId(operations.size());
  for (Pipelined& one : operations) {
    const Kind kind = random_.Chance(0.5) ? Kind::kSet : static_cast<Kind>(1 + random_.Below(4));
    one.operation = NewOperation(kind, SomeKey());
    if (!id.has_value()) continue;
    if (kind != Kind::kGet) one.id = id;
    if (kind == Kind::kSet) one.is_expired = Backdate(&*one.id);
    ++id->sequence;
    id->issued_at_ms += random_.Below(2);
  }
  std::swap(operations.front(), operations[random_.Below(operations.size())]);
  SendPipeline(std::move(operations), true);
}

void Client::SendPipeline(std::vector<Pipelined> operations, bool first) {
  Call call;
  call.method = server::Rpc::kKvPipeline;
  call.patience = workload_->options_.patience / 2;
  call.repeatable = true;
  kv::v1::PipelineRequest request;
  if (random_.Chance(0.3)) request.set_timeout_ms(1u << random_.Below(10));
  for (size_t i = 0; i < operations.size(); ++i) {
    const Pipelined& one = operations[i];
    kv::v1::PipelineOperation* part = request.add_operations();
    part->set_id(i);
    Describe(one.operation, part);
    if (one.id.has_value()) {
      SetId(*one.id, part->has_set()   ? part->mutable_set()->mutable_request_id()
                     : part->has_cas() ? part->mutable_cas()->mutable_request_id()
                                       : part->mutable_delete_()->mutable_request_id());
    } else if (!part->has_get()) {
      call.repeatable = false;
    }
  }
  call.body = Encode(request);
  const uint64_t attempts = caller_.attempts();
  StartWrite(std::move(call), [this, operations = std::move(operations), first,
                               attempts](const CallResult& result) mutable {
    OnPipelined(result, caller_.attempts() > attempts + 1, &operations);
    std::vector<Pipelined> repeats;
    for (Pipelined& one : operations) {
      const bool answered = one.outcome == CallOutcome::kAnswered;
      if (first && one.id.has_value() && random_.Chance(answered ? 0.15 : 0.7)) {
        repeats.push_back(std::move(one));
      } else if (!answered) {
        Record(std::move(one.operation), one.outcome);
      }
    }
    if (repeats.empty()) return Think();
    SendPipeline(std::move(repeats), false);
  });
}

void Client::OnPipelined(const CallResult& result, bool resent,
                         std::vector<Pipelined>* operations) {
  std::vector<kv::v1::PipelineResult> results(operations->size());
  if (result.outcome == CallOutcome::kAnswered) results = ResultsOf(result, operations->size());
  std::map<uint64_t, std::set<std::string>> keys_by_version;
  for (size_t i = 0; i < results.size(); ++i) {
    Pipelined& one = (*operations)[i];
    const uint64_t version_before = one.operation.version;
    if (!TakeResult(results[i], &one.operation)) {
      CHECK(!workload_->options_.crowd || one.is_expired || workload_->leapt_ms_ != 0 ||
            results[i].error().detail().reason() != v1::ERROR_REASON_SESSION_EXPIRED)
          << "[H-24] the id of an open request has expired";
      // In a crowd, a late duplicate of the message may still execute what was refused.
      const bool refused =
          one.is_expired || (results[i].has_error() && SaysNotExecuted(results[i].error()) &&
                             !resent && !workload_->options_.crowd);
      if (!refused && one.outcome != CallOutcome::kAnswered) one.outcome = CallOutcome::kUnknown;
    } else if (one.outcome == CallOutcome::kAnswered) {
      CHECK_EQ(one.operation.version, version_before) << "[H-17] a repeat has another result";
      workload_->cluster_->coverage().Hit(Situation::kPipelineRepeated);
    } else {
      one.outcome = CallOutcome::kAnswered;
      Record(one.operation, one.outcome);
    }
    if (!results[i].has_set()) continue;
    CHECK(!one.is_expired) << "[H-24] an expired id has passed with its batch";
    std::set<std::string>& keys = keys_by_version[one.operation.version];
    CHECK(keys.insert(one.operation.key).second) << "two sets of one key share a version";
  }
}

void Client::ReadAll(std::vector<std::string> keys) {
  reading_all_ = true;
  to_read_ = std::move(keys);
  ReadNext();
}

void Client::ReadNext() {
  if (to_read_.empty()) {
    reading_all_ = false;
    return;
  }
  const std::string key = to_read_.back();
  to_read_.pop_back();
  Send(NewOperation(Kind::kGet, key), [this, key](const Operation& read) {
    if (read.result == Result::kOk) {
      workload_->final_values_[key] = read.observed;
    } else {
      ++workload_->unread_;
    }
    ReadNext();
  });
}

Workload::Workload(Cluster* cluster, const WorkloadOptions& options, const Random& random)
    : cluster_(cluster), options_(options) {
  for (int i = 0; i < options.counters; ++i) keys_.push_back("c" + std::to_string(i));
  for (int i = 0; i < options.keys; ++i) {
    keys_.push_back("k" + std::to_string(i / 10) + std::to_string(i % 10));
  }
  for (int i = 0; i < options.clients; ++i) {
    clients_.push_back(std::make_unique<Client>(this, static_cast<uint64_t>(i),
                                                random.Fork(static_cast<uint64_t>(i))));
  }
}

Workload::~Workload() = default;

void Workload::WatchCrowd() {
  cluster_->set_applied_listener([this](int, range::RangeId, consensus::Index,
                                        const absl::Cord& entry) {
    const kv::Command command = kv::DecodeCommand(entry).value();
    if (command.operation == kv::Operation::kSessionSweep) ++totals_["sweeps of sessions"];
    kv::ParsedRequest batch;
    if (kv::ParseRequest(command.operation, command.body, &batch).ok() && !batch.own_ids.empty() &&
        batch.own_ids.front().client_id != batch.own_ids.back().client_id) {
      ++totals_["batches of several clients"];
    }
  });
  if (options_.time_leaps > 0) KeepTellingClocks(cluster_);
  // After two leaps, the first clients are idle, and those from between the leaps are not.
  constexpr int64_t kLeapMs = 7 * 60'000;
  for (int leap = 1; leap <= options_.time_leaps; ++leap) {
    cluster_->scheduler().After(leap * 5 * kSecond, "leap", 0, [this] {
      leapt_ms_ += kLeapMs;
      for (int node = 0; node < cluster_->stores(); ++node)
        cluster_->node(node).clock()->StepWall(kLeapMs * 1000);
    });
  }
}

void Workload::Start() {
  if (options_.crowd) WatchCrowd();
  for (auto& client : clients_) client->Think();
}

bool Workload::Idle() const {
  return std::none_of(clients_.begin(), clients_.end(),
                      [](const auto& client) { return client->busy(); });
}

void Workload::ReadAllKeys() {
  unread_ = 0;
  clients_.front()->ReadAll(keys_);
}

uint64_t Workload::CountOf(const std::optional<std::string>& value) {
  return value.has_value() ? std::strtoull(value->c_str(), nullptr, 10) : 0;
}

}  // namespace rasputin::sim
