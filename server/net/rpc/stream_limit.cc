// See stream_limit.h.

#include "server/net/rpc/stream_limit.h"

#include <glog/logging.h>

#include <algorithm>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/amounts.h"
#include "api/wire/flat_fields.h"
#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/services/keys/pipeline_message.h"
#include "server/net/rpc/request_weight.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// A call keeps a third of its time for being executed, but no more than this.
constexpr Duration kExecutionReserve = std::chrono::seconds(1);
// The operations of a pipeline that start within this time stay in one message.
constexpr Duration kSliceTime = std::chrono::milliseconds(10);
// These estimate what a waiting call and a waiting operation need besides their requests.
constexpr size_t kHeldCallBytes = 4 << 10;
constexpr size_t kHeldOperationBytes = 256;
// The mean size of answers follows about this many operations.
constexpr double kOperationsAveraged = 16;

Instant LatestStart(Instant now, Instant deadline) {
  if (deadline == Instant::max()) return now + StreamLimit::kWaitWithoutDeadline;
  const Duration left = std::clamp(deadline - now, Duration(), RateMeter::kAdviceMax);
  return now + left - std::min(left / 3, kExecutionReserve);
}

std::string EncodeTimeoutField(Duration left) {
  // With 0, the message would have no timeout.
  const int64_t left_ms = std::max<int64_t>(left / std::chrono::milliseconds(1), 1);
  char field[api::kFieldHeadBytesMax];
  return {field, api::PutField(api::NumberTag(2), static_cast<uint64_t>(left_ms), field)};
}

}  // namespace

void StreamLimit::Bill::Add(const Bill& more) {
  operations += more.operations;
  request_bytes += more.request_bytes;
  paid += more.paid;
}

StreamLimit::StreamLimit(UserLimits* limits, Instant now, const std::string& user, Rpc rpc,
                         Instant deadline)
    : limits_(limits),
      name_(user),
      user_(limits->Find(now, user)),
      rpc_(rpc),
      deadline_(deadline),
      is_pipeline_(rpc == Rpc::kKvPipeline && deadline == Instant::max()) {
  if (!is_pipeline_) return;
  const std::lock_guard<std::mutex> lock(user_->mutex);
  ++user_->pipelines;
}

StreamLimit::~StreamLimit() {
  if (!held_.empty()) Drop(Now());
  if (!is_pipeline_) return;
  const std::lock_guard<std::mutex> lock(user_->mutex);
  if (--user_->pipelines == 0) user_->meter.ForgetPipelines();
}

void StreamLimit::Follow(const type::v1::RateLimit& limit) {
  operations_per_second_ = limit.operations_per_second();
  bytes_per_second_ = limit.bytes_per_second();
  const std::lock_guard<std::mutex> lock(user_->mutex);
  user_->meter.SetRates(operations_per_second_, bytes_per_second_);
}

RateMeter::Verdict StreamLimit::Admit(Instant now, RateMeter::Ask ask, double answer_bytes,
                                      size_t room_bytes, Bill* bill) {
  const auto expected_bytes = static_cast<uint64_t>(answer_bytes * bill->operations);
  ask.cost = bill->paid =
      user_->meter.CostOf(bill->operations, bill->request_bytes + expected_bytes);
  const bool has_room = user_->waiting_bytes + room_bytes <= UserLimits::kUserWaitingBytesMax &&
                        limits_->waiting_bytes_ + room_bytes <= UserLimits::kWaitingBytesMax;
  if (!has_room) ask.latest = now;
  const RateMeter::Verdict verdict = user_->meter.Admit(now, ask);
  if (verdict.admitted && verdict.at > now) {
    user_->waiting_bytes += room_bytes;
    limits_->waiting_bytes_ += room_bytes;
  }
  return verdict;
}

StreamLimit::Outcome StreamLimit::Offer(Instant now, absl::Cord request,
                                        bool is_answered_in_pages) {
  RateMeter::Ask ask;
  ask.fingerprint = absl::Hash<absl::Cord>()(request);
  const bool has_hidden_deadline = is_answered_in_pages && deadline_ == Instant::max();
  ask.latest = has_hidden_deadline ? now + kPauseMax : LatestStart(now, deadline_);
  ask.is_urgent = CarriesTurn(rpc_, request);
  Bill bill{CountOperations(rpc_, request), request.size()};
  const size_t room_bytes = request.size() + kHeldCallBytes;
  std::unique_lock<std::mutex> lock(user_->mutex);
  const double answer_bytes = is_answered_in_pages ? 0 : user_->answer_bytes[rpc_];
  const RateMeter::Verdict verdict = Admit(now, ask, answer_bytes, room_bytes, &bill);
  lock.unlock();
  Outcome outcome;
  if (verdict.admitted) {
    const bool waits = verdict.at > now;
    if (waits) outcome.delayed = bill.operations;
    held_.emplace(verdict.at, Held{std::move(request), bill, waits ? room_bytes : 0, now});
  } else {
    outcome.refused = bill.operations;
    outcome.refusal = Refusal(verdict.at - now);
  }
  Report(outcome);
  return outcome;
}

StreamLimit::Outcome StreamLimit::OfferPipeline(Instant now, absl::Cord request) {
  PipelineReader reader(request.Flatten());
  std::vector<PipelineEntry> entries;
  for (PipelineEntry entry; reader.Next(&entry);) entries.push_back(entry);
  if (!reader.ok()) {  // The front end refuses it as a whole.
    held_.emplace(now, Held{std::move(request), {}, 0, now});
    return {};
  }
  Instant times_out = Instant::max();
  if (reader.timeout_ms() != 0) times_out = now + std::chrono::milliseconds(reader.timeout_ms());
  RateMeter::Ask ask;
  ask.of_pipeline = is_pipeline_;
  ask.latest = LatestStart(now, std::min(times_out, deadline_));
  // A pipeline keeps the queue as long as it may be. The user's single calls must still fit in.
  if (is_pipeline_) ask.latest -= (ask.latest - now) / 4;
  Outcome outcome;
  PipelineWriter errors;
  auto slice = held_.end();
  for (const PipelineEntry& entry : entries) {
    ask.fingerprint = absl::Hash<absl::string_view>()(entry.request);
    Bill bill{1, entry.field.size()};
    const size_t room_bytes = entry.field.size() + kHeldOperationBytes;
    std::unique_lock<std::mutex> lock(user_->mutex);
    const double answer_bytes = entry.kind == PipelineKind::kSet ? 0 : user_->answer_bytes[rpc_];
    const RateMeter::Verdict verdict = Admit(now, ask, answer_bytes, room_bytes, &bill);
    lock.unlock();
    if (!verdict.admitted) {
      ++outcome.refused;
      const CallResult error = Refusal(verdict.at - now);
      errors.Add(entry.id, PipelineKind::kError,
                 EncodeOperationError(static_cast<int>(error.code), error.message, error.details));
      continue;
    }
    if (slice == held_.end() || verdict.at < slice->first || verdict.at > slice->first + kSliceTime)
      slice = held_.emplace(verdict.at, Held{{}, {}, 0, now, times_out});
    slice->second.message.Append(entry.field);
    slice->second.bill.Add(bill);
    if (verdict.at == now) continue;
    ++outcome.delayed;
    slice->second.room_bytes += room_bytes;
  }
  outcome.refusal.body = errors.Take();
  Report(outcome);
  return outcome;
}

std::optional<StreamLimit::Request> StreamLimit::TakeDue(Instant now) {
  if (due() > now) return std::nullopt;
  Held held = std::move(held_.extract(held_.begin()).mapped());
  ReturnRoom(held.room_bytes);
  unanswered_.Add(held.bill);
  if (held.times_out != Instant::max())
    held.message.Append(EncodeTimeoutField(held.times_out - now));
  return Request{std::move(held.message), now - held.since};
}

void StreamLimit::Drop(Instant now) {
  for (const auto& [at, held] : std::exchange(held_, {})) {
    ReturnRoom(held.room_bytes);
    const std::lock_guard<std::mutex> lock(user_->mutex);
    user_->meter.Correct(now, -held.bill.paid);
  }
}

void StreamLimit::ReturnRoom(size_t bytes) {
  if (bytes == 0) return;
  limits_->waiting_bytes_ -= bytes;
  const std::lock_guard<std::mutex> lock(user_->mutex);
  CHECK_GE(user_->waiting_bytes, bytes);
  user_->waiting_bytes -= bytes;
}

void StreamLimit::OnAnswered(Instant now, size_t operations, size_t bytes) {
  // The others began before the user had a limit.
  const size_t billed = std::min(operations, unanswered_.operations);
  if (billed == 0) return;
  const double share = static_cast<double>(billed) / unanswered_.operations;
  const auto request_bytes = static_cast<size_t>(unanswered_.request_bytes * share);
  const auto paid = std::chrono::duration_cast<Duration>(unanswered_.paid * share);
  unanswered_ = {unanswered_.operations - billed, unanswered_.request_bytes - request_bytes,
                 unanswered_.paid - paid};
  const double each = static_cast<double>(bytes) / operations;
  const std::lock_guard<std::mutex> lock(user_->mutex);
  RateMeter& meter = user_->meter;
  meter.Correct(now,
                meter.CostOf(billed, request_bytes + static_cast<size_t>(each * billed)) - paid);
  double& mean = user_->answer_bytes[rpc_];
  mean += (each - mean) * (mean == 0 ? 1 : std::min(billed / kOperationsAveraged, 1.0));
}

void StreamLimit::OnLateOperations(Instant now, size_t operations) {
  const std::lock_guard<std::mutex> lock(user_->mutex);
  user_->meter.Correct(now, user_->meter.CostOf(operations, 0));
}

Instant StreamLimit::OnPage(Instant now, size_t bytes) {
  const std::lock_guard<std::mutex> lock(user_->mutex);
  user_->meter.Correct(now, user_->meter.CostOf(0, bytes));
  if (bytes_per_second_ == 0) return now;
  return std::min({user_->meter.spent_at(), now + kPauseMax, LatestStart(now, deadline_)});
}

CallResult StreamLimit::Refusal(Duration retry_after) const {
  std::vector<std::string> rates;
  if (operations_per_second_ != 0)
    rates.push_back(absl::StrCat(operations_per_second_, " operations"));
  if (bytes_per_second_ != 0)
    rates.push_back(api::SizeText(static_cast<double>(bytes_per_second_)));
  CallResult result;
  result.code = absl::StatusCode::kResourceExhausted;
  result.message = absl::StrCat(
      "user ", name_, " may use ", absl::StrJoin(rates, " and "),
      " a second at each store, and this call cannot wait for its turn: send less at a time, allow "
      "more time, or raise the limit with `rasputin user limit`; not executed, retry later");
  rasputin::v1::ErrorDetail detail;
  detail.set_reason(rasputin::v1::ERROR_REASON_OVERLOADED);
  // Some libraries count in milliseconds, and must not come back early.
  const int64_t after_ms = std::chrono::ceil<std::chrono::milliseconds>(retry_after).count();
  detail.mutable_retry_after()->set_seconds(after_ms / 1000);
  detail.mutable_retry_after()->set_nanos(static_cast<int32_t>(after_ms % 1000 * 1'000'000));
  google::rpc::Status status;
  status.set_code(static_cast<int>(result.code));
  status.set_message(result.message);
  CHECK(status.add_details()->PackFrom(detail));
  result.details = status.SerializeAsString();
  return result;
}

void StreamLimit::Report(const Outcome& outcome) {
  if (outcome.delayed > 0) limits_->delayed_->Add(outcome.delayed);
  if (outcome.refused > 0) limits_->refused_->Add(outcome.refused);
}

}  // namespace rasputin::server
