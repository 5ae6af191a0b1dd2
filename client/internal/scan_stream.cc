// See scan_stream.h.

#include "client/internal/scan_stream.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/route/prefix.h"
#include "api/text/reason.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/attempts.h"
#include "client/internal/error_table.h"
#include "client/internal/fork_guard.h"
#include "client/internal/grpc_error.h"
#include "client/internal/response_stream.h"
#include "client/limits.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using kv::v1::ScanRequest;
using kv::v1::ScanResponse;

constexpr char kScanPath[] = "/rasputin.kv.v1.KvService/Scan";
// A call gives up at most this long before its deadline.
constexpr auto kPageTimeMin = std::chrono::milliseconds(50);
// The status of a stream follows its last response at once, or else the scan does without it.
constexpr auto kScanStatusTime = std::chrono::seconds(1);

// Narrows a scan to what follows a response. Returns false if no key can follow.
bool GoOnBehind(const ScanResponse& page, ScanRequest* request) {
  const std::string& resume_key = page.resume_key();
  if (request->reverse()) {
    if (!page.rows().empty()) request->set_end(page.rows().rbegin()->key());
    if (!resume_key.empty() && (request->end().empty() || resume_key < request->end())) {
      request->set_end(resume_key);
    }
  } else {
    if (!page.rows().empty()) {
      request->set_start(KeyAfter(page.rows().rbegin()->key()));
      if (request->start().empty()) return false;
    }
    if (resume_key > request->start()) request->set_start(resume_key);
  }
  return request->end().empty() || request->start() < request->end();
}

class ScanStream : public Reader<ScanResponse> {
 public:
  using Clock = std::chrono::steady_clock;

  ScanStream(Caller caller, ScanRequest request, Clock::time_point end)
      : caller_(std::move(caller)), request_(std::move(request)), end_(end) {}

 private:
  using Stream = ResponseStream<ScanResponse>;
  using WallClock = std::chrono::system_clock;

  absl::StatusOr<bool> Read(ScanResponse* page) override {
    if (ended_) return false;
    absl::Status status = stream_ == nullptr ? Begin(page) : GoOn(page);
    if (status.ok()) status = Take(page);
    // The node keeps history for as long as the call is open.
    if (!status.ok() || ended_) stream_.reset();
    if (!status.ok()) return Explain(status);
    return true;
  }

  absl::Status Begin(ScanResponse* page) {
    const ClientOptions& options = caller_.options();
    if (absl::Status within = CheckLimits(SizesOf(request_), options.limits); !within.ok()) {
      return within;
    }
    // A node that is cut off must leave time for another.
    patience_ = caller_.EndpointCount() > 1 ? options.deadline / 2 : options.deadline;
    if (options.attempt_time_max.count() != 0) {
      patience_ = std::min(patience_, options.attempt_time_max);
    }
    return Open(end_, std::nullopt, page);
  }

  absl::Status GoOn(ScanResponse* page) {
    if (absl::Status usable = stream_.get_deleter().Check(); !usable.ok()) return usable;
    const Clock::time_point until = std::min(end_, Clock::now() + caller_.options().deadline);
    const grpc::Status read = Receive(until - Clock::now(), page);
    if (read.ok()) return absl::OkStatus();
    if (WaitOptions{caller_.cancellation()}.IsCancelled()) return CancelledByCaller();
    const CallError error = ErrorOf(read);
    const bool is_final =
        FailureOfAttempt(error) == api::Failure::kFinal && !AttemptJudge::ExecutesNothing(error);
    if (is_final || Clock::now() >= until) return ToAbslStatus(error);
    return Open(until, read, page);
  }

  // Finds a node that gives a response. The failure of the former stream counts as the first
  // attempt, so that the client leaves its node.
  absl::Status Open(Clock::time_point until, std::optional<grpc::Status> broken,
                    ScanResponse* page) {
    CallPlan plan{&request_.collection(), &request_.start()};
    plan.stale = request_.staleness_max_ms() != 0;
    plan.follower = request_.at() != 0 || request_.snapshot() || plan.stale;
    plan.attempt_time_max = Clock::duration::zero();
    plan.wait.until = until;
    plan.waiting = true;
    if (broken.has_value()) plan.first_choice = &stream_->channel();
    return caller_.Call(plan, [&](const Caller::Channel& channel, grpc::ClientContext* attempt) {
      const std::optional<grpc::Status> former = std::exchange(broken, std::nullopt);
      if (former.has_value() && channel == stream_->channel()) return *former;
      const auto deadline = end_ == Clock::time_point::max()
                                ? Stream::Deadline::max()
                                : WallClock::now() + (end_ - Clock::now());
      stream_.reset(new Stream(channel, kScanPath, request_, caller_.cancellation(),
                               caller_.options().cluster_id, deadline));
      return Receive(attempt->deadline() - WallClock::now(), page);
    });
  }

  grpc::Status Receive(std::chrono::nanoseconds time_left, ScanResponse* page) {
    grpc::Status read =
        stream_->Read(std::min<std::chrono::nanoseconds>(patience_, time_left), page);
    if (stream_->complete()) {
      page->Clear();
      page->set_read_version(read_version_.value_or(0));
      return grpc::Status::OK;
    }
    // Over a slow link, one response may need more than the time of an attempt.
    if (read.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      patience_ = std::min(2 * patience_, caller_.options().deadline);
    }
    return read;
  }

  // Makes the request say what is still to be read.
  absl::Status Take(ScanResponse* page) {
    const uint64_t version = page->read_version();
    if (!request_.each_page() && request_.staleness_max_ms() == 0) {
      if (read_version_.value_or(version) != version) {
        return api::Because(api::Reason::kNodeTooOld,
                            UnmetConditionError(absl::StrCat(
                                "the node cannot show a scan at one moment; ", kUpgradeAdvice)));
      }
      if (request_.at() == 0) request_.set_at(version);
      request_.clear_snapshot();
      request_.clear_at_least_version();
      request_.clear_consistency();
    }
    read_version_ = std::min(read_version_.value_or(version), version);
    page->set_read_version(*read_version_);
    const auto rows = static_cast<uint64_t>(page->rows_size());
    const bool is_full = request_.limit() != 0 && rows >= request_.limit();
    ended_ = is_full || !page->more() || !GoOnBehind(*page, &request_);
    if (request_.limit() != 0 && !is_full) request_.set_limit(request_.limit() - rows);
    page->set_more(!ended_);
    // A node would take a cancellation for a scan that was given up.
    if (ScanResponse none; ended_ && !stream_->complete()) stream_->Read(kScanStatusTime, &none);
    return absl::OkStatus();
  }

  absl::Status Explain(const absl::Status& error) const {
    const bool mute =
        absl::IsDeadlineExceeded(error) && ReasonOf(error) == v1::ERROR_REASON_UNSPECIFIED;
    if (!mute) return error;
    if (Clock::now() + kPageTimeMin >= end_) {
      return absl::DeadlineExceededError("the scan had not come to its end");
    }
    return absl::DeadlineExceededError(
        absl::StrCat("nothing arrived for ", TimeText(caller_.options().deadline),
                     ": the node may hang, or a range may have no leader"));
  }

  const Caller caller_;
  ScanRequest request_;
  const Clock::time_point end_;
  std::chrono::milliseconds patience_{0};  // A node gets this long for a response.
  std::optional<uint64_t> read_version_;
  bool ended_ = false;
  ForkGuarded<Stream> stream_;
};

}  // namespace

std::unique_ptr<Reader<ScanResponse>> OpenScanStream(Caller caller, ScanRequest request,
                                                     Caller::Clock::time_point end) {
  return std::make_unique<ScanStream>(std::move(caller), std::move(request), end);
}

std::string KeyAfter(const std::string& key) {
  return key.size() < ClientLimits().key_bytes_max ? key + '\0' : api::EndOfPrefix(key);
}

}  // namespace rasputin::client
