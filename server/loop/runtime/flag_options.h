// Translates the flags of rasputind into the options of the engine, the store and the front end.
//
// The functions are pure. server/os/flags has already checked the values.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_FLAG_OPTIONS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_FLAG_OPTIONS_H_

#include <cstdint>
#include <string>

#include "kv/blob/blob_options.h"
#include "kv/engine/rocks_engine.h"
#include "range/store.h"
#include "server/front/routing/front_options.h"
#include "server/loop/turn/lease_rules.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

kv::RocksOptions RocksOptionsOf(const Flags& flags, const std::string& state_path);
// The caller still has to fill in `store_id`.
kv::BlobOptions BlobOptionsOf(const Flags& flags);
range::StoreOptions StoreOptionsOf(const Flags& flags, uint64_t seed);
// The caller still has to fill in `own_store` and `book`.
FrontOptions FrontOptionsOf(const Flags& flags, uint64_t seed);
// The store must outlive the result.
SettingsOptions SettingsOptionsOf(const Flags& flags, range::Store* store);
LeaseRules LeaseRulesOf(const Flags& flags);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_FLAG_OPTIONS_H_
