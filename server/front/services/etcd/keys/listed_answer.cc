// The survey of an answer, and what it shares with the sending; see listed_answer.h.

#include "server/front/services/etcd/keys/listed_answer.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "kv/format/wire.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {
namespace {

// Neither protobuf nor etcd's server takes a larger message.
constexpr uint64_t kEtcdAnswerBytesMax = INT32_MAX;
// An answer reads this many lists side by side, but fewer if they follow very many changes.
constexpr size_t kListingsMax = 64;
constexpr uint64_t kChangedBytesMax = 256 << 10;
// All surveys have the same rank, so one that gives way goes to the end of the queue.
constexpr CallId kSurveyRank = 0;

}  // namespace

std::string EtcdHeaderField(const Keyspaces& keyspaces, uint64_t keyspace, uint64_t revision) {
  etcdserverpb::ResponseHeader header;
  keyspaces.FillHeader(keyspace, revision, &header);
  std::string field;
  kv::AppendBytesHeader(etcdserverpb::RangeResponse::kHeaderFieldNumber, header.ByteSizeLong(),
                        &field);
  CHECK(header.AppendToString(&field));
  return field;
}

ListedAnswer::ListedAnswer(KeyReads* reads, const KeyCall& call, size_t lists,
                           NewListing new_listing, BudgetQueue::Share* request_share)
    : reads_(reads),
      sizes_(reads->sizes()),
      call_(call),
      new_listing_(std::move(new_listing)),
      request_share_(request_share),
      lists_(lists) {}

void ListedAnswer::Adopt(RangeListing listing, BudgetQueue::Share share) {
  CHECK(next_ == 0 && !lists_.empty());
  error_ = listing.error();
  active_.push_back({next_++, std::make_unique<RangeListing>(std::move(listing)), {}});
  share_ = std::move(share);
  CollectSurveyed();
}

void ListedAnswer::Pin(uint64_t revision) {
  if (revision == 0 || revision >= pinned_) return;
  pinned_ = revision;
  pin_.emplace(reads_->pins(), call_.keyspace, revision);
}

bool ListedAnswer::MayActivate() const {
  uint64_t bytes = 0;
  for (const Active& active : active_) bytes += active.listing->changed_bytes();
  return active_.size() < kListingsMax && bytes < kChangedBytesMax;
}

RangeListing* ListedAnswer::Activate(size_t index) {
  active_.push_back({index, std::make_unique<RangeListing>(new_listing_(index)), {}});
  return active_.back().listing.get();
}

Task<> ListedAnswer::ReadRound() {
  if (active_.size() == 1) co_return co_await ReadOnce(&active_[0]);
  TaskGroup reads(reads_->scheduler());
  for (Active& active : active_) reads.Spawn(ReadOnce(&active));
  co_await reads.Join();
}

Task<> ListedAnswer::ReadOnce(Active* active) {
  RangeListing* const listing = active->listing.get();
  const bool is_serializable = listing->IsNextReadSerializable();
  listing->Add(co_await reads_->Read(call_, listing->NextRead(active->room), is_serializable));
  if (!error_.has_value()) error_ = listing->error();
}

uint64_t ListedAnswer::CountSortingBytes() const {
  uint64_t bytes = 0;
  for (const Active& active : active_) bytes += active.listing->sorting_bytes();
  return bytes;
}

void ListedAnswer::ForgetKept() {
  for (Active& active : active_) active.listing->result().ForgetKept();
  if (std::exchange(kept_bytes_, 0) == 0) return;
  for (ListedKeys& list : lists_) list.ForgetKept();
}

void ListedAnswer::CheckSize(uint64_t bytes) {
  if (bytes <= kEtcdAnswerBytesMax || error_.has_value()) return;
  error_ = RefuseCall(absl::StatusCode::kResourceExhausted, v1::ERROR_REASON_INVALID_ARGUMENT,
                      "etcdserver: the answer would exceed the 2 GiB that a message can have: "
                      "list in pages with `limit`, or call RangeStream");
}

Task<std::optional<CallResult>> ListedAnswer::Survey() {
  // While memory is plentiful, a larger answer need not find out first that it is not small.
  if (next_ == 0) share_ = reads_->surveys().TryTake(sizes_.portion_bytes);
  while (!error_.has_value() && (next_ < lists_.size() || !active_.empty())) {
    if (is_cramped_) co_await AwaitSurveyShare();
    if (error_.has_value()) break;
    while (next_ < lists_.size() && MayActivate()) Activate(next_++);
    uint64_t room = share_ ? sizes_.kept_bytes : sizes_.small_bytes;
    room -= std::min(room, kept_bytes_);
    for (Active& active : active_) room -= std::min(room, active.listing->result().kept.size());
    for (Active& active : active_) {
      active.room = {room / active_.size(), sizes_.portion_bytes / active_.size(),
                     static_cast<bool>(share_)};
    }
    co_await ReadRound();
    CollectSurveyed();
  }
  co_return error_;
}

Task<> ListedAnswer::AwaitSurveyShare() {
  BudgetQueue::Share for_first_keys;
  if (share_) {
    // Measuring a large answer takes long, and needs no memory between its pages.
    if (!lacks_keys_ || !share_.IsWanted() || CountSortingBytes() != 0) co_return;
    ForgetKept();
    share_ = BudgetQueue::Share();
  } else {
    share_ = reads_->surveys().TryTake(sizes_.portion_bytes);
    if (share_) co_return;
    // Thousands may wait, so they keep their first keys only in memory that parts do not need.
    for_first_keys = reads_->parts().TryTake(sizes_.small_bytes + CountSortingBytes());
    if (!for_first_keys) ResetSurvey();
  }
  share_ = co_await reads_->surveys().Take(sizes_.portion_bytes, kSurveyRank, call_.deadline);
  if (!share_) error_ = EtcdRefusal(EtcdError::kTimeout);
}

void ListedAnswer::ResetSurvey() {
  active_.clear();
  std::fill_n(lists_.begin(), std::exchange(next_, 0), ListedKeys());
  kept_bytes_ = surveyed_bytes_ = 0;
  lacks_keys_ = false;
}

void ListedAnswer::CollectSurveyed() {
  uint64_t active_bytes = 0;
  uint64_t active_kept_bytes = 0;
  for (Active& active : active_) {
    ListedKeys& list = active.listing->result();
    Pin(list.revision);
    lacks_keys_ |= active.listing->only_measures();
    is_cramped_ |= lacks_keys_ || list.unfit_bytes != 0;
    if (active.listing->is_done()) {
      surveyed_bytes_ += list.bytes();
      kept_bytes_ += list.kept.size();
      lists_[active.index] = std::move(list);
    } else {
      active_bytes += list.bytes();
      active_kept_bytes += list.kept.size();
    }
  }
  std::erase_if(active_, [](const Active& active) { return active.listing->is_done(); });
  const uint64_t sorting_bytes = CountSortingBytes();
  is_cramped_ |= sorting_bytes > sizes_.small_bytes;
  share_.Resize(std::max(sizes_.portion_bytes, kept_bytes_ + active_kept_bytes + sorting_bytes));
  CheckSize(surveyed_bytes_ + active_bytes);
}

}  // namespace rasputin::server
