// Shows a line on the terminal whenever a command has been silent for a second.
//
// The command reads and writes through streams(). So the line is gone before any output, and stays
// away while somebody types. It is drawn with carriage returns only, which every terminal knows. If
// the error stream is no terminal, nothing is wrapped and nothing is shown. The methods are
// thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_LINE_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_LINE_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "client/cli/context/status_text.h"
#include "client/cli/context/streams.h"

namespace rasputin::client {

class StatusLine {
 public:
  using Clock = std::chrono::steady_clock;

  // What a Progress (progress.h) counts. Only the atomic fields change while it is shown.
  struct Amount {
    std::string what;
    bool in_bytes = false;
    bool counts_output = false;  // The line stays while the command writes to a pipe.
    Clock::time_point since = Clock::now();
    std::atomic<uint64_t> done{0};
    std::atomic<uint64_t> total{0};
    std::atomic<double> share{-1};
  };

  // Nobody else may use `streams` while the object exists.
  StatusLine(const Streams& streams, std::string command);
  // Removes the line.
  ~StatusLine();
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  const Streams& streams() const { return wrapped_; }

  // These two take the texts of StatusFacts. They never wait for a stream.
  void SetActivity(std::string activity);
  void SetWait(std::string wait);
  // The command waits by design from now on. Only an amount or an activity is still shown.
  void ExpectSilence();
  // The amount must live until it is withdrawn or another one is shown.
  void Show(const Amount* amount);
  void Withdraw(const Amount* amount);

 private:
  class Output;
  class Input;

  void Run();
  // Returns nothing if no line is due.
  std::optional<StatusFacts> FactsAt(Clock::time_point now);
  std::optional<AmountFacts> AmountAt(Clock::time_point now);  // The caller holds `facts_mutex_`.
  void Draw(const std::string& text);  // The caller holds `screen_mutex_`. "" removes the line.
  bool Write(std::ostream* stream, const char* bytes, std::streamsize size);
  bool Flush(std::ostream* stream);
  bool IsOnScreen(const std::ostream* stream) const;
  void BeginReading();
  void EndReading(size_t bytes);

  const Streams real_;
  Streams wrapped_;
  const std::string command_;
  std::unique_ptr<Output> out_;
  std::unique_ptr<Output> err_;
  std::unique_ptr<Input> in_;
  std::ostream* err_tie_ = nullptr;

  // This is taken before `facts_mutex_`, and is held while the terminal is written.
  std::mutex screen_mutex_;
  std::condition_variable ended_changed_;
  bool ended_ = false;
  std::string shown_;
  bool within_line_ = false;  // The last output has not ended its line.
  Clock::time_point written_at_ = Clock::now();

  std::mutex facts_mutex_;
  std::string activity_;
  std::string wait_;
  bool expects_silence_ = false;
  const Amount* amount_ = nullptr;
  uint64_t last_done_ = 0;
  Clock::time_point advanced_at_ = Clock::now();
  bool reading_ = false;
  uint64_t bytes_read_ = 0;
  Clock::time_point read_at_ = Clock::now();
  Clock::time_point began_at_ = Clock::now();  // The time of typing does not count.

  std::thread thread_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_STATUS_LINE_H_
