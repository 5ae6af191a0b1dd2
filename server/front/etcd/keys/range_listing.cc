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

constexpr Duration kLeaderPatience = std::chrono::seconds(1);
constexpr uint64_t kAllKeys = std::numeric_limits<int64_t>::max();
// One step hands out at most so many sorted keys, or about so many bytes. Then the turn may end.
constexpr int kSortedPerStep = 1000;
constexpr size_t kSortedBytesPerStep = 1 << 20;
constexpr Duration kSortedStepPause = std::chrono::microseconds(10);

absl::string_view KeyOfPair(const std::string& key_value) {
  return api::FindBytes(key_value, mvccpb::KeyValue::kKeyFieldNumber);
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

void KeyReads::ReadSerializable(const ClockReading& now, uint64_t keyspace,
                                storage::v1::KeyspaceRead read, Instant deadline,
                                Keyspaces::Then<storage::v1::KeyspaceAnswer> then) const {
  read.set_any_replica(true);
  read.set_applied_min(std::max(keyspaces->Shown(keyspace), read.page().revision()));
  auto on_reply = [link = keyspaces, keyspace, read, deadline, then = std::move(then)](
                      const ClockReading& when,
                      KeyspaceReply<storage::v1::KeyspaceAnswer> reply) mutable {
    if (!reply.error.has_value() || reply.error->code != absl::StatusCode::kUnavailable) {
      return then(when, std::move(reply));
    }
    read.clear_applied_min();
    link->Read(when, keyspace, std::move(read), deadline, std::move(then));
  };
  const Duration patience = std::min(kLeaderPatience, (deadline - now.boot) / 2);
  keyspaces->Read(now, keyspace, std::move(read), now.boot + patience, std::move(on_reply));
}

Instant KeyCall::StepDeadline(const ClockReading& now) const {
  return std::min<Instant>(deadline, now.boot + kEtcdCallDuration);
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
                           Keyspaces::Then<ListedKeys> then)
    : reads_(reads),
      call_(call),
      request_(std::move(request)),
      then_(std::move(then)),
      share_(reads->free_bytes),
      repeats_left_(request_.revision() > 0 ? 0 : kSweptReadRepeatsMax),
      revision_(static_cast<uint64_t>(std::max<int64_t>(request_.revision(), 0))),
      unread_(IntervalOfKeys(request_.key(), request_.range_end())) {}

void RangeListing::ReadFromHistory(uint64_t revision,
                                   std::vector<storage::v1::KeyspaceInterval> changed,
                                   uint32_t field) {
  CHECK(phase_ == Phase::kNew && revision != 0);
  repeats_left_ = 0;
  revision_ = revision;
  under_way_ = true;
  changed_ = std::move(changed);
  field_ = field;
}

void RangeListing::Prepare() {
  using etcdserverpb::RangeRequest;
  phase_ = Phase::kKeys;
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
  auto known = reads_->counts.Find(call_.keyspace, revision_, unread_);
  if (!known.has_value()) return;
  knows_count_ = true;
  result_.count = known->keys;
  if (known->start == request_.key()) return;
  phase_ = Phase::kGap;
  unread_.set_start(std::move(known->start));
  unread_.set_end(request_.key());
}

void RangeListing::BeginAnew(const ClockReading& now) {
  --repeats_left_;
  phase_ = Phase::kNew;
  revision_ = matching_ = 0;
  under_way_ = knows_count_ = false;
  unread_ = IntervalOfKeys(request_.key(), request_.range_end());
  last_key_.clear();
  sorted_.reset();
  named_.clear();
  result_ = {};
  EndStep(now, false);
}

storage::v1::KeyspaceRead RangeListing::NewRead() const {
  storage::v1::KeyspaceRead read;
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  page->set_revision(revision_);
  page->set_continued(under_way_);
  for (const auto& keys : changed_) *page->add_changed() = keys;
  return read;
}

void RangeListing::Continue(const ClockReading& now) {
  if (phase_ == Phase::kNew) Prepare();
  if (phase_ == Phase::kSorted) return HandOutSorted(now);
  storage::v1::KeyspaceRead read = NewRead();
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  *page->mutable_keys() = unread_;
  page->set_counts_rest(phase_ == Phase::kGap || !knows_count_);
  if (phase_ == Phase::kKeys) {
    const bool sorts_values =
        sorted_.has_value() && request_.sort_target() == etcdserverpb::RangeRequest::VALUE;
    page->set_limit(wanted_);
    page->set_keys_only(reads_values_last_ || (request_.keys_only() && !sorts_values));
    page->set_min_mod_revision(request_.min_mod_revision());
    page->set_max_mod_revision(request_.max_mod_revision());
    page->set_min_create_revision(request_.min_create_revision());
    page->set_max_create_revision(request_.max_create_revision());
  }
  Send(now, std::move(read));
}

void RangeListing::Send(const ClockReading& now, storage::v1::KeyspaceRead read) {
  auto then = [self = shared_from_this()](const ClockReading& when, KeyspaceReply<Answer> reply) {
    self->OnAnswer(when, std::move(reply));
  };
  const Instant deadline = call_.StepDeadline(now);
  if (under_way_) {
    read.set_any_replica(true);
    read.set_applied_min(revision_ + (changed_.empty() ? 0 : 1));
  } else if (request_.serializable()) {
    return reads_->ReadSerializable(now, call_.keyspace, std::move(read), deadline,
                                    std::move(then));
  }
  reads_->keyspaces->Read(now, call_.keyspace, std::move(read), deadline, std::move(then));
}

void RangeListing::OnAnswer(const ClockReading& now, KeyspaceReply<Answer> reply) {
  // A stream has handed keys out already.
  if (reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED && repeats_left_ > 0 &&
      sink_ == nullptr) {
    return BeginAnew(now);
  }
  if (reply.error.has_value()) return Finish(now, std::move(reply.error));
  if (!under_way_) {
    under_way_ = true;
    result_.current_revision = reply.message.state().revision();
    if (revision_ == 0) revision_ = result_.current_revision;
  }
  if (phase_ == Phase::kGap) return OnGap(now, reply.message);
  if (phase_ == Phase::kKeys) return OnKeys(now, &reply.message);
  OnValues(now, reply.message);
}

void RangeListing::OnGap(const ClockReading& now, const Answer& page) {
  result_.count -= page.count();
  unread_.set_start(page.resume_key());
  if (!page.more()) {
    phase_ = Phase::kKeys;
    unread_ = IntervalOfKeys(request_.key(), request_.range_end());
  }
  EndStep(now, false);
}

void RangeListing::OnKeys(const ClockReading& now, Answer* page) {
  const auto fetched = static_cast<uint64_t>(page->keys_size());
  CHECK_LE(fetched, wanted_) << "a page keeps its limit";
  wanted_ -= fetched;
  matching_ += page->matching();
  if (!knows_count_) result_.count += page->count();
  if (sorted_.has_value()) {
    for (std::string& key_value : *page->mutable_keys()) sorted_->Add(std::move(key_value));
  } else if (fetched > 0) {
    if (wanted_ == 0) last_key_ = std::string(KeyOfPair(*page->keys().rbegin()));
    AddToResult(page->keys());
  }
  if (page->more() && !(knows_count_ && wanted_ == 0)) {
    unread_.set_start(page->resume_key());
    return EndStep(now, false);
  }
  result_.more = !request_.count_only() && request_.limit() > 0 &&
                 (FiltersByRevision(request_) ? matching_ : result_.count) >
                     static_cast<uint64_t>(request_.limit());
  if (!sorted_.has_value()) {
    RememberCount();
    return EndStep(now, true);
  }
  phase_ = Phase::kSorted;
  EndStep(now, sorted_->empty());
}

// The next page usually begins behind the last key, but a client that filters may begin earlier.
void RangeListing::RememberCount() {
  if (!result_.more || !changed_.empty() || FiltersByRevision(request_)) return;
  storage::v1::KeyspaceInterval keys = IntervalOfKeys(request_.key(), request_.range_end());
  reads_->counts.Add(call_.keyspace, revision_, keys, result_.count);
  keys.set_start(last_key_ + '\0');
  reads_->counts.Add(call_.keyspace, revision_, keys,
                     result_.count - static_cast<uint64_t>(request_.limit()));
}

void RangeListing::HandOutSorted(const ClockReading& now) {
  google::protobuf::RepeatedPtrField<std::string> keys;
  for (size_t bytes = 0; named_.empty() && !sorted_->empty() && keys.size() < kSortedPerStep &&
                         bytes < kSortedBytesPerStep;) {
    std::string first = sorted_->TakeFirst();
    bytes += first.size();
    keys.Add(request_.keys_only() ? WithoutValue(first) : std::move(first));
  }
  if (reads_values_last_) {
    for (const std::string& key_value : keys) named_.emplace_back(KeyOfPair(key_value));
    storage::v1::KeyspaceRead read = NewRead();
    read.mutable_page()->set_limit(named_.size());
    for (const std::string& key : named_) read.mutable_page()->add_named(key);
    return Send(now, std::move(read));
  }
  AddToResult(keys);
  if (sorted_->empty()) return EndStep(now, true);
  reads_->keyspaces->items().dispatcher().After(
      now, kSortedStepPause,
      [self = shared_from_this()](const ClockReading& when) { self->EndStep(when, false); });
}

void RangeListing::OnValues(const ClockReading& now, const Answer& page) {
  // The keys existed at this revision, so only damage can make one disappear.
  if (page.keys().empty() || static_cast<size_t>(page.keys_size()) > named_.size()) {
    return Finish(now, EtcdRefusal(EtcdError::kTimeout));
  }
  AddToResult(page.keys());
  named_.erase(named_.begin(), named_.begin() + page.keys_size());
  EndStep(now, named_.empty() && sorted_->empty());
}

void RangeListing::AddToResult(const google::protobuf::RepeatedPtrField<std::string>& keys) {
  size_t bytes = 0;
  for (const std::string& key : keys) bytes += api::FieldHeadBytes(key.size()) + key.size();
  std::string fields;
  fields.reserve(bytes);
  for (const std::string& key : keys) {
    kv::AppendBytesHeader(field_, key.size(), &fields);
    fields.append(key);
  }
  result_.keys.Append(std::move(fields));
}

void RangeListing::EndStep(const ClockReading& now, bool is_complete) {
  const uint64_t sorted_bytes = sorted_.has_value() ? sorted_->memory_bytes() : 0;
  if (!share_.Resize(result_.keys.size() + sorted_bytes)) {
    return Finish(now, EtcdRefusal(EtcdError::kTooManyRequests, AnswerShare::kNoRoom));
  }
  if (is_complete) return Finish(now, std::nullopt);
  if (call_.IsAbandoned(reads_->keyspaces->calls())) {
    return Finish(now, EtcdRefusal(EtcdError::kStopped));
  }
  if (sink_ != nullptr && !result_.keys.empty()) {
    // The port counts the page from now on. Else streams that nobody reads would stop all lists.
    share_.Resize(sorted_bytes);
    if (!sink_(std::exchange(result_.keys, {}))) return;
  }
  Continue(now);
}

void RangeListing::Finish(const ClockReading& now, std::optional<CallResult> error) {
  share_.Resize(0);
  then_(now, {std::move(error), std::move(result_)});
}

}  // namespace rasputin::server
