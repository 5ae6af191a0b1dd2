// Paces the few quick attempts of one request, with exponential backoff and jitter.
//
// Waiting out a longer outage is left to the user of Storage. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_ATTEMPTS_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_ATTEMPTS_H_

#include <chrono>
#include <random>
#include <thread>

namespace rasputin::client::storage {

class Attempts {
 public:
  // Pauses and returns true if another attempt is due.
  bool AwaitNext() {
    if (pause_ms_ > kPauseMsMax || std::chrono::steady_clock::now() > deadline_) return false;

    const unsigned jitter_ms = std::random_device()() % pause_ms_;
    std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms_ + jitter_ms));
    pause_ms_ *= 2;
    return true;
  }

 private:
  static constexpr unsigned kPauseMsMax = 400;

  unsigned pause_ms_ = 50;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + std::chrono::seconds(10);
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_ATTEMPTS_H_
