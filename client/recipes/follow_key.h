// Reads a key again whenever it may have changed, also through outages of the cluster.
//
// It needs no history. So it may skip a state of the key or show one twice, but it always arrives
// at the newest one. It blocks, and is thread-safe.

#ifndef RASPUTIN_CLIENT_RECIPES_FOLLOW_KEY_H_
#define RASPUTIN_CLIENT_RECIPES_FOLLOW_KEY_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/reader.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

// Calls `take` with the key's state until it returns false. `take` may return the error of a call.
// Unless that is a refusal, it is called again after a pause. Returns CANCELLED or
// DEADLINE_EXCEEDED when the wait ends, or the cluster's error if it ends in an outage.
absl::Status FollowKey(Client* client, const std::string& collection, const std::string& key,
                       const std::function<absl::StatusOr<bool>(const kv::v1::GetResponse&)>& take,
                       const WaitOptions& wait = {});

// Gives the present state of a key, and then each newer one that it finds, but none twice. Unlike
// FollowKey, it fails in an outage that lasts longer than the client's deadline.
std::unique_ptr<Reader<kv::v1::GetResponse>> OpenKeyStates(const Client& client,
                                                           const std::string& collection,
                                                           const std::string& key);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_RECIPES_FOLLOW_KEY_H_
