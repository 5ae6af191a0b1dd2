// The collection type of keys and values.
//
// Its keys are plain, so a range may split at any of them, and each row is one change.

#ifndef RASPUTIN_KV_PAIRS_PAIRS_TYPE_H_
#define RASPUTIN_KV_PAIRS_PAIRS_TYPE_H_

#include "kv/collection_type.h"

namespace rasputin::kv {

const CollectionType& PairsType();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_PAIRS_TYPE_H_
