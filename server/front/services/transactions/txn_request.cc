// See txn_request.h. Field numbers are those of rasputin/txn/v1/txn.proto.

#include "server/front/services/transactions/txn_request.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/route/full_key.h"
#include "api/text/reason.h"
#include "google/protobuf/arena.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"
#include "kv/txn/answer.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/items.h"
#include "server/front/calls/strict_request.h"
#include "server/front/services/logs/record_check.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

using kv::WireReader;
using storage::v1::Transaction;
using storage::v1::TxnComparison;
using storage::v1::TxnOperation;
using BranchSteps = google::protobuf::RepeatedPtrField<TxnOperation>;

// txn.proto states these limits to users.
constexpr uint64_t kKeysMax = 1024;
constexpr uint64_t kKeyBytesMax = 1 << 20;
constexpr uint64_t kStepsMax = 2 * kKeysMax;
constexpr uint64_t kIntervalRowsMax = 1000;
constexpr uint64_t kRowsMax = 64'000;
constexpr uint64_t kTxnNameBytesMax = 255;
constexpr uint64_t kPositionBytesMax = 8 << 10;
constexpr uint64_t kAppendedRecordsMax = 65'536;
constexpr uint64_t kIdempotencyKeyBytesMax = 256;
constexpr uint64_t kUnchangedBytesMax = 64;

// Keeps the messages of a small transaction in one allocation.
struct Storage {
  alignas(std::max_align_t) char block[1536];
  google::protobuf::Arena arena{block, sizeof(block)};
};

void SetCollection(uint64_t id, std::string* key) {
  key->replace(0, api::kKeyPrefixBytes, api::KeyPrefix(id));
}

// Walks the fields of one message, and stops at the first error of the whole request.
class Fields {
 public:
  // `types` has a letter for each field from 1: n for a number, b for bytes or a message, r for a
  // repeated message, and - for none. Capitals mark the members of the oneof.
  Fields(const WireReader& reader, const char* name, absl::string_view types, absl::Status* status)
      : reader_(reader), name_(name), types_(types), status_(status) {}

  // Returns the number of the next field, or 0 if there is none.
  uint32_t Next() {
    if (!status_->ok()) return 0;
    if (!reader_.Next()) {
      if (reader_.ok()) return 0;
      return Fail(absl::StrCat("the bytes are not a ", name_,
                               ": check that client and server agree on txn.proto"));
    }
    const uint32_t field = reader_.field();
    const char type = field - 1 < types_.size() ? types_[field - 1] : '-';
    const bool is_number = type == 'n' || type == 'N';
    if (type == '-' ||
        reader_.type() != (is_number ? kv::WireType::kVarint : kv::WireType::kBytes)) {
      return Fail(absl::StrCat("field ", field, " of ", name_,
                               " is unknown to this server or has a wrong type: ",
                               api::PhraseOf(api::Reason::kUnknownField)));
    }
    const bool in_oneof = type == 'N' || type == 'B';
    const uint32_t bit = in_oneof ? 1 : 1u << field;
    if (type != 'r' && (seen_ & bit) != 0) {
      return Fail(absl::StrCat(
          "field ", field, " of ", name_,
          in_oneof ? " follows another choice: give only one" : " is given more than once"));
    }
    seen_ |= bit;
    return field;
  }

  const WireReader* operator->() const { return &reader_; }

 private:
  uint32_t Fail(const std::string& message) {
    *status_ = absl::InvalidArgumentError(message);
    return 0;
  }

  WireReader reader_;
  const char* const name_;
  const absl::string_view types_;
  absl::Status* const status_;
  uint32_t seen_ = 0;
};

class Parser {
 public:
  Parser(const absl::Cord& encoded, const kv::Limits& limits, TxnRequest* request)
      : encoded_(encoded), bytes_(encoded), limits_(limits), request_(request) {}

  absl::Status Parse() {
    Transaction& transaction = *request_->transaction;
    Limit(encoded_.size(), limits_.request_bytes_max, "the request", "bytes");
    Fields fields(WireReader(encoded_), "CommitRequest", "brrrrrbnb", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 1) status_ = kv::ParseRequestId(fields->Message(), &request_->id.emplace());
      if (field == 2) ParseComparison(fields->Message(), transaction.add_comparisons());
      if (field == 3) ParseOperation(fields->Message(), transaction.add_operations());
      if (field == 4) ParseOperation(fields->Message(), transaction.add_otherwise());
      if (field == 5) positions_.push_back(fields->span());
      if (field == 6) ParseAppend(fields->Message(), &request_->appends.emplace_back());
      if (field == 7 && Limit(fields->span().size, kTicketBytesMax, "the turn", "bytes"))
        bytes_.AppendTo(fields->span(), &request_->ticket);
      if (field == 8) request_->within_run = fields->number() != 0;
      if (field == 9 &&
          Limit(fields->span().size, kIdempotencyKeyBytesMax, "the idempotency_key", "bytes"))
        bytes_.AppendTo(fields->span(), &request_->idempotency_key);
      Limit(positions_.size(), kKeysMax / 2, "the transaction", "or more positions");
      Limit(transaction.comparisons_size(), kStepsMax, "the transaction", "or more comparisons");
      Limit(std::max(transaction.operations_size(), transaction.otherwise_size()), kStepsMax,
            "a branch", "or more operations");
    }
    if (!status_.ok()) return status_;
    CheckWrittenOnce(transaction.operations(), "operations");
    CheckWrittenOnce(transaction.otherwise(), "otherwise");
    if (!positions_.empty()) AddPositions(&transaction);
    CheckKeys();
    RequireKeptKeys(&transaction);
    CheckRun(transaction);
    if (!request_->idempotency_key.empty()) CheckKeyed(transaction);
    return status_;
  }

 private:
  void Require(bool holds, absl::string_view message) {
    if (!holds) status_.Update(absl::InvalidArgumentError(message));
  }

  bool Limit(uint64_t actual, uint64_t limit, const char* subject, const char* unit) {
    if (actual > limit)
      Require(false, absl::StrCat(subject, " has ", actual, " ", unit, "; the limit is ", limit));
    return actual <= limit;
  }

  // Returns the collection's position in the request's list.
  uint64_t CollectionAt(kv::ByteSpan span) {
    std::string scratch;
    const uint64_t collection = CollectionNamed(bytes_.View(span, &scratch));
    if (status_.ok()) request_->collections[collection].has_keys = true;
    return collection;
  }

  uint64_t CollectionNamed(absl::string_view name) {
    if (!Limit(name.size(), kTxnNameBytesMax, "the name of a collection", "bytes")) return 0;
    if (name.empty()) name = "default";
    auto& known = request_->collections;
    for (size_t i = 0; i < known.size(); ++i) {
      if (known[i].name == name) return i;
    }
    known.push_back({std::string(name)});
    Limit(known.size(), kKeysMax, "the transaction", "or more collections");
    return known.size() - 1;
  }

  void CopyKey(uint64_t collection, kv::ByteSpan span, std::string* key) {
    *key = api::KeyPrefix(collection);
    if (Limit(span.size, limits_.key_bytes_max, "a key", "bytes")) bytes_.AppendTo(span, key);
  }

  void CopyValue(kv::ByteSpan span, std::string* value) {
    if (Limit(span.size, limits_.value_bytes_max, "a value", "bytes")) bytes_.AppendTo(span, value);
  }

  void ParseComparison(const WireReader& reader, TxnComparison* comparison) {
    kv::ByteSpan name;
    kv::ByteSpan key;
    std::optional<WireReader> interval;
    Fields fields(reader, "Comparison", "bbBNNBNB", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 1) name = fields->span();
      if (field == 2) key = fields->span();
      if (field == 3) CopyValue(fields->span(), comparison->mutable_value());
      if (field == 6) interval = fields->Message();
      if (field == 8) ParseUnchanged(fields->span(), comparison->mutable_unchanged());
      if (field == 4) {
        Require(fields->number() != 0,
                "a comparison expects version 0, which no key has: use `absent` for a missing key");
        comparison->set_version(fields->number());
      } else if (field == 5 || field == 7) {
        Require(fields->number() != 0,
                "`absent` or `present` is false: give the other one as true");
        comparison->set_exists(field == 7);
      }
    }
    CopyKey(CollectionAt(name), key, comparison->mutable_key());
    if (interval.has_value())
      ParseInterval(*interval, comparison->key(), comparison->mutable_interval());
    Require(comparison->expected_case() != TxnComparison::EXPECTED_NOT_SET,
            "a comparison has no condition: give value, version, absent, present or interval");
    Require(key.size > 0 || interval.has_value() || comparison->has_unchanged(),
            "a key is empty: a key has at least 1 byte");
    keys_.emplace_back(comparison->key(), comparison->interval().end());
  }

  void ParseUnchanged(kv::ByteSpan span, storage::v1::TxnUnchanged* unchanged) {
    request_->has_summary = true;
    std::string encoded;
    if (span.size <= kUnchangedBytesMax) bytes_.AppendTo(span, &encoded);
    Require(unchanged->ParseFromString(encoded) && unchanged->range_id() != 0,
            "`unchanged` is malformed: pass the summary of a CommitResponse on as it is");
  }

  void ParseInterval(const WireReader& reader, const std::string& start,
                     storage::v1::TxnInterval* interval) {
    kv::ByteSpan end;
    Fields fields(reader, "IntervalContent", "br", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 1) end = fields->span();
      if (field == 2) ParseRow(fields->Message(), interval);
    }
    // The end may be the successor of a longest key.
    *interval->mutable_end() = api::KeyPrefix(api::CollectionOf(start) + (end.size == 0 ? 1 : 0));
    if (!Limit(end.size, limits_.key_bytes_max + 1, "the end of an interval", "bytes")) return;
    bytes_.AppendTo(end, interval->mutable_end());
    Require(start < interval->end(), "an interval is empty: its end must lie above its first key");
    if (interval->keys().empty()) return;
    Require(interval->keys(0) >= api::UserKeyOf(start) &&
                (end.size == 0 || *interval->keys().rbegin() < api::UserKeyOf(interval->end())),
            "a row lies outside its interval: list the rows of a scan with the same bounds");
  }

  void ParseRow(const WireReader& reader, storage::v1::TxnInterval* interval) {
    std::string key;
    uint64_t version = 0;
    Fields fields(reader, "KeyVersion", "bn", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 2) {
        version = fields->number();
      } else if (Limit(fields->span().size, limits_.key_bytes_max, "a key", "bytes")) {
        bytes_.AppendTo(fields->span(), &key);
      }
    }
    Require(!key.empty() && version != 0, "a row of an interval lacks its key or its version");
    Require(interval->keys().empty() || *interval->keys().rbegin() < key,
            "the rows of an interval do not ascend: list them once each, as a scan gives them");
    interval->add_keys(std::move(key));
    interval->add_versions(version);
    Limit(interval->keys_size(), kIntervalRowsMax, "an interval", "or more rows");
    Limit(++request_->interval_rows, kRowsMax, "the transaction", "or more rows in its intervals");
  }

  void ParseOperation(const WireReader& reader, TxnOperation* operation) {
    kv::ByteSpan name;
    kv::ByteSpan key;
    Fields fields(reader, "Operation", "bBBBB", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 1) name = fields->span();
      if (field == 2) operation->set_kind(TxnOperation::KIND_GET);
      if (field == 3) operation->set_kind(TxnOperation::KIND_SET);
      if (field == 4) operation->set_kind(TxnOperation::KIND_DELETE);
      if (field == 5) {
        key = ParseAdd(fields->Message(), operation);
      } else if (field != 1) {
        key = ParseArguments(fields->Message(), operation);
      }
    }
    Require(operation->kind() != TxnOperation::KIND_UNSPECIFIED,
            "an operation is empty: give get, set, delete or add");
    Require(key.size > 0, "a key is empty: a key has at least 1 byte");
    Limit(operation->expires_after_ms(), kv::kExpiresAfterMsMax, "expires_after_ms", "ms");
    const uint64_t collection = CollectionAt(name);
    if (status_.ok()) request_->collections[collection].grows |= kv::Stores(*operation);
    CopyKey(collection, key, operation->mutable_key());
    keys_.emplace_back(operation->key(), "");
  }

  // Returns the key.
  kv::ByteSpan ParseArguments(const WireReader& reader, TxnOperation* operation) {
    const bool is_set = operation->kind() == TxnOperation::KIND_SET;
    kv::ByteSpan key;
    Fields fields(reader, is_set ? "SetOperation" : "GetOperation or DeleteOperation",
                  is_set ? "-b-bnnn" : "-b", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 2) key = fields->span();
      if (field == 4) CopyValue(fields->span(), operation->mutable_value());
      if (field == 5) operation->set_expires_after_ms(fields->number());
      if (field == 6) operation->set_lease_id(fields->number());
      if (field == 7) operation->set_keeps_expiry(fields->number() != 0);
    }
    Require(!operation->keeps_expiry() || operation->lease_id() == 0,
            "a set has both keep_expiry and lease_id: give only one, because keep_expiry keeps the "
            "lease too");
    return key;
  }

  // Returns the key.
  kv::ByteSpan ParseAdd(const WireReader& reader, TxnOperation* operation) {
    operation->set_kind(TxnOperation::KIND_ADD);
    kv::ByteSpan key;
    Fields fields(reader, "AddOperation", "-b-nn", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 2) key = fields->span();
      if (field == 4) operation->set_amount(static_cast<int64_t>(fields->number()));
      if (field == 5) operation->set_expires_after_ms(fields->number());
    }
    return key;
  }

  void ParseAppend(const WireReader& reader, TxnAppend* append) {
    std::string name;
    Fields fields(reader, "LogAppend", "bb-nr", &status_);
    while (const uint32_t field = fields.Next()) {
      if (field == 1) bytes_.AppendTo(fields->span(), &name);
      if (field == 2) bytes_.AppendTo(fields->span(), &append->stream);
      if (field == 4) append->partition = std::min<uint64_t>(fields->number(), ~uint32_t{0});
      if (field != 5) continue;
      TxnAppend::Record& record = append->records.emplace_back();
      bytes_.AppendTo(fields->span(), &record.encoded);
      if (!IsWellFormedRecord(record.encoded, &record.content_bytes))
        Require(false, absl::StrCat(
                           "a record is malformed or has a field that is unknown to this server: ",
                           api::PhraseOf(api::Reason::kUnknownField)));
      Limit(record.content_bytes, kBatchContentBytesMax, "a record", "bytes");
      Limit(++records_, kAppendedRecordsMax, "the transaction", "or more records");
    }
    Require(!append->records.empty(), "an append has no records: give one, or leave it out");
    status_.Update(CheckItemName("stream", append->stream));
    append->collection = LogNamed(name, append->partition.value_or(0));
    if (status_.ok()) request_->collections[append->collection].grows = true;
  }

  uint64_t LogNamed(absl::string_view name, uint32_t partition) {
    const uint64_t collection = CollectionNamed(name);
    if (!status_.ok()) return 0;
    std::optional<uint32_t>& highest = request_->collections[collection].highest_partition;
    highest = std::max(highest.value_or(0), partition);
    return collection;
  }

  // Their steps follow the client's own, whatever the order of the fields.
  void AddPositions(Transaction* transaction) {
    std::vector<uint32_t>& numbers = request_->comparison_numbers;
    auto number = static_cast<uint32_t>(transaction->comparisons_size());
    numbers.resize(number);
    std::iota(numbers.begin(), numbers.end(), 0);
    std::set<absl::string_view> written;
    for (const kv::ByteSpan span : positions_) {
      if (!Limit(span.size, kPositionBytesMax, "a position", "bytes")) return;
      txn::v1::LogPosition position;
      std::string scratch;
      status_.Update(ParseRequest(bytes_.View(span, &scratch), &position));
      status_.Update(CheckItemName("stream", position.stream()));
      status_.Update(CheckGroupName(position.group()));
      const uint64_t collection = LogNamed(position.collection(), position.partition());
      if (!status_.ok()) return;
      const int claim = transaction->comparisons_size();
      const int first_write = transaction->operations_size();
      AddLogPosition(collection, position, transaction);
      numbers.resize(transaction->comparisons_size(), number++);
      keys_.emplace_back(transaction->comparisons(claim).key(), "");
      for (int i = first_write; i < transaction->operations_size(); ++i)
        keys_.emplace_back(transaction->operations(i).key(), "");
      Require(written.insert(keys_.back().first).second,
              "two positions name the same group and partition: give only the later one");
    }
  }

  void CheckWrittenOnce(const BranchSteps& branch, const char* name) {
    absl::InlinedVector<std::pair<absl::string_view, int>, 8> writes;
    for (int i = 0; i < branch.size(); ++i) {
      if (kv::Writes(branch[i])) writes.emplace_back(branch[i].key(), i);
    }
    std::sort(writes.begin(), writes.end());
    for (size_t i = 1; i < writes.size(); ++i) {
      if (writes[i - 1].first != writes[i].first) continue;
      return Require(false, absl::StrCat(name, "[", writes[i - 1].second, "] and ", name, "[",
                                         writes[i].second,
                                         "] write the same key: a branch may write a key once"));
    }
  }

  void CheckKeys() {
    std::sort(keys_.begin(), keys_.end());
    keys_.erase(std::unique(keys_.begin(), keys_.end()), keys_.end());
    uint64_t bytes = 0;
    for (const auto& [key, end] : keys_) {
      bytes += api::UserKeyOf(key).size() + (end.empty() ? 0 : api::UserKeyOf(end).size());
    }
    Limit(keys_.size(), kKeysMax, "the transaction", "different keys and intervals");
    Limit(bytes, kKeyBytesMax, "the transaction", "bytes of keys");
  }

  static bool NeedsItsKey(const TxnOperation& operation) {
    return operation.keeps_expiry() && operation.expires_after_ms() == 0;
  }

  // [L-34] A session that has just expired would otherwise come back for ever.
  void RequireKeptKeys(Transaction* transaction) {
    request_->given_comparisons = transaction->comparisons_size();
    const BranchSteps& operations = transaction->operations();
    const BranchSteps& otherwise = transaction->otherwise();
    Require(std::none_of(otherwise.begin(), otherwise.end(), NeedsItsKey),
            "a set in `otherwise` has keep_expiry, and would make a missing key permanent: also "
            "give the time to live of a new key");
    if (std::none_of(operations.begin(), operations.end(), NeedsItsKey)) return;
    std::set<absl::string_view> present;
    for (const TxnComparison& one : transaction->comparisons()) {
      if (one.has_value() || one.has_version() || one.exists()) present.insert(one.key());
    }
    for (const TxnOperation& operation : operations) {
      if (!NeedsItsKey(operation) || present.contains(operation.key())) continue;
      TxnComparison* const added = transaction->add_comparisons();
      added->set_key(operation.key());
      added->set_exists(true);
    }
    // A missing key would run `otherwise`, although the client's comparisons hold.
    Require(transaction->comparisons_size() == request_->given_comparisons ||
                std::none_of(otherwise.begin(), otherwise.end(), kv::Writes),
            "a set has keep_expiry in a commit that writes in `otherwise`: compare its key as "
            "present, or also give the time to live of a new key");
  }

  // [T-97] A repeat runs `otherwise`.
  void CheckKeyed(const Transaction& transaction) {
    const auto& otherwise = transaction.otherwise();
    Require(std::none_of(otherwise.begin(), otherwise.end(), kv::Writes),
            "a commit with an idempotency_key writes in `otherwise`: make that write in a call of "
            "its own");
    Require(!request_->within_run,
            "a call within_run has an idempotency_key: send that with the commit");
  }

  void CheckRun(const Transaction& transaction) {
    Require(request_->within_run || !request_->has_summary,
            "a summary needs within_run: send the reads themselves with a commit");
    if (!request_->within_run) return;
    const auto& operations = transaction.operations();
    Require(std::none_of(operations.begin(), operations.end(), kv::Writes) &&
                transaction.otherwise().empty() && request_->appends.empty(),
            "a call within_run has more than comparisons and gets: send the rest with the commit");
    request_->id.reset();
  }

  const absl::Cord& encoded_;
  const kv::CordBytes bytes_;
  const kv::Limits& limits_;
  TxnRequest* const request_;
  absl::Status status_;
  // Every key of the request, with its end if it begins an interval.
  absl::InlinedVector<std::pair<absl::string_view, absl::string_view>, 8> keys_;
  uint64_t records_ = 0;
  std::vector<kv::ByteSpan> positions_;
};

}  // namespace

void TxnRequest::BindCollections() {
  for (TxnComparison& comparison : *transaction->mutable_comparisons()) {
    const uint64_t collection = collections[api::CollectionOf(comparison.key())].id;
    SetCollection(collection, comparison.mutable_key());
    if (!comparison.has_interval()) continue;
    std::string* end = comparison.mutable_interval()->mutable_end();
    SetCollection(collection + (api::UserKeyOf(*end).empty() ? 1 : 0), end);
  }
  for (BranchSteps* branch :
       {transaction->mutable_operations(), transaction->mutable_otherwise()}) {
    for (TxnOperation& operation : *branch) {
      SetCollection(collections[api::CollectionOf(operation.key())].id, operation.mutable_key());
    }
  }
}

absl::Status ParseTxnRequest(const absl::Cord& encoded, const kv::Limits& limits,
                             TxnRequest* request) {
  const auto storage = std::make_shared<Storage>();
  request->transaction = {storage, Transaction::default_instance().New(&storage->arena)};
  absl::Status status = Parser(encoded, limits, request).Parse();
  const uint64_t reads = request->transaction->comparisons_size();
  if (status.ok() || (reads < kKeysMax && request->interval_rows <= kRowsMax)) return status;
  return absl::InvalidArgumentError(absl::StrCat(
      status.message(), ": read less, or read in the read-only mode or at a snapshot's version"));
}

}  // namespace rasputin::server
