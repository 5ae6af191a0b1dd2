// See lock_requests.h.

#include "server/front/services/etcd/locks/lock_requests.h"

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

etcdserverpb::TxnRequest IfCreatedAt(const std::string& key, int64_t created) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& compare = *request.add_compare();
  compare.set_target(etcdserverpb::Compare::CREATE);
  compare.set_key(key);
  compare.set_create_revision(created);
  return request;
}

void SetContenderPut(const std::string& key, int64_t lease, const std::string& value,
                     etcdserverpb::RequestOp* operation) {
  etcdserverpb::PutRequest& put = *operation->mutable_request_put();
  put.set_key(key);
  put.set_value(value);
  put.set_lease(lease);
}

// Makes the operation read the contender that was created first, or with DESCEND last.
etcdserverpb::RangeRequest& SetContenderRead(const std::string& name,
                                             etcdserverpb::RangeRequest::SortOrder order,
                                             etcdserverpb::RequestOp* operation) {
  etcdserverpb::RangeRequest& range = *operation->mutable_request_range();
  range.set_key(ContendersStart(name));
  range.set_range_end(ContendersEnd(name));
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(order);
  range.set_limit(1);
  return range;
}

}  // namespace

std::string ContenderKey(const std::string& name, int64_t lease) {
  // Go prints a negative number with its sign.
  const auto bits = static_cast<uint64_t>(lease);
  return absl::StrCat(name, lease < 0 ? "/-" : "/", absl::Hex(lease < 0 ? 0 - bits : bits));
}

etcdserverpb::TxnRequest EnterContest(const std::string& name, int64_t lease,
                                      const std::string& value) {
  const std::string key = ContenderKey(name, lease);
  etcdserverpb::TxnRequest request = IfCreatedAt(key, 0);
  SetContenderPut(key, lease, value, request.add_success());
  request.add_failure()->mutable_request_range()->set_key(key);
  return request;
}

etcdserverpb::TxnRequest ReadRival(const std::string& name, int64_t lease, int64_t created) {
  etcdserverpb::TxnRequest request;
  request.add_success()->mutable_request_range()->set_key(ContenderKey(name, lease));
  etcdserverpb::RangeRequest& rival =
      SetContenderRead(name, etcdserverpb::RangeRequest::DESCEND, request.add_success());
  rival.set_max_create_revision(created - 1);
  rival.set_keys_only(true);
  return request;
}

etcdserverpb::TxnRequest ReadOldestContender(const std::string& name) {
  etcdserverpb::TxnRequest request;
  SetContenderRead(name, etcdserverpb::RangeRequest::ASCEND, request.add_success());
  return request;
}

etcdserverpb::TxnRequest PutIfCreatedAt(const std::string& key, int64_t created, int64_t lease,
                                        const std::string& value) {
  etcdserverpb::TxnRequest request = IfCreatedAt(key, created);
  SetContenderPut(key, lease, value, request.add_success());
  return request;
}

etcdserverpb::TxnRequest DeleteIfCreatedAt(const std::string& key, int64_t created) {
  etcdserverpb::TxnRequest request = IfCreatedAt(key, created);
  request.add_success()->mutable_request_delete_range()->set_key(key);
  return request;
}

etcdserverpb::TxnRequest TouchIfCreatedAt(const std::string& key, int64_t created) {
  etcdserverpb::TxnRequest request = IfCreatedAt(key, created);
  etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_ignore_value(true);
  put.set_ignore_lease(true);
  return request;
}

etcdserverpb::TxnRequest DeleteIfWrittenAt(const std::string& key, int64_t written) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& compare = *request.add_compare();
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_key(key);
  compare.set_mod_revision(written);
  request.add_success()->mutable_request_delete_range()->set_key(key);
  return request;
}

}  // namespace rasputin::server
