// Asks the leader of a range for its hot keys, and withholds those that the caller may not read.
//
// This is the only way on which hot keys leave their store, because `inspect` does not include
// reading. No other report of a store or a range has them. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_HOT_KEY_FINDER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_HOT_KEY_FINDER_H_

#include <vector>

#include "rasputin/type/v1/load.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class HotKeyFinder : public FrontPart {
 public:
  HotKeyFinder(PartList* parts, const FrontOptions* options, api::Router* router,
               Dispatcher* dispatcher, MetaClient* meta, const CallTable* calls)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        calls_(calls) {}

  // Returns the keys as the caller of `call` may see them, or none if the leader does not answer.
  Task<std::vector<type::v1::HotKey>> Find(CallId call, RangeId range, StoreId leader,
                                           Instant deadline);

 private:
  // Turns the full key into a collection's name and a key, or removes it.
  void Disclose(CallId call, type::v1::HotKey* hot) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  const CallTable* const calls_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_HOT_KEY_FINDER_H_
