// The C interface of Rasputin's client library. It needs C99, and links with -lrasputin.
//
// - A function that can fail returns null or an error, which the caller frees.
// - The library copies what it is given. It keeps only callbacks and their contexts.
// - Options may be null, and a field that is zero has its default. So set them with `= {0}` or with
//   designated initializers. Later versions turn `reserved` into fields, so it must be zero.
// - What a function returns through `T**` is null after an error. Pass it to the `_free` function
//   of its type, which accepts null. What it returns through `const T**` is only lent.
// - Handles may be freed in any order, but none while a call on it is under way.
// - No function may be used in a signal handler, or be left with longjmp or pthread_cancel.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_H_

#include "rasputin/caches.h"
#include "rasputin/changes.h"
#include "rasputin/client.h"
#include "rasputin/collections.h"
#include "rasputin/errors.h"
#include "rasputin/keys.h"
#include "rasputin/leases.h"
#include "rasputin/locks.h"
#include "rasputin/logs.h"
#include "rasputin/objects.h"
#include "rasputin/pipeline.h"
#include "rasputin/timeseries.h"
#include "rasputin/transactions.h"
#include "rasputin/values.h"
#include "rasputin/workers.h"

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_H_
