// Shows transactions, a lock, an election and a cache. docs/guide explains them.
//
// Any number of these programs may run at once. kUsage lists what they do.

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "client/client.h"
#include "client/recipes/cache.h"
#include "client/recipes/election.h"
#include "client/recipes/lock.h"
#include "client/transaction.h"

namespace {

using rasputin::client::Cache;
using rasputin::client::Client;
using rasputin::client::Election;
using rasputin::client::Lock;
using rasputin::client::RunTransaction;
using rasputin::client::Transaction;

constexpr char kUsage[] = R"(usage: recipes HOST:PORT,... COMMAND
  count KEY                adds 1 to the key, and prints the new number
  transfer FROM TO AMOUNT  moves money between two keys
  lock NAME TTL_SECONDS    takes a lock, and writes each line of input to the key "report"
  elect NAME               waits to become the leader, and leads until it is deposed
  cache PREFIX             prints the cached value of the key in each line of input)";

// An absent key counts as 0. Returns the new number.
absl::StatusOr<int64_t> Add(Transaction* transaction, const std::string& key, int64_t amount) {
  const auto value = transaction->Get(key);
  if (!value.ok()) return value.status();
  int64_t number = 0;
  if (!absl::SimpleAtoi(value->value_or("0"), &number) ||
      __builtin_add_overflow(number, amount, &number)) {
    return absl::FailedPreconditionError("the key holds no number, or one that is too large");
  }
  transaction->Set(key, std::to_string(number));
  return number;
}

absl::Status Count(Client* client, const std::string& key) {
  absl::StatusOr<int64_t> count;
  const auto version = RunTransaction(client, [&](Transaction* transaction) {
    count = Add(transaction, key, 1);
    return count.status();
  });
  if (version.ok()) std::cout << *count << "\n";
  return version.status();
}

absl::Status Transfer(Client* client, const std::string& from, const std::string& to, int amount) {
  const auto version = RunTransaction(client, [&](Transaction* transaction) {
    const absl::StatusOr<int64_t> rest = Add(transaction, from, -amount);
    if (!rest.ok()) return rest.status();
    if (*rest < 0) return absl::FailedPreconditionError("there is not enough money");
    return Add(transaction, to, amount).status();
  });
  return version.status();
}

absl::Status WriteUnderLock(Client* client, const std::string& name, std::chrono::seconds ttl) {
  const auto lock = Lock::Acquire(client, {"locks/report", name, ttl});
  if (!lock.ok()) return lock.status();
  std::cout << "token " << (*lock)->token() << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    Transaction write(client);
    write.Require((*lock)->guard());
    write.Set("report", line);
    if (const auto version = write.Commit(); !version.ok()) return version.status();
  }
  return (*lock)->Release();
}

absl::Status Lead(Client* client, const std::string& name) {
  const Election election(client, {"leaders/scheduler", name});
  const auto term = election.Campaign();
  if (!term.ok()) return term.status();
  std::cout << name << " leads" << std::endl;
  (*term)->lost().Await();  // Other threads do the leader's work until then.
  return (*term)->status();
}

absl::Status AnswerFromCache(Client* client, const std::string& prefix) {
  const auto cache = Cache::Open(client, {prefix});
  if (!cache.ok()) return cache.status();
  for (std::string key; std::getline(std::cin, key);) {
    std::cout << (*cache)->Get(key).value_or("(missing)") << std::endl;
  }
  return (*cache)->status();
}

absl::Status Run(const std::vector<std::string>& words) {
  if (words.size() < 3) return absl::InvalidArgumentError(kUsage);
  rasputin::client::ClientOptions options;
  options.endpoints = absl::StrSplit(words[0], ',');
  Client client(options);
  const std::string& command = words[1];
  if (words.size() == 3) {
    if (command == "count") return Count(&client, words[2]);
    if (command == "elect") return Lead(&client, words[2]);
    if (command == "cache") return AnswerFromCache(&client, words[2]);
  } else if (int number = 0; absl::SimpleAtoi(words.back(), &number) && number > 0) {
    if (command == "transfer" && words.size() == 5) {
      return Transfer(&client, words[2], words[3], number);
    }
    if (command == "lock" && words.size() == 4) {
      return WriteUnderLock(&client, words[2], std::chrono::seconds(number));
    }
  }
  return absl::InvalidArgumentError(kUsage);
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status = Run(std::vector<std::string>(argv + 1, argv + argc));
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
