// See request_check.h.

#include "server/front/access/request_check.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/restores/closed_name.h"
#include "api/route/full_key.h"
#include "api/route/prefix.h"
#include "kv/format/command.h"
#include "kv/format/wire.h"
#include "kv/pairs/fields.h"
#include "kv/pairs/limits.h"
#include "kv/pairs/request_parser.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "rasputin/type/v1/rights.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/access/grants.h"
#include "server/front/access/item_names.h"
#include "server/front/access/key_set.h"
#include "server/front/access/prefixes.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/front/services/transactions/idempotency_row.h"
#include "server/front/services/transactions/txn_request.h"

namespace rasputin::server {
namespace {

using storage::v1::TxnOperation;
using type::v1::ACTION_INSPECT;
using type::v1::ACTION_READ;
using type::v1::ACTION_WRITE;

// Parsing a batch takes up to twenty times its size. So the operations of a larger one are counted
// first.
constexpr size_t kUncountedBatchBytesMax = 64 << 10;

// Protobuf's parser can take thirty times the size of a request. Apart from keys with values,
// only a role needs more than this.
constexpr size_t kSmallRequestBytesMax = 64 << 10;

bool MayBeLarge(Demand demand) {
  switch (demand) {
    case Demand::kGet:
    case Demand::kSet:
    case Demand::kCas:
    case Demand::kDelete:
    case Demand::kBatch:
    case Demand::kScan:
    case Demand::kPipeline:
    case Demand::kCommit:
    case Demand::kLock:
    case Demand::kRecord:
    case Demand::kExport:
    case Demand::kFillItem:
    case Demand::kAdmin:
    case Demand::kRestore:
    case Demand::kWriteKeyspace:
    case Demand::kEtcdCall:
    case Demand::kEtcdStream:
      return true;
    default:
      return false;
  }
}

absl::Status TooLarge(size_t bytes) {
  return absl::InvalidArgumentError(
      absl::StrCat("the request has ", bytes, " bytes, and this call takes at most ",
                   kSmallRequestBytesMax, ": check its names and keys"));
}

absl::string_view RealName(absl::string_view collection) {
  return collection.empty() ? "default" : collection;
}

bool IsValidName(absl::string_view name) {
  constexpr size_t kNameBytesMax = 128;
  const auto plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  return name.size() <= kNameBytesMax && std::all_of(name.begin(), name.end(), plain);
}

kv::Operation OperationOf(PipelineKind kind) {
  switch (kind) {
    case PipelineKind::kGet:
      return kv::Operation::kGet;
    case PipelineKind::kSet:
      return kv::Operation::kSet;
    case PipelineKind::kCas:
      return kv::Operation::kCas;
    case PipelineKind::kDelete:
      return kv::Operation::kDelete;
    case PipelineKind::kError:
      break;
  }
  return kv::Operation::kNone;
}

// An add shows the value, and so needs the permissions of a deletion.
kv::Operation OperationOf(TxnOperation::Kind kind) {
  if (kind == TxnOperation::KIND_GET) return kv::Operation::kGet;
  return kind == TxnOperation::KIND_SET ? kv::Operation::kSet : kv::Operation::kDelete;
}

// Checks one request.
class Check {
 public:
  Check(const Principal& principal, absl::Cord* request, Denials* denials)
      : principal_(principal), grants_(principal.grants()), request_(*request), denials_(denials) {}

  // `deed` continues the words "may not".
  absl::Status Require(bool allowed, const char* deed, absl::string_view collection = {}) {
    return allowed ? absl::OkStatus() : Deny(deed, collection);
  }
  absl::Status Keys(kv::Operation operation);
  absl::Status Scan();
  absl::Status Pipeline(absl::Cord* results);
  absl::Status Commit();
  absl::Status Snapshot();
  absl::Status AwaitTurn();
  absl::Status DeleteInterval();
  template <typename Request>
  absl::Status Follow();
  absl::Status Acknowledge();
  absl::Status ListSubscribers();
  absl::Status RemoveSubscriber();
  absl::Status Watch();
  absl::Status Lock();
  template <typename Request>
  absl::Status Manage();
  absl::Status GetCollection();
  absl::Status LookupRange();
  absl::Status Item(Demand demand) {
    return principal_.has_all_keys() ? absl::OkStatus() : Item(demand, request_.Flatten());
  }
  absl::Status Record();
  absl::Status AllMetrics(bool writes);
  absl::Status Keyspace(Demand demand);
  absl::Status ReadChanges();
  absl::Status ReadJournal();
  absl::Status ReportBackup();
  absl::Status Restore();

 private:
  absl::Status Item(Demand demand, absl::string_view message);
  absl::Status Deny(const char* deed, absl::string_view collection);
  absl::Status Key(kv::Operation kind, absl::string_view collection, absl::string_view key);
  absl::Status Interval(absl::string_view collection, KeyInterval keys);
  absl::Status AllKeys(absl::string_view collection) {
    return Require(grants_.Covers(ACTION_READ, collection, {}), "read all keys in", collection);
  }
  absl::Status Operations(const kv::ParsedRequest& parsed);
  absl::Status Entry(absl::string_view message, const PipelineEntry& entry);

  const Principal& principal_;
  const Grants& grants_;
  absl::Cord& request_;
  Denials* const denials_;
};

absl::Status Check::Deny(const char* deed, absl::string_view collection) {
  collection = api::NameWithoutId(collection);
  const bool valid = IsValidName(collection);
  ++denials_->count;
  denials_->collection = valid ? std::string(collection) : "";
  const std::string what = absl::StrCat(" may not ", deed, collection.empty() ? "" : " collection ",
                                        valid ? collection : "(invalid name)");
  const std::string& user = principal_.caller().user;
  if (principal_.is_user()) {
    return absl::PermissionDeniedError(absl::StrCat(
        "user ", user, what, "; see `rasputin whoami`, or `rasputin user ls ", user, "`"));
  }
  if (principal_.proof() == Principal::Proof::kNode) {
    return absl::PermissionDeniedError(
        absl::StrCat("a node", what, "; use the certificate or token of a user"));
  }
  return absl::PermissionDeniedError(
      absl::StrCat("an anonymous caller", what,
                   "; secure the nodes with --secret-file, and connect with it or with a token"));
}

absl::Status Check::Key(kv::Operation kind, absl::string_view collection, absl::string_view key) {
  const bool writes = kind != kv::Operation::kGet;
  if (writes && !grants_.CoversKey(ACTION_WRITE, collection, key)) {
    return Deny("write there in", collection);
  }
  if (kind != kv::Operation::kSet && !grants_.CoversKey(ACTION_READ, collection, key)) {
    return Deny(writes ? "read the old value that cas and delete return in" : "read there in",
                collection);
  }
  return absl::OkStatus();
}

absl::Status Check::Interval(absl::string_view collection, KeyInterval keys) {
  return Require(grants_.Covers(ACTION_READ, collection, keys), "read all keys of this interval in",
                 collection);
}

absl::Status Check::Operations(const kv::ParsedRequest& parsed) {
  const kv::CordBytes bytes(request_);
  std::string name_copy;
  std::string key_copy;
  const absl::string_view collection = RealName(bytes.View(parsed.collection, &name_copy));
  for (const kv::ParsedOperation& operation : parsed.operations) {
    const absl::string_view key = bytes.View(operation.key, &key_copy);
    if (absl::Status status = Key(operation.kind, collection, key); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Check::Keys(kv::Operation operation) {
  if (principal_.has_all_keys()) return absl::OkStatus();
  if (operation == kv::Operation::kBatch && request_.size() > kUncountedBatchBytesMax) {
    kv::RequestFields counted;
    counted.operations = kv::CountOperations(request_).operations;
    if (absl::Status within = kv::CheckLimits(counted, kv::Limits()); !within.ok()) return within;
  }
  kv::ParsedRequest parsed;
  kv::ParsedCommitFields commit;
  const absl::Status read = kv::ParseRequest(operation, request_, &parsed, &commit);
  return read.ok() ? Operations(parsed) : read;
}

absl::Status Check::Scan() {
  kv::ParsedScan scan;
  if (absl::Status read = kv::ParseScan(request_, &scan); !read.ok()) return read;
  const kv::CordBytes bytes(request_);
  std::string copies[3];
  const absl::string_view collection = RealName(bytes.View(scan.collection, &copies[0]));
  const KeyInterval keys{bytes.View(scan.start, &copies[1]), bytes.View(scan.end, &copies[2])};
  return Require(grants_.Covers(ACTION_READ, collection, keys),
                 "read all keys from the start to the end of this scan in", collection);
}

absl::Status Check::Entry(absl::string_view message, const PipelineEntry& entry) {
  if (entry.kind == PipelineKind::kError) return absl::InvalidArgumentError(kUnclearOperation);
  const kv::ByteSpan span{static_cast<uint64_t>(entry.request.data() - message.data()),
                          entry.request.size()};
  kv::ParsedRequest parsed;
  kv::ParsedCommitFields commit;
  absl::Status read = kv::ParseRequestAt(OperationOf(entry.kind), request_, span, &parsed, &commit);
  return read.ok() ? Operations(parsed) : read;
}

absl::Status Check::Pipeline(absl::Cord* results) {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const absl::string_view message = request_.Flatten();
  return FilterPipeline(&request_, results,
                        [&](const PipelineEntry& entry) { return Entry(message, entry); });
}

absl::Status Check::Commit() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  TxnRequest parsed;
  if (absl::Status read = ParseTxnRequest(request_, kv::Limits(), &parsed); !read.ok()) return read;
  const auto name_of = [&parsed](const std::string& key) -> absl::string_view {
    return parsed.collections[api::CollectionOf(key)].name;
  };
  const storage::v1::Transaction& transaction = *parsed.transaction;
  for (int i = 0; i < parsed.given_comparisons; ++i) {
    const storage::v1::TxnComparison& one = transaction.comparisons(i);
    const absl::string_view key = api::UserKeyOf(one.key());
    absl::Status status = one.has_interval() ? Interval(name_of(one.key()),
                                                        {key, api::UserKeyOf(one.interval().end())})
                                             : Key(kv::Operation::kGet, name_of(one.key()), key);
    if (!status.ok()) return status;
  }
  for (const auto* branch : {&transaction.operations(), &transaction.otherwise()}) {
    for (const TxnOperation& one : *branch) {
      absl::Status status =
          Key(OperationOf(one.kind()), name_of(one.key()), api::UserKeyOf(one.key()));
      if (!status.ok()) return status;
    }
  }
  for (const TxnAppend& one : parsed.appends) {
    absl::Status status =
        Key(kv::Operation::kSet, parsed.collections[one.collection].name, one.stream);
    if (!status.ok()) return status;
  }
  return ForEachPayload(
      request_.Flatten(), txn::v1::CommitRequest::kPositionsFieldNumber,
      [this](absl::string_view position) { return Item(Demand::kReadAndWriteItem, position); });
}

// [T-71] A turn can hold up the writers of all keys that its queue names.
absl::Status Check::AwaitTurn() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto queue = FindName(request_.Flatten(), txn::v1::AwaitTurnRequest::kQueueFieldNumber);
  if (!queue.ok()) return queue.status();
  storage::v1::TxnTurn turn;
  if (queue->size() > kQueueBytesMax || !turn.ParseFromString(std::string(*queue))) {
    return absl::InvalidArgumentError(
        "the queue is malformed: pass that of a CommitResponse on unchanged");
  }
  const auto check = [this](const storage::v1::TxnTurn& named) {
    const absl::string_view collection = RealName(named.collection());
    if (!named.is_interval()) {
      const absl::Status written = Key(kv::Operation::kSet, collection, named.key());
      return written.ok() ? Key(kv::Operation::kGet, collection, named.key()) : written;
    }
    const KeyInterval keys{named.key(), named.end()};
    const bool may_write = !keys.empty() && grants_.Covers(ACTION_WRITE, collection, keys);
    const absl::Status written =
        Require(may_write, "write all keys of this interval in", collection);
    return written.ok() ? Interval(collection, keys) : written;
  };
  absl::Status status = check(turn);
  for (const storage::v1::TxnTurn& earlier : turn.earlier()) {
    if (status.ok()) status = check(earlier);
  }
  return status;
}

absl::Status Check::Snapshot() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto request = DecodeRequest<txn::v1::SnapshotRequest>(request_);
  if (!request.ok()) return request.status();
  for (const txn::v1::Interval& one : request->intervals()) {
    absl::Status status = Interval(RealName(one.collection()), {one.start(), one.end()});
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// The answer shows how many keys there were.
absl::Status Check::DeleteInterval() {
  const auto request = DecodeRequest<kv::v1::DeleteIntervalRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->collection());
  const KeyInterval keys{request->start(), request->end()};
  const absl::Status written = Require(grants_.Covers(ACTION_WRITE, collection, keys),
                                       "write all keys of this interval in", collection);
  return written.ok() ? Interval(collection, keys) : written;
}

template <typename Request>
absl::Status Check::Follow() {
  const auto request = DecodeRequest<Request>(request_);
  if (!request.ok()) return request.status();
  return Interval(RealName(request->collection()), {request->start(), request->end()});
}

// [T-125] The next three name no keys. The front end keeps the caller to his own subscribers.
absl::Status Check::Acknowledge() {
  const auto request = DecodeRequest<change::v1::AcknowledgeRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->collection());
  return Require(grants_.Names(collection), "see", collection);
}

absl::Status Check::ListSubscribers() {
  const auto request = DecodeRequest<change::v1::ListSubscribersRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->collection());
  return Require(grants_.Has(ACTION_INSPECT) || grants_.Names(collection), "see", collection);
}

absl::Status Check::RemoveSubscriber() {
  const auto request = DecodeRequest<change::v1::RemoveSubscriberRequest>(request_);
  if (!request.ok()) return request.status();
  if (grants_.Has(type::v1::ACTION_OPERATE)) return absl::OkStatus();
  const absl::string_view collection = RealName(request->collection());
  if (!request->user().empty() && request->user() != principal_.caller().user)
    return Deny("remove the subscribers of another user in", collection);
  return Require(grants_.Names(collection), "see", collection);
}

absl::Status Check::Watch() {
  const auto request = DecodeRequest<change::v1::WatchRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->collection());
  if (request->to_end()) return Interval(collection, {request->key(), {}});
  if (request->end().empty()) return Key(kv::Operation::kGet, collection, request->key());
  return Interval(collection, {request->key(), request->end()});
}

// The keys of waiters go on behind the lock's key with a zero byte [T-29].
absl::Status Check::Lock() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto given = FindName(request_.Flatten(), 1);
  const auto key = FindName(request_.Flatten(), 2);
  if (!given.ok()) return given.status();
  if (!key.ok()) return key.status();
  const absl::string_view collection = RealName(*given);
  const std::string end = absl::StrCat(*key, "\1");
  return Require(grants_.Covers(ACTION_READ, collection, {*key, end}) &&
                     grants_.Covers(ACTION_WRITE, collection, {*key, end}),
                 "read and write the keys that begin with the key of this lock in", collection);
}

template <typename Request>
absl::Status Check::Manage() {
  const auto request = DecodeRequest<Request>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->name());
  return Require(grants_.Manages(collection), "manage", collection);
}

absl::Status Check::GetCollection() {
  const auto request = DecodeRequest<admin::v1::GetCollectionRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->name());
  // [T-97] Whoever may save data must be able to learn that his backup lacks idempotency keys.
  const bool is_public = collection == kIdempotencyCollection && grants_.Has(ACTION_READ);
  return Require(is_public || grants_.Names(collection), "see", collection);
}

absl::Status Check::LookupRange() {
  const auto request = DecodeRequest<admin::v1::LookupRangeRequest>(request_);
  if (!request.ok()) return request.status();
  const absl::string_view collection = RealName(request->collection());
  const bool allowed = grants_.Has(ACTION_INSPECT) ||
                       grants_.CoversKey(ACTION_READ, collection, request->key()) ||
                       grants_.CoversKey(ACTION_WRITE, collection, request->key());
  return Require(allowed, "read or write there in", collection);
}

absl::Status Check::Item(Demand demand, absl::string_view message) {
  const auto given = FindName(message, 1);
  const auto name = FindName(message, 2);
  if (!given.ok()) return given.status();
  if (!name.ok()) return name.status();
  const absl::string_view collection = RealName(*given);
  if (demand == Demand::kListItems) {
    const std::string end = api::EndOfPrefix(std::string(*name));
    return Require(grants_.Covers(ACTION_READ, collection, {*name, end}),
                   "read all names with this prefix in", collection);
  }
  if (demand != Demand::kReadItem) {
    absl::Status written = Key(kv::Operation::kSet, collection, *name);
    if (!written.ok() || demand != Demand::kReadAndWriteItem) return written;
  }
  return Key(kv::Operation::kGet, collection, *name);
}

absl::Status Check::Record() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const absl::string_view message = request_.Flatten();
  const auto collection = FindName(message, 1);
  if (!collection.ok()) return collection.status();
  bool has_cells = false;
  absl::Status status = ForEachPayload(message, 2, [&](absl::string_view cell) {
    has_cells = true;
    const auto metric = FindName(cell, 1);
    return metric.ok() ? Key(kv::Operation::kSet, RealName(*collection), *metric) : metric.status();
  });
  if (!status.ok() || has_cells) return status;
  return absl::InvalidArgumentError("the request has no cells: give at least one");
}

absl::Status Check::AllMetrics(bool writes) {
  const std::string collection = OtlpCollection(request_);
  return Require(grants_.Covers(writes ? ACTION_WRITE : ACTION_READ, RealName(collection), {}),
                 writes ? "write all metrics in" : "read all metrics in", RealName(collection));
}

absl::Status Check::Keyspace(Demand demand) {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto given = FindName(request_.Flatten(), 1);
  if (!given.ok()) return given.status();
  const absl::string_view collection = RealName(*given);
  if (demand == Demand::kSeeKeyspace) return Require(grants_.Names(collection), "see", collection);
  const bool writes = demand == Demand::kWriteKeyspace;
  return Require(grants_.Covers(writes ? ACTION_WRITE : ACTION_READ, collection, {}),
                 writes ? "write all keys in" : "read all keys in", collection);
}

absl::Status Check::ReadChanges() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto request = DecodeRequest<backup::v1::ReadChangesRequest>(request_);
  if (!request.ok()) return request.status();
  for (const backup::v1::Cursor& cursor : request->cursors()) {
    if (absl::Status status = AllKeys(RealName(cursor.collection())); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Check::ReadJournal() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto request = DecodeRequest<backup::v1::ReadJournalRequest>(request_);
  return request.ok() ? AllKeys(RealName(request->collection())) : request.status();
}

absl::Status Check::Restore() {
  return ForEachPayload(request_.Flatten(), 1, [this](absl::string_view name) {
    return Require(grants_.Manages(name) && grants_.Covers(ACTION_WRITE, name, {}),
                   "manage and write all keys in", name);
  });
}

absl::Status Check::ReportBackup() {
  if (principal_.has_all_keys()) return absl::OkStatus();
  const auto request = DecodeRequest<backup::v1::ReportBackupRequest>(request_);
  if (!request.ok()) return request.status();
  for (const std::string& collection : request->backup().collections()) {
    if (absl::Status status = AllKeys(RealName(collection)); !status.ok()) return status;
  }
  return Require(grants_.Has(ACTION_READ), "report a backup without a grant to read");
}

rasputin::v1::ErrorReason ReasonOf(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kUnauthenticated:
      return rasputin::v1::ERROR_REASON_UNAUTHENTICATED;
    case absl::StatusCode::kPermissionDenied:
      return rasputin::v1::ERROR_REASON_PERMISSION_DENIED;
    case absl::StatusCode::kInvalidArgument:
      return rasputin::v1::ERROR_REASON_INVALID_ARGUMENT;
    case absl::StatusCode::kUnavailable:
      return rasputin::v1::ERROR_REASON_STORE_UNREACHABLE;
    default:
      return rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN;
  }
}

// Judges the demands of ChangeService, and refuses all others.
absl::Status CheckFollower(Check& check, Demand demand) {
  switch (demand) {
    case Demand::kSubscribe:
      return check.Follow<change::v1::SubscribeRequest>();
    case Demand::kWatch:
      return check.Watch();
    case Demand::kCreateSubscriber:
      return check.Follow<change::v1::CreateSubscriberRequest>();
    case Demand::kAcknowledge:
      return check.Acknowledge();
    case Demand::kListSubscribers:
      return check.ListSubscribers();
    case Demand::kRemoveSubscriber:
      return check.RemoveSubscriber();
    default:
      return check.Require(false, "make this call");
  }
}

// Judges the demands that depend on the request.
absl::Status CheckContent(Check& check, Demand demand, absl::Cord* results) {
  switch (demand) {
    case Demand::kGet:
      return check.Keys(kv::Operation::kGet);
    case Demand::kSet:
      return check.Keys(kv::Operation::kSet);
    case Demand::kCas:
      return check.Keys(kv::Operation::kCas);
    case Demand::kDelete:
      return check.Keys(kv::Operation::kDelete);
    case Demand::kBatch:
      return check.Keys(kv::Operation::kBatch);
    case Demand::kScan:
      return check.Scan();
    case Demand::kPipeline:
      return check.Pipeline(results);
    case Demand::kCommit:
      return check.Commit();
    case Demand::kAwaitTurn:
      return check.AwaitTurn();
    case Demand::kSnapshot:
      return check.Snapshot();
    case Demand::kLock:
      return check.Lock();
    case Demand::kCreateCollection:
      return check.Manage<admin::v1::CreateCollectionRequest>();
    case Demand::kUpdateCollection:
      return check.Manage<admin::v1::UpdateCollectionRequest>();
    case Demand::kDropCollection:
      return check.Manage<admin::v1::DropCollectionRequest>();
    case Demand::kGetCollection:
      return check.GetCollection();
    case Demand::kLookupRange:
      return check.LookupRange();
    case Demand::kRecord:
      return check.Record();
    case Demand::kReadChanges:
      return check.ReadChanges();
    case Demand::kReadJournal:
      return check.ReadJournal();
    case Demand::kRestore:
      return check.Restore();
    case Demand::kReportBackup:
      return check.ReportBackup();
    case Demand::kExport:
    case Demand::kReadMetrics:
      return check.AllMetrics(/*writes=*/demand == Demand::kExport);
    case Demand::kReadItem:
    case Demand::kWriteItem:
    case Demand::kFillItem:
    case Demand::kReadAndWriteItem:
    case Demand::kListItems:
      return check.Item(demand);
    case Demand::kSeeKeyspace:
    case Demand::kReadKeyspace:
    case Demand::kWriteKeyspace:
      return check.Keyspace(demand);
    case Demand::kDeleteInterval:
      return check.DeleteInterval();
    default:
      return CheckFollower(check, demand);
  }
}

}  // namespace

absl::Status CheckRequest(const Principal& principal, Demand demand, absl::Cord* request,
                          absl::Cord* results, Denials* denials) {
  if (request->size() > kSmallRequestBytesMax && !MayBeLarge(demand) && !principal.has_all_keys()) {
    return TooLarge(request->size());
  }
  // The commit of a caller who has all keys is not read here, so the front end expands it.
  if (demand != Demand::kCommit || !principal.has_all_keys()) {
    if (absl::Status status = ExpandPrefixes(demand, request); !status.ok()) return status;
  }
  const Grants& grants = principal.grants();
  Check check(principal, request, denials);
  switch (demand) {
    case Demand::kNothing:
    case Demand::kEtcdCall:
    case Demand::kEtcdStream:
      return absl::OkStatus();
    case Demand::kUser:
      return check.Require(principal.is_user(), "use the calls for tokens");
    case Demand::kAnyKeys:
      return check.Require(
          grants.Has(ACTION_READ) || grants.Has(ACTION_WRITE) || grants.Has(ACTION_INSPECT),
          "read or write in any range");
    case Demand::kClientLeases:
      return check.Require(grants.Has(ACTION_WRITE) || grants.Has(type::v1::ACTION_OPERATE),
                           "use client leases without a grant to write or to operate");
    case Demand::kForgetBackup:
      return check.Require(grants.Has(ACTION_READ) || grants.Has(type::v1::ACTION_OPERATE),
                           "forget a backup without a grant to read or to operate");
    case Demand::kInspect:
      return check.Require(grants.Has(ACTION_INSPECT), "inspect the cluster");
    case Demand::kOperate:
      return check.Require(grants.Has(type::v1::ACTION_OPERATE), "operate the cluster");
    case Demand::kAdmin:
      return check.Require(grants.Has(type::v1::ACTION_ADMIN), "administer users and rights");
    default:
      return CheckContent(check, demand, results);
  }
}

absl::Status FilterPipeline(absl::Cord* request, absl::Cord* results,
                            absl::FunctionRef<absl::Status(const PipelineEntry&)> judge) {
  const absl::string_view message = request->Flatten();
  PipelineReader reader(message);
  PipelineWriter errors;
  std::string kept;
  const char* uncopied = message.data();
  for (PipelineEntry entry; reader.Next(&entry);) {
    const absl::Status status = judge(entry);
    if (status.ok()) continue;
    const CallResult refusal = ToRefusal(status);
    errors.Add(entry.id, PipelineKind::kError,
               EncodeOperationError(status.raw_code(), refusal.message, refusal.details));
    kept.append(uncopied, entry.field.data());
    uncopied = entry.field.data() + entry.field.size();
  }
  if (!reader.ok()) return absl::InvalidArgumentError(reader.problem());
  if (errors.empty()) return absl::OkStatus();
  kept.append(uncopied, message.data() + message.size());
  *request = std::move(kept);
  results->Append(errors.Take());
  return absl::OkStatus();
}

CallResult ToRefusal(const absl::Status& status) {
  return RefuseCall(status.code(), ReasonOf(status.code()), std::string(status.message()));
}

}  // namespace rasputin::server
