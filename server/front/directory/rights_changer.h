// Carries out one change of the rights, and waits until the stores enforce it.
//
// It reads the counters of the rights, sends the command, and then asks each store until that
// confirms the change. The first question also makes the store read the rights. The class does not
// check what it sends (server/front/calls/auth_requests.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_CHANGER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_CHANGER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/directory/admin_check.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class RightsChanger {
 public:
  struct Request {
    storage::v1::AccessCommand command;  // The changer sets `id`, `seen` and `now_seconds`.
    // If it is set, each attempt first checks that he has not been revoked.
    std::optional<Administrator> administrator;
    Instant deadline;
    Duration confirmation_wait{};
    // Once this returns false, no new command is sent and no store is asked again.
    std::function<bool()> wanted;
    // It is called once. The last two arguments are valid if the outcome is kOk.
    std::function<void(const RangeAnswer& answer, uint64_t revision,
                       const std::set<uint64_t>& unconfirmed_stores)>
        done;
  };

  // All pointers must outlive the changer.
  RightsChanger(const FrontOptions* options, MetaClient* meta, Dispatcher* dispatcher);

  // FrontOptions::secret_number must be set.
  void Change(const ClockReading& now, Request request);

 private:
  struct Job;

  void ReadHead(const ClockReading& now, const std::shared_ptr<Job>& job);
  void CheckAuthor(const ClockReading& now, const std::shared_ptr<Job>& job);
  void Send(const ClockReading& now, const std::shared_ptr<Job>& job);
  // If the store does not confirm, it is asked again after `pause`.
  void Ask(const ClockReading& now, const std::shared_ptr<Job>& job, StoreId store, Duration pause);

  const FrontOptions* const options_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_CHANGER_H_
