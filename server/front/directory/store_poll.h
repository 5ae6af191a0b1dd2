// Asks all stores where they stand in an upgrade, or tells them what to save.
//
// The functions are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_

#include <chrono>
#include <cstdint>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Stores have so long to write a file, and are asked about it at this interval.
inline constexpr Duration kSaveDuration = std::chrono::seconds(5);
inline constexpr Duration kSavePause = std::chrono::milliseconds(100);

StoreStatuses StatusesOf(const std::vector<type::v1::StoreDescriptor>& stores);

// Notes in `stores` who answers before `deadline`, and with which versions. Then it calls `done`.
// `stores` must live until then.
void SurveyStores(const ClockReading& now, Dispatcher* dispatcher, Instant deadline,
                  StoreStatuses* stores, Dispatcher::Timer done);

// Does the same with the request `wanted`; see ClusterVersion::Save. An older program ends the
// whole stream at a kind of request that it does not know. So only those stores are asked that have
// just shown that they know `known_min`. The others stay as they are.
void TellStores(const ClockReading& now, Dispatcher* dispatcher, Instant deadline,
                const admin::v1::StoreVersion& wanted, uint32_t known_min, StoreStatuses* stores,
                Dispatcher::Timer done);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_
