// See subscriber_name.h.

#include "tests/sim/transactions/subscriber_name.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "rasputin/change/v1/change.pb.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

// Each attempt has a name of its own, because one that fails may have been executed.
void SubscriberName::Create() {
  if (stage_->ending) return;
  change::v1::CreateSubscriberRequest request;
  request.set_collection(stage_->collection);
  request.set_start(span_.start);
  request.set_end(span_.end);
  request.set_name(absl::StrCat("name", ++attempts_));
  stage_->Call(Rpc::kChangeCreateSubscriber, request,
               [this, text = request.name()](const Reply& reply) {
                 if (!reply.ok()) return stage_->After(50 * kMillisecond, [this] { Create(); });
                 const auto made = Parse<change::v1::CreateSubscriberResponse>(reply.body);
                 const uint64_t origin = made.subscriber().complete_to();
                 life_ = &lives_.emplace_back(Life{text, origin, origin, {origin}});
               });
}

void SubscriberName::Replace(const Claim& claim) {
  if (claim.life != life_) return;
  life_ = nullptr;
  Create();
}

SubscriberName::Claim SubscriberName::Ask(bool resumes) {
  return {life_, resumes, life_->stored, stage_->now()};
}

void SubscriberName::OnBegun(uint64_t mark, Claim* claim) {
  Life& life = *claim->life;
  claim->begun = stage_->now();
  if (claim->resumes) return;
  if (mark < claim->stored || life.processed.count(mark) == 0) {
    stage_->Violate("Named Subscribers",
                    absl::StrCat(life.text, " goes on at ", VersionText(mark), ", although ",
                                 VersionText(claim->stored), " was stored and at most ",
                                 VersionText(*life.processed.rbegin()), " was processed"));
  }
  if (mark > life.origin) stage_->Hit(Situation::kNameTakenOver);
  life.stored = std::max(life.stored, mark);
  life.taken_over = std::max(life.taken_over, claim->asked);
}

void SubscriberName::Acknowledge(const Claim& claim, uint64_t mark, const std::string& position) {
  Life* const life = claim.life;
  change::v1::AcknowledgeRequest request;
  request.set_collection(stage_->collection);
  request.set_name(life->text);
  request.set_position(position);
  const bool is_fenced = life->taken_over > claim.begun;
  if (!is_fenced) life->processed.insert(mark);
  stage_->Call(Rpc::kChangeAcknowledge, request, [this, life, mark, is_fenced](const Reply& reply) {
    if (!reply.ok()) return;
    if (is_fenced)
      stage_->Violate("Named Subscribers", "a stream that has lost its name acknowledges");
    life->stored = std::max(life->stored, mark);
    ++stage_->totals["positions acknowledged"];
  });
}

}  // namespace rasputin::sim::transactions
