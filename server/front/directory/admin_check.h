// Asks the meta range whether an admitted caller is still an administrator.
//
// A node admits calls by its own copy of the permissions, which may lack a revocation. Without this
// check, a revoked administrator could use such a call to give himself new permissions. The
// function belongs to the front end's thread.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_ADMIN_CHECK_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_ADMIN_CHECK_H_

#include <string>

#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

struct Administrator {
  std::string user;
  std::string credential_id;  // The id of the token, or the key id of the certificate.
};

// Answers with kOk, with kFailedPrecondition if the credential or the permission is gone, or with
// the outcome of a failed read. It sees every change that was committed before the task began.
Task<RangeAnswer> CheckAdministrator(Administrator who, Instant deadline, MetaClient* meta);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_ADMIN_CHECK_H_
