// Carries out one change of the permissions, and waits until the stores enforce it.
//
// It reads the counters of the permissions, sends the command, and then asks each store until that
// confirms the change. The first question also makes the store read the permissions. The class does
// not check what it sends (server/front/services/users/auth_requests.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_CHANGER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_CHANGER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/directory/admin_check.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class PermissionsChanger : public FrontPart {
 public:
  struct Request {
    storage::v1::AccessCommand command;  // The changer sets `id`, `seen` and `now_seconds`.
    // If it is set, each attempt first checks that he has not been revoked.
    std::optional<Administrator> administrator;
    Instant deadline;
    Duration confirmation_wait{};
    // Once this returns false, no new command is sent and no store is asked again. It must not
    // borrow from the caller's task.
    std::function<bool()> wanted;
  };
  struct Result {
    uint64_t revision = 0;
    std::set<uint64_t> unconfirmed_stores;
  };

  PermissionsChanger(PartList* parts, const FrontOptions* options, Dispatcher* dispatcher,
                     MetaClient* meta)
      : FrontPart(parts), options_(options), dispatcher_(dispatcher), meta_(meta) {}

  // FrontOptions::secret_number must be set. The change goes on if the caller is cancelled, so that
  // the stores hear of a command that was sent. A caller that limits the running changes must
  // therefore count them in a shielded task.
  Task<AnswerOr<Result>> Change(Request request);

 private:
  Task<AnswerOr<Result>> Drive(Request request);
  // Sets the command's `seen`, and checks its author.
  Task<RangeAnswer> Prepare(Request* request);
  // Removes the store from `unconfirmed` if it confirms the change in time.
  Task<> AskUntilConfirmed(const Request* request, storage::v1::AccessPosition change,
                           StoreId store, std::set<uint64_t>* unconfirmed);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_CHANGER_H_
