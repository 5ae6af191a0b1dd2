// Asks all stores one question at the same time, and collects their answers.
//
// It asks its own node directly, and the others by a unary call that passes neither node's front
// end. A survey blocks for about a second if a store is silent. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYOR_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYOR_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

inline constexpr char kInspectPath[] = "/rasputin.inspection.v1.InspectionService/Inspect";

class Surveyor {
 public:
  struct Ports {
    // See NodeReporter.
    std::function<Survey(bool with_ranges)> begin_survey;
    std::function<inspection::v1::InspectResponse(const inspection::v1::InspectRequest&)> report;
    PeerCaller call_peer;
    std::function<uint64_t()> wall_us;
  };

  explicit Surveyor(Ports ports) : ports_(std::move(ports)) {}

  // The request needs only its topic.
  Survey Ask(inspection::v1::InspectRequest request) const;

 private:
  void AskOther(const inspection::v1::InspectRequest& request, SurveyedStore* store) const;

  const Ports ports_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYOR_H_
