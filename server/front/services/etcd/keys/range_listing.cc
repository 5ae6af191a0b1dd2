// See range_listing.h.

#include "server/front/services/etcd/keys/range_listing.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "api/wire/flat_fields.h"
#include "etcd/mvcc.pb.h"
#include "kv/format/wire.h"
#include "server/front/services/etcd/keys/key_checks.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kAllKeys = std::numeric_limits<int64_t>::max();
// The keys that are to be sorted get this much room even if the answer has none left.
constexpr uint64_t kSortedPageBytesMin = 16 << 10;
// A read names twice as many keys as the last one has returned, within these bounds.
constexpr size_t kNamesMin = 16;
constexpr size_t kNamesMax = 1000;
constexpr size_t kNameBytesMax = 128 << 10;

absl::string_view KeyOfPair(const std::string& pair) {
  return api::FindBytes(pair, mvccpb::KeyValue::kKeyFieldNumber);
}

uint64_t CountListed(const storage::v1::KeyspaceAnswer& page) {
  return static_cast<uint64_t>(page.keys_size()) + page.measured_keys();
}

}  // namespace

void ListedKeys::ForgetKept() {
  if (kept.empty()) return;
  missing_keys += std::exchange(kept_keys, 0);
  missing_bytes += std::exchange(kept, {}).size();
  last_key.clear();
}

std::string ListedKeys::EncodeTail() const {
  std::string tail;
  kv::AppendNumberField(etcdserverpb::RangeResponse::kMoreFieldNumber, more ? 1 : 0, &tail);
  kv::AppendNumberField(etcdserverpb::RangeResponse::kCountFieldNumber, count, &tail);
  return tail;
}

RangeListing::RangeListing(RememberedCounts* counts, uint64_t keyspace,
                           etcdserverpb::RangeRequest request, std::optional<History> history)
    : counts_(counts), keyspace_(keyspace), request_(std::move(request)), names_(kNamesMax) {
  result_.revision = static_cast<uint64_t>(std::max<int64_t>(request_.revision(), 0));
  if (history.has_value()) {
    CHECK_NE(history->revision, 0u);
    result_.revision = history->revision;
    under_way_ = true;
    changed_ = std::move(history->changed);
    for (const auto& keys : changed_) changed_bytes_ += sizeof(keys) + keys.ByteSizeLong();
    field_ = history->field;
  }
  if (!changed_.empty() || FiltersByRevision(request_)) counts_ = nullptr;
  Plan();
  BeginPass();
}

void RangeListing::Plan() {
  if (request_.count_only()) return;
  const bool limited = request_.limit() > 0;
  keys_per_pass_ = limited ? static_cast<uint64_t>(request_.limit()) : kAllKeys;
  if (request_.range_end().empty()) return;
  if (request_.sort_target() != etcdserverpb::RangeRequest::KEY || !LimitsInKeyOrder(request_)) {
    sorted_.emplace(request_);
    result_.is_sorted = true;
    counts_ = nullptr;
    // With a target but no order, etcd sorts only the keys up to the first one behind the limit.
    const bool sorts_all = !LimitsInKeyOrder(request_) || FiltersByRevision(request_);
    keys_per_pass_ = sorts_all ? kAllKeys : std::min(keys_per_pass_ + 1, kAllKeys);
    return;
  }
  if (!limited || counts_ == nullptr) return;
  auto known = counts_->Find(keyspace_, result_.revision,
                             IntervalOfKeys(request_.key(), request_.range_end()));
  if (!known.has_value()) return;
  knows_count_ = true;
  result_.count = known->keys;
  if (known->start == request_.key()) return;
  gap_.emplace();
  gap_->set_start(std::move(known->start));
  gap_->set_end(request_.key());
}

void RangeListing::BeginPass() {
  unread_ = IntervalOfKeys(request_.key(), request_.range_end());
  wanted_ = keys_per_pass_;
  has_all_keys_ = false;
  if (sorted_.has_value()) sorted_->BeginPass();
}

void RangeListing::DeliverMissing(const ListedKeys& surveyed) {
  CHECK(surveyed.missing_keys != 0 && surveyed.revision != 0);
  delivers_ = under_way_ = knows_count_ = true;
  counts_ = nullptr;
  gap_.reset();
  result_.revision = surveyed.revision;
  result_.unfit_bytes = surveyed.unfit_bytes;
  if (sorted_.has_value()) return;
  wanted_ = surveyed.missing_keys;
  if (!surveyed.last_key.empty()) unread_.set_start(surveyed.last_key + '\0');
}

storage::v1::KeyspaceRead RangeListing::NextRead(const Room& room) {
  CHECK(!is_done());
  room_ = room;
  storage::v1::KeyspaceRead read;
  if (under_way_) {
    read.set_any_replica(true);
    read.set_applied_min(result_.revision + (changed_.empty() ? 0 : 1));
  }
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  page->set_revision(result_.revision);
  page->set_continued(under_way_);
  for (const auto& keys : changed_) *page->add_changed() = keys;
  if (gap_.has_value()) {
    *page->mutable_keys() = *gap_;
    page->set_counts_rest(true);
    return read;
  }
  page->set_keys_only(request_.keys_only());
  if (sorted_.has_value() && !has_all_keys_) {
    page->set_keys_only(request_.sort_target() != etcdserverpb::RangeRequest::VALUE);
    page->set_bytes_max(std::max({room.bytes, result_.unfit_bytes, kSortedPageBytesMin}));
  } else if (delivers_) {
    page->set_bytes_max(std::max({room.bytes, result_.unfit_bytes, uint64_t{1}}));
  } else {
    page->set_bytes_max(only_measures() ? 1 : std::max<uint64_t>(room.bytes, 1));
    page->set_measures_rest(only_measures() || room.measures);
  }
  if (has_all_keys_) {
    AskForSorted(page);
  } else {
    AskForInterval(page);
  }
  return read;
}

void RangeListing::AskForInterval(storage::v1::KeyspacePageRead* page) const {
  *page->mutable_keys() = unread_;
  page->set_counts_rest(!knows_count_);
  page->set_limit(wanted_);
  page->set_min_mod_revision(request_.min_mod_revision());
  page->set_max_mod_revision(request_.max_mod_revision());
  page->set_min_create_revision(request_.min_create_revision());
  page->set_max_create_revision(request_.max_create_revision());
}

void RangeListing::AskForSorted(storage::v1::KeyspacePageRead* page) {
  size_t bytes = 0;
  for (const std::string& pair : sorted_->pairs()) {
    const absl::string_view key = KeyOfPair(pair);
    page->add_named(key.data(), key.size());
    bytes += key.size();
    if (static_cast<size_t>(page->named_size()) == names_ || bytes >= kNameBytesMax) break;
  }
  names_ = static_cast<size_t>(page->named_size());
  page->set_limit(names_);
}

void RangeListing::Add(KeyspaceReadReply reply) {
  error_ = std::move(reply.error);
  if (error_.has_value()) return;
  storage::v1::KeyspaceAnswer& page = reply.message;
  if (!std::exchange(under_way_, true)) {
    result_.current_revision = page.state().revision();
    if (result_.revision == 0) result_.revision = result_.current_revision;
  }
  result_.unfit_bytes = std::max(result_.unfit_bytes, page.unfit_bytes());
  if (gap_.has_value()) {
    result_.count -= page.count();
    gap_->set_start(page.resume_key());
    if (!page.more()) gap_.reset();
  } else if (has_all_keys_) {
    AddSorted(page);
  } else {
    AddInterval(&page);
  }
}

void RangeListing::AddInterval(storage::v1::KeyspaceAnswer* page) {
  CHECK_LE(CountListed(*page), wanted_) << "a page keeps its limit";
  wanted_ -= CountListed(*page);
  if (!knows_count_) {
    result_.count += page->count();
    matching_ += page->matching();
  }
  if (sorted_.has_value()) {
    for (std::string& pair : *page->mutable_keys()) {
      sorted_->Add(std::move(pair), room_.sorting_bytes);
    }
  } else {
    Keep(*page);
  }
  has_all_keys_ = !page->more() || (knows_count_ && wanted_ == 0);
  if (has_all_keys_) {
    knows_count_ = true;
    result_.more = !request_.count_only() && request_.limit() > 0 &&
                   (FiltersByRevision(request_) ? matching_ : result_.count) >
                       static_cast<uint64_t>(request_.limit());
    if (result_.more && counts_ != nullptr) RememberCount();
  } else {
    unread_.set_start(page->resume_key());
  }
  if (sorted_.has_value()) MeasureUnsortedIfBetter();
}

void RangeListing::AddSorted(const storage::v1::KeyspaceAnswer& page) {
  const uint64_t listed = CountListed(page);
  // The keys existed at this revision, so only damage can make one disappear.
  if (listed > names_ || (listed == 0 && page.unfit_bytes() == 0)) {
    error_ = EtcdRefusal(EtcdError::kTimeout);
    return;
  }
  Keep(page);
  sorted_->Take(listed);
  names_ = std::clamp<size_t>(2 * listed, kNamesMin, kNamesMax);
  if (sorted_->pairs().empty() && sorted_->is_cut()) BeginPass();
}

// The page has only keys for which there was room.
void RangeListing::Keep(const storage::v1::KeyspaceAnswer& page) {
  const int kept = page.keys_size();
  uint64_t kept_bytes = 0;
  for (const std::string& pair : page.keys())
    kept_bytes += api::FieldHeadBytes(pair.size()) + pair.size();
  result_.missing_keys += page.measured_keys();
  result_.missing_bytes += page.measured_bytes();
  std::string fields;
  fields.reserve(kept_bytes);
  for (const std::string& pair : page.keys()) kv::AppendBytesField(field_, pair, &fields);
  result_.kept.Append(std::move(fields));
  result_.kept_keys += static_cast<uint64_t>(kept);
  if (result_.is_sorted) {
    if (only_measures()) result_.ForgetKept();
  } else if (kept > 0 && !request_.range_end().empty()) {
    result_.last_key = std::string(KeyOfPair(page.keys(kept - 1)));
  }
}

void RangeListing::MeasureUnsortedIfBetter() {
  const bool lists_all = request_.limit() <= 0 || (has_all_keys_ && !result_.more);
  if (delivers_ || !sorted_->is_cut() || !lists_all) return;
  CHECK_EQ(result_.bytes(), 0u) << "this is the first pass";
  sorted_.reset();
  measures_all_ = true;
  knows_count_ = false;
  result_.count = matching_ = 0;
  BeginPass();
}

void RangeListing::ForgetSorted() {
  if (sorting_bytes() == 0) return;
  CHECK(delivers_ && knows_count_) << "no key may count twice";
  BeginPass();
}

// The next page usually begins behind the last key, but a client that filters may begin earlier.
void RangeListing::RememberCount() {
  storage::v1::KeyspaceInterval keys = IntervalOfKeys(request_.key(), request_.range_end());
  counts_->Add(keyspace_, result_.revision, keys, result_.count);
  if (only_measures()) return;
  keys.set_start(result_.last_key + '\0');
  counts_->Add(keyspace_, result_.revision, keys,
               result_.count - static_cast<uint64_t>(request_.limit()));
}

}  // namespace rasputin::server
