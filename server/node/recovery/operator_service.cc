// Decodes the calls of operator_service.h, schedules them and encodes their answers.

#include "server/node/recovery/operator_service.h"

#include <glog/logging.h>

#include <chrono>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "consensus/core/types.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/calls/strict_request.h"
#include "server/loop/intake/call_result.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kStoreProbeTimeout = std::chrono::milliseconds(500);
constexpr consensus::Duration kOperatorCallTimeout = std::chrono::seconds(6);
constexpr auto kDiskPause = std::chrono::milliseconds(5);

template <typename Request, typename Handle>
CallResult ParseAndHandle(const absl::Cord& bytes, const Handle& handle) {
  Request request;
  const absl::Status parsed = ParseRequest(std::string(bytes), &request);
  if (!parsed.ok()) return ToResult(parsed);
  const auto response = handle(request);
  return response.ok() ? ToResult(*response) : ToResult(response.status());
}

PromiseWithdrawer::Ports WithdrawerPorts(OperatorService::Ports given, uint64_t lease_duration_ms) {
  PromiseWithdrawer::Ports ports;
  ports.call_peer = BindPeerService(given.call_peer, kStoreProbeTimeout, kOperatorCallTimeout);
  ports.other_stores = std::move(given.other_stores);
  ports.withdraw = std::move(given.withdraw);
  ports.manifest = std::move(given.manifest);
  ports.wall_us = [] { return ReadClocks().wall_us; };
  ports.pause = [] { std::this_thread::sleep_for(kDiskPause); };
  // A tenth is added for the time that the dead store's last message was under way.
  ports.pauses_of_half_lease =
      static_cast<int>(lease_duration_ms * 11 / 20 / kDiskPause.count()) + 1;
  return ports;
}

}  // namespace

OperatorService::OperatorService(const std::string& storage_dir, uint64_t lease_duration_ms,
                                 WorkScheduler* scheduler, Ports ports)
    : scheduler_(scheduler),
      audit_(storage_dir),
      withdrawer_(storage_dir, WithdrawerPorts(std::move(ports), lease_duration_ms)) {}

bool OperatorService::StartClientCall(const std::string& path, const absl::Cord& request,
                                      const Done& done) {
  return scheduler_->Add([this, path, request, done] {
    if (absl::EndsWith(path, "/ListAudit")) {
      done(ParseAndHandle<admin::v1::ListAuditRequest>(
          request, [this](const auto&) -> absl::StatusOr<admin::v1::ListAuditResponse> {
            return withdrawer_.ListAudit();
          }));
    } else {
      done(ParseAndHandle<admin::v1::WithdrawPromisesRequest>(
          request, [this](const auto& parsed) { return withdrawer_.Withdraw(parsed); }));
    }
  });
}

std::vector<InboundCallMethod> OperatorService::PeerMethods() {
  const auto withdraw = [this](const absl::Cord& request, const Done& done) {
    AnswerInBackground(done, [this, request] {
      return ParseAndHandle<peer::v1::WithdrawPromisesRequest>(
          request, [this](const auto& parsed) { return withdrawer_.WithdrawHere(parsed); });
    });
  };
  const auto list_audit = [this](const absl::Cord&, const Done& done) {
    AnswerInBackground(done, [this] { return ToResult(withdrawer_.ListAuditHere()); });
  };
  return {{absl::StrCat(kPeerService, "WithdrawPromises"), withdraw},
          {absl::StrCat(kPeerService, "ListAudit"), list_audit}};
}

void OperatorService::AnswerInBackground(const Done& done, std::function<CallResult()> work) {
  if (!scheduler_->Add([done, work = std::move(work)] { done(work()); })) {
    done(ToResult(absl::UnavailableError("too much slow work waits already")));
  }
}

void OperatorService::LogAudit() const {
  for (const std::string& line : audit_.Lines()) {
    LOG(WARNING) << "An operator has overridden the protocol here, says " << kAuditFileName << ": "
                 << line << " event=override-recorded";
  }
  if (audit_.RecoveryUnfinished()) {
    LOG(ERROR)
        << "A recovery of ranges that lost their majority was begun here and not finished: "
           "stop the node and repeat `rasputind recover lost-majority`. event=recovery-unfinished";
  }
}

}  // namespace rasputin::server
