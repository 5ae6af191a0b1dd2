// Shows the lag of named subscribers as Prometheus text.
//
// SubscriberWatch has bounded the number of series. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_SUBSCRIBER_LAG_TEXT_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_SUBSCRIBER_LAG_TEXT_H_

#include <string>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"

namespace rasputin::server {

// Without `shows_names`, each label is the CRC-32 of its name.
std::string RenderSubscriberLags(const std::vector<inspection::v1::SubscriberLag>& lags,
                                 bool shows_names);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_SUBSCRIBER_LAG_TEXT_H_
