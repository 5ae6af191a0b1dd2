// See password_checks.h.

#include "server/front/services/etcd/users/password_checks.h"

#include <cstddef>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/ports/password_hasher.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/keyspace_token.h"
#include "server/front/tasks/condition.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {
namespace {

constexpr size_t kLoginsAtWorkersMax = 16;
// Beyond this number, all passwords that have passed are forgotten.
constexpr size_t kPassedLoginsMax = 16'384;

CallResult RefuseLatePassword() {
  return EtcdRefusal(EtcdError::kTimeout,
                     "the node is busy checking passwords: log in less often, and reuse tokens");
}

CallResult RefuseWithoutHasher() {
  return RefusePrecondition("this node cannot hash passwords: use a user without a password");
}

}  // namespace

struct PasswordChecks::Running {
  Running(PasswordChecks* checks, std::string key)
      : owner(checks), digest(std::move(key)), ended(owner->scheduler_), tasks(owner->scheduler_) {}
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;
  ~Running() { owner->running_.erase(digest); }

  PasswordChecks* const owner;
  const std::string digest;
  std::optional<bool> matches;
  Condition ended;
  TaskGroup tasks;
};

PasswordChecks::PasswordChecks(const FrontOptions* options, Scheduler* scheduler, Workers* workers)
    : options_(options),
      scheduler_(scheduler),
      workers_(workers),
      logins_(scheduler_, kLoginsAtWorkersMax) {}

Task<RefusalOr<std::string>> PasswordChecks::Hash(std::string password, Instant deadline) {
  if (password.size() > kPasswordBytesMax) co_return EtcdRefusal(EtcdError::kPasswordTooLong);
  if (password.find('\0') != std::string::npos) {
    co_return EtcdMalformed("the password has a zero byte; choose another one");
  }
  if (options_->passwords == nullptr) co_return RefuseWithoutHasher();
  const auto hash = std::make_shared<std::string>();
  std::function<void()> work = [hasher = options_->passwords, password, hash] {
    *hash = hasher->Hash(password);
  };
  const bool ran = co_await workers_->Run(WorkKind::kPasswords, std::move(work), deadline);
  if (!ran) co_return RefuseLatePassword();
  if (hash->empty()) co_return RefuseWithoutHasher();
  co_return std::move(*hash);
}

Task<std::optional<CallResult>> PasswordChecks::Check(std::string password, std::string hash,
                                                      std::string secret, Instant deadline) {
  if (options_->passwords == nullptr) co_return RefuseWithoutHasher();
  password = password.substr(0, kPasswordBytesMax);
  const std::string digest =
      KeyedDigest(secret, absl::StrCat("password ", hash.size(), " ", hash, password));
  if (passed_.contains(digest)) co_return std::nullopt;
  std::shared_ptr<Running> check = running_[digest].lock();
  if (check == nullptr) {
    check = std::make_shared<Running>(this, digest);
    running_[digest] = check;
    check->tasks.Spawn(Compare(check.get(), std::move(password), std::move(hash)));
  }
  if (!check->matches.has_value()) co_await check->ended.Wait(deadline);
  if (!check->matches.has_value()) co_return RefuseLatePassword();
  if (*check->matches) co_return std::nullopt;
  co_return EtcdRefusal(EtcdError::kAuthFailed);
}

Task<> PasswordChecks::Compare(Running* check, std::string password, std::string hash) {
  const Semaphore::Permit turn = co_await logins_.Acquire();
  const auto matches = std::make_shared<bool>(false);
  std::function<void()> work = [hasher = options_->passwords, password, hash, matches] {
    *matches = hasher->Matches(password, hash);
  };
  co_await workers_->Run(WorkKind::kPasswords, std::move(work));
  if (*matches) {
    if (passed_.size() == kPassedLoginsMax) passed_.clear();
    passed_.insert(check->digest);
  }
  check->matches = *matches;
  check->ended.NotifyAll();
}

}  // namespace rasputin::server
