// The name of the collection in which nodes keep the idempotency keys of all users [T-97].
//
// It is an ordinary collection of the type kv. Permissions, placement, backups and restores each
// treat it in a way of their own.

#ifndef RASPUTIN_API_RESTORES_IDEMPOTENCY_NAME_H_
#define RASPUTIN_API_RESTORES_IDEMPOTENCY_NAME_H_

namespace rasputin::api {

inline constexpr char kIdempotencyCollection[] = "_rasputin_idempotency";

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_IDEMPOTENCY_NAME_H_
