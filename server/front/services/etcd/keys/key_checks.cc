// See key_checks.h.

#include "server/front/services/etcd/keys/key_checks.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "api/wire/flat_fields.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using Branch = google::protobuf::RepeatedPtrField<RequestOp>;

// Kubernetes cannot compact without a small put to this key, so the quota lets that pass.
constexpr char kCompactionKey[] = "compact_rev_key";
constexpr size_t kCompactionValueBytesMax = 32;
// A decision needs this much beside its path and its numbers of deleted keys.
constexpr size_t kDecisionFixedBytes = 24;
constexpr size_t kDeletedNumberBytes = 3;

// The option bounds each list of a transaction. This bounds all of them together, which nesting
// could multiply.
int ElementsMax(int operations_max) { return std::max(65'536, 4 * operations_max); }

// A bound may be the longest key followed by a zero byte.
bool AreBoundsTooLong(const std::string& key, const std::string& range_end) {
  return std::max(key.size(), range_end.size()) > kEtcdKeyBytesMax + 1;
}

std::optional<EtcdError> CheckBounds(const std::string& key, const std::string& range_end) {
  if (key.empty()) return EtcdError::kEmptyKey;
  if (AreBoundsTooLong(key, range_end)) return EtcdError::kRequestTooLarge;
  return std::nullopt;
}

std::optional<EtcdError> CheckPutForm(const etcdserverpb::PutRequest& put, EtcdTxnTraits* traits) {
  if (put.key().empty()) return EtcdError::kEmptyKey;
  if (put.ignore_value() && !put.value().empty()) return EtcdError::kValueProvided;
  if (put.ignore_lease() && put.lease() != 0) return EtcdError::kLeaseProvided;
  if (put.key().size() > kEtcdKeyBytesMax) return EtcdError::kRequestTooLarge;
  traits->writes = traits->puts = true;
  traits->needs_quota |= put.key() != kCompactionKey || put.ignore_value() ||
                         put.value().size() > kCompactionValueBytesMax;
  return std::nullopt;
}

std::optional<EtcdError> CheckTxnForm(const etcdserverpb::TxnRequest& txn, int allowed,
                                      EtcdTxnTraits* traits);

std::optional<EtcdError> CheckOperationForm(const RequestOp& operation, int allowed,
                                            EtcdTxnTraits* traits) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange:
      return CheckEtcdRange(operation.request_range());
    case RequestOp::kRequestPut:
      return CheckPutForm(operation.request_put(), traits);
    case RequestOp::kRequestDeleteRange: {
      const etcdserverpb::DeleteRangeRequest& deletion = operation.request_delete_range();
      traits->writes = true;
      traits->scans |= !deletion.range_end().empty();
      return CheckBounds(deletion.key(), deletion.range_end());
    }
    case RequestOp::kRequestTxn:
      return CheckTxnForm(operation.request_txn(), allowed, traits);
    default:
      return EtcdError::kKeyNotFound;
  }
}

// The longest list of a transaction is taken off what each nested one is allowed.
std::optional<EtcdError> CheckTxnForm(const etcdserverpb::TxnRequest& txn, int allowed,
                                      EtcdTxnTraits* traits) {
  const int longest = std::max({txn.compare_size(), txn.success_size(), txn.failure_size()});
  if (longest > allowed) return EtcdError::kTooManyOperations;
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    if (const auto error = CheckBounds(compare.key(), compare.range_end())) return error;
    traits->scans |= !compare.range_end().empty();
  }
  for (const Branch* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& operation : *branch) {
      if (const auto error = CheckOperationForm(operation, allowed - longest, traits)) return error;
    }
  }
  return std::nullopt;
}

size_t LongestPathBytes(const etcdserverpb::TxnRequest& txn) {
  size_t longest = 0;
  for (const Branch* branch : {&txn.success(), &txn.failure()}) {
    size_t bytes = 0;
    for (const RequestOp& operation : *branch) {
      if (operation.has_request_delete_range()) bytes += kDeletedNumberBytes;
      if (operation.has_request_txn()) bytes += LongestPathBytes(operation.request_txn());
    }
    longest = std::max(longest, bytes);
  }
  return 1 + longest;
}

// The keys that some operations may change.
class ChangedKeys {
 public:
  void Put(absl::string_view key) { puts_.insert(key); }

  // An empty `end` lies above all keys.
  void Delete(std::string start, std::string end) {
    if (!end.empty() && end <= start) return;
    auto next = deletions_.upper_bound(start);
    if (IsDeleted(start)) start = (--next)->first;
    while (next != deletions_.end() && IsBelow(next->first, end)) {
      if (!end.empty() && IsBelow(end, next->second)) end = next->second;
      next = deletions_.erase(next);
    }
    deletions_.emplace(std::move(start), std::move(end));
  }

  // Adds the others. Returns whether a put of one side meets a put or a deletion of the other. The
  // work depends on the smaller side.
  bool Absorb(ChangedKeys others) {
    if (others.size() > size()) std::swap(*this, others);
    bool meets = false;
    for (const absl::string_view key : others.puts_) meets |= puts_.count(key) || IsDeleted(key);
    for (const auto& [start, end] : others.deletions_) {
      const auto put = puts_.lower_bound(start);
      meets |= put != puts_.end() && IsBelow(*put, end);
      Delete(start, end);
    }
    puts_.merge(others.puts_);
    return meets;
  }

 private:
  static bool IsBelow(absl::string_view key, absl::string_view end) {
    return end.empty() || key < end;
  }
  bool IsDeleted(absl::string_view key) const {
    const auto next = deletions_.upper_bound(key);
    return next != deletions_.begin() && IsBelow(key, std::prev(next)->second);
  }
  size_t size() const { return puts_.size() + deletions_.size(); }

  std::set<absl::string_view> puts_;
  std::map<std::string, std::string, std::less<>> deletions_;  // These intervals are disjoint.
};

// Returns nullopt if one path could change a key twice. The two branches exclude each other.
std::optional<ChangedKeys> ChangedKeysOf(const etcdserverpb::TxnRequest& txn) {
  ChangedKeys all;
  for (const Branch* branch : {&txn.success(), &txn.failure()}) {
    ChangedKeys of_branch;
    for (const RequestOp& operation : *branch) {
      std::optional<ChangedKeys> own = ChangedKeys();
      if (operation.has_request_put()) {
        own->Put(operation.request_put().key());
      } else if (operation.has_request_delete_range()) {
        const etcdserverpb::DeleteRangeRequest& deletion = operation.request_delete_range();
        const auto keys = IntervalOfKeys(deletion.key(), deletion.range_end());
        own->Delete(keys.start(), keys.end());
      } else if (operation.has_request_txn()) {
        own = ChangedKeysOf(operation.request_txn());
      }
      if (!own.has_value() || of_branch.Absorb(*std::move(own))) return std::nullopt;
    }
    all.Absorb(std::move(of_branch));
  }
  return all;
}

bool IsOneOperationAtMost(const Branch& branch) {
  return branch.empty() || (branch.size() == 1 && !branch[0].has_request_txn());
}

bool CountElements(absl::string_view txn, int depth, int* left) {
  if (depth > kEtcdNestingMax) return false;
  for (api::FlatFields fields(txn); fields.Next();) {
    const bool is_operation =
        fields.tag() == api::BytesTag(etcdserverpb::TxnRequest::kSuccessFieldNumber) ||
        fields.tag() == api::BytesTag(etcdserverpb::TxnRequest::kFailureFieldNumber);
    if (!is_operation &&
        fields.tag() != api::BytesTag(etcdserverpb::TxnRequest::kCompareFieldNumber))
      continue;
    if (--*left < 0) return false;
    if (!is_operation) continue;
    for (api::FlatFields operation(fields.bytes());
         operation.Find(RequestOp::kRequestTxnFieldNumber);) {
      if (!CountElements(operation.bytes(), depth + 1, left)) return false;
    }
  }
  return true;
}

// The walk above stops at an unknown group, which protobuf skips. So this one has the last word.
bool CountParsedElements(const etcdserverpb::TxnRequest& txn, int depth, int* left) {
  *left -= txn.compare_size() + txn.success_size() + txn.failure_size();
  if (depth > kEtcdNestingMax || *left < 0) return false;
  for (const Branch* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& operation : *branch) {
      if (!operation.has_request_txn()) continue;
      if (!CountParsedElements(operation.request_txn(), depth + 1, left)) return false;
    }
  }
  return true;
}

}  // namespace

std::optional<EtcdError> CheckEtcdRange(const RangeRequest& request) {
  if (const auto error = CheckBounds(request.key(), request.range_end())) return error;
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return EtcdError::kInvalidSortOption;
  }
  return std::nullopt;
}

std::optional<EtcdError> CheckEtcdRangeStream(const RangeRequest& request) {
  if (const auto error = CheckEtcdRange(request)) return error;
  if (!LimitsInKeyOrder(request)) return EtcdError::kStreamIsSorted;
  if (FiltersByRevision(request)) return EtcdError::kStreamIsFiltered;
  return std::nullopt;
}

std::optional<int> CountEtcdTxnElements(absl::string_view encoded, int operations_max) {
  int left = ElementsMax(operations_max);
  if (!CountElements(encoded, 1, &left)) return std::nullopt;
  return ElementsMax(operations_max) - left;
}

std::optional<EtcdError> CheckEtcdTxn(const etcdserverpb::TxnRequest& request, int operations_max,
                                      EtcdTxnTraits* traits) {
  *traits = {};
  int left = ElementsMax(operations_max);
  if (!CountParsedElements(request, 1, &left)) return EtcdError::kTooManyOperations;
  if (const auto error = CheckTxnForm(request, operations_max, traits)) return error;
  const bool is_plain =
      IsOneOperationAtMost(request.success()) && IsOneOperationAtMost(request.failure());
  if (traits->puts && !is_plain && !ChangedKeysOf(request).has_value()) {
    return EtcdError::kDuplicateKey;
  }
  traits->decision_bytes = kDecisionFixedBytes + LongestPathBytes(request);
  return std::nullopt;
}

bool LimitsInKeyOrder(const RangeRequest& request) {
  return request.sort_order() == RangeRequest::NONE ||
         (request.sort_order() == RangeRequest::ASCEND &&
          request.sort_target() == RangeRequest::KEY);
}

bool FiltersByRevision(const RangeRequest& request) {
  return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
         request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

}  // namespace rasputin::server
