// See heat_events.h.

#include "server/front/heat/heat_events.h"

#include <string>

#include "api/route/full_key.h"
#include "server/front/heat/window.h"

namespace rasputin::server::heat_map {

void HeatEvents::Add(admin::v1::HeatEventKind kind, uint64_t range, uint64_t other_range,
                     absl::string_view key) {
  std::deque<Event>& list = lists_[kind == admin::v1::HEAT_EVENT_KIND_LEADER ? 1 : 0];
  if (list.size() == kKeptMax) list.pop_front();
  list.push_back({kNoTime, range, other_range, kind, ShortKey(Shorten(key))});
}

void HeatEvents::Stamp(int64_t now_ms) {
  for (std::deque<Event>& list : lists_) {
    for (auto it = list.rbegin(); it != list.rend() && it->at_ms == kNoTime; ++it) {
      it->at_ms = now_ms;
    }
  }
}

void HeatEvents::Report(const Question& question, heat::v1::HeatReport* report) const {
  for (const std::deque<Event>& list : lists_) {
    size_t found = 0;
    for (auto it = list.rbegin(); it != list.rend() && it->at_ms >= question.since_ms; ++it) {
      const uint64_t collection_id = api::CollectionOf(it->key.view());
      if (it->at_ms == kNoTime || !IsShown(question.collection_id, collection_id)) continue;
      if (++found > kEventsShownMax) {
        report->set_events_omitted(report->events_omitted() + 1);
        continue;
      }
      heat::v1::ReportedEvent* reported = report->add_events();
      reported->set_key(std::string(it->key.view()));
      admin::v1::HeatEvent* event = reported->mutable_event();
      event->set_at_ms(static_cast<uint64_t>(it->at_ms + question.offset_ms));
      event->set_kind(it->kind);
      event->set_range_id(it->range);
      event->set_other_range_id(it->other_range);
      event->set_store_id(question.store_id);
    }
  }
}

}  // namespace rasputin::server::heat_map
