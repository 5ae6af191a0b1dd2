// Implements init_permit.h.

#include "server/node/bootstrap/init_permit.h"

#include <glog/logging.h>
#include <unistd.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kPermittedInitPeriod = std::chrono::seconds(1);

struct PermittedInit {
  void operator()() {
    if (scheduler->shutting_down() || !CheckInitPermit(path).ok()) return;
    const absl::Status status = init();
    if (status.ok() && unlink(path.c_str()) == 0) {
      LOG(INFO) << "The cluster exists, so " << path << " is deleted. event=init-permit-used";
      return;
    }
    const std::string why(status.ok() ? "the file cannot be deleted" : status.message());
    LOG_IF(WARNING, why != logged)
        << "The --init-permit is tried again every second: " << why << ". event=init-refused";
    logged = why;
    scheduler->AddAfter(kPermittedInitPeriod, *this);
  }

  std::string path;
  WorkScheduler* scheduler;
  std::function<absl::Status()> init;
  std::string logged;
};

}  // namespace

absl::Status CheckInitPermit(const std::string& path) {
  if (path.empty() || access(path.c_str(), F_OK) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--init-permit ", path, " is missing, so these seeds may have had a cluster before: give ",
      "them their disks back, or see \"Lost volumes\" in the manual's page on Kubernetes"));
}

void UseInitPermit(const std::string& path, WorkScheduler* scheduler,
                   std::function<absl::Status()> init) {
  if (path.empty()) return;
  scheduler->AddAfter({}, PermittedInit{path, scheduler, std::move(init), ""});
}

}  // namespace rasputin::server
