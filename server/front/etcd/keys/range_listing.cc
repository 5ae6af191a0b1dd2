// See range_listing.h.

#include "server/front/etcd/keys/range_listing.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "api/wire/flat_fields.h"
#include "etcd/mvcc.pb.h"
#include "kv/format/wire.h"
#include "server/front/etcd/keys/key_checks.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kAllKeys = std::numeric_limits<int64_t>::max();
// One step hands out at most so many sorted keys, or about so many bytes. Then the turn may end.
constexpr int kSortedPerStep = 1000;
constexpr size_t kSortedBytesPerStep = 1 << 20;
constexpr Duration kSortedStepPause = std::chrono::microseconds(10);

absl::string_view KeyOfPair(const std::string& key_value) {
  return api::FindBytes(key_value, mvccpb::KeyValue::kKeyFieldNumber);
}

std::vector<std::string> KeysOfPairs(const google::protobuf::RepeatedPtrField<std::string>& pairs) {
  std::vector<std::string> keys;
  for (const std::string& key_value : pairs) keys.emplace_back(KeyOfPair(key_value));
  return keys;
}

std::string WithoutValue(const std::string& key_value) {
  std::string rest;
  for (api::FlatFields fields(key_value); fields.Next();) {
    if (fields.tag() == api::BytesTag(mvccpb::KeyValue::kValueFieldNumber)) continue;
    rest.append(fields.encoded().data(), fields.encoded().size());
  }
  return rest;
}

}  // namespace

absl::Cord EnclosedInField(uint32_t field, absl::Cord message) {
  std::string head;
  kv::AppendBytesHeader(field, message.size(), &head);
  absl::Cord enclosed(head);
  enclosed.Append(std::move(message));
  return enclosed;
}

absl::Cord AsRangeStreamPage(absl::Cord response) {
  return EnclosedInField(etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber,
                         std::move(response));
}

absl::Cord ListedKeys::ToResponse(absl::string_view header) const {
  absl::Cord response(header);
  response.Append(keys);
  std::string tail;
  if (more) kv::AppendNumberField(etcdserverpb::RangeResponse::kMoreFieldNumber, 1, &tail);
  if (count != 0) {
    kv::AppendNumberField(etcdserverpb::RangeResponse::kCountFieldNumber, count, &tail);
  }
  response.Append(tail);
  return response;
}

RangeListing::RangeListing(KeyReads* reads, const KeyCall& call, etcdserverpb::RangeRequest request,
                           std::optional<History> history)
    : FrontContext(*reads),
      reads_(reads),
      call_(call),
      request_(std::move(request)),
      share_(reads->NewShare()),
      revision_(static_cast<uint64_t>(std::max<int64_t>(request_.revision(), 0))),
      unread_(IntervalOfKeys(request_.key(), request_.range_end())) {
  if (history.has_value()) {
    CHECK_NE(history->revision, 0u);
    revision_ = history->revision;
    under_way_ = true;
    changed_ = std::move(history->changed);
    field_ = history->field;
  }
  Plan();
}

void RangeListing::Plan() {
  using etcdserverpb::RangeRequest;
  if (request_.count_only()) return;
  const bool limited = request_.limit() > 0;
  wanted_ = limited ? static_cast<uint64_t>(request_.limit()) : kAllKeys;
  if (request_.range_end().empty()) return;
  if (request_.sort_target() != RangeRequest::KEY || !LimitsInKeyOrder(request_)) {
    sorted_.emplace(request_);
    // With a target but no order, etcd sorts only the keys up to the first one behind the limit.
    const bool sorts_all = !LimitsInKeyOrder(request_) || FiltersByRevision(request_);
    wanted_ = sorts_all ? kAllKeys : std::min(wanted_ + 1, kAllKeys);
    reads_values_last_ = limited && sorts_all && !request_.keys_only() &&
                         request_.sort_target() != RangeRequest::VALUE;
    return;
  }
  if (!limited || !changed_.empty() || FiltersByRevision(request_)) return;
  auto known = reads_->counts().Find(call_.keyspace, revision_, unread_);
  if (!known.has_value()) return;
  knows_count_ = true;
  result_.count = known->keys;
  if (known->start == request_.key()) return;
  gap_.emplace();
  gap_->set_start(std::move(known->start));
  gap_->set_end(request_.key());
}

Task<KeyspaceReply<ListedKeys>> RangeListing::List() {
  if (gap_.has_value()) co_await CountGap();
  co_await ReadKeys();
  if (sorted_.has_value()) co_await HandOutSorted();
  co_return TakeResult();
}

Task<KeyspaceReply<ListedKeys>> RangeListing::Stream() {
  streams_ = true;
  return List();
}

Task<> RangeListing::CountGap() {
  while (true) {
    storage::v1::KeyspaceRead read = NewRead();
    *read.mutable_page()->mutable_keys() = *gap_;
    read.mutable_page()->set_counts_rest(true);
    const KeyspaceReadReply reply = co_await Read(std::move(read));
    if (!Accept(reply)) co_return;
    result_.count -= reply.message.count();
    if (!reply.message.more()) co_return;
    gap_->set_start(reply.message.resume_key());
  }
}

Task<> RangeListing::ReadKeys() {
  while (!error_.has_value() && !has_all_keys_) {
    co_await Flush();
    KeyspaceReadReply reply = co_await Read(NewReadOfKeys());
    AddKeys(std::move(reply));
  }
}

Task<> RangeListing::HandOutSorted() {
  while (!error_.has_value() && HasSortedKeys()) {
    co_await Flush();
    if (reads_values_last_) {
      std::vector<std::string> keys = KeysOfPairs(TakeSorted());
      co_await ReadValues(std::move(keys));
    } else {
      AddToResult(TakeSorted());
      if (HasSortedKeys()) co_await Sleep(kSortedStepPause);
      ResizeShare();
    }
  }
}

Task<> RangeListing::ReadValues(std::vector<std::string> keys) {
  while (!error_.has_value() && !keys.empty()) {
    co_await Flush();
    storage::v1::KeyspaceRead read = NewRead();
    read.mutable_page()->set_limit(keys.size());
    for (const std::string& key : keys) read.mutable_page()->add_named(key);
    const KeyspaceReadReply reply = co_await Read(std::move(read));
    if (!Accept(reply)) co_return;
    const Pairs& pairs = reply.message.keys();
    // The keys existed at this revision, so only damage can make one disappear.
    if (pairs.empty() || static_cast<size_t>(pairs.size()) > keys.size()) {
      co_return Fail(EtcdRefusal(EtcdError::kTimeout));
    }
    AddToResult(pairs);
    keys.erase(keys.begin(), keys.begin() + pairs.size());
    ResizeShare();
  }
}

Task<> RangeListing::Flush() {
  if (!streams_ || result_.keys.empty()) co_return;
  absl::Cord page = AsRangeStreamPage(std::exchange(result_.keys, {}));
  // The port counts the page from now on. Else streams that nobody reads would stop all lists.
  ResizeShare();
  co_await calls_->Write(call_.id, std::move(page));
}

storage::v1::KeyspaceRead RangeListing::NewRead() const {
  storage::v1::KeyspaceRead read;
  if (under_way_) {
    read.set_any_replica(true);
    read.set_applied_min(revision_ + (changed_.empty() ? 0 : 1));
  }
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  page->set_revision(revision_);
  page->set_continued(under_way_);
  for (const auto& keys : changed_) *page->add_changed() = keys;
  return read;
}

storage::v1::KeyspaceRead RangeListing::NewReadOfKeys() const {
  const bool sorts_values =
      sorted_.has_value() && request_.sort_target() == etcdserverpb::RangeRequest::VALUE;
  storage::v1::KeyspaceRead read = NewRead();
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  *page->mutable_keys() = unread_;
  page->set_counts_rest(!knows_count_);
  page->set_limit(wanted_);
  page->set_keys_only(reads_values_last_ || (request_.keys_only() && !sorts_values));
  page->set_min_mod_revision(request_.min_mod_revision());
  page->set_max_mod_revision(request_.max_mod_revision());
  page->set_min_create_revision(request_.min_create_revision());
  page->set_max_create_revision(request_.max_create_revision());
  return read;
}

Task<KeyspaceReadReply> RangeListing::Read(storage::v1::KeyspaceRead read) {
  return reads_->Read(call_, std::move(read), IsNextReadSerializable());
}

void RangeListing::ReadFirstKeys(const ClockReading& now,
                                 Keyspaces::Then<storage::v1::KeyspaceAnswer> then) {
  CHECK(begins_with_keys());
  reads_->Read(now, call_, NewReadOfKeys(), IsNextReadSerializable(), std::move(then));
}

bool RangeListing::Accept(const KeyspaceReadReply& reply) {
  if (reply.error.has_value()) {
    was_swept_ = reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED;
    Fail(*reply.error);
    return false;
  }
  if (!std::exchange(under_way_, true)) {
    result_.current_revision = reply.message.state().revision();
    if (revision_ == 0) revision_ = result_.current_revision;
  }
  return true;
}

void RangeListing::AddKeys(KeyspaceReadReply reply) {
  if (!Accept(reply)) return;
  storage::v1::KeyspaceAnswer& page = reply.message;
  const auto fetched = static_cast<uint64_t>(page.keys_size());
  CHECK_LE(fetched, wanted_) << "a page keeps its limit";
  wanted_ -= fetched;
  matching_ += page.matching();
  if (!knows_count_) result_.count += page.count();
  if (sorted_.has_value()) {
    for (std::string& key_value : *page.mutable_keys()) sorted_->Add(std::move(key_value));
  } else if (fetched > 0) {
    if (wanted_ == 0) last_key_ = std::string(KeyOfPair(*page.keys().rbegin()));
    AddToResult(page.keys());
  }
  has_all_keys_ = !page.more() || (knows_count_ && wanted_ == 0);
  if (has_all_keys_) {
    result_.more = !request_.count_only() && request_.limit() > 0 &&
                   (FiltersByRevision(request_) ? matching_ : result_.count) >
                       static_cast<uint64_t>(request_.limit());
    if (!sorted_.has_value()) RememberCount();
  } else {
    unread_.set_start(page.resume_key());
  }
  ResizeShare();
}

// The next page usually begins behind the last key, but a client that filters may begin earlier.
void RangeListing::RememberCount() {
  if (!result_.more || !changed_.empty() || FiltersByRevision(request_)) return;
  storage::v1::KeyspaceInterval keys = IntervalOfKeys(request_.key(), request_.range_end());
  reads_->counts().Add(call_.keyspace, revision_, keys, result_.count);
  keys.set_start(last_key_ + '\0');
  reads_->counts().Add(call_.keyspace, revision_, keys,
                       result_.count - static_cast<uint64_t>(request_.limit()));
}

RangeListing::Pairs RangeListing::TakeSorted() {
  Pairs pairs;
  size_t bytes = 0;
  while (HasSortedKeys() && pairs.size() < kSortedPerStep && bytes < kSortedBytesPerStep) {
    std::string first = sorted_->TakeFirst();
    bytes += first.size();
    pairs.Add(request_.keys_only() ? WithoutValue(first) : std::move(first));
  }
  return pairs;
}

void RangeListing::AddToResult(const Pairs& pairs) {
  size_t bytes = 0;
  for (const std::string& pair : pairs) bytes += api::FieldHeadBytes(pair.size()) + pair.size();
  std::string fields;
  fields.reserve(bytes);
  for (const std::string& pair : pairs) {
    kv::AppendBytesHeader(field_, pair.size(), &fields);
    fields.append(pair);
  }
  result_.keys.Append(std::move(fields));
}

void RangeListing::ResizeShare() {
  const uint64_t sorted_bytes = sorted_.has_value() ? sorted_->memory_bytes() : 0;
  if (share_.Resize(result_.keys.size() + sorted_bytes)) return;
  Fail(EtcdRefusal(EtcdError::kTooManyRequests, AnswerShare::kNoRoom));
}

void RangeListing::Fail(CallResult error) {
  error_ = std::move(error);
  share_.Resize(0);
}

KeyspaceReply<ListedKeys> RangeListing::TakeResult() {
  share_.Resize(0);
  return {std::move(error_), std::move(result_)};
}

}  // namespace rasputin::server
