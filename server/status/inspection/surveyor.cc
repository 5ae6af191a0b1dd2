// See surveyor.h.

#include "server/status/inspection/surveyor.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr size_t kAskersMax = 32;
constexpr std::chrono::seconds kAnswerTimeout(1);

std::string ReasonOfSilence(const absl::Status& status) {
  return absl::IsDeadlineExceeded(status) ? "nothing came within a second"
                                          : ToUtf8(status.message());
}

// What the other side of a recovery says of ranges belongs to another history.
void SeparateSides(uint64_t own_store, SurveyedStore* store) {
  const auto& lost = store->answer.forgotten_store_ids();
  if (!store->declared_lost && std::count(lost.begin(), lost.end(), own_store) == 0) return;
  store->contact =
      store->answered() ? SurveyedStore::Contact::kOtherSide : SurveyedStore::Contact::kSilent;
  store->answer.Clear();
}

}  // namespace

Survey Surveyor::Ask(inspection::v1::InspectRequest request) const {
  Survey survey = ports_.begin_survey(/*with_ranges=*/request.has_health());
  survey.now_ms = ports_.wall_us() / 1000;
  request.set_cluster_id(survey.cluster_id);
  request.set_now_ms(survey.now_ms);
  std::atomic<size_t> next{0};
  const auto ask_others = [&] {
    pthread_setname_np(pthread_self(), "survey-call");
    for (size_t i = next++; i < survey.stores.size(); i = next++) {
      SurveyedStore& store = survey.stores[i];
      if (store.id() == survey.own_store_id) continue;
      AskOther(request, &store);
      SeparateSides(survey.own_store_id, &store);
    }
  };
  std::vector<std::thread> askers;
  while (askers.size() + 1 < std::min(survey.stores.size(), kAskersMax)) {
    askers.emplace_back(ask_others);
  }
  inspection::v1::InspectResponse own_answer = ports_.report(request);
  for (std::thread& asker : askers) asker.join();
  for (SurveyedStore& store : survey.stores) {
    if (store.id() != survey.own_store_id) continue;
    store.contact = SurveyedStore::Contact::kAnswered;
    store.answer.Swap(&own_answer);
  }
  return survey;
}

void Surveyor::AskOther(const inspection::v1::InspectRequest& request, SurveyedStore* store) const {
  using Contact = SurveyedStore::Contact;
  const auto sent_us = static_cast<int64_t>(ports_.wall_us());
  const absl::Status status = ports_.call_peer(store->descriptor.peer_address(), kInspectPath,
                                               request, &store->answer, kAnswerTimeout);
  if (!status.ok()) {
    store->answer.Clear();
    store->contact = Contact::kSilent;
    store->failure = ReasonOfSilence(status);
    return;
  }
  inspection::v1::InspectResponse& answer = store->answer;
  const bool is_it =
      answer.cluster_id() == request.cluster_id() && answer.store_id() == store->id();
  store->contact = is_it ? Contact::kAnswered : Contact::kAbsent;
  if (!is_it && answer.store_id() != 0) {
    // A successor at the same address is asked under its own id, and must not count twice.
    const std::string program = answer.program();
    answer.Clear();
    answer.set_program(program);
    return;
  }
  // The other clock was read at some time during the call.
  const auto received_us = std::max(sent_us, static_cast<int64_t>(ports_.wall_us()));
  const auto other_us = static_cast<int64_t>(std::min<uint64_t>(answer.wall_us(), INT64_MAX));
  store->clock_offset_ms = (other_us - std::clamp(other_us, sent_us, received_us)) / 1000;
}

}  // namespace rasputin::server
