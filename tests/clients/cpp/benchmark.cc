// Measures the C++ client, or plain gRPC stubs of etcd: benchmark SYSTEM LOAD ENDPOINTS SECONDS.
//
// tests/clients/README.md defines the loads. Both systems get blocking calls from as many threads
// as calls are under way. Only Rasputin's pipeline needs no threads.

#include <glog/logging.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <grpcpp/security/credentials.h>
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <iostream>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/client.h"
#include "client/pipeline.h"
#include "etcd/rpc.pb.h"

namespace rasputin::tests {
namespace {

constexpr int kKeys = 10000;
constexpr size_t kValueBytes = 100;
constexpr int kSingleCalls = 64;
constexpr int kPipelinedOperations = 1024;
constexpr int kTransactions = 10;
constexpr int kTransactionOperations = 100;

struct Load {
  std::vector<std::string> endpoints;
  bool writes = false;
  bool pipelined = false;
  double seconds = 0;
  std::atomic<uint64_t> done{0};
  std::atomic<bool> over{false};
};

int RandomNumber() {
  thread_local std::minstd_rand random(std::random_device{}());
  return static_cast<int>(random() % kKeys);
}

std::string KeyOf(int number) { return absl::StrCat("bench/", absl::Dec(number, absl::kZeroPad6)); }

template <typename Request>
Request ReadOf(int number) {
  Request request;
  request.set_key(KeyOf(number));
  return request;
}

template <typename Request>
Request WriteOf(int number) {
  auto request = ReadOf<Request>(number);
  request.mutable_value()->assign(kValueBytes, 'v');
  return request;
}

// Returns the operations a second after warming up, and ends the load.
double Measure(Load* load) {
  std::this_thread::sleep_for(std::chrono::seconds(1));
  const uint64_t before = load->done;
  const auto began = std::chrono::steady_clock::now();
  std::this_thread::sleep_for(std::chrono::duration<double>(load->seconds));
  const auto done = static_cast<double>(load->done - before);
  load->over = true;
  return done / std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
}

// `call` gets the number of its thread, and returns how many operations it has made.
double MeasureThreads(Load* load, int count, const std::function<int(int)>& call) {
  std::vector<std::thread> threads;
  for (int i = 0; i < count; ++i) {
    threads.emplace_back([=] {
      pthread_setname_np(pthread_self(), "load");
      while (!load->over) load->done += static_cast<uint64_t>(call(i));
    });
  }
  const double rate = Measure(load);
  for (std::thread& thread : threads) thread.join();
  return rate;
}

void StartOperation(Load* load, client::Pipeline* pipeline) {
  const auto next = [load, pipeline](const auto& response) {
    CHECK(response.ok()) << response.status();
    ++load->done;
    if (!load->over) StartOperation(load, pipeline);
  };
  if (load->writes) return pipeline->Set(WriteOf<kv::v1::SetRequest>(RandomNumber()), next);
  pipeline->Get(ReadOf<kv::v1::GetRequest>(RandomNumber()), next);
}

double MeasureRasputin(Load* load) {
  client::ClientOptions options;
  options.endpoints = load->endpoints;
  if (load->pipelined) {
    client::Pipeline pipeline(options);
    for (int i = 0; i < kPipelinedOperations; ++i) StartOperation(load, &pipeline);
    return Measure(load);
  }
  client::Client client(options);
  return MeasureThreads(load, kSingleCalls, [&](int /*thread*/) {
    const absl::Status status =
        load->writes ? client.Set(WriteOf<kv::v1::SetRequest>(RandomNumber())).status()
                     : client.Get(ReadOf<kv::v1::GetRequest>(RandomNumber())).status();
    CHECK(status.ok()) << status;
    return 1;
  });
}

// The copy of etcd's protos has no services. Generated stubs make this very call.
template <typename Response>
void CallEtcd(grpc::Channel* channel, const char* path,
              const google::protobuf::MessageLite& request) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(10));
  Response response;
  const grpc::Status status = grpc::internal::BlockingUnaryCall(
      channel, {path, grpc::internal::RpcMethod::NORMAL_RPC}, &context, request,
      static_cast<google::protobuf::MessageLite*>(&response));
  CHECK(status.ok()) << status.error_message();
}

// etcd refuses a transaction that writes a key twice.
etcdserverpb::TxnRequest TransactionOf(bool writes) {
  etcdserverpb::TxnRequest request;
  std::vector<bool> used(kKeys);
  while (request.success_size() < kTransactionOperations) {
    const int number = RandomNumber();
    if (used[number]) continue;
    used[number] = true;
    if (writes) {
      *request.add_success()->mutable_request_put() = WriteOf<etcdserverpb::PutRequest>(number);
    } else {
      *request.add_success()->mutable_request_range() = ReadOf<etcdserverpb::RangeRequest>(number);
    }
  }
  return request;
}

// The threads are spread over the endpoints, as etcd's own client spreads its calls.
double MeasureEtcd(Load* load) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  std::vector<std::shared_ptr<grpc::Channel>> channels;
  for (const std::string& address : load->endpoints) {
    channels.push_back(
        grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
  }
  return MeasureThreads(load, load->pipelined ? kTransactions : kSingleCalls, [&](int thread) {
    grpc::Channel* const channel = channels[static_cast<size_t>(thread) % channels.size()].get();
    if (load->pipelined) {
      CallEtcd<etcdserverpb::TxnResponse>(channel, "/etcdserverpb.KV/Txn",
                                          TransactionOf(load->writes));
      return kTransactionOperations;
    }
    if (load->writes) {
      CallEtcd<etcdserverpb::PutResponse>(channel, "/etcdserverpb.KV/Put",
                                          WriteOf<etcdserverpb::PutRequest>(RandomNumber()));
    } else {
      CallEtcd<etcdserverpb::RangeResponse>(channel, "/etcdserverpb.KV/Range",
                                            ReadOf<etcdserverpb::RangeRequest>(RandomNumber()));
    }
    return 1;
  });
}

int Run(const std::vector<std::string>& words) {
  Load load;
  if (words.size() != 4 || !absl::SimpleAtod(words[3], &load.seconds)) {
    std::cerr << "usage: benchmark rasputin|etcd LOAD ENDPOINTS SECONDS\n";
    return 2;
  }
  load.writes = absl::EndsWith(words[1], "set");
  load.pipelined = absl::StartsWith(words[1], "pipeline-");
  load.endpoints = absl::StrSplit(words[2], ',');
  const bool etcd = words[0] == "etcd";
  const double rate = etcd ? MeasureEtcd(&load) : MeasureRasputin(&load);
  std::cout << static_cast<uint64_t>(rate) << (etcd ? " grpc-stubs\n" : " rasputin\n");
  return 0;
}

}  // namespace
}  // namespace rasputin::tests

int main(int argc, char** argv) { return rasputin::tests::Run({argv + 1, argv + argc}); }
