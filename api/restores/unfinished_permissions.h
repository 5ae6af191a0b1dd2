// The marker of a restore of the permissions that has not ended.
//
// Users and tokens come back one by one. Senders must not give up their backlog meanwhile.

#ifndef RASPUTIN_API_RESTORES_UNFINISHED_PERMISSIONS_H_
#define RASPUTIN_API_RESTORES_UNFINISHED_PERMISSIONS_H_

namespace rasputin::api {

// This role has no grants and no users.
inline constexpr char kUnfinishedPermissionsRole[] = "rasputin-restore-unfinished";

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_UNFINISHED_PERMISSIONS_H_
