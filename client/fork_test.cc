// Tests clients on both sides of a fork [L-4]. The node has a process of its own, so that only the
// clients start gRPC. Each test runs in a child, so that it begins without gRPC.

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>

#include "client/admin.h"
#include "client/bulk_writer.h"
#include "client/client.h"
#include "client/log_producer.h"
#include "client/pipeline.h"
#include "client/status.h"
#include "client/testing/fake_server.h"
#include "client/timeseries_recorder.h"

namespace rasputin::client {
namespace {

constexpr unsigned kHangSeconds = 40;

pid_t ForkWithoutHooks() { return static_cast<pid_t>(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)); }

void InChild(const std::function<void()>& body, pid_t (*make_child)() = fork) {
  ASSERT_EQ(std::fflush(nullptr), 0);
  const pid_t child = make_child();
  if (child == 0) {
    alarm(kHangSeconds);
    body();
    _exit(std::fflush(nullptr) != 0 || ::testing::Test::HasFailure());
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

kv::v1::SetRequest SetOf(const std::string& key) {
  kv::v1::SetRequest request;
  request.set_key(key);
  return request;
}

bool Exists(Client* client, const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  return client->Get(request).value().found();
}

absl::Status SetThrough(Pipeline* pipeline, const std::string& key) {
  absl::Status status = absl::InternalError("there was no callback");
  pipeline->Set(SetOf(key), [&](const auto& response) { status = response.status(); });
  pipeline->Flush();
  return status;
}

class Fork : public ::testing::Test {
 protected:
  // The node lives until its pipe is closed.
  void SetUp() override {
    std::array<int, 2> address{};
    ASSERT_EQ(pipe(address.data()) | pipe(life_.data()), 0);
    std::string text(100, '\0');
    node_ = fork();
    if (node_ == 0) {
      close(life_[1]);
      const FakeServer server;
      _exit(write(address[1], server.address().data(), server.address().size()) < 0 ||
            read(life_[0], text.data(), 1) < 0);
    }
    close(address[1]);
    ASSERT_GT(read(address[0], text.data(), text.size()), 0);
    close(address[0]);
    options_.endpoints = {text.substr(0, text.find('\0'))};
  }

  void TearDown() override {
    for (const int end : life_) close(end);
    waitpid(node_, nullptr, 0);
  }

  ClientOptions options_;

 private:
  std::array<int, 2> life_{};
  pid_t node_ = 0;
};

// With one client id, the node would answer the later writes with the result of the first.
TEST_F(Fork, UnusedClientsLoseNoWrite) {
  InChild([&] {
    Client client(options_);
    Pipeline pipeline(options_);
    const auto write = [&](const std::string& key) {
      EXPECT_TRUE(client.Set(SetOf(key)).ok());
      EXPECT_TRUE(SetThrough(&pipeline, key + " pipeline").ok());
      EXPECT_TRUE(Exists(&client, key) && Exists(&client, key + " pipeline")) << key;
    };
    InChild([&] { write("first child"); });
    InChild([&] { write("second child"); });
    write("parent");
  });
}

TEST_F(Fork, UsedClientsFailAtOnceInTheChildAndGoOnInTheParent) {
  InChild([&] {
    auto client = std::make_unique<Client>(options_);
    auto pipeline = std::make_unique<Pipeline>(options_);
    for (const char* key : {"a", "b"}) ASSERT_TRUE(SetThrough(pipeline.get(), key).ok());
    kv::v1::ScanRequest scan;
    scan.set_page_rows_max(1);
    auto pages = client->OpenScan(scan);
    kv::v1::ScanResponse page;
    ASSERT_TRUE(pages->Next(&page).ok());
    InChild([&] {
      for (const absl::Status& status :
           {client->Set(SetOf("child")).status(), SetThrough(pipeline.get(), "child"),
            pages->Next(&page).status(), Admin(options_).GetStatus().status()}) {
        EXPECT_TRUE(absl::IsFailedPrecondition(status) && !OutcomeIsUnknown(status)) << status;
      }
      pages.reset();
      pipeline.reset();
      client.reset();
    });
    ASSERT_TRUE(pages->Next(&page).ok());
    EXPECT_EQ(page.rows(0).key(), "b");
    EXPECT_TRUE(SetThrough(pipeline.get(), "parent").ok());
    EXPECT_FALSE(Exists(client.get(), "child"));
  });
}

TEST_F(Fork, AUsedClientFailsAtOnceAfterAForkWithoutHooks) {
  InChild([&] {
    Client client(options_);
    ASSERT_TRUE(client.Set(SetOf("parent")).ok());
    InChild([&] { EXPECT_TRUE(absl::IsFailedPrecondition(client.Set(SetOf("child")).status())); },
            ForkWithoutHooks);
  });
}

// None of them has used gRPC yet, but all have threads.
TEST_F(Fork, InheritedSendersFailAtOnceAndCanBeDestroyed) {
  InChild([&] {
    Client client(options_);
    Log log(options_);
    Timeseries timeseries(options_);
    LogProducerOptions options{"jobs", "work"};
    options.divide_at_node = true;
    auto producer = LogProducer::Open(&log, options).value();
    auto writer = std::make_unique<BulkWriter>(&client, BulkOptions());
    auto recorder = std::make_unique<TimeseriesRecorder>(&timeseries, RecorderOptions{"metrics"});
    InChild([&] {
      for (const absl::Status& status :
           {producer->Send({}), producer->Flush(), writer->Finish(), recorder->Flush()}) {
        EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
      }
      producer.reset();
      writer.reset();
      recorder.reset();
    });
  });
}

TEST_F(Fork, TheEndOfAProgramCountsWhatOpenRecordersAndBulkWritersHold) {
  InChild([&] {
    static auto* const lines = new std::string();
    // This hook is older than the library's, and so runs after it.
    const auto check = [] {
      _exit(lines->find(" 2 values ") == std::string::npos ||
            lines->find(" 1 operations ") == std::string::npos);
    };
    ASSERT_EQ(std::atexit(check), 0);
    options_.logger = ClientLogger([](auto, const std::string& line) { *lines += line; });
    Timeseries timeseries(options_);  // The node refuses its calls.
    TimeseriesRecorder recorder(&timeseries, {"metrics"});
    for (const double value : {1, 2}) recorder.GetSeries("m").value()->Add(value);
    Client client(options_);
    BulkWriter writer(&client, {});
    kv::v1::BatchOperation operation;
    operation.mutable_set()->set_key("k");
    ASSERT_TRUE(writer.Add(operation, 0).ok());
    std::exit(1);
  });
}

// gRPC ends when its last user does, though perhaps a little later.
TEST_F(Fork, AChildDoesNotHangAfterAllClientsWereDestroyed) {
  InChild([&] {
    ASSERT_TRUE(Client(options_).Set(SetOf("parent")).ok());
    InChild([&] {
      const absl::Status status = Client(options_).Set(SetOf("child")).status();
      EXPECT_TRUE(status.ok() || absl::IsFailedPrecondition(status)) << status;
    });
  });
}

}  // namespace
}  // namespace rasputin::client
