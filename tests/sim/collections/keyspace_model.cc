// See keyspace_model.h.

#include "tests/sim/collections/keyspace_model.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"

namespace rasputin::sim::collections::keyspace {

namespace {

KeyValue Tombstone(const std::string& key, int64_t revision) {
  KeyValue deleted;
  deleted.set_key(key);
  deleted.set_mod_revision(revision);
  return deleted;
}

bool Satisfies(const pb::Compare& compare, const KeyValue& kv) {
  int64_t difference = kv.lease() < compare.lease() ? -1 : kv.lease() > compare.lease();
  if (compare.target() == pb::Compare::VALUE) difference = kv.value().compare(compare.value());
  if (compare.target() == pb::Compare::VERSION) difference = kv.version() - compare.version();
  if (compare.target() == pb::Compare::MOD) difference = kv.mod_revision() - compare.mod_revision();
  if (compare.target() == pb::Compare::CREATE)
    difference = kv.create_revision() - compare.create_revision();
  if (compare.result() == pb::Compare::GREATER) return difference > 0;
  if (compare.result() == pb::Compare::LESS) return difference < 0;
  return (difference == 0) == (compare.result() == pb::Compare::EQUAL);
}

bool CompareHolds(const pb::Compare& compare, const Keys& keys) {
  bool any = false;
  for (const auto& [key, kv] : keys) {
    if (!Covers(compare.key(), compare.range_end(), key)) continue;
    if (!Satisfies(compare, kv)) return false;
    any = true;
  }
  return any || (compare.target() != pb::Compare::VALUE && Satisfies(compare, KeyValue()));
}

bool SortsBefore(pb::RangeRequest::SortTarget target, const KeyValue& a, const KeyValue& b) {
  if (target == pb::RangeRequest::VERSION) return a.version() < b.version();
  if (target == pb::RangeRequest::CREATE) return a.create_revision() < b.create_revision();
  if (target == pb::RangeRequest::MOD) return a.mod_revision() < b.mod_revision();
  return target == pb::RangeRequest::VALUE ? a.value() < b.value() : a.key() < b.key();
}

// Keys that a sort finds equal stay in ascending order, as they do in etcd's short lists.
pb::RangeResponse List(const pb::RangeRequest& request, const Keys& keys) {
  const auto within = [](int64_t value, int64_t min, int64_t max) {
    return value >= min && (max == 0 || value <= max);
  };
  pb::RangeResponse response;
  std::vector<KeyValue> found;
  for (const auto& [key, kv] : keys) {
    if (!Covers(request.key(), request.range_end(), key)) continue;
    response.set_count(response.count() + 1);
    if (!request.count_only() &&
        within(kv.mod_revision(), request.min_mod_revision(), request.max_mod_revision()) &&
        within(kv.create_revision(), request.min_create_revision(), request.max_create_revision()))
      found.push_back(kv);
  }
  std::stable_sort(found.begin(), found.end(), [&](const KeyValue& a, const KeyValue& b) {
    return request.sort_order() == pb::RangeRequest::DESCEND
               ? SortsBefore(request.sort_target(), b, a)
               : SortsBefore(request.sort_target(), a, b);
  });
  response.set_more(request.limit() > 0 && static_cast<int64_t>(found.size()) > request.limit());
  if (response.more()) found.resize(request.limit());
  for (KeyValue& kv : found) {
    if (request.keys_only()) kv.clear_value();
    *response.add_kvs() = std::move(kv);
  }
  return response;
}

class Executor {
 public:
  Executor(const Model& model, int64_t began, Execution* execution)
      : model_(model), began_(began), keys_(model.At(began)), execution_(execution) {}

  pb::TxnResponse Run(const pb::TxnRequest& request) {
    pb::TxnResponse response;
    response.set_succeeded(std::all_of(
        request.compare().begin(), request.compare().end(),
        [&](const pb::Compare& compare) { return CompareHolds(compare, model_.At(began_)); }));
    for (const pb::RequestOp& op : response.succeeded() ? request.success() : request.failure()) {
      pb::ResponseOp* const answer = response.add_responses();
      if (op.has_request_range()) *answer->mutable_response_range() = Range(op.request_range());
      if (op.has_request_put()) *answer->mutable_response_put() = Put(op.request_put());
      if (op.has_request_txn()) *answer->mutable_response_txn() = Run(op.request_txn());
      if (op.has_request_delete_range())
        *answer->mutable_response_delete_range() = Delete(op.request_delete_range());
    }
    return response;
  }

 private:
  pb::RangeResponse Range(const pb::RangeRequest& request) {
    if (request.revision() == 0) return List(request, keys_);
    if (request.revision() > began_) {
      execution_->errors.insert(kFuture);
      return {};
    }
    execution_->oldest_read = std::min(execution_->oldest_read, request.revision());
    return List(request, model_.At(request.revision()));
  }

  pb::PutResponse Put(const pb::PutRequest& request) {
    pb::PutResponse response;
    KeyValue& kv = keys_[request.key()];
    if (kv.version() == 0) {
      if (request.ignore_value() || request.ignore_lease()) execution_->errors.insert(kNoKey);
      kv.set_key(request.key());
      kv.set_create_revision(began_ + 1);
    } else if (request.prev_kv()) {
      *response.mutable_prev_kv() = kv;
    }
    if (request.lease() != 0) execution_->leases.insert(request.lease());
    if (!request.ignore_value()) kv.set_value(request.value());
    if (!request.ignore_lease()) kv.set_lease(request.lease());
    kv.set_mod_revision(began_ + 1);
    kv.set_version(kv.version() + 1);
    Change(kv);
    return response;
  }

  pb::DeleteRangeResponse Delete(const pb::DeleteRangeRequest& request) {
    pb::DeleteRangeResponse response;
    for (const auto& [key, kv] : Keys(keys_)) {
      if (!Covers(request.key(), request.range_end(), key)) continue;
      response.set_deleted(response.deleted() + 1);
      if (request.prev_kv()) *response.add_prev_kvs() = kv;
      Change(Tombstone(key, began_ + 1));
      keys_.erase(key);
    }
    return response;
  }

  void Change(const KeyValue& kv) {
    if (!changed_.insert(kv.key()).second) execution_->errors.insert(kDuplicate);  // [E-3]
    execution_->changes.push_back(kv);
  }

  const Model& model_;
  const int64_t began_;
  Keys keys_;
  std::set<std::string> changed_;
  Execution* const execution_;
};

void Flatten(const pb::TxnRequest& request, std::vector<const pb::RequestOp*>* ops) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const pb::RequestOp& op : *branch) {
      ops->push_back(&op);
      if (op.has_request_txn()) Flatten(op.request_txn(), ops);
    }
  }
}

}  // namespace

bool Covers(const std::string& first, const std::string& range_end, const std::string& key) {
  if (range_end.empty()) return key == first;
  return key >= first && (range_end == std::string(1, '\0') || key < range_end);
}

bool HasOverlappingWrites(const pb::TxnRequest& request) {
  std::vector<const pb::RequestOp*> ops;
  Flatten(request, &ops);
  for (const pb::RequestOp* put : ops) {
    if (!put->has_request_put()) continue;
    const std::string& key = put->request_put().key();
    for (const pb::RequestOp* other : ops) {
      const pb::DeleteRangeRequest& deletion = other->request_delete_range();
      if (other != put && other->request_put().key() == key) return true;
      if (Covers(deletion.key(), deletion.range_end(), key)) return true;
    }
  }
  return false;
}

std::string TextOf(const Changes& changes) {
  std::string text;
  for (const KeyValue& kv : changes) absl::StrAppend(&text, "{", api::MessageText(kv), "}");
  return text.empty() ? "nothing" : text;
}

void Model::Append(Changes changes) {
  Keys keys = states_.back();
  for (const KeyValue& kv : changes) {
    keys.erase(kv.key());
    if (kv.version() != 0) keys[kv.key()] = kv;
  }
  states_.push_back(std::move(keys));
  changes_.push_back(std::move(changes));
}

Execution Model::Execute(const pb::TxnRequest& request, int64_t began) const {
  Execution execution;
  execution.response = Executor(*this, began, &execution).Run(request);
  return execution;
}

Changes Model::EndLease(int64_t lease, int64_t began) const {
  Changes changes;
  for (const auto& [key, kv] : At(began)) {
    if (kv.lease() == lease) changes.push_back(Tombstone(key, began + 1));
  }
  return changes;
}

}  // namespace rasputin::sim::collections::keyspace
