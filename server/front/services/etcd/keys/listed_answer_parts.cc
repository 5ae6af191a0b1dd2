// The sending of an answer; see listed_answer.h.
//
// A part counts as the answer's memory until the client has taken it. The answer then joins the
// queue anew, where older calls come first. So a burst of lists ends in the order of its arrival,
// while a slow client takes no more than the memory of one part from the others.

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "kv/format/wire.h"
#include "server/front/calls/call_table.h"
#include "server/front/services/etcd/keys/listed_answer.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// If a client takes this long for a part, its answer gives back whatever can be read again.
constexpr Duration kClientPatience = std::chrono::seconds(5);

absl::Cord AsRangeStreamPage(absl::Cord response) {
  std::string head;
  kv::AppendBytesHeader(etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber,
                        response.size(), &head);
  response.Prepend(head);
  return response;
}

}  // namespace

Task<CallResult> ListedAnswer::Send(std::vector<std::string> frame) {
  CHECK(frame.size() == lists_.size() + 1 && active_.empty() && !error_.has_value());
  frame_ = std::move(frame);
  unannounced_bytes_ = surveyed_bytes_;
  for (const std::string& between : frame_) unannounced_bytes_ += between.size();
  CheckSize(unannounced_bytes_);
  const bool is_small = !lacks_keys_ && unannounced_bytes_ <= sizes_.small_bytes;
  next_ = 0;
  if (lacks_keys_ && !error_.has_value()) co_await AwaitPartShare(PlanNextPart());
  unsent_.Append(std::move(frame_[0]));
  Emit();
  while (!error_.has_value() && next_ < lists_.size()) {
    if (active_.empty()) ActivateMissing();
    for (Active& active : active_) {
      active.room = {std::min(lists_[active.index].missing_bytes, sizes_.part_bytes),
                     sorting_bytes_max_ / active_.size(), false};
    }
    co_await ReadRound();
    CollectDelivered();
    Emit();
    // Only a list that is being sent may be active while kept keys are forgotten.
    if (active_.size() > 1 || next_ == lists_.size()) continue;
    co_await Flush();
    if (!error_.has_value()) co_await AwaitPartShare(PlanNextPart());
  }
  pin_.reset();
  if (!is_small) co_await Flush();
  if (error_.has_value() && IsEtcdRefusal(*error_, EtcdError::kCompacted)) {
    co_return EtcdRefusal(EtcdError::kTimeout,
                          "a compaction has removed the revision while its answer was being sent: "
                          "ask again");
  }
  if (error_.has_value()) co_return *error_;
  CallResult result;
  result.body = std::move(unsent_);
  co_return std::move(result);
}

// Returns the share that the next reads need.
uint64_t ListedAnswer::PlanNextPart() {
  if (!active_.empty()) {
    return std::max(sorting_bytes_max_, active_[0].listing->result().unfit_bytes);
  }
  const auto list = std::find_if(lists_.begin() + static_cast<ptrdiff_t>(next_), lists_.end(),
                                 [](const ListedKeys& one) { return one.missing_keys != 0; });
  CHECK(list != lists_.end());
  // Each pass of a sort reads the whole interval, so more memory saves much time.
  const bool sorts_much = list->is_sorted && list->missing_bytes > sizes_.part_bytes;
  sorting_bytes_max_ = sorts_much ? sizes_.budget_bytes / 2 : sizes_.portion_bytes;
  return std::max(sorting_bytes_max_, list->unfit_bytes);
}

Task<> ListedAnswer::AwaitPartShare(uint64_t bytes) {
  if (share_ && CountSortingBytes() != 0) co_return share_.Resize(bytes + kept_bytes_);
  share_ = BudgetQueue::Share();
  share_ = reads_->parts().TryTake(bytes + kept_bytes_);
  if (share_) co_return;
  ForgetKept();
  share_ = co_await reads_->parts().Take(bytes, call_.id, call_.deadline);
  if (!share_) error_ = EtcdRefusal(EtcdError::kTimeout);
}

// Takes the next list with missing keys, and as many further ones as fit into a part with it.
void ListedAnswer::ActivateMissing() {
  uint64_t bytes = 0;
  for (size_t index = next_; index < lists_.size() && MayActivate(); ++index) {
    const ListedKeys& list = lists_[index];
    if (list.missing_keys == 0) continue;
    bytes += list.missing_bytes;
    if (!active_.empty() && bytes > sizes_.part_bytes) break;
    Activate(index)->DeliverMissing(list);
  }
  CHECK(!active_.empty()) << "Emit stops only at missing keys";
}

void ListedAnswer::CollectDelivered() {
  if (error_.has_value()) return;
  for (Active& active : active_) {
    ListedKeys& list = lists_[active.index];
    ListedKeys& delivered = active.listing->result();
    const uint64_t bytes = delivered.kept.size();
    const uint64_t keys = std::exchange(delivered.kept_keys, 0);
    const bool adds_up = keys < list.missing_keys
                             ? bytes < list.missing_bytes && !active.listing->is_done()
                             : keys == list.missing_keys && bytes == list.missing_bytes;
    if (!adds_up) {
      error_ = EtcdRefusal(EtcdError::kTimeout,
                           "two reads of one revision have differed: run `rasputin doctor`");
      return;
    }
    list.kept.Append(std::exchange(delivered.kept, {}));
    list.kept_keys += keys;
    list.missing_keys -= keys;
    list.missing_bytes -= bytes;
    kept_bytes_ += bytes;
  }
  std::erase_if(active_,
                [this](const Active& active) { return lists_[active.index].missing_keys == 0; });
}

void ListedAnswer::Emit() {
  while (next_ < lists_.size()) {
    ListedKeys& list = lists_[next_];
    kept_bytes_ -= list.kept.size();
    list.kept_keys = 0;
    unsent_.Append(std::exchange(list.kept, {}));
    if (list.missing_keys != 0) return;
    unsent_.Append(std::move(frame_[++next_]));
  }
}

Task<> ListedAnswer::Flush() {
  if (unsent_.empty() || call_.is_inner || error_.has_value()) co_return;
  if (unannounced_bytes_ != 0) {
    reads_->calls()->AnnounceResponse(call_.id, std::exchange(unannounced_bytes_, 0));
  }
  const uint64_t bytes = unsent_.size();
  share_.Resize(bytes + kept_bytes_ + (CountSortingBytes() != 0 ? sorting_bytes_max_ : 0));
  if (reads_->calls()->Page(call_.id, std::exchange(unsent_, {}))) co_return;
  const Instant pinned_until = reads_->scheduler()->now().boot + reads_->pin_duration();
  while (true) {
    const bool is_taken = co_await reads_->calls()->AwaitResume(
        call_.id, reads_->scheduler()->now().boot + kClientPatience);
    if (is_taken) co_return;
    if (reads_->scheduler()->now().boot >= pinned_until) pin_.reset();
    if (request_share_ != nullptr) *request_share_ = BudgetQueue::Share();
    if (!share_.IsWanted()) continue;
    ForgetKept();
    for (Active& active : active_) active.listing->ForgetSorted();
    share_.Resize(bytes);
  }
}

Task<CallResult> ListedAnswer::Stream() {
  RangeListing* const listing = Activate(0);
  listing->DeliverAll();
  ListedKeys& list = listing->result();
  sorting_bytes_max_ = sizes_.portion_bytes;
  while (!error_.has_value()) {
    active_[0].room = {share_ ? sizes_.part_bytes : sizes_.small_bytes, sorting_bytes_max_, false};
    co_await ReadRound();
    if (listing->is_done()) break;
    if (!list.kept.empty()) unsent_ = AsRangeStreamPage(std::exchange(list.kept, {}));
    co_await Flush();
    is_cramped_ |= list.unfit_bytes != 0 || listing->sorting_bytes() > sizes_.small_bytes;
    if (is_cramped_) co_await AwaitPartShare(PlanNextPart());
  }
  if (error_.has_value()) co_return *error_;
  absl::Cord last(EtcdHeaderField(reads_->keyspaces(), call_.keyspace, list.current_revision));
  last.Append(std::exchange(list.kept, {}));
  last.Append(list.EncodeTail());
  unsent_ = AsRangeStreamPage(std::move(last));
  if (share_) {
    co_await Flush();
  } else {
    reads_->calls()->Page(call_.id, std::move(unsent_));
  }
  co_return CallResult();
}

}  // namespace rasputin::server
