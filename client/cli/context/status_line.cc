// See status_line.h.

#include "client/cli/context/status_line.h"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <streambuf>
#include <utility>

namespace rasputin::client {
namespace {

constexpr std::chrono::seconds kSilenceMax(1);
constexpr std::chrono::milliseconds kDrawInterval(200);

}  // namespace

// Has no buffer of its own, so that a failure of the real stream shows at once.
class StatusLine::Output : public std::streambuf {
 public:
  Output(StatusLine* line, std::ostream* real) : line_(line), real_(real) {}
  std::ostream* stream() { return &stream_; }

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override {
    return size == 0 || line_->Write(real_, bytes, size) ? size : 0;
  }
  int_type overflow(int_type byte) override {
    if (byte == traits_type::eof()) return 0;
    const char one = traits_type::to_char_type(byte);
    return xsputn(&one, 1) == 1 ? byte : traits_type::eof();
  }
  int sync() override { return line_->Flush(real_) ? 0 : -1; }

  StatusLine* const line_;
  std::ostream* const real_;
  std::ostream stream_{this};
};

class StatusLine::Input : public std::streambuf {
 public:
  Input(StatusLine* line, std::streambuf* real) : line_(line), real_(real) {}
  std::istream* stream() { return &stream_; }

 private:
  // The standard library reports an error of reading by an exception, which the stream catches.
  struct Reading {
    ~Reading() { line->EndReading(static_cast<size_t>(bytes)); }
    StatusLine* line;
    std::streamsize bytes;
  };

  int_type underflow() override {
    line_->BeginReading();
    Reading reading = {line_, 0};
    if (real_->sgetc() == traits_type::eof()) return traits_type::eof();
    const auto room = static_cast<std::streamsize>(buffer_.size());
    reading.bytes =
        real_->sgetn(buffer_.data(), std::clamp<std::streamsize>(real_->in_avail(), 1, room));
    setg(buffer_.data(), buffer_.data(), buffer_.data() + reading.bytes);
    return traits_type::to_int_type(buffer_[0]);
  }
  std::streamsize showmanyc() override { return real_->in_avail(); }

  StatusLine* const line_;
  std::streambuf* const real_;
  std::array<char, 8192> buffer_{};
  std::istream stream_{this};
};

StatusLine::StatusLine(const Streams& streams, std::string command)
    : real_(streams), wrapped_(streams), command_(std::move(command)) {
  if (!real_.terminal) return;
  out_ = std::make_unique<Output>(this, real_.out);
  err_ = std::make_unique<Output>(this, real_.err);
  in_ = std::make_unique<Input>(this, real_.in->rdbuf());
  wrapped_.out = out_->stream();
  wrapped_.err = err_->stream();
  wrapped_.in = in_->stream();
  // Drawing must not flush a file or pipe that the command's thread is writing.
  err_tie_ = real_.err->tie(nullptr);
  if (err_tie_ != nullptr) wrapped_.err->tie(wrapped_.out);
  if (real_.in->tie() != nullptr) wrapped_.in->tie(wrapped_.out);
  // Signals are left to the threads of the command.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  thread_ = std::thread(&StatusLine::Run, this);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

StatusLine::~StatusLine() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard<std::mutex> screen(screen_mutex_);
    ended_ = true;
    Draw("");
  }
  ended_changed_.notify_all();
  thread_.join();
  real_.err->tie(err_tie_);
}

void StatusLine::SetActivity(std::string activity) {
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  activity_ = std::move(activity);
}

void StatusLine::SetWait(std::string wait) {
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  wait_ = std::move(wait);
}

void StatusLine::ExpectSilence() {
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  expects_silence_ = true;
}

void StatusLine::Show(const Amount* amount) {
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  amount_ = amount;
}

void StatusLine::Withdraw(const Amount* amount) {
  const std::lock_guard<std::mutex> screen(screen_mutex_);
  {
    const std::lock_guard<std::mutex> lock(facts_mutex_);
    if (amount_ != amount) return;
    amount_ = nullptr;
  }
  Draw("");
}

void StatusLine::Run() {
  pthread_setname_np(pthread_self(), "status-line");
  std::unique_lock<std::mutex> screen(screen_mutex_);
  while (!ended_changed_.wait_for(screen, kDrawInterval, [this] { return ended_; })) {
    // The terminal of a job in the background belongs to the shell.
    if (real_.in_background()) {
      shown_.clear();
      continue;
    }
    const Clock::time_point now = Clock::now();
    if (within_line_ || now - written_at_ < kSilenceMax) continue;
    const std::optional<StatusFacts> facts = FactsAt(now);
    // Some terminals wrap as soon as the last column is written.
    Draw(facts.has_value() ? StatusText(*facts, real_.err_size().columns - 1) : "");
  }
}

std::optional<StatusFacts> StatusLine::FactsAt(Clock::time_point now) {
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  if (reading_ && real_.in_terminal) return std::nullopt;
  StatusFacts facts;
  facts.amount = AmountAt(now);
  if (!facts.amount.has_value()) {
    // The program that feeds the pipe may be asking for a password, or may never end.
    if (reading_ || now - read_at_ < kSilenceMax) return std::nullopt;
    if (expects_silence_ && activity_.empty()) return std::nullopt;
  }
  facts.seconds = static_cast<uint64_t>((now - began_at_) / std::chrono::seconds(1));
  facts.command = command_;
  facts.activity = activity_;
  facts.wait = reading_ ? "standard input" : wait_;
  return facts;
}

std::optional<AmountFacts> StatusLine::AmountAt(Clock::time_point now) {
  if (amount_ == nullptr) return std::nullopt;
  AmountFacts facts;
  facts.done = amount_->done;
  facts.total = amount_->total;
  if (facts.done == 0 && facts.total == 0) return std::nullopt;
  if (std::exchange(last_done_, facts.done) != facts.done) advanced_at_ = now;
  facts.what = amount_->what;
  facts.in_bytes = amount_->in_bytes;
  facts.seconds = std::chrono::duration<double>(now - amount_->since).count();
  facts.stalled = now - advanced_at_ >= kSilenceMax;
  if (const double share = amount_->share; share >= 0) {
    facts.share = share;
  } else if (real_.in_bytes != 0 && bytes_read_ != 0) {
    facts.share = static_cast<double>(bytes_read_) / static_cast<double>(real_.in_bytes);
  }
  return facts;
}

void StatusLine::Draw(const std::string& text) {
  if (text == shown_) return;
  if (real_.out_terminal) real_.out->flush();
  // The window may have become narrower.
  const size_t covered = std::min(shown_.size(), real_.err_size().columns - 1);
  const std::string blanks(covered - std::min(covered, text.size()), ' ');
  *real_.err << "\r" + text + blanks + (text.empty() ? "\r" : "") << std::flush;
  shown_ = text;
}

bool StatusLine::IsOnScreen(const std::ostream* stream) const {
  return stream == real_.err || real_.out_terminal;
}

bool StatusLine::Write(std::ostream* stream, const char* bytes, std::streamsize size) {
  std::unique_lock<std::mutex> screen(screen_mutex_);
  if (IsOnScreen(stream)) {
    Draw("");
    written_at_ = Clock::now();
    within_line_ = bytes[size - 1] != '\n';
    return stream->write(bytes, size).good();
  }
  if (real_.out_pipe) {
    // The reader, such as a pager, may use the terminal from now on.
    std::unique_lock<std::mutex> lock(facts_mutex_);
    expects_silence_ = true;
    const bool stays = amount_ != nullptr && amount_->counts_output;
    lock.unlock();
    if (!stays) {
      Draw("");
      written_at_ = Clock::now();
    }
  }
  screen.unlock();
  return stream->write(bytes, size).good();
}

bool StatusLine::Flush(std::ostream* stream) {
  std::unique_lock<std::mutex> screen(screen_mutex_, std::defer_lock);
  if (IsOnScreen(stream)) screen.lock();
  return stream->flush().good();
}

void StatusLine::BeginReading() {
  const std::lock_guard<std::mutex> screen(screen_mutex_);
  if (real_.in_terminal) Draw("");
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  reading_ = true;
}

void StatusLine::EndReading(size_t bytes) {
  const std::lock_guard<std::mutex> screen(screen_mutex_);
  const std::lock_guard<std::mutex> lock(facts_mutex_);
  reading_ = false;
  bytes_read_ += bytes;
  read_at_ = Clock::now();
  if (!real_.in_terminal) return;
  within_line_ = false;
  written_at_ = read_at_;
  began_at_ = read_at_;
}

}  // namespace rasputin::client
