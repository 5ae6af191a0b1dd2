// Counts words through a stream, each exactly once, however often its processes are killed.
//
// Usage: word_count HOST:PORT produce|consume
// The producer reads words from standard input. The collection `events` must have the type log.

#include <cstdint>
#include <iostream>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "client/client.h"
#include "client/log.h"
#include "client/log_group_member.h"
#include "client/log_producer.h"
#include "client/transaction.h"

namespace {

namespace client = rasputin::client;

absl::Status Produce(client::Log* log) {
  const auto producer = client::LogProducer::Open(log, {"events", "words"});
  if (!producer.ok()) return producer.status();
  for (std::string word; std::cin >> word;) {
    rasputin::log::v1::Record record;
    record.set_key(word);
    if (absl::Status sent = (*producer)->Send(record); !sent.ok()) return sent;
  }
  return (*producer)->Flush();
}

// A transaction has at most 1,024 keys. What it leaves is delivered again.
absl::Status Count(client::LogDelivery* delivery, client::Transaction* transaction) {
  std::map<std::string, int64_t> counts;
  uint64_t next = delivery->records.batches(0).first_offset();
  for (const auto& batch : delivery->records.batches()) {
    for (int i = 0; i < batch.records_size() && counts.size() < 100; ++i, ++next) {
      ++counts["count/" + batch.records(i).key()];
    }
  }
  for (const auto& [key, count] : counts) {
    const auto text = transaction->Get(key);
    if (!text.ok()) return text.status();
    int64_t before = 0;
    if (!absl::SimpleAtoi(text->value_or("0"), &before)) return absl::DataLossError("no number");
    transaction->Set(key, std::to_string(before + count));
  }
  delivery->position.set_next_offset(next);
  transaction->SetPosition(delivery->position);
  return absl::OkStatus();
}

absl::Status Consume(client::Client* keys, client::Log* log) {
  const auto handler = [keys](client::LogDelivery* delivery) {
    delivery->committed = true;
    const auto body = [delivery](client::Transaction* own) { return Count(delivery, own); };
    return client::RunTransaction(keys, body).status();
  };
  return client::RunLogGroupMember(keys, log, {"events", "words", "counters"}, handler);
}

}  // namespace

int main(int argc, char** argv) {
  const std::string role = argc == 3 ? argv[2] : "";
  if (role != "produce" && role != "consume") {
    std::cerr << "usage: word_count HOST:PORT produce|consume\n";
    return 2;
  }
  client::ClientOptions options;
  options.endpoints = {argv[1]};
  client::Client keys(options);
  client::Log log(options);
  const absl::Status status = role == "produce" ? Produce(&log) : Consume(&keys, &log);
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
