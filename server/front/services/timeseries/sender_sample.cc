// See sender_sample.h.

#include "server/front/services/timeseries/sender_sample.h"

#include <algorithm>
#include <iterator>

#include "server/front/services/timeseries/otlp_labels.h"
#include "server/front/services/timeseries/otlp_resource.h"
#include "server/front/services/timeseries/refusal_tally.h"

namespace rasputin::server {
namespace {

constexpr int kSampledAttributesMax = 48;
constexpr size_t kSampledNameBytes = 100;

inspection::v1::SenderResource DescribeSampled(const type::v1::Collection& collection,
                                               const SdkExport& sent) {
  OtlpResource resource;
  resource.Read(sent.bytes, ResourceChoice(collection.options()));
  inspection::v1::SenderResource shown;
  shown.set_resource(sent.parting);
  shown.set_collection(collection.name());
  shown.set_name(TalliedText(resource.sender, kSampledNameBytes));
  shown.set_metric(TalliedText(sent.metric, kSampledNameBytes));
  shown.set_first_ms(sent.time_ms);
  for (const auto& [name, value] :
       resource.has_instance_id ? resource.labels : resource.attributes.labels()) {
    if (shown.attributes_size() == kSampledAttributesMax) break;
    inspection::v1::SenderResource::Attribute* const attribute = shown.add_attributes();
    attribute->set_name(TalliedText(name, kSampledNameBytes));
    attribute->set_value_hash(static_cast<uint32_t>(MixIntoHash(0, value)));
  }
  return shown;
}

}  // namespace

void SenderSample::Add(Instant now, uint64_t target, const type::v1::Collection& collection,
                       const SdkExport& sent) {
  if (now >= forgets_at_) ForgetSilent(now);
  if (sent.start_ns == 0) return;
  const uint64_t sender = MixIntoHash(MixIntoHash(sent.declared, target), sent.start_ns);
  if (senders_.size() == kSendersMax && sender > senders_.rbegin()->first) return;
  std::vector<Resource>& resources = senders_[sender];
  if (senders_.size() > kSendersMax) senders_.erase(std::prev(senders_.end()));
  auto found = std::find_if(resources.begin(), resources.end(), [&sent](const Resource& one) {
    return one.shown.resource() == sent.parting;
  });
  if (found == resources.end()) {
    if (resources.size() == kResourcesMax) return;
    found = resources.insert(found, {DescribeSampled(collection, sent), now});
    found->shown.set_sender(sender);
  }
  found->seen_at = now;
  found->shown.set_first_ms(std::min(found->shown.first_ms(), sent.time_ms));
  found->shown.set_last_ms(std::max(found->shown.last_ms(), sent.time_ms));
}

void SenderSample::Report(Instant now, inspection::v1::StoreHealth* health) const {
  const auto is_recent = [now](const Resource& one) { return now < one.seen_at + kKeptFor; };
  size_t reported = 0;
  for (const auto& [sender, resources] : senders_) {
    const auto recent = std::count_if(resources.begin(), resources.end(), is_recent);
    if (recent < (reported < kReportedSenders ? 1 : 2)) continue;
    for (const Resource& one : resources) {
      if (is_recent(one)) *health->add_sender_resources() = one.shown;
    }
    if (++reported == 2 * kReportedSenders) return;
  }
}

void SenderSample::ForgetSilent(Instant now) {
  forgets_at_ = now + std::chrono::minutes(1);
  for (auto one = senders_.begin(); one != senders_.end();) {
    std::erase_if(one->second,
                  [now](const Resource& old) { return now >= old.seen_at + kKeptFor; });
    one = one->second.empty() ? senders_.erase(one) : std::next(one);
  }
}

}  // namespace rasputin::server
