// See grpc_link.h.

#include "client/cli/bench/grpc_link.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <grpc/byte_buffer.h>
#include <grpc/grpc.h>
#include <grpc/grpc_posix.h>
#include <grpc/support/time.h>

#include <deque>
#include <initializer_list>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/bench/tcp_socket.h"
#include "client/internal/tls/grpc_channel.h"

namespace rasputin::client {
namespace {

// After this many events the worker starts new calls, so that the servers do not run dry.
constexpr int kEventsPerPoll = 32;
constexpr int kConnectPatienceSeconds = 5;
constexpr int kReconnectMs = 200;

absl::string_view ViewOf(const grpc_slice& slice) {
  return {reinterpret_cast<const char*>(GRPC_SLICE_START_PTR(slice)), GRPC_SLICE_LENGTH(slice)};
}

grpc_arg Argument(const char* name, int value) {
  grpc_arg argument = {};
  argument.type = GRPC_ARG_INTEGER;
  argument.key = const_cast<char*>(name);
  argument.value.integer = value;
  return argument;
}

grpc_arg Argument(const char* name, const std::string& value) {
  grpc_arg argument = Argument(name, 0);
  argument.type = GRPC_ARG_STRING;
  argument.value.string = const_cast<char*>(value.c_str());
  return argument;
}

struct Connection {
  // Calls on the old channel keep it alive until they have ended.
  void ReplaceChannel() {
    if (channel != nullptr) grpc_channel_destroy(channel);
    methods.clear();
    // gRPC closes its descriptor whenever it likes, so it gets a copy.
    const int copy = fcntl(socket.descriptor(), F_DUPFD_CLOEXEC, 0);
    if (copy < 0) {
      channel = grpc_lame_client_channel_create(
          address.c_str(), GRPC_STATUS_UNAVAILABLE,
          "no socket could be made; check the address, or use fewer --connections");
      return;
    }
    grpc_arg list[] = {Argument(GRPC_ARG_MINIMAL_STACK, 1), Argument(GRPC_ARG_ENABLE_CHANNELZ, 0),
                       Argument(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, -1),
                       Argument(GRPC_ARG_DEFAULT_AUTHORITY, address)};
    const grpc_channel_args arguments = {std::size(list), list};
    grpc_channel_credentials* credentials = grpc_insecure_credentials_create();
    channel = grpc_channel_create_from_fd(address.c_str(), copy, credentials, &arguments);
    grpc_channel_credentials_release(credentials);
  }

  // The channel connects again by itself, and `socket` stays unused.
  absl::Status ConnectWithTls(const Credentials& credentials) {
    grpc_arg list[] = {Argument(GRPC_ARG_MINIMAL_STACK, 1),
                       Argument(GRPC_ARG_ENABLE_CHANNELZ, 0),
                       Argument(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, -1),
                       Argument(GRPC_ARG_ENABLE_RETRIES, 0),
                       Argument(GRPC_ARG_ENABLE_HTTP_PROXY, 0),
                       Argument(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1),
                       Argument(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectMs),
                       Argument(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectMs)};
    const grpc_channel_args arguments = {std::size(list), list};
    if (channel == nullptr) channel = NewTlsChannel(address, credentials, &arguments);
    grpc_completion_queue* queue = grpc_completion_queue_create_for_next(nullptr);
    const gpr_timespec until = gpr_time_add(
        gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_seconds(kConnectPatienceSeconds, GPR_TIMESPAN));
    grpc_connectivity_state state = grpc_channel_check_connectivity_state(channel, 1);
    while (state == GRPC_CHANNEL_IDLE || state == GRPC_CHANNEL_CONNECTING) {
      grpc_channel_watch_connectivity_state(channel, state, until, queue, this);
      if (!grpc_completion_queue_next(queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), nullptr).success)
        break;
      state = grpc_channel_check_connectivity_state(channel, 1);
    }
    grpc_completion_queue_destroy(queue);
    if (state == GRPC_CHANNEL_READY) return absl::OkStatus();
    return absl::UnavailableError(
        absl::StrCat("no connection to ", address, "; check that a server takes TLS there"));
  }

  std::string address;
  TcpSocket socket;
  grpc_channel* channel = nullptr;
  std::map<const char*, void*> methods;
  bool suspect = false;  // A call has failed since the socket was last looked at.
};

struct Call;

// Tells which batch of which call has completed.
struct Tag {
  Call* call;
};

struct Call {
  void SetRequest(absl::string_view bytes) {
    grpc_byte_buffer_destroy(request);
    grpc_slice slice = grpc_slice_from_copied_buffer(bytes.data(), bytes.size());
    request = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
  }

  void StartBatch(Tag* tag, std::initializer_list<grpc_op_type> types) {
    grpc_op batch[6] = {};
    grpc_op* op = batch;
    for (const grpc_op_type type : types) {
      op->op = type;
      if (type == GRPC_OP_SEND_MESSAGE) {
        op->data.send_message.send_message = request;
      } else if (type == GRPC_OP_SEND_INITIAL_METADATA) {
        op->data.send_initial_metadata.count = own_header_count;
        op->data.send_initial_metadata.metadata = own_headers;
      } else if (type == GRPC_OP_RECV_MESSAGE) {
        op->data.recv_message.recv_message = &response;
      } else if (type == GRPC_OP_RECV_INITIAL_METADATA) {
        op->data.recv_initial_metadata.recv_initial_metadata = &headers;
      } else if (type == GRPC_OP_RECV_STATUS_ON_CLIENT) {
        op->data.recv_status_on_client = {&trailers, &code, &details, nullptr};
      }
      ++op;
    }
    ++batches;
    CHECK_EQ(grpc_call_start_batch(handle, batch, types.size(), tag, nullptr), GRPC_CALL_OK);
  }

  uint32_t number = 0;
  Connection* connection = nullptr;
  grpc_call* handle = nullptr;
  int batches = 0;  // The call ends when none is left.
  grpc_byte_buffer* request = nullptr;
  grpc_byte_buffer* response = nullptr;
  grpc_metadata own_headers[2] = {};
  size_t own_header_count = 0;
  grpc_metadata_array headers = {};
  grpc_metadata_array trailers = {};
  grpc_status_code code = GRPC_STATUS_OK;
  grpc_slice details = {};
  Tag written{this};
  Tag read{this};
  Tag finished{this};
};

class GrpcLink final : public Link {
 public:
  explicit GrpcLink(const Credentials& credentials) : credentials_(credentials) {
    grpc_init();
    queue_ = grpc_completion_queue_create_for_next(nullptr);
  }

  ~GrpcLink() override {
    for (Call& call : calls_) {
      grpc_metadata_array_destroy(&call.headers);
      grpc_metadata_array_destroy(&call.trailers);
    }
    for (const Connection& connection : connections_) {
      if (connection.channel != nullptr) grpc_channel_destroy(connection.channel);
    }
    grpc_completion_queue_shutdown(queue_);
    grpc_completion_queue_destroy(queue_);
    grpc_shutdown();
  }

  absl::Status Connect(uint32_t number, const std::string& address) override {
    while (connections_.size() <= number) connections_.emplace_back();
    Connection& connection = connections_[number];
    if (connection.socket.IsAlive()) return absl::OkStatus();
    connection.address = address;
    if (credentials_.uses_tls()) return connection.ConnectWithTls(credentials_);
    absl::Status status = connection.socket.Connect(address);
    connection.ReplaceChannel();
    return status;
  }

  void Start(uint32_t number, uint32_t connection_number, const char* method, Shape shape,
             absl::string_view request) override {
    Connection& connection = connections_[connection_number];
    if (std::exchange(connection.suspect, false) && !credentials_.uses_tls() &&
        !connection.socket.IsAlive()) {
      connection.socket.Reconnect();
      connection.ReplaceChannel();
    }
    void*& registered = connection.methods[method];
    if (registered == nullptr) {
      registered = grpc_channel_register_call(connection.channel, method, nullptr, nullptr);
    }
    while (calls_.size() <= number) calls_.emplace_back();
    Call& call = calls_[number];
    call.number = number;
    call.connection = &connection;
    call.own_header_count = 0;
    const auto add_header = [&call](const char* name, const std::string& value) {
      if (value.empty()) return;
      grpc_metadata& header = call.own_headers[call.own_header_count++];
      header.key = grpc_slice_from_static_string(name);
      header.value = grpc_slice_from_static_string(value.c_str());
    };
    add_header(kClusterHeaderName, cluster());
    add_header(kTagHeaderName, tag());
    call.handle =
        grpc_channel_create_registered_call(connection.channel, nullptr, 0, queue_, registered,
                                            gpr_inf_future(GPR_CLOCK_MONOTONIC), nullptr);
    call.SetRequest(request);
    if (shape == Shape::kUnary) {
      call.StartBatch(
          &call.finished,
          {GRPC_OP_SEND_INITIAL_METADATA, GRPC_OP_SEND_MESSAGE, GRPC_OP_SEND_CLOSE_FROM_CLIENT,
           GRPC_OP_RECV_INITIAL_METADATA, GRPC_OP_RECV_MESSAGE, GRPC_OP_RECV_STATUS_ON_CLIENT});
    } else if (shape == Shape::kPages) {
      call.StartBatch(&call.read, {GRPC_OP_SEND_INITIAL_METADATA, GRPC_OP_SEND_MESSAGE,
                                   GRPC_OP_SEND_CLOSE_FROM_CLIENT, GRPC_OP_RECV_INITIAL_METADATA,
                                   GRPC_OP_RECV_MESSAGE});
    } else {
      call.StartBatch(&call.written, {GRPC_OP_SEND_INITIAL_METADATA, GRPC_OP_SEND_MESSAGE});
      call.StartBatch(&call.read, {GRPC_OP_RECV_INITIAL_METADATA, GRPC_OP_RECV_MESSAGE});
    }
  }

  void Write(uint32_t number, absl::string_view request) override {
    Call& call = calls_[number];
    call.SetRequest(request);
    call.StartBatch(&call.written, {GRPC_OP_SEND_MESSAGE});
  }

  void Cancel(uint32_t number) override {
    grpc_call_cancel_with_status(calls_[number].handle, GRPC_STATUS_DEADLINE_EXCEEDED,
                                 "no answer came before the deadline", nullptr);
  }

  void Gather(uint32_t connection, bool on) override { connections_[connection].socket.Cork(on); }

  void Poll(std::chrono::milliseconds wait_max, std::unique_lock<std::mutex>* lock,
            Listener* listener) override {
    gpr_timespec until = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                      gpr_time_from_millis(wait_max.count(), GPR_TIMESPAN));
    for (int i = 0; i < kEventsPerPoll; ++i) {
      lock->unlock();
      const grpc_event event = grpc_completion_queue_next(queue_, until, nullptr);
      lock->lock();
      if (event.type != GRPC_OP_COMPLETE) return;
      Complete(static_cast<Tag*>(event.tag), event.success != 0, listener);
      until = gpr_inf_past(GPR_CLOCK_MONOTONIC);
    }
  }

 private:
  void Complete(Tag* tag, bool success, Listener* listener) {
    Call* call = tag->call;
    if (tag == &call->written) {
      if (success) listener->OnWritten(call->number);
    } else if (call->response != nullptr) {
      listener->OnResponse(call->number, Join(call->response->data.raw.slice_buffer));
      grpc_byte_buffer_destroy(std::exchange(call->response, nullptr));
      if (tag == &call->read) call->StartBatch(tag, {GRPC_OP_RECV_MESSAGE});
    } else if (tag == &call->read) {
      call->StartBatch(&call->finished, {GRPC_OP_RECV_STATUS_ON_CLIENT});
    }
    if (--call->batches == 0) End(call, listener);
  }

  static void End(Call* call, Listener* listener) {
    std::string error;
    if (call->code != GRPC_STATUS_OK) {
      error = absl::StrCat("gRPC code ", static_cast<int>(call->code), ": ", ViewOf(call->details));
      call->connection->suspect = true;
    }
    grpc_slice_unref(call->details);
    grpc_byte_buffer_destroy(std::exchange(call->request, nullptr));
    call->headers.count = 0;
    call->trailers.count = 0;
    grpc_call_unref(call->handle);
    listener->OnEnd(call->number, error);
  }

  absl::string_view Join(const grpc_slice_buffer& buffer) {
    if (buffer.count == 1) return ViewOf(buffer.slices[0]);
    joined_.clear();
    for (size_t i = 0; i < buffer.count; ++i) {
      const absl::string_view part = ViewOf(buffer.slices[i]);
      joined_.append(part.data(), part.size());
    }
    return joined_;
  }

  const Credentials credentials_;
  grpc_completion_queue* queue_ = nullptr;
  // The elements of a deque stay in place when it grows.
  std::deque<Connection> connections_;
  std::deque<Call> calls_;
  std::string joined_;
};

struct SingleAnswer final : Link::Listener {
  void OnResponse(uint32_t, absl::string_view bytes) override { response = std::string(bytes); }
  void OnWritten(uint32_t) override {}
  void OnEnd(uint32_t, absl::string_view text) override { error = std::string(text); }

  std::string response;
  std::optional<std::string> error;
};

}  // namespace

std::unique_ptr<Link> NewGrpcLink(const Credentials& credentials) {
  return std::make_unique<GrpcLink>(credentials);
}

absl::StatusOr<std::string> CallOnce(const std::string& address, const Credentials& credentials,
                                     const char* method, const std::string& request,
                                     std::chrono::milliseconds timeout) {
  GrpcLink link(credentials);
  if (absl::Status status = link.Connect(0, address); !status.ok()) return status;
  std::mutex mutex;
  std::unique_lock<std::mutex> lock(mutex);
  SingleAnswer answer;
  link.Start(0, 0, method, Link::Shape::kUnary, request);
  link.Poll(timeout, &lock, &answer);
  while (!answer.error.has_value()) {
    link.Cancel(0);
    link.Poll(timeout, &lock, &answer);
  }
  if (answer.error->empty()) return answer.response;
  return absl::UnavailableError(absl::StrCat(address, ": ", *answer.error));
}

}  // namespace rasputin::client
