// See sorted_keys.h.

#include "server/front/services/etcd/keys/sorted_keys.h"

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
  constexpr uint32_t kKey = mvccpb::KeyValue::kKeyFieldNumber;
  const std::string& low = descends ? right : left;
  const std::string& high = descends ? left : right;
  if (field == kKey || field == mvccpb::KeyValue::kValueFieldNumber) {
    const int order = api::FindBytes(low, field).compare(api::FindBytes(high, field));
    if (order != 0) return order < 0;
  } else {
    const uint64_t of_low = api::FindNumber(low, field);
    const uint64_t of_high = api::FindNumber(high, field);
    if (of_low != of_high) return of_low < of_high;
  }
  return api::FindBytes(left, kKey) < api::FindBytes(right, kKey);
}

SortedKeys::SortedKeys(const etcdserverpb::RangeRequest& request)
    : left_(request.limit() > 0 ? static_cast<uint64_t>(request.limit()) : UINT64_MAX),
      pairs_(Before{FieldOfSortTarget(request.sort_target()),
                    request.sort_order() == etcdserverpb::RangeRequest::DESCEND}) {}

void SortedKeys::BeginPass() {
  pairs_.clear();
  memory_bytes_ = 0;
  is_cut_ = false;
}

void SortedKeys::Add(std::string pair, uint64_t bytes_max) {
  const Before before = pairs_.key_comp();
  if (!last_taken_.empty() && !before(last_taken_, pair)) return;
  // A small key might fit where a large one was dropped, but it would overtake that one.
  if (is_cut_ && !before(pair, *pairs_.rbegin())) return;
  const uint64_t bytes = kSortedKeyOverheadBytes + pair.size();
  if (pairs_.insert(std::move(pair)).second) memory_bytes_ += bytes;
  if (pairs_.size() > left_) Remove(std::prev(pairs_.end()));
  while (memory_bytes_ > bytes_max && pairs_.size() > 1) {
    Remove(std::prev(pairs_.end()));
    is_cut_ = true;
  }
}

void SortedKeys::Take(size_t count) {
  CHECK_LE(count, pairs_.size());
  left_ -= count;
  for (; count > 0; --count) last_taken_ = Remove(pairs_.begin());
}

std::string SortedKeys::Remove(Pairs::iterator pair) {
  memory_bytes_ -= kSortedKeyOverheadBytes + pair->size();
  return std::move(pairs_.extract(pair).value());
}

}  // namespace rasputin::server
