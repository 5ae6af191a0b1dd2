// See log_member.h.

#include "client/log_member.h"

#include <algorithm>
#include <utility>

#include "client/internal/either_cancellation.h"
#include "client/internal/position_watch.h"
#include "client/internal/processing_timer.h"
#include "client/internal/repeat_status.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

constexpr auto kPauseAfterFailedPoll = std::chrono::milliseconds(200);
// A commit has room for two keys for each of this many records, and for the position.
constexpr uint32_t kDeliveryRecordsDefault = 500;
// Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
constexpr auto kPollAgainAfter = std::chrono::seconds(1);

}  // namespace

LogMember::LogMember(const Client& client, const Log& log, const LogMemberOptions& options)
    : client_(client.With({})),
      log_(log.With({})),
      ttl_(options.ttl),
      processing_timeout_(options.processing_timeout) {
  request_.set_collection(options.collection);
  request_.set_stream(options.stream);
  request_.set_group(options.group);
  request_.set_skip_trimmed(options.skip_trimmed);
  request_.set_limit(options.limit == 0 ? kDeliveryRecordsDefault : options.limit);
}

LogMember::~LogMember() { Close().IgnoreError(); }

absl::StatusOr<bool> LogMember::Next(Delivery* delivery, const WaitOptions& wait) {
  return NextWhile([](uint64_t) { return true; }, delivery, wait);
}

absl::StatusOr<bool> LogMember::NextWhile(
    const std::function<absl::StatusOr<bool>(uint64_t)>& may_poll, Delivery* delivery,
    const WaitOptions& wait) {
  if (closed_) return UnmetConditionError("the member has left its group; make a new one");
  timer_.reset();
  if (const auto former = std::exchange(in_hand_, std::nullopt)) {
    if (std::exchange(position_watch_, nullptr)->FallsShortOf(former->next_offset())) {
      // The remaining deliveries may lie behind records that must come again.
      response_.Clear();
    } else {
      *request_.add_processed() = *former;
    }
  }
  if (std::chrono::steady_clock::now() >= polled_at_ + kPollAgainAfter) response_.Clear();
  const EitherCancellation stop(client_.cancellation(), wait.cancellation);
  const WaitOptions limit{stop.get(), std::min(wait.until, client_.options().ends_at)};
  while (!limit.IsCancelled()) {
    if (lease_ != nullptr && !lease_->status().ok()) DropLease();
    if (next_ < response_.deliveries_size()) {
      HandOut(delivery);
      return true;
    }
    if (limit.IsOver()) return false;
    absl::StatusOr<bool> wanted = may_poll(lease_ == nullptr ? 0 : lease_->id());
    if (!wanted.value_or(false)) return wanted;
    const absl::Status status = Poll(limit);
    if (status.ok() || (lease_ != nullptr && !lease_->status().ok())) continue;
    if (absl::IsCancelled(status) || !MayPass(status)) return status;
    limit.Pause(kPauseAfterFailedPoll);
  }
  return absl::CancelledError("the caller has cancelled the wait");
}

absl::Status LogMember::Poll(const WaitOptions& wait) {
  if (lease_ == nullptr) {
    auto granted = LeaseKeeper::Grant(&client_, ttl_, {std::nullopt, wait.cancellation});
    // The lease has run out before its first renewal.
    if (absl::IsNotFound(granted.status())) return absl::OkStatus();
    if (!granted.ok()) return granted.status();
    lease_ = *std::move(granted);
    request_.set_lease_id(lease_->id());
  }
  const EitherCancellation stop(wait.cancellation, &lease_->lost());
  absl::StatusOr<log::v1::PollResponse> response = log_.Poll(request_, {stop.get(), wait.until});
  if (absl::IsNotFound(response.status())) {
    return lease_->Explain(response.status(), {stop.get(), wait.until});
  }
  if (!response.ok()) return response.status();
  response_ = *std::move(response);
  polled_at_ = std::chrono::steady_clock::now();
  next_ = 0;
  request_.clear_processed();
  request_.set_cursor(response_.cursor());
  return absl::OkStatus();
}

void LogMember::HandOut(Delivery* delivery) {
  log::v1::Delivery* const next = response_.mutable_deliveries(next_++);
  const log::v1::Progress& progress = in_hand_.emplace(next->progress());
  delivery->batches.Clear();
  delivery->batches.Swap(next->mutable_batches());
  txn::v1::LogPosition& position = delivery->position;
  position.set_collection(request_.collection());
  position.set_stream(request_.stream());
  position.set_group(request_.group());
  position.set_partition(progress.partition());
  position.set_claim(progress.claim());
  position.set_expected_offset(progress.expected_offset());
  position.set_next_offset(progress.next_offset());
  position_watch_ = std::make_unique<PositionWatch>(position);
  delivery->failures = next->failures();
  timer_ = std::make_unique<ProcessingTimer>(processing_timeout_, client_.options().logger,
                                             progress.partition(), [this] { lease_->Discard(); });
}

void LogMember::DropLease() {
  std::exchange(lease_, nullptr)->Discard();
  request_.clear_processed();
  request_.clear_cursor();
  response_.Clear();
  next_ = 0;
}

absl::Status LogMember::Close(const CallOptions& call) {
  timer_.reset();
  if (std::exchange(closed_, true) || lease_ == nullptr) return absl::OkStatus();
  request_.set_leaving(true);
  absl::Status status =
      request_.processed().empty() ? absl::OkStatus() : log_.With(call).Poll(request_).status();
  if (status.ok()) status = lease_->Revoke(call);
  if (!status.ok()) lease_->Discard();
  lease_.reset();
  return status;
}

}  // namespace rasputin::client
