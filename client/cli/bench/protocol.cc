// See protocol.h. The field numbers are those of api/rasputin and of etcd's API.
// The test compares them with the generated messages.

#include "client/cli/bench/protocol.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "api/wire/flat_fields.h"
#include "client/cli/bench/rows.h"

namespace rasputin::client {
namespace {

using api::FindBytes;
using api::FindNumber;
using api::FlatFields;

constexpr char kNotFound[] = "a key was not found; run once without --skip-load";
constexpr char kCasFailed[] = "a cas did not find the value that was loaded";
constexpr char kNoVersion[] = "the answer to a write has no version";
constexpr char kKeysStart[] = "bench-";
constexpr char kKeysEnd[] = "bench.";
constexpr char kCounterKey[] = "bench-counter";

void AddKey(uint32_t field, uint64_t key, WireWriter* out) {
  WriteBenchKey(key, out->Space(field, kBenchKeyBytes));
}

void AddValue(uint32_t field, uint64_t key, size_t bytes, WireWriter* out, uint64_t stamp = 0) {
  char* value = out->Space(field, bytes);
  WriteBenchValue(key, bytes, value);
  if (stamp != 0) std::memcpy(value + sizeof(stamp), &stamp, sizeof(stamp));
}

uint64_t StampOf(const WorkloadOptions& options, absl::string_view value) {
  uint64_t stamp = 0;
  if (value.size() == options.value_bytes && value.size() >= kStampedValueBytesMin) {
    std::memcpy(&stamp, value.data() + sizeof(stamp), sizeof(stamp));
  }
  return stamp;
}

// With three even ranges, each key of a transaction lies in another one.
uint64_t KeyOf(const WorkloadOptions& options, const PlannedOperation& transaction, size_t index) {
  return index * options.keys / kTransactionKeys +
         transaction.key % (options.keys / kTransactionKeys);
}

absl::string_view CheckSuccess(Action action, uint64_t success) {
  if (success != 0) return {};
  if (action == Action::kUpdate) return kNotFound;
  return action == Action::kTransferCommit || action == Action::kIncrement ? kConflict : kCasFailed;
}

void AddRequestId(uint32_t field, const type::v1::RequestId& id, WireWriter* out) {
  if (id.client_id() == 0) return;
  char* bytes = out->Space(field, id.ByteSizeLong());
  (void)id.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(bytes));
}

absl::string_view CheckValue(uint64_t key, size_t bytes, absl::string_view value) {
  if (value.size() != bytes) return "a value has another size than --value-size";
  char head[8];
  WriteBenchValue(key, sizeof(head), head);
  const size_t length = std::min(sizeof(head), bytes);
  if (std::equal(head, head + length, value.begin())) return {};
  return "a value does not belong to its key";
}

// Behind the loaded keys there may be gaps, where inserts are under way.
absl::string_view CheckRows(const WorkloadOptions& options, const PlannedOperation& operation,
                            absl::string_view response, uint32_t row_field, uint32_t value_field) {
  const uint64_t end = operation.key + operation.rows;
  const uint64_t certain_end = std::clamp(options.keys, operation.key + 1, end);
  uint64_t key = operation.key;
  for (FlatFields rows(response); rows.Find(row_field); ++key) {
    if (key >= certain_end) continue;
    const absl::string_view error =
        CheckValue(key, options.value_bytes, FindBytes(rows.bytes(), value_field));
    if (!error.empty()) return error;
  }
  if (key > end) return "a read brought more rows than it asked for";
  return key < certain_end ? kNotFound : "";
}

// Returns the response to one get of a transaction. Both systems give it the same field numbers.
absl::string_view GetResultAt(absl::string_view response, size_t index) {
  enum { kResults = 3, kGet = 1 };
  FlatFields results(response);
  for (size_t i = 0; i <= index; ++i) results.Find(kResults);
  return FindBytes(results.bytes(), kGet);
}

absl::string_view CheckGets(const Protocol& protocol, const WorkloadOptions& options,
                            const PlannedOperation& transaction, absl::string_view response) {
  absl::string_view error;
  for (size_t i = 0; i < kTransactionKeys && error.empty(); ++i) {
    error =
        protocol.Check({Action::kGet, 1, KeyOf(options, transaction, i)}, GetResultAt(response, i));
  }
  return error;
}

class RasputinWire final : public Protocol {
 public:
  explicit RasputinWire(const WorkloadOptions& options) : options_(options) {}

  const char* Method(Action action) const override {
    if (IsTransaction(action)) return "/rasputin.txn.v1.TxnService/Commit";
    if (action == Action::kScan) return "/rasputin.kv.v1.KvService/Scan";
    if (action == Action::kCas) return "/rasputin.kv.v1.KvService/Cas";
    return IsWrite(action) ? "/rasputin.kv.v1.KvService/Set" : "/rasputin.kv.v1.KvService/Get";
  }

  void Encode(const BenchRequest& request, WireWriter* out) const override {
    enum { kCollection = 1, kKey = 2, kRequestId = 3, kScanEnd = 3, kValue = 4, kExpected = 5 };
    const auto [action, rows, key] = request.operation;
    if (action == Action::kIncrement) return EncodeIncrement(request, out);
    if (IsTransaction(action)) return EncodeTransaction(request, out);
    if (action == Action::kCas) AddValue(kExpected, key, options_.value_bytes, out);
    if (IsWrite(action)) AddValue(kValue, key, options_.value_bytes, out, request.stamp);
    if (action == Action::kScan) AddKey(kScanEnd, key + rows, out);
    AddRequestId(kRequestId, request.id, out);
    AddKey(kKey, key, out);
    out->Bytes(kCollection, options_.collection);
  }

  absl::string_view Check(const PlannedOperation& operation,
                          absl::string_view response) const override {
    enum { kFound = 1, kVersion = 1, kSuccess = 1, kRows = 1, kValue = 3 };
    const Action action = operation.action;
    if (action == Action::kScan) return CheckRows(options_, operation, response, kRows, kValue);
    if (action == Action::kTransferRead) return CheckGets(*this, options_, operation, response);
    if (action == Action::kCas || IsTransaction(action)) {
      return CheckSuccess(action, FindNumber(response, kSuccess));
    }
    if (IsWrite(action)) return FindNumber(response, kVersion) != 0 ? "" : kNoVersion;
    if (FindNumber(response, kFound) == 0) return kNotFound;
    return CheckValue(operation.key, options_.value_bytes, FindBytes(response, kValue));
  }

  KeyVersions VersionsIn(absl::string_view response) const override {
    enum { kVersion = 2 };
    KeyVersions versions;
    for (size_t i = 0; i < kTransactionKeys; ++i) {
      versions[i] = FindNumber(GetResultAt(response, i), kVersion);
    }
    return versions;
  }

  Batching batching() const override { return {"/rasputin.kv.v1.KvService/Pipeline", true, 256}; }

  void EncodeBatch(const RequestBatch& batch, WireWriter* out) const override {
    for (auto place = batch.places.rbegin(); place != batch.places.rend(); ++place) {
      const size_t mark = out->size();
      Encode(batch.table[*place], out);
      out->Wrap(FieldOf(batch.table[*place].operation.action), mark);
      out->Number(kId, *place);
      out->Wrap(kEntries, mark);
    }
  }

  void CheckBatch(const RequestBatch& batch, absl::string_view response,
                  Verdict verdict) const override {
    for (FlatFields results(response); results.Find(kEntries);) {
      const uint64_t id = FindNumber(results.bytes(), kId);
      // The operation that lost its result in this way fails at its deadline.
      if (id >= batch.table.size()) continue;
      const PlannedOperation& operation = batch.table[id].operation;
      FlatFields result(results.bytes());
      if (result.Find(FieldOf(operation.action))) {
        verdict(static_cast<uint32_t>(id), Check(operation, result.bytes()));
        continue;
      }
      enum { kCode = 1, kMessage = 2 };
      const absl::string_view error = FindBytes(results.bytes(), kError);
      verdict(static_cast<uint32_t>(id), absl::StrCat("gRPC code ", FindNumber(error, kCode), ": ",
                                                      FindBytes(error, kMessage)));
    }
  }

  Subscription EncodeSubscription(WireWriter* out) const override {
    enum { kCollection = 1, kStart = 2, kEnd = 3 };
    out->Bytes(kEnd, kKeysEnd);
    out->Bytes(kStart, kKeysStart);
    out->Bytes(kCollection, options_.collection);
    return {"/rasputin.change.v1.ChangeService/Subscribe", false};
  }

  void ReadStamps(absl::string_view response,
                  absl::FunctionRef<void(uint64_t)> take) const override {
    enum { kChanges = 1, kValue = 4 };
    for (FlatFields changes(response); changes.Find(kChanges);) {
      take(StampOf(options_, FindBytes(changes.bytes(), kValue)));
    }
  }

 private:
  // The requests and responses of a pipeline number their fields alike.
  enum { kEntries = 1, kId = 1, kGet = 2, kSet = 3, kCas = 4, kError = 15 };
  static uint32_t FieldOf(Action action) {
    return action == Action::kCas ? kCas : IsWrite(action) ? kSet : kGet;
  }

  void EncodeIncrement(const BenchRequest& request, WireWriter* out) const {
    enum { kRequestId = 1, kOperations = 3, kCollection = 1, kAdd = 5, kKey = 2, kAmount = 4 };
    const size_t mark = out->size();
    out->Number(kAmount, 1);
    out->Bytes(kKey, kCounterKey);
    out->Wrap(kAdd, mark);
    out->Bytes(kCollection, options_.collection);
    out->Wrap(kOperations, mark);
    AddRequestId(kRequestId, request.id, out);
  }

  void EncodeTransaction(const BenchRequest& request, WireWriter* out) const {
    enum { kRequestId = 1, kComparisons = 2, kOperations = 3 };
    enum { kCollection = 1, kKey = 2, kComparedValue = 3, kComparedVersion = 4, kValue = 4 };
    const Action action = request.operation.action;
    for (size_t i = kTransactionKeys; i-- > 0;) {
      const uint64_t key = KeyOf(options_, request.operation, i);
      size_t mark = out->size();
      if (IsWrite(action)) AddValue(kValue, key, options_.value_bytes, out);
      AddKey(kKey, key, out);
      out->Wrap(FieldOf(action), mark);
      out->Bytes(kCollection, options_.collection);
      out->Wrap(kOperations, mark);
      if (!IsWrite(action)) continue;
      mark = out->size();
      if (action == Action::kTxn) {
        AddValue(kComparedValue, key, options_.value_bytes, out);
      } else {
        out->Number(kComparedVersion, request.versions[i]);
      }
      AddKey(kKey, key, out);
      out->Bytes(kCollection, options_.collection);
      out->Wrap(kComparisons, mark);
    }
    AddRequestId(kRequestId, request.id, out);
  }

  const WorkloadOptions options_;
};

class EtcdWire final : public Protocol {
 public:
  explicit EtcdWire(const WorkloadOptions& options) : options_(options) {}

  const char* Method(Action action) const override {
    if (IsConditional(action) || IsTransaction(action)) return "/etcdserverpb.KV/Txn";
    return IsWrite(action) ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
  }

  void Encode(const BenchRequest& request, WireWriter* out) const override {
    enum { kKey = 1, kValue = 2, kRangeEnd = 2 };
    const auto [action, rows, key] = request.operation;
    if (action == Action::kIncrement) return EncodeIncrement(request, out);
    if (IsTransaction(action)) return EncodeTransaction(request, out);
    if (action == Action::kUpdate) return EncodeUpdate(key, out);
    size_t mark = out->size();
    if (IsWrite(action)) AddValue(kValue, key, options_.value_bytes, out, request.stamp);
    if (action == Action::kScan) AddKey(kRangeEnd, key + rows, out);
    AddKey(kKey, key, out);
    if (action != Action::kCas) return;
    // A cas is a Txn that holds this put and a comparison.
    out->Wrap(kPut, mark);
    out->Wrap(kSuccess, mark);
    enum { kTarget = 2, kComparedKey = 3, kComparedValue = 7 };
    constexpr uint64_t kTargetIsValue = 3;
    mark = out->size();
    AddValue(kComparedValue, key, options_.value_bytes, out);
    AddKey(kComparedKey, key, out);
    out->Number(kTarget, kTargetIsValue);
    out->Wrap(kCompare, mark);
  }

  absl::string_view Check(const PlannedOperation& operation,
                          absl::string_view response) const override {
    enum { kHeader = 1, kRevision = 3, kSucceeded = 2, kRows = 2, kValue = 5 };
    const Action action = operation.action;
    if (action == Action::kTransferRead) return CheckGets(*this, options_, operation, response);
    if (!IsWrite(action)) return CheckRows(options_, operation, response, kRows, kValue);
    if (IsConditional(action) || IsTransaction(action)) {
      return CheckSuccess(action, FindNumber(response, kSucceeded));
    }
    return FindNumber(FindBytes(response, kHeader), kRevision) != 0 ? "" : kNoVersion;
  }

  KeyVersions VersionsIn(absl::string_view response) const override {
    enum { kRows = 2, kModRevision = 3 };
    KeyVersions versions;
    for (size_t i = 0; i < kTransactionKeys; ++i) {
      versions[i] = FindNumber(FindBytes(GetResultAt(response, i), kRows), kModRevision);
    }
    return versions;
  }

  Batching batching() const override { return {Method(Action::kCas), false, 100}; }

  void EncodeBatch(const RequestBatch& batch, WireWriter* out) const override {
    for (size_t i = batch.places.size(); i-- > 0;) {
      if (RepeatsAWrite(batch, i)) continue;
      const BenchRequest& request = batch.table[batch.places[i]];
      const size_t mark = out->size();
      Encode(request, out);
      out->Wrap(FieldOf(request.operation.action), mark);
      out->Wrap(kSuccess, mark);
    }
  }

  void CheckBatch(const RequestBatch& batch, absl::string_view response,
                  Verdict verdict) const override {
    FlatFields results(response);
    for (size_t i = 0; i < batch.places.size(); ++i) {
      absl::string_view error;
      if (!RepeatsAWrite(batch, i)) {
        const PlannedOperation& operation = batch.table[batch.places[i]].operation;
        results.Find(kResponses);
        error = Check(operation, FindBytes(results.bytes(), FieldOf(operation.action)));
      }
      verdict(batch.places[i], error);
    }
  }

  Subscription EncodeSubscription(WireWriter* out) const override {
    enum { kCreate = 1, kKey = 1, kRangeEnd = 2 };
    const size_t mark = out->size();
    out->Bytes(kRangeEnd, kKeysEnd);
    out->Bytes(kKey, kKeysStart);
    out->Wrap(kCreate, mark);
    return {"/etcdserverpb.Watch/Watch", true};
  }

  void ReadStamps(absl::string_view response,
                  absl::FunctionRef<void(uint64_t)> take) const override {
    enum { kEvents = 11, kRow = 2, kValue = 5 };
    for (FlatFields events(response); events.Find(kEvents);) {
      take(StampOf(options_, FindBytes(FindBytes(events.bytes(), kRow), kValue)));
    }
  }

 private:
  enum { kCompare = 1, kSuccess = 2, kResponses = 3, kRange = 1, kPut = 2, kTxn = 4 };
  static bool IsConditional(Action action) {
    return action == Action::kCas || action == Action::kUpdate;
  }
  static uint32_t FieldOf(Action action) {
    return IsConditional(action) ? kTxn : IsWrite(action) ? kPut : kRange;
  }

  // The revision that was read stands in for the count, which would cost etcd the same.
  static void EncodeIncrement(const BenchRequest& request, WireWriter* out) {
    enum { kFailure = 3, kKey = 1, kValue = 2, kTarget = 2, kComparedKey = 3, kRevision = 6 };
    constexpr uint64_t kTargetIsModRevision = 2;
    for (const Action action : {Action::kGet, Action::kSet}) {
      const size_t mark = out->size();
      if (IsWrite(action)) out->Bytes(kValue, absl::StrCat(request.versions[0]));
      out->Bytes(kKey, kCounterKey);
      out->Wrap(FieldOf(action), mark);
      out->Wrap(IsWrite(action) ? uint32_t{kSuccess} : uint32_t{kFailure}, mark);
    }
    const size_t mark = out->size();
    out->Number(kRevision, request.versions[0]);
    out->Bytes(kComparedKey, kCounterKey);
    out->Number(kTarget, kTargetIsModRevision);
    out->Wrap(kCompare, mark);
  }

  // Kubernetes' update has this form, but asks for an equal revision, which only a read can tell.
  void EncodeUpdate(uint64_t key, WireWriter* out) const {
    enum { kFailure = 3, kResult = 1, kTarget = 2, kComparedKey = 3, kComparedRevision = 6 };
    constexpr uint64_t kResultIsGreater = 1;
    constexpr uint64_t kTargetIsModRevision = 2;
    for (const Action action : {Action::kGet, Action::kSet}) {
      const size_t mark = out->size();
      Encode({{action, 1, key}, {}}, out);
      out->Wrap(FieldOf(action), mark);
      out->Wrap(IsWrite(action) ? uint32_t{kSuccess} : uint32_t{kFailure}, mark);
    }
    const size_t mark = out->size();
    out->Number(kComparedRevision, 0);
    AddKey(kComparedKey, key, out);
    out->Number(kTarget, kTargetIsModRevision);
    out->Number(kResult, kResultIsGreater);
    out->Wrap(kCompare, mark);
  }

  void EncodeTransaction(const BenchRequest& request, WireWriter* out) const {
    enum { kTarget = 2, kComparedKey = 3, kComparedRevision = 6 };
    constexpr uint64_t kTargetIsModRevision = 2;
    const Action action = request.operation.action;
    for (size_t i = kTransactionKeys; i-- > 0;) {
      const uint64_t key = KeyOf(options_, request.operation, i);
      if (action == Action::kTxn) {
        // Concatenated messages count as one that has the repeated fields of all.
        Encode({{Action::kCas, 1, key}, {}}, out);
        continue;
      }
      size_t mark = out->size();
      Encode({{IsWrite(action) ? Action::kSet : Action::kGet, 1, key}, {}}, out);
      out->Wrap(FieldOf(action), mark);
      out->Wrap(kSuccess, mark);
      if (!IsWrite(action)) continue;
      mark = out->size();
      out->Number(kComparedRevision, request.versions[i]);
      AddKey(kComparedKey, key, out);
      out->Number(kTarget, kTargetIsModRevision);
      out->Wrap(kCompare, mark);
    }
  }

  // etcd refuses a Txn that writes a key twice. Both writes would bring the same value, so the
  // second is left out and counts as done.
  static bool RepeatsAWrite(const RequestBatch& batch, size_t index) {
    const PlannedOperation& operation = batch.table[batch.places[index]].operation;
    if (!IsWrite(operation.action)) return false;
    return std::any_of(batch.places.begin(), batch.places.begin() + index, [&](uint32_t place) {
      const PlannedOperation& earlier = batch.table[place].operation;
      return earlier.key == operation.key && IsWrite(earlier.action);
    });
  }

  const WorkloadOptions options_;
};

}  // namespace

std::unique_ptr<Protocol> RasputinProtocol(const WorkloadOptions& options) {
  return std::make_unique<RasputinWire>(options);
}

std::unique_ptr<Protocol> EtcdProtocol(const WorkloadOptions& options) {
  return std::make_unique<EtcdWire>(options);
}

}  // namespace rasputin::client
