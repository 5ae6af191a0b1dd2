// See subscriber.h.

#include "tests/sim/collections/subscriber.h"

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"

namespace rasputin::sim::collections {

void Subscriber::Start() {
  if (stopped_) return;
  change::v1::SubscribeRequest request;
  request.set_collection(collection_);
  request.set_after(mark_);
  unmarked_.clear();
  const auto page = [this](const absl::Cord& bytes) {
    if (!stopped_) OnPage(Parse<change::v1::SubscribeResponse>(bytes));
    return !stopped_;
  };
  const auto ended = [this](const Reply& reply) {
    if (reply.reason == v1::ERROR_REASON_HISTORY_GONE) mark_ = 0;
    if (reply.code == absl::StatusCode::kInvalidArgument) stage_->Violate("Errors", reply.message);
    stage_->After(stage_->random.ExponentialNs((stage_->ending ? 20 : 200) * kMillisecond),
                  [this] { Start(); });
  };
  stage_->Stream(Rpc::kChangeSubscribe, request, page, ended, 60 * kSecond);
}

void Subscriber::Stop(std::vector<Feed>* feeds) {
  stopped_ = true;
  for (Feed& feed : feeds_) feeds->push_back(std::move(feed));
}

void Subscriber::OnPage(const change::v1::SubscribeResponse& page) {
  if (mark_ == 0) {
    mark_ = page.complete_to();
    feeds_.push_back({collection_, mark_, mark_});
  }
  for (const change::v1::Change& change : page.changes()) {
    if (change.version() <= mark_ ||
        (!unmarked_.empty() && change.version() < unmarked_.back().version())) {
      stage_->Violate("Marks",
                      absl::StrCat("a change of ", collection_, " comes out of order at the mark ",
                                   mark_, ": ", api::MessageText(change)));
    }
    unmarked_.push_back(change);
  }
  if (page.complete_to() < mark_) stage_->Violate("Marks", "a mark has fallen in " + collection_);
  feeds_.back().mark = mark_ = page.complete_to();
  auto next = unmarked_.begin();
  for (; next != unmarked_.end() && next->version() <= mark_; ++next) {
    feeds_.back().changes.push_back(std::move(*next));
    ++stage_->totals["changes delivered: " + collection_];
  }
  unmarked_.erase(unmarked_.begin(), next);
  if (!page.partial() && !unmarked_.empty())
    stage_->Violate("Marks", "a response ends within a version, and does not say so");
}

}  // namespace rasputin::sim::collections
