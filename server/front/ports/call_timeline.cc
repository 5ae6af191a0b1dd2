// See call_timeline.h.

#include "server/front/ports/call_timeline.h"

#include <chrono>

#include "api/route/full_key.h"

namespace rasputin::server {
namespace {

// A call that ends within this time after a step was stuck where that step was.
constexpr consensus::Duration kAfterStepMax = std::chrono::milliseconds(100);

CallTimeline::Place PlaceOfStep(const CallStep& step) {
  CallTimeline::Place place{step.range, step.store, step.collection, std::nullopt};
  if (step.key.size() < api::kKeyPrefixBytes) return place;
  const absl::string_view key = api::UserKeyOf(step.key);
  place.collection = api::CollectionOf(step.key);
  place.key = std::string(key.substr(0, CallTimeline::kKeyBytesMax));
  place.key_is_cut = key.size() > CallTimeline::kKeyBytesMax;
  return place;
}

}  // namespace

CallTimeline::CallTimeline(consensus::Instant started) {
  clock_.since = started;
  clock_.times.last = range::Phase::kOther;
}

void CallTimeline::Add(const CallStep& step) {
  switch (step.kind) {
    case CallStep::Kind::kMark:
      if (!marked_.key.has_value()) marked_ = PlaceOfStep(step);
      // A mark that only brings a key must leave its time to the steps that are under way.
      if (step.times.last == clock_.times.last) break;
      last_of_step_.reset();
      clock_.Enter(step.ended, step.times.last);
      break;
    case CallStep::Kind::kUnderWay:
      if (under_way_.has_value() && under_way_->step.ended == step.ended &&
          under_way_->step.began <= step.began) {
        break;
      }
      under_way_ = {step, PlaceOfStep(step)};
      under_way_->step.key = {};
      break;
    case CallStep::Kind::kFinished:
      if (under_way_.has_value() && under_way_->step.began == step.began &&
          (under_way_->step.range == step.range || under_way_->step.range == 0)) {
        under_way_.reset();
      }
      if (step.ended - step.began > longest_) {
        longest_ = step.ended - step.began;
        place_ = PlaceOfStep(step);
      }
      Count(step);
      break;
  }
}

void CallTimeline::Count(const CallStep& step) {
  const range::Phase marked = clock_.times.last;
  clock_.Enter(step.began, marked);
  if (step.ended <= clock_.since) return;
  clock_.times.AddSpan(step.ended - clock_.since, step.times, step.times.last);
  clock_.times.last = marked;
  clock_.since = step.ended;
  last_of_step_ = step.times.last;
}

CallTimeline::Summary CallTimeline::Summarize(consensus::Instant ended) const {
  CallTimeline whole = *this;
  if (under_way_.has_value()) {
    CallStep step = under_way_->step;
    if (ended > step.ended) step.times[step.times.last] += ended - step.ended;
    step.ended = ended;
    if (step.ended - step.began > longest_) whole.place_ = under_way_->place;
    whole.Count(step);
  }
  Summary summary{whole.clock_.Read(ended), whole.place_};
  if (whole.last_of_step_.has_value() && ended - whole.clock_.since <= kAfterStepMax) {
    summary.times.last = *whole.last_of_step_;
  }
  if (!summary.place.key.has_value() && marked_.key.has_value()) {
    summary.place.collection = marked_.collection;
    summary.place.key = marked_.key;
    summary.place.key_is_cut = marked_.key_is_cut;
  }
  return summary;
}

}  // namespace rasputin::server
