// See log_appends.h.

#include "server/front/services/logs/log_appends.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32.h"
#include "api/text/reason.h"
#include "api/wire/flat_fields.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "kv/pairs/request_parser.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/logs/record_check.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

using log::v1::AppendRequest;
using log::v1::Record;
using storage::v1::LogAppend;
using storage::v1::LogAppendCommand;

// Combining copies the records. Larger ones travel alone, by reference.
constexpr uint64_t kCombinedBytesMax = 16 << 10;
constexpr size_t kCommandAppendsMax = 256;
constexpr uint64_t kCommandBytesMax = 256 << 10;
// At least this many commands fit within each limit of admission.
constexpr uint64_t kCommandsPerLimit = 4;
// An append loses at most a hundredth of its time to the deadline of another, and at most this
// much.
constexpr Duration kAppendTimeLostMax = std::chrono::milliseconds(100);
// This exceeds what a LogAppend takes besides its records.
constexpr size_t kAppendHeadBytesMax = 84;

uint64_t CommandBytesMax(const FairOptions& fair) {
  return std::min(kCommandBytesMax,
                  std::min({fair.range_bytes_max, fair.collection_bytes_max, fair.node_bytes_max}) /
                      kCommandsPerLimit);
}

// Returns false if the field was seen before. Its number must be small.
bool IsFirst(uint64_t tag, uint32_t* seen) {
  const uint32_t bit = 1u << (tag >> 3);
  return (std::exchange(*seen, *seen | bit) & bit) == 0;
}

// A repeat must choose the same partitions. The sequence is scrambled, because a client that takes
// two numbers for each record would otherwise leave out every second partition.
uint64_t FirstTurnOf(const kv::RequestId& id) {
  return (id.client_id + id.sequence) * uint64_t{0x9e3779b97f4a7c15} >> 32;
}

// Joins the answers to the appends of one Produce.
class Produced {
 public:
  explicit Produced(size_t appends) : unanswered_(appends) {}

  // Returns true for the last answer.
  bool Add(CallResult result) {
    if (result.code == absl::StatusCode::kOk) {
      log::v1::AppendResponse append;
      if (append.ParseFromString(std::string(result.body)) && append.early())
        response_.set_early(true);
      has_appended_ = true;
    } else if (failure_.code != absl::StatusCode::kUnknown) {
      failure_ = std::move(result);
    }
    return --unanswered_ == 0;
  }

  CallResult Result() const {
    if (failure_.code == absl::StatusCode::kOk) return OkResult(response_);
    if (!has_appended_ || failure_.code == absl::StatusCode::kUnknown) return failure_;
    return RefuseCall(absl::StatusCode::kUnknown, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
                      absl::StrCat("only some partitions have got their records: repeat the call "
                                   "with its request id; another one has answered: ",
                                   failure_.message));
  }

 private:
  size_t unanswered_;
  bool has_appended_ = false;
  CallResult failure_;  // An unknown outcome outranks the other failures.
  log::v1::ProduceResponse response_;
};

}  // namespace

struct LogAppends::Recipient {
  CallId call = 0;
  std::shared_ptr<Produced> produced;  // It is set if the append is a part of a Produce.
};

struct LogAppends::Append {
  // Only appends of one class share a command, which can be sent again if all have an id.
  std::tuple<uint64_t, const std::string&, bool> Class() const {
    return {collection, partition_key, id.has_value()};
  }

  Recipient recipient;
  Instant deadline;
  uint64_t collection = 0;
  uint32_t partition = 0;
  std::string partition_key;
  std::optional<kv::RequestId> id;
  bool early = true;  // Neither the request nor its collection demands the quorum.
  // See storage.v1.LogAppend.
  uint64_t expected_successor = 0;
  uint64_t time_ms = 0;
  uint64_t count = 0;
  absl::Cord records;
};

// Like the parser of KvService, it refuses unknown fields and singular ones that are given twice.
// A ProduceRequest has some of the fields of an AppendRequest.
class LogAppends::Parser {
 public:
  Parser(bool is_produce, absl::Cord* request, Append* append)
      : is_produce_(is_produce), request_(*request), bytes_(request->Flatten()), append_(append) {}

  absl::string_view collection() const { return collection_; }
  bool has_idempotency_key() const { return !idempotency_key_.empty(); }

  // Returns the parsed append as a CommitRequest, which has the same field for the records.
  absl::Cord ToCommit() const {
    using txn::v1::CommitRequest;
    static_assert(int{txn::v1::LogAppend::kRecordsFieldNumber} ==
                  int{AppendRequest::kRecordsFieldNumber});
    txn::v1::LogAppend place;
    place.set_stream(std::string(stream_));
    place.set_partition(append_->partition);
    std::string fields = place.SerializeAsString();
    kv::AppendBytesField(txn::v1::LogAppend::kCollectionFieldNumber, collection_, &fields);
    std::string head;
    kv::AppendBytesField(CommitRequest::kRequestIdFieldNumber, request_id_, &head);
    kv::AppendBytesField(CommitRequest::kIdempotencyKeyFieldNumber, idempotency_key_, &head);
    kv::AppendBytesHeader(CommitRequest::kAppendsFieldNumber,
                          fields.size() + append_->records.size(), &head);
    absl::Cord commit(head + fields);
    commit.Append(append_->records);
    return commit;
  }

  absl::Status Parse() {
    api::FlatFields fields(bytes_);
    while (fields.Next()) {
      const bool is_record = fields.tag() == api::BytesTag(AppendRequest::kRecordsFieldNumber);
      if (absl::Status status = is_record ? TakeRecord(fields) : TakeField(fields); !status.ok())
        return status;
    }
    if (!fields.ok())
      return Invalid("the bytes are not ", is_produce_ ? "a " : "an ", name(),
                     ": check that client and server agree on log.proto");
    if (append_->count == 0 || append_->count > kBatchRecordsMax) {
      return Invalid("the append has ", append_->count, " records; it must have 1 to ",
                     kBatchRecordsMax);
    }
    if (content_bytes_ > kBatchContentBytesMax) {
      return Invalid("the records have ", content_bytes_, " bytes; the limit is ",
                     kBatchContentBytesMax);
    }
    if (absl::Status status = CheckItemName("stream", stream_); !status.ok()) return status;
    if (has_idempotency_key() && (append_->expected_successor != 0 || append_->time_ms != 0)) {
      return Invalid("an idempotency_key cannot be combined with expected_offset or time_ms: ",
                     "leave one of them out");
    }
    if (is_produce_ && append_->id.has_value()) {
      kv::RequestId last = *append_->id;
      last.sequence += append_->count - 1;
      if (absl::Status status = kv::CheckRequestId(last); !status.ok()) return status;
    }
    EndRun();
    append_->partition_key = kv::LogPartitionKey(stream_, append_->partition);
    return absl::OkStatus();
  }

 private:
  template <typename... Parts>
  static absl::Status Invalid(const Parts&... parts) {
    return absl::InvalidArgumentError(absl::StrCat(parts...));
  }

  const char* name() const { return is_produce_ ? "ProduceRequest" : "AppendRequest"; }

  absl::Status Unknown(const api::FlatFields& field) const {
    return Invalid("field ", field.tag() >> 3, " of ", name(),
                   " is unknown to this server or has a wrong type: ",
                   api::PhraseOf(api::Reason::kUnknownField));
  }

  kv::ByteSpan SpanOf(absl::string_view part) const {
    return {static_cast<uint64_t>(part.data() - bytes_.data()), part.size()};
  }

  absl::Status TakeRecord(const api::FlatFields& field) {
    if (!IsWellFormedRecord(field.bytes(), &content_bytes_)) {
      return Invalid("records[", append_->count,
                     "] is malformed or has a field that is unknown to this server: ",
                     api::PhraseOf(api::Reason::kUnknownField));
    }
    ++append_->count;
    const kv::ByteSpan span = SpanOf(field.encoded());
    if (span.offset != run_.offset + run_.size) {
      EndRun();
      run_ = {span.offset, 0};
    }
    run_.size += span.size;
    return absl::OkStatus();
  }

  void EndRun() { append_->records.Append(request_.Subcord(run_.offset, run_.size)); }

  absl::Status TakeField(const api::FlatFields& field) {
    if (is_produce_ && (field.tag() == api::NumberTag(AppendRequest::kPartitionFieldNumber) ||
                        field.tag() == api::NumberTag(AppendRequest::kExpectedOffsetFieldNumber) ||
                        field.tag() == api::NumberTag(AppendRequest::kTimeMsFieldNumber) ||
                        field.tag() == api::BytesTag(AppendRequest::kIdempotencyKeyFieldNumber))) {
      return Unknown(field);
    }
    absl::Status status;
    switch (field.tag()) {
      case api::BytesTag(AppendRequest::kCollectionFieldNumber):
        collection_ = field.bytes();
        break;
      case api::BytesTag(AppendRequest::kStreamFieldNumber):
        stream_ = field.bytes();
        break;
      case api::BytesTag(AppendRequest::kIdempotencyKeyFieldNumber):
        idempotency_key_ = field.bytes();
        break;
      case api::BytesTag(AppendRequest::kRequestIdFieldNumber):
        request_id_ = field.bytes();
        status = kv::ParseRequestId(kv::WireReader(request_).At(SpanOf(field.bytes())),
                                    &append_->id.emplace());
        break;
      case api::NumberTag(AppendRequest::kPartitionFieldNumber):
        append_->partition =
            static_cast<uint32_t>(std::min<uint64_t>(field.number(), ~uint32_t{0}));
        break;
      case api::NumberTag(AppendRequest::kExpectedOffsetFieldNumber):
        append_->expected_successor = std::min(field.number(), kv::kLogTailOffset - 1) + 1;
        append_->early = false;
        break;
      case api::NumberTag(AppendRequest::kDurabilityFieldNumber):
        if (field.number() > type::v1::Durability_MAX) {
          status =
              Invalid("durability ", field.number(),
                      " is unknown to this server: ", api::PhraseOf(api::Reason::kUnknownField));
        }
        append_->early &= field.number() != type::v1::DURABILITY_QUORUM;
        break;
      case api::NumberTag(AppendRequest::kTimeMsFieldNumber):
        append_->time_ms = field.number();
        break;
      default:
        return Unknown(field);
    }
    if (IsFirst(field.tag(), &seen_)) return status;
    return Invalid("field ", field.tag() >> 3, " of ", name(), " is given more than once");
  }

  const bool is_produce_;
  const absl::Cord& request_;
  const absl::string_view bytes_;
  Append* const append_;
  absl::string_view collection_;
  absl::string_view stream_;
  absl::string_view request_id_;
  absl::string_view idempotency_key_;
  uint32_t seen_ = 0;
  uint64_t content_bytes_ = 0;
  kv::ByteSpan run_;  // Spans the latest records that no other field stands between.
};

LogAppends::LogAppends(PartList* parts, const FrontOptions* options, FrontCounters* counters,
                       api::Router* router, Dispatcher* dispatcher, CallTable* calls, Items* items,
                       InnerCalls* inner)
    : FrontPart(parts),
      options_(options),
      counters_(counters),
      router_(router),
      dispatcher_(dispatcher),
      calls_(calls),
      items_(items),
      inner_(inner),
      command_bytes_max_(CommandBytesMax(options_->fair)) {
  tasks_.Spawn(SendGathered());
}

LogAppends::~LogAppends() = default;

void LogAppends::Start(const ClockReading& now, OpenCall call) {
  Append append;
  append.recipient.call = call.id;
  append.deadline = call.deadline;
  const bool is_produce = call.rpc == Rpc::kLogProduce;
  Parser parser(is_produce, &call.request, &append);
  if (const absl::Status valid = parser.Parse(); !valid.ok())
    return calls_->Finish(call.id, RefuseInvalid(valid));
  if (parser.has_idempotency_key())
    return calls_->Serve(call.id, AppendByCommit(call.id, parser.ToCommit(), call.deadline));
  if (append.id.has_value()) calls_->MaskClientId(call.id, &*append.id);
  const Items::Collection* known =
      items_->Cached(parser.collection(), type::v1::COLLECTION_TYPE_LOG, AddsData::kYes);
  if (known == nullptr) {
    return calls_->Spawn(
        call.id, ResolveAndAdd(std::string(parser.collection()), is_produce, std::move(append)));
  }
  if (is_produce) return Divide(now, *known, std::move(append));
  Add(now, *known, std::move(append));
}

Task<CallResult> LogAppends::AppendByCommit(CallId call, absl::Cord commit, Instant deadline) {
  const CallResult result =
      co_await inner_->Call(call, Rpc::kTxnCommit, std::move(commit), deadline);
  if (result.code != absl::StatusCode::kOk) co_return result;
  txn::v1::CommitResponse committed;
  CHECK(committed.ParseFromString(std::string(result.body)));
  log::v1::AppendResponse response;
  response.set_success(committed.success());
  if (!committed.appended().empty())
    response.set_first_offset(committed.appended(0).first_offset());
  response.set_version(committed.version());
  co_return OkResult(response);
}

Task<> LogAppends::ResolveAndAdd(std::string collection, bool is_produce, Append append) {
  const RefusalOr<Items::Collection> found = co_await items_->Resolve(
      std::move(collection), type::v1::COLLECTION_TYPE_LOG, AddsData::kYes, append.deadline);
  if (!found.ok()) co_return Finish(append.recipient, found.refusal);
  if (is_produce) co_return Divide(now(), *found, std::move(append));
  Add(now(), *found, std::move(append));
}

void LogAppends::Add(const ClockReading& now, const Items::Collection& collection, Append append) {
  const absl::Status valid = CheckPartition(append.partition, collection.options().partitions());
  if (!valid.ok()) return Finish(append.recipient, RefuseInvalid(valid));
  append.collection = collection.id();
  const bool is_async = collection.options().durability() == type::v1::DURABILITY_ASYNC;
  append.early &= is_async;
  // [C-16] A leader that answers early must find each id in the header of its command.
  if (is_async || append.records.size() > kCombinedBytesMax)
    return SendAlone(now, append, /*maybe_executed=*/false);
  gathered_.push_back(std::move(append));
  has_gathered_.NotifyAll();
}

// Each append takes the sequence number of its first record.
void LogAppends::Divide(const ClockReading& now, const Items::Collection& collection,
                        Append whole) {
  const std::string stream = kv::ParseItemKey(whole.partition_key).value().name;
  absl::Cord records = std::exchange(whole.records, {});
  whole.count = 0;
  uint64_t first_turn = whole.id.has_value() ? FirstTurnOf(*whole.id) : 0;
  uint64_t& turn = whole.id.has_value() ? first_turn : turn_;
  std::map<uint32_t, Append> parts;
  api::FlatFields record(records.Flatten());
  for (uint64_t i = 0; record.Next(); ++i) {
    const absl::string_view key = api::FindBytes(record.bytes(), Record::kKeyFieldNumber);
    const auto partition = static_cast<uint32_t>((key.empty() ? turn++ : api::Crc32(key)) %
                                                 collection.options().partitions());
    Append& part = parts.try_emplace(partition, whole).first->second;
    if (part.count++ == 0 && part.id.has_value()) part.id->sequence += i;
    part.records.Append(record.encoded());
  }
  const auto produced = std::make_shared<Produced>(parts.size());
  for (auto& [partition, part] : parts) {
    part.partition = partition;
    part.partition_key = kv::LogPartitionKey(stream, partition);
    part.recipient.produced = produced;
    Add(now, collection, std::move(part));
  }
}

// Tasks run only after all calls of a turn have begun. The dispatcher never answers from within
// Send, so `gathered_` does not grow meanwhile.
Task<> LogAppends::SendGathered() {
  const auto before = [](const Append& a, const Append& b) { return a.Class() < b.Class(); };
  while (true) {
    if (!std::is_sorted(gathered_.begin(), gathered_.end(), before)) {
      std::stable_sort(gathered_.begin(), gathered_.end(), before);
    }
    for (absl::Span<Append> rest(gathered_); !rest.empty();) {
      const size_t count = CountFitting(rest);
      if (count == 1) {
        SendAlone(now(), rest[0], /*maybe_executed=*/false);
      } else {
        SendTogether(
            {std::make_move_iterator(rest.begin()), std::make_move_iterator(rest.begin() + count)});
      }
      rest.remove_prefix(count);
    }
    gathered_.clear();
    co_await has_gathered_.Wait();
  }
}

size_t LogAppends::CountFitting(absl::Span<const Append> appends) const {
  uint64_t bytes = appends[0].records.size();
  Instant earliest = appends[0].deadline;
  Instant latest = earliest;
  size_t count = 1;
  for (; count < std::min(appends.size(), kCommandAppendsMax); ++count) {
    const Append& next = appends[count];
    bytes += kAppendHeadBytesMax + next.records.size();
    earliest = std::min(earliest, next.deadline);
    latest = std::max(latest, next.deadline);
    if (next.Class() != appends[0].Class() || bytes > command_bytes_max_) break;
    if (latest - earliest > std::min((latest - now().boot) / 100, kAppendTimeLostMax)) break;
  }
  return count;
}

RangeCall LogAppends::NewCall(absl::Span<const Append> appends) const {
  const Append& first = appends[0];
  const bool alone = appends.size() == 1;
  const bool copies = first.records.size() <= kCombinedBytesMax;
  Instant deadline = first.deadline;
  size_t bytes = first.partition_key.size() + 2 * api::kFieldHeadBytesMax;
  for (const Append& append : appends) {
    deadline = std::min(deadline, append.deadline);
    bytes += kAppendHeadBytesMax + (copies ? append.records.size() : 0);
  }
  std::string encoded;
  encoded.reserve(bytes);
  kv::AppendBytesField(LogAppendCommand::kPartitionKeyFieldNumber, first.partition_key, &encoded);
  kv::AppendNumberField(LogAppendCommand::kPackBytesFieldNumber, options_->logs.pack_bytes,
                        &encoded);
  std::string head;
  for (const Append& append : appends) {
    head.clear();
    if (!alone && append.id.has_value()) {
      kv::AppendNumberField(LogAppend::kClientIdFieldNumber, append.id->client_id, &head);
      kv::AppendNumberField(LogAppend::kSequenceFieldNumber, append.id->sequence, &head);
      kv::AppendNumberField(LogAppend::kAckedBelowFieldNumber, append.id->acked_below, &head);
      kv::AppendNumberField(LogAppend::kIssuedAtMsFieldNumber, append.id->issued_at_ms, &head);
    }
    kv::AppendNumberField(LogAppend::kExpectedSuccessorFieldNumber, append.expected_successor,
                          &head);
    kv::AppendNumberField(LogAppend::kTimeMsFieldNumber, append.time_ms, &head);
    kv::AppendNumberField(LogAppend::kCountFieldNumber, append.count, &head);
    kv::AppendBytesHeader(LogAppend::kRecordsFieldNumber, append.records.size(), &head);
    kv::AppendBytesHeader(LogAppendCommand::kAppendsFieldNumber,
                          head.size() + append.records.size(), &encoded);
    encoded += head;
    if (copies) kv::CordBytes(append.records).AppendTo({0, append.records.size()}, &encoded);
  }
  absl::Cord body(std::move(encoded));
  if (!copies) body.Append(first.records);
  RangeCall call =
      ItemWrite(kv::Operation::kLogAppend, first.collection, kv::LogHeadKey(first.partition_key),
                std::move(body), alone ? first.id : std::nullopt, deadline);
  call.repeatable = first.id.has_value();
  call.early = first.early;
  call.callers.reserve(appends.size());
  for (const Append& append : appends) call.callers.push_back(append.recipient.call);
  return call;
}

void LogAppends::SendAlone(const ClockReading& now, const Append& append, bool maybe_executed) {
  RangeCall call = NewCall({&append, 1});
  call.maybe_executed = maybe_executed;
  auto done = [this, to = append.recipient, count = append.count, bytes = append.records.size()](
                  const ClockReading&, RangeAnswer answer) {
    if (!answer.ok()) return Finish(to, ToCallResult(answer, *router_));
    Answer(to, count, bytes, std::move(answer.response.body));
  };
  dispatcher_->Send(now, std::move(call), std::move(done));
}

void LogAppends::SendTogether(std::vector<Append> appends) {
  counters_->logs.appends_combined += appends.size();
  RangeCall call = NewCall(appends);
  auto done = [this, appends = std::move(appends)](const ClockReading& when, RangeAnswer answer) {
    api::FlatFields responses(answer.response.body.Flatten());
    for (const Append& append : appends) {
      if (answer.ok() && !responses.Next()) {
        answer.response.outcome = range::Outcome::kOutcomeUnknown;
      }
      if (!answer.ok()) {
        Finish(append.recipient, ToCallResult(answer, *router_));
      } else if (responses.bytes().empty()) {
        SendAlone(when, append, answer.maybe_executed);  // It then learns why its id was refused.
      } else {
        Answer(append.recipient, append.count, append.records.size(),
               absl::Cord(responses.bytes()));
      }
    }
  };
  dispatcher_->Send(now(), std::move(call), std::move(done));
}

void LogAppends::Answer(const Recipient& to, uint64_t records, uint64_t bytes,
                        absl::Cord response) {
  if (api::FlatFields first(response.Flatten());
      first.Next() && first.tag() == api::NumberTag(log::v1::AppendResponse::kSuccessFieldNumber)) {
    counters_->logs.records_appended += records;
    counters_->logs.bytes_appended += bytes;
  }
  CallResult result;
  result.body = std::move(response);
  Finish(to, std::move(result));
}

void LogAppends::Finish(const Recipient& to, CallResult result) {
  if (to.produced == nullptr) return calls_->Finish(to.call, std::move(result));
  if (to.produced->Add(std::move(result))) calls_->Finish(to.call, to.produced->Result());
}

}  // namespace rasputin::server
