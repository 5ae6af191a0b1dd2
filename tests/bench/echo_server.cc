// Answers the gets and sets of `rasputin bench` without storing anything: echo_server HOST:PORT.
//
// It shows what unary calls cost with the gRPC library at its cheapest: the C interface, one
// thread, registered methods, and one batch for each answer. It runs until it is killed.

#include <grpc/byte_buffer.h>
#include <grpc/byte_buffer_reader.h>
#include <grpc/grpc.h>
#include <grpc/support/time.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <iterator>
#include <string>

#include "client/cli/bench/rows.h"
#include "client/internal/tls/grpc_credentials.h"

namespace rasputin::tests {
namespace {

constexpr int kCallsPerMethod = 512;
constexpr size_t kEchoValueBytes = 256;
// These encode a SetResponse, and a GetResponse up to the bytes of its value.
constexpr char kSetResponse[] = "\x08\x01";
constexpr char kGetResponseHead[] = "\x08\x01\x10\x01\x1a\x80\x02";

// The benchmark checks values, so the answer must fit the key with which the request ends.
std::string GetResponseFor(grpc_byte_buffer* request) {
  grpc_byte_buffer_reader reader;
  if (request == nullptr || grpc_byte_buffer_reader_init(&reader, request) == 0) return "";
  grpc_slice bytes = grpc_byte_buffer_reader_readall(&reader);
  uint64_t key = 0;
  if (GRPC_SLICE_LENGTH(bytes) >= client::kBenchKeyDigits) {
    const uint8_t* end = GRPC_SLICE_END_PTR(bytes);
    for (const uint8_t* at = end - client::kBenchKeyDigits; at < end; ++at) {
      key = key * 10 + (*at - '0');
    }
  }
  grpc_slice_unref(bytes);
  grpc_byte_buffer_reader_destroy(&reader);
  char value[kEchoValueBytes];
  client::WriteBenchValue(key, sizeof(value), value);
  return std::string(kGetResponseHead).append(value, sizeof(value));
}

// Waits for a call, answers it, and waits again.
class EchoCall {
 public:
  EchoCall(grpc_server* server, grpc_completion_queue* queue, void* method, bool is_get)
      : server_(server), queue_(queue), method_(method), is_get_(is_get) {
    Await();
  }

  void OnEvent() {
    if (response_ == nullptr) return Answer();
    grpc_byte_buffer_destroy(request_);
    grpc_byte_buffer_destroy(response_);
    grpc_metadata_array_destroy(&headers_);
    grpc_call_unref(call_);
    Await();
  }

 private:
  void Await() {
    response_ = nullptr;
    grpc_metadata_array_init(&headers_);
    grpc_server_request_registered_call(server_, method_, &call_, &deadline_, &headers_, &request_,
                                        queue_, queue_, this);
  }

  void Answer() {
    const std::string bytes = is_get_ ? GetResponseFor(request_) : kSetResponse;
    grpc_slice slice = grpc_slice_from_copied_buffer(bytes.data(), bytes.size());
    response_ = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
    grpc_op batch[4] = {};
    batch[0].op = GRPC_OP_SEND_INITIAL_METADATA;
    batch[1].op = GRPC_OP_SEND_MESSAGE;
    batch[1].data.send_message.send_message = response_;
    batch[2].op = GRPC_OP_SEND_STATUS_FROM_SERVER;
    batch[3].op = GRPC_OP_RECV_CLOSE_ON_SERVER;
    batch[3].data.recv_close_on_server.cancelled = &cancelled_;
    if (grpc_call_start_batch(call_, batch, std::size(batch), this, nullptr) != GRPC_CALL_OK) {
      std::abort();
    }
  }

  grpc_server* const server_;
  grpc_completion_queue* const queue_;
  void* const method_;
  const bool is_get_;
  grpc_call* call_ = nullptr;
  gpr_timespec deadline_ = {};
  grpc_metadata_array headers_ = {};
  grpc_byte_buffer* request_ = nullptr;
  grpc_byte_buffer* response_ = nullptr;
  int cancelled_ = 0;
};

int ServeEcho(const char* address) {
  grpc_init();
  grpc_arg minimal = {};
  minimal.type = GRPC_ARG_INTEGER;
  minimal.key = const_cast<char*>(GRPC_ARG_MINIMAL_STACK);
  minimal.value.integer = 1;
  const grpc_channel_args arguments = {1, &minimal};
  grpc_server* server = grpc_server_create(&arguments, nullptr);
  grpc_completion_queue* queue = grpc_completion_queue_create_for_next(nullptr);
  grpc_server_register_completion_queue(server, queue, nullptr);
  const auto add_method = [server](const char* path) {
    return grpc_server_register_method(server, path, nullptr,
                                       GRPC_SRM_PAYLOAD_READ_INITIAL_BYTE_BUFFER, 0);
  };
  void* get = add_method("/rasputin.kv.v1.KvService/Get");
  void* set = add_method("/rasputin.kv.v1.KvService/Set");
  if (grpc_server_add_http2_port(server, address, grpc_insecure_server_credentials_create()) == 0) {
    std::fprintf(stderr, "cannot listen on %s; choose a free port\n", address);
    return 1;
  }
  grpc_server_start(server);
  std::deque<EchoCall> calls;
  for (int i = 0; i < kCallsPerMethod; ++i) {
    calls.emplace_back(server, queue, get, true);
    calls.emplace_back(server, queue, set, false);
  }
  while (true) {
    const grpc_event event =
        grpc_completion_queue_next(queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), nullptr);
    static_cast<EchoCall*>(event.tag)->OnEvent();
  }
}

}  // namespace
}  // namespace rasputin::tests

int main(int argc, char** argv) {
  if (argc == 2) return rasputin::tests::ServeEcho(argv[1]);
  std::fprintf(stderr, "usage: echo_server HOST:PORT\n");
  return 2;
}
