// The collection type `log`, as the range layer sees it.
//
// README.md explains its rows and rules. The object has no state.

#ifndef RASPUTIN_KV_LOG_LOG_TYPE_H_
#define RASPUTIN_KV_LOG_LOG_TYPE_H_

#include "kv/collection_type.h"

namespace rasputin::kv {

const CollectionType& LogType();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_TYPE_H_
