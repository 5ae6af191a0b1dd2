// See slow_calls.h.

#include "server/loop/intake/slow_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/route/prefix.h"
#include "api/wire/flat_fields.h"
#include "server/front/ports/call_timeline.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr size_t kSlowUserBytesMax = 256;
constexpr Duration kLimitedSamplePeriod = std::chrono::seconds(1);
// A client's deadline passes a little earlier than the one that the node has computed from it.
constexpr Duration kDeadlineSkewMax = std::chrono::milliseconds(50);

admin::v1::CallPhase ToCallPhase(range::Phase phase) {
  static_assert(admin::v1::CALL_PHASE_ROUTING + range::kPhaseCount - 1 ==
                admin::v1::CALL_PHASE_OTHER);
  return static_cast<admin::v1::CallPhase>(admin::v1::CALL_PHASE_ROUTING + static_cast<int>(phase));
}

const char* NameOfPhase(admin::v1::CallPhase phase) {
  constexpr const char* kNames[] = {"",      "limit",       "routing",  "admission",
                                    "locks", "replication", "applying", "other"};
  return kNames[phase];
}

void AddPhaseTimes(Duration limited_for, const range::PhaseTimes& times,
                   admin::v1::SlowCall* call) {
  std::vector<std::pair<Duration, admin::v1::CallPhase>> phases = {
      {limited_for, admin::v1::CALL_PHASE_LIMIT}};
  for (size_t i = 0; i < range::kPhaseCount; ++i) {
    phases.emplace_back(times.spent[i], ToCallPhase(static_cast<range::Phase>(i)));
  }
  std::sort(phases.rbegin(), phases.rend());
  for (const auto& [duration, phase] : phases) {
    const int64_t duration_us = duration / std::chrono::microseconds(1);
    if (duration_us <= 0) break;
    admin::v1::PhaseTime* time = call->add_phases();
    time->set_phase(phase);
    time->set_duration_us(duration_us);
    call->set_duration_us(call->duration_us() + duration_us);
  }
}

// The rows of other types of collections have keys that no permission speaks of.
void AddPlaceOfCall(CallTimeline::Place place, const api::Router* router,
                    admin::v1::SlowCall* call) {
  call->set_range_id(place.range);
  call->set_leader_store_id(place.store);
  call->set_collection_id(place.collection);
  if (router == nullptr || !place.key.has_value()) return;
  const std::string* name = router->CollectionName(place.collection);
  const type::v1::Collection* known = name == nullptr ? nullptr : router->FindCollection(*name);
  if (known == nullptr || known->id() != place.collection ||
      known->type() != type::v1::COLLECTION_TYPE_KV) {
    return;
  }
  call->set_collection(*name);
  call->set_key(*std::move(place.key));
  call->set_key_is_cut(place.key_is_cut);
}

std::string SentenceOfSlowCall(const admin::v1::SlowCall& call) {
  std::string text = absl::StrCat("A call of ", call.method(), " took ", call.duration_us() / 1000,
                                  " ms. code=", call.code());
  for (const admin::v1::PhaseTime& time : call.phases()) {
    if (time.duration_us() < 1000) break;
    absl::StrAppend(&text, " ", NameOfPhase(time.phase()), "_ms=", time.duration_us() / 1000);
  }
  if (call.stuck_in() != admin::v1::CALL_PHASE_UNSPECIFIED) {
    absl::StrAppend(&text, " stuck_in=", NameOfPhase(call.stuck_in()));
  }
  if (call.range_id() != 0) absl::StrAppend(&text, " range=", call.range_id());
  if (call.leader_store_id() != 0) absl::StrAppend(&text, " leader=", call.leader_store_id());
  if (!call.user().empty()) absl::StrAppend(&text, " user=\"", absl::CEscape(call.user()), "\"");
  if (!call.tag().empty()) absl::StrAppend(&text, " tag=", call.tag());
  if (!call.traceparent().empty()) absl::StrAppend(&text, " traceparent=", call.traceparent());
  return text;
}

bool MayReadKeyOfCall(const Sight& sight, const admin::v1::SlowCall& call) {
  return sight.MayRead(call.collection(), call.key(),
                       call.key_is_cut() ? api::EndOfPrefix(call.key()) : call.key() + '\0');
}

}  // namespace

void SlowCalls::Add(const ClockReading& now, const ServerCall& call, const std::string& method,
                    absl::StatusCode code, const api::Router* router) {
  CallTimeline::Summary summary = call.timeline != nullptr
                                      ? call.timeline->Summarize(now.boot)
                                      : CallTimeline(call.started()).Summarize(now.boot);
  // A stream takes as long as its data and its client need, so only its waits make it slow.
  Duration waited = summary.times.Total();
  if (call.shape() != CallShape::kUnary && call.shape() != CallShape::kPipeline) {
    waited -= summary.times[range::Phase::kOther];
  }
  if (waited + call.limited_for <= kDurationMin) return;
  Kept kept;
  kept.is_only_limited = waited <= kDurationMin;
  if (kept.is_only_limited) {
    if (now.boot < next_limited_) return;
    next_limited_ = now.boot + kLimitedSamplePeriod;
  }
  if (code == absl::StatusCode::kCancelled && now.boot + kDeadlineSkewMax >= call.deadline()) {
    code = absl::StatusCode::kDeadlineExceeded;
  }
  admin::v1::SlowCall& slow = kept.call;
  slow.set_at_ms(now.wall_us / 1000);
  slow.set_method(method);
  slow.set_code(absl::StatusCodeToString(code));
  slow.set_user(ToUtf8(call.UserName().substr(0, kSlowUserBytesMax)));
  slow.set_tag(std::string(call.labels.tag()));
  slow.set_traceparent(std::string(call.labels.traceparent()));
  AddPhaseTimes(call.limited_for, summary.times, &slow);
  if (code != absl::StatusCode::kOk) slow.set_stuck_in(ToCallPhase(summary.times.last));
  AddPlaceOfCall(std::move(summary.place), router, &slow);
  if (!kept.is_only_limited) LogIfDue(now.boot, slow);
  Keep(std::move(kept));
}

void SlowCalls::Keep(Kept kept) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto is_limited = [](const Kept& one) { return one.is_only_limited; };
  if (kept.is_only_limited && static_cast<size_t>(std::count_if(kept_.begin(), kept_.end(),
                                                                is_limited)) >= kLimitedKeptMax) {
    kept_.erase(std::find_if(kept_.begin(), kept_.end(), is_limited));
  }
  if (kept_.size() == kKeptMax) kept_.pop_front();
  kept_.push_back(std::move(kept));
}

// The log has a limit of its own, but thousands of calls may be slow at once, and it would have
// each line made.
void SlowCalls::LogIfDue(Instant now, const admin::v1::SlowCall& call) {
  if (now >= minute_ends_) {
    minute_ends_ = now + std::chrono::minutes(1);
    lines_left_ = kLinesPerMinuteMax;
  }
  if (lines_left_ == 0) {
    ++unlogged_;
    return;
  }
  --lines_left_;
  std::string line = SentenceOfSlowCall(call);
  if (unlogged_ > 0) absl::StrAppend(&line, " earlier_unlogged=", std::exchange(unlogged_, 0));
  LOG(INFO) << line << " event=slow-call";
}

std::vector<admin::v1::SlowCall> SlowCalls::Newest(size_t max) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<admin::v1::SlowCall> newest;
  for (auto one = kept_.rbegin(); one != kept_.rend() && newest.size() < max; ++one) {
    newest.push_back(one->call);
  }
  return newest;
}

void RemoveKeyOfSlowCall(admin::v1::SlowCall* call) {
  call->clear_collection();
  call->clear_key();
  call->clear_key_is_cut();
}

// This runs in the event loop, so it parses only the slow calls. What it cannot read is left out.
absl::Cord WithholdKeysOfSlowCalls(const Sight& sight, absl::Cord overview) {
  using Overview = admin::v1::GetOverviewResponse;
  std::string rest;
  Overview judged;
  for (api::FlatFields fields(overview.Flatten()); fields.Next();) {
    admin::v1::SlowCall call;
    if (fields.tag() != api::BytesTag(Overview::kSlowCallsFieldNumber)) {
      absl::StrAppend(&rest, fields.encoded());
    } else if (call.ParseFromString(std::string(fields.bytes()))) {
      call.DiscardUnknownFields();  // Those of a newer node might have keys.
      if (call.has_key() && !MayReadKeyOfCall(sight, call)) {
        RemoveKeyOfSlowCall(&call);
        call.set_key_withheld(true);
      }
      *judged.add_slow_calls() = std::move(call);
    }
  }
  return absl::Cord(rest + judged.SerializeAsString());
}

}  // namespace rasputin::server
