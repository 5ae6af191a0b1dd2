// The collection type `object`: its commands, and what the range layer must know of its rows.
//
// README.md gives the protocol. The type has no state.

#ifndef RASPUTIN_KV_OBJECT_OBJECT_TYPE_H_
#define RASPUTIN_KV_OBJECT_OBJECT_TYPE_H_

#include "kv/collection_type.h"

namespace rasputin::kv {

const CollectionType& ObjectType();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_OBJECT_OBJECT_TYPE_H_
