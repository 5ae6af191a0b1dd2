// Shows the lag of groups of readers as Prometheus text.
//
// GroupMonitor has bounded the number of series. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_GROUP_LAG_TEXT_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_GROUP_LAG_TEXT_H_

#include <string>

#include "rasputin/inspection/v1/inspection.pb.h"

namespace rasputin::server {

// Without `shows_names`, the label of a group is the CRC-32 of its name.
std::string RenderGroupLags(const inspection::v1::StoreHealth& health, bool shows_names);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_GROUP_LAG_TEXT_H_
