// Implements the order in which readiness.h reports its reasons.

#include "server/status/health/readiness.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/os/clock/clock.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kReadinessPollPeriod(200);
constexpr std::chrono::milliseconds kIsolationPollPeriod(500);

}  // namespace

Readiness::Readiness(WorkScheduler* scheduler, Ports ports)
    : scheduler_(scheduler), ports_(std::move(ports)) {}

void Readiness::WatchCatchUp(consensus::StoreId self) {
  Arrival::Ports ports = ports_.arrival;
  ports.is_in_contact = [this] { return isolation_.Look(Now()); };
  arrival_ = std::make_unique<Arrival>(self, Now(), std::move(ports));
  // The first poll happens at once, so that a single node is ready when it says that it serves.
  Poll();
}

void Readiness::Poll() {
  if (scheduler_->shutting_down()) return;
  if (arrival_->Look(Now())) return PollIsolation();
  scheduler_->AddAfter(kReadinessPollPeriod, [this] { Poll(); });
}

void Readiness::PollIsolation() {
  scheduler_->AddAfter(kIsolationPollPeriod, [this] {
    if (scheduler_->shutting_down()) return;
    isolation_.Look(Now());
    PollIsolation();
  });
}

api::HttpResponse Readiness::Page() const {
  const std::string text = NotReadyText();
  if (text.empty()) return {200, "text/plain; charset=utf-8", "ok\n"};
  return {503, "text/plain; charset=utf-8", absl::StrCat(ToUtf8(text), "\n")};
}

std::string Readiness::OutOfServiceText() const {
  return ports_.store_is_open() ? ports_.retired() : NoStoreText();
}

std::string Readiness::NoStoreText() const {
  std::string text = ports_.lost();
  if (text.empty()) text = ports_.waiting();
  return text.empty() ? "the store is being recovered" : text;
}

std::string Readiness::NotReadyText() const {
  if (stopping_) return "the node stops; use another one";
  if (!ports_.store_is_open()) return NoStoreText();
  std::string text = ports_.retired();
  if (text.empty()) text = ports_.fault();
  if (text.empty()) text = arrival_->Text();
  return text.empty() ? isolation_.Text() : text;
}

}  // namespace rasputin::server
