// Serves KeyspaceService, which describes, dumps and loads a keyspace at Rasputin's own port.
//
// That port has judged all permissions but `admin`, which the keyspace's users need. The service
// keeps nothing between calls. It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_SERVICE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/etcd/keys/key_service.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

class TransferService : public EtcdService {
 public:
  TransferService(PartList* parts, const FrontOptions* options, api::Router* router,
                  MetaClient* meta, CallTable* calls, Keyspaces* keyspaces, KeyService* keys)
      : EtcdService(parts, calls, keyspaces),
        options_(options),
        router_(router),
        meta_(meta),
        keys_(keys) {}

  Task<CallResult> Describe(KeyspaceCall call, keyspace::v1::DescribeRequest request);
  Task<CallResult> Dump(KeyspaceCall call, keyspace::v1::DumpRequest request);
  Task<CallResult> ListChanges(KeyspaceCall call, keyspace::v1::ListChangesRequest request);
  Task<CallResult> Load(KeyspaceCall call, keyspace::v1::LoadRequest request);
  Task<CallResult> DeletePrefix(KeyspaceCall call, keyspace::v1::DeletePrefixRequest request);

 private:
  Task<CallResult> DumpLeases(uint64_t keyspace, std::string start, Instant deadline);
  Task<CallResult> DumpUsers(const KeyspaceCall* call, std::string start, Instant deadline);
  // Returns the refusal unless the caller may see and replace the keyspace's users.
  std::optional<CallResult> CheckAdmin(const KeyspaceCall& call) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  KeyService* const keys_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_SERVICE_H_
