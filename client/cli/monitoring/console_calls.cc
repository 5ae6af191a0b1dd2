// Implements console_calls.h.

#include "client/cli/monitoring/console_calls.h"

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "client/cli/context/exit_code.h"
#include "client/console/question.h"
#include "client/tls/credentials.h"

namespace rasputin::client {
namespace {

// It is below the time for which the console lets a request wait.
constexpr std::chrono::seconds kConsoleCallTimeout(6);

template <typename Response>
absl::StatusOr<std::string> EncodedAnswer(const absl::StatusOr<Response>& answer) {
  if (answer.ok()) return answer->SerializeAsString();
  return absl::Status(answer.status().code(), HideTokens(ExplainError(answer.status(), false)));
}

absl::StatusOr<std::string> AskCluster(Admin* admin, const std::string& path,
                                       const std::string& request) {
  if (path == RpcPathOf(ConsoleTopic::kProblems)) return EncodedAnswer(admin->ListProblems());
  if (path == RpcPathOf(ConsoleTopic::kOverview)) return EncodedAnswer(admin->GetOverview());
  if (path == RpcPathOf(ConsoleTopic::kCollections)) return EncodedAnswer(admin->ListCollections());
  admin::v1::GetHeatMapRequest heat;
  if (path == RpcPathOf(ConsoleTopic::kHeat) && heat.ParseFromString(request)) {
    return EncodedAnswer(admin->GetHeatMap(heat));
  }
  admin::v1::DescribeRangeRequest range;
  if (path == RpcPathOf(ConsoleTopic::kRange) && range.ParseFromString(request)) {
    return EncodedAnswer(admin->DescribeRange(range.range_id()));
  }
  return absl::UnimplementedError("`rasputin console` lacks this call. Report that as a bug.");
}

}  // namespace

// Runs tasks one after another. The console limits how many wait.
class ConsoleCalls::Lane {
 public:
  Lane() : thread_([this] { Run(); }) {}

  ~Lane() {
    Add(nullptr);
    thread_.join();
  }

  // An empty task ends the thread.
  void Add(std::function<void()> task) {
    const std::lock_guard<std::mutex> lock(mutex_);
    tasks_.push_back(std::move(task));
    added_.notify_one();
  }

 private:
  void Run() {
    pthread_setname_np(pthread_self(), "console");
    while (const std::function<void()> task = Take()) task();
  }

  std::function<void()> Take() {
    std::unique_lock<std::mutex> lock(mutex_);
    added_.wait(lock, [this] { return !tasks_.empty(); });
    std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    return task;
  }

  std::mutex mutex_;
  std::condition_variable added_;
  std::deque<std::function<void()>> tasks_;
  std::thread thread_;
};

ConsoleCalls::ConsoleCalls(const Admin& admin)
    : admin_(admin.With({kConsoleCallTimeout, &stop_})) {}

ConsoleCalls::~ConsoleCalls() {
  stop_.Cancel();
  lanes_.clear();
}

void ConsoleCalls::Start(const std::string& rpc_path, std::string request, Console::Done done) {
  std::unique_ptr<Lane>& lane = lanes_[rpc_path];
  if (lane == nullptr) lane = std::make_unique<Lane>();
  lane->Add([this, rpc_path, request = std::move(request), done = std::move(done)] {
    done(AskCluster(&admin_, rpc_path, request));
  });
}

}  // namespace rasputin::client
