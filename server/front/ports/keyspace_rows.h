// Says who may follow or hold the rows of a keyspace of etcd through Rasputin's own calls.
//
// The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_ROWS_H_
#define RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_ROWS_H_

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

inline constexpr char kKeyspaceRowsDenied[] =
    "this call needs `read` on the whole collection if that has the type etcd; use a client of "
    "etcd "
    "for a part of its keys";

// The port has judged the bounds of the request as keys. In a keyspace they bound rows, and one row
// may tell of any key. `caller` may be null.
inline bool MaySeeRows(const Caller* caller, const type::v1::Collection& collection) {
  return collection.type() != type::v1::COLLECTION_TYPE_ETCD || caller == nullptr ||
         caller->sight == nullptr || caller->sight->MayRead(collection.name(), "", "");
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_ROWS_H_
