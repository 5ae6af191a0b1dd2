// See heat_events.h.

#include "server/heat/heat_events.h"

#include <string>

#include "client/route/full_key.h"
#include "server/heat/window.h"

namespace rasputin::server::heat_map {

void HeatEvents::AddBoundary(admin::v1::HeatEventKind kind, uint64_t left, uint64_t right,
                             absl::string_view key) {
  if (boundaries_.size() == kKeptMax) boundaries_.pop_front();
  boundaries_.push_back({kNoTime, left, right, kind, ShortKey(Shorten(key))});
}

void HeatEvents::AddLeadership(uint64_t range) {
  if (leaderships_.size() == kKeptMax) leaderships_.pop_front();
  leaderships_.push_back({kNoTime, range});
}

void HeatEvents::Stamp(int64_t now_ms) {
  const auto stamp = [now_ms](auto& events) {
    for (auto it = events.rbegin(); it != events.rend() && it->at_ms == kNoTime; ++it) {
      it->at_ms = now_ms;
    }
  };
  stamp(boundaries_);
  stamp(leaderships_);
}

void HeatEvents::Report(const Question& question, const client::Router& router,
                        heat::v1::HeatReport* report) const {
  size_t added = 0;
  const auto omit = [report] { report->set_events_omitted(report->events_omitted() + 1); };
  const auto add = [&](int64_t at_ms, admin::v1::HeatEventKind kind, uint64_t range, uint64_t other,
                       absl::string_view key) {
    if (at_ms == kNoTime || !IsShown(question.collection_id, client::CollectionOf(key))) return;
    if (added == kEventsShownMax) return omit();
    ++added;
    heat::v1::ReportedEvent* reported = report->add_events();
    reported->set_key(std::string(Shorten(key)));
    admin::v1::HeatEvent* event = reported->mutable_event();
    event->set_at_ms(static_cast<uint64_t>(at_ms + question.offset_ms));
    event->set_kind(kind);
    event->set_range_id(range);
    event->set_other_range_id(other);
    event->set_store_id(question.store_id);
  };
  for (auto it = boundaries_.rbegin(); it != boundaries_.rend(); ++it) {
    if (it->at_ms < question.since_ms) break;
    add(it->at_ms, it->kind, it->left, it->right, it->key.view());
  }
  added = 0;
  for (auto it = leaderships_.rbegin(); it != leaderships_.rend(); ++it) {
    if (it->at_ms < question.since_ms) break;
    if (added == kEventsShownMax && question.collection_id == 0) {
      omit();  // This saves the search for the range.
    } else if (const auto* range = router.Find(it->range); range != nullptr) {
      add(it->at_ms, admin::v1::HEAT_EVENT_KIND_LEADER, it->range, 0, range->start_key());
    }
  }
}

}  // namespace rasputin::server::heat_map
