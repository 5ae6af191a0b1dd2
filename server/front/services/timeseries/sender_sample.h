// Keeps a sample of the SDKs that send to this node, with the resources under which they came.
//
// `rasputin doctor` joins the samples of all nodes, since gateways usually send to different ones,
// and names a sender that runs under two resources at once. The sample has the lowest hashes, so
// nodes choose the same senders (bottom-k sampling). It never changes what is stored. The class is
// deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SENDER_SAMPLE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SENDER_SAMPLE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class SenderSample {
 public:
  static constexpr Duration kKeptFor = std::chrono::minutes(10);
  static constexpr size_t kSendersMax = 1024;
  static constexpr size_t kResourcesMax = 4;  // Of one sender.
  // A report begins with this many senders, and as many further ones with several resources.
  static constexpr size_t kReportedSenders = 8;

  // Each `target` has series of its own.
  void Add(Instant now, uint64_t target, const type::v1::Collection& collection,
           const SdkExport& sent);
  void Report(Instant now, inspection::v1::StoreHealth* health) const;

 private:
  struct Resource {
    inspection::v1::SenderResource shown;
    Instant seen_at;
  };

  void ForgetSilent(Instant now);

  std::map<uint64_t, std::vector<Resource>> senders_;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SENDER_SAMPLE_H_
