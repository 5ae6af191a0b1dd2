// The name of the collection in which nodes keep the idempotency keys of all users [T-97].
//
// It is an ordinary collection of the type kv, so a backup saves it together with the writes that
// its rows stand for.

#ifndef RASPUTIN_CLIENT_BACKUP_IDEMPOTENCY_COLLECTION_H_
#define RASPUTIN_CLIENT_BACKUP_IDEMPOTENCY_COLLECTION_H_

namespace rasputin::client::backup {

inline constexpr char kIdempotencyCollection[] = "_rasputin_idempotency";

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_IDEMPOTENCY_COLLECTION_H_
