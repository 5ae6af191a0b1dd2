// See sorted_keys.h.

#include "server/front/etcd/keys/sorted_keys.h"

#include <glog/logging.h>

#include <iterator>
#include <utility>

#include "api/wire/flat_fields.h"
#include "etcd/mvcc.pb.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kSortedKeyOverheadBytes = 96;

uint32_t FieldOfSortTarget(etcdserverpb::RangeRequest::SortTarget target) {
  switch (target) {
    case etcdserverpb::RangeRequest::VERSION:
      return mvccpb::KeyValue::kVersionFieldNumber;
    case etcdserverpb::RangeRequest::CREATE:
      return mvccpb::KeyValue::kCreateRevisionFieldNumber;
    case etcdserverpb::RangeRequest::MOD:
      return mvccpb::KeyValue::kModRevisionFieldNumber;
    case etcdserverpb::RangeRequest::VALUE:
      return mvccpb::KeyValue::kValueFieldNumber;
    default:
      return mvccpb::KeyValue::kKeyFieldNumber;
  }
}

}  // namespace

bool SortedKeys::Before::operator()(const std::string& left, const std::string& right) const {
  const std::string& low = descends ? right : left;
  const std::string& high = descends ? left : right;
  if (field == mvccpb::KeyValue::kKeyFieldNumber || field == mvccpb::KeyValue::kValueFieldNumber) {
    return api::FindBytes(low, field) < api::FindBytes(high, field);
  }
  return api::FindNumber(low, field) < api::FindNumber(high, field);
}

SortedKeys::SortedKeys(const etcdserverpb::RangeRequest& request)
    : limit_(request.limit()),
      keys_(Before{FieldOfSortTarget(request.sort_target()),
                   request.sort_order() == etcdserverpb::RangeRequest::DESCEND}) {}

void SortedKeys::Add(std::string key_value) {
  memory_bytes_ += kSortedKeyOverheadBytes + key_value.size();
  keys_.insert(std::move(key_value));
  if (limit_ <= 0 || keys_.size() <= static_cast<uint64_t>(limit_)) return;
  const auto last = std::prev(keys_.end());
  memory_bytes_ -= kSortedKeyOverheadBytes + last->size();
  keys_.erase(last);
}

std::string SortedKeys::TakeFirst() {
  CHECK(!keys_.empty());
  std::string first = std::move(keys_.extract(keys_.begin()).value());
  memory_bytes_ -= kSortedKeyOverheadBytes + first.size();
  return first;
}

}  // namespace rasputin::server
