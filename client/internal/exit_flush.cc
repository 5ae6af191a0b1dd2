// See exit_flush.h.

#include "client/internal/exit_flush.h"

#include <glog/logging.h>
#include <openssl/crypto.h>

#include <chrono>
#include <cstdlib>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/fork_count.h"

namespace rasputin::client {
namespace {

constexpr auto kExitTimeMax = std::chrono::seconds(5);
constexpr auto kExitPollInterval = std::chrono::milliseconds(2);

}  // namespace

struct ExitFlush::Registry {
  std::recursive_mutex mutex;  // A logger may call `exit` again, which runs destructors.
  std::set<const ExitFlush*> open;
};

ExitFlush::ExitFlush(const ClientLogger& logger, const char* items,
                     std::function<bool()> is_sending, std::function<uint64_t()> unconfirmed,
                     std::function<void()> at_last)
    : logger_(logger),
      items_(items),
      is_sending_(std::move(is_sending)),
      unconfirmed_(std::move(unconfirmed)),
      at_last_(std::move(at_last)) {
  const std::lock_guard<std::recursive_mutex> lock(OfProcess()->mutex);
  OfProcess()->open.insert(this);
}

ExitFlush::~ExitFlush() {
  const std::lock_guard<std::recursive_mutex> lock(OfProcess()->mutex);
  OfProcess()->open.erase(this);
}

ExitFlush::Registry* ExitFlush::OfProcess() {
  [[maybe_unused]] static const bool kHooked = [] {
    // OpenSSL's first use registers its own end. Hooks run in reverse order, and ours needs TLS.
    OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, nullptr);
    CHECK_EQ(std::atexit(AwaitAll), 0);
    return true;
  }();
  return &OfThisProcess<Registry>();
}

void ExitFlush::AwaitAll() {
  const auto until = std::chrono::steady_clock::now() + kExitTimeMax;
  Registry& registry = *OfProcess();
  std::unique_lock<std::recursive_mutex> lock(registry.mutex);
  while (std::chrono::steady_clock::now() < until) {
    bool sending = false;
    for (const ExitFlush* one : registry.open) sending |= one->is_sending_();
    if (!sending) break;
    lock.unlock();
    std::this_thread::sleep_for(kExitPollInterval);
    lock.lock();
  }
  for (const ExitFlush* one : registry.open) {
    if (one->at_last_ != nullptr) one->at_last_();
    const uint64_t count = one->unconfirmed_();
    if (count == 0) continue;
    one->logger_.Write(ClientLogger::Severity::kWarning,
                       absl::StrCat("the program ends while ", count, " ", one->items_,
                                    " are unconfirmed; wait for them before the end"));
  }
}

}  // namespace rasputin::client
