// The driver of the C++ client. It reads commands and writes answers: see tests/clients/README.md.

#include <glog/logging.h>
#include <google/protobuf/stubs/common.h>
#include <grpc/grpc.h>
#include <grpcpp/support/client_interceptor.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/endpoint_text.h"
#include "client/status.h"
#include "tests/clients/cpp/commands.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {
namespace {

using std::chrono::milliseconds;

Json Answer(const Json& command, DriverState& state);

std::string LineOf(const Json& answer) {
  return answer.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

class HeaderAdder : public grpc::experimental::Interceptor {
  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    using Point = grpc::experimental::InterceptionHookPoints;
    if (batch->QueryInterceptionHookPoint(Point::PRE_SEND_INITIAL_METADATA)) {
      batch->GetSendInitialMetadata()->emplace("x-driver", "observed");
    }
    batch->Proceed();
  }
};

class HeaderAdders : public grpc::experimental::ClientInterceptorFactoryInterface {
  HeaderAdder* CreateClientInterceptor(grpc::experimental::ClientRpcInfo*) override {
    return new HeaderAdder;
  }
};

void Close(DriverState& state) {
  state.iterator.reset();
  state.cache.reset();
  state.lock.reset();
  state.lease.reset();
  state.clients.reset();
}

absl::Status Connect(const Json& command, DriverState& state) {
  Close(state);
  client::ClientOptions options;
  for (const Json& typed : ListIn(command, "endpoints")) {
    const absl::StatusOr<std::string> address = client::ParseEndpoint(typed.get<std::string>());
    if (!address.ok()) return address.status();
    options.endpoints.push_back(*address);
  }
  // The library takes this for a fault of the program, and would end it.
  if (options.endpoints.empty()) return client::InvalidRequestError("there is no endpoint");
  for (const auto& [name, time] : {std::pair("timeout_ms", &options.deadline),
                                   std::pair("attempt_timeout_ms", &options.attempt_time_max),
                                   std::pair("silence_timeout_ms", &options.silence_max)}) {
    if (Has(command, name)) *time = milliseconds(NumberIn(command, name));
  }
  options.certs_dir = command.value("certs_dir", "");
  options.token_file = command.value("token_file", "");
  options.tag = command.value("tag", "");
  if (absl::Status fits = client::CheckTag(options.tag); !fits.ok()) return fits;
  if (!Has(command, "usual_routing")) {
    options.respect_proxies = false;
    options.look_up_leaders = Has(command, "routing");
  }
  state.logged = std::make_shared<LoggedLines>();
  if (Has(command, "observed")) {
    const auto collect = [lines = state.logged](auto severity, const std::string& line) {
      lines->Add(static_cast<int>(severity), line);
    };
    options.logger = client::ClientLogger(collect, client::ClientLogger::Severity::kDebug);
    options.interceptors = {std::make_shared<HeaderAdders>()};
  }
  state.clients = std::make_unique<Clients>(
      Clients{client::Client(options), client::Log(options), client::Objects(options),
              client::Timeseries(options), client::Admin(options)});
  return absl::OkStatus();
}

Json Parallel(const Json& commands, DriverState& state) {
  std::vector<std::future<Json>> running;
  for (const Json& command : commands) {
    running.push_back(std::async(std::launch::async, Answer, std::cref(command), std::ref(state)));
  }
  Json answers = Json::array();
  for (std::future<Json>& answer : running) answers.push_back(answer.get());
  return answers;
}

Json InChild(const Json& commands, bool raw, DriverState& state) {
  const std::unique_ptr<FILE, int (*)(FILE*)> file(std::tmpfile(), std::fclose);
  PCHECK(file != nullptr);
  const pid_t child = raw ? static_cast<pid_t>(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)) : fork();
  PCHECK(child >= 0);
  if (child == 0) {
    Json answers = Json::array();
    for (const Json& command : commands) answers.push_back(Answer(command, state));
    Close(state);
    _exit(std::fputs(LineOf(answers).c_str(), file.get()) < 0 || std::fflush(file.get()) != 0);
  }
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child && status == 0) << "the child has failed";
  PCHECK(std::fseek(file.get(), 0, SEEK_SET) == 0);
  return Json::parse(file.get());
}

absl::StatusOr<Json> Next(const Invocation& call) {
  OpenIterator& iterator = *call.state.iterator;
  const uint64_t count = NumberIn(call.command, "count");
  while (iterator.items.size() < count && iterator.goes_on.value_or(false)) {
    iterator.goes_on = iterator.fetch(&iterator.items);
  }
  const absl::Status& status = iterator.goes_on.status();
  if (absl::IsCancelled(status) && call.cancellation->cancelled()) return status;
  Json result = {{"items", Json::array()}, {"ended", iterator.items.size() < count}};
  if (iterator.items.size() < count && !status.ok()) result["error"] = ErrorJson(status, false);
  for (uint64_t i = 0; i < count && !iterator.items.empty(); ++i) {
    result["items"].push_back(std::move(iterator.items.front()));
    iterator.items.pop_front();
  }
  return result;
}

const DriverCommand& CommandNamed(const std::string& name) {
  static const DriverCommands* const all = [] {
    auto* const commands = new DriverCommands{{"next", {DriverCommand::kReads, Next}}};
    commands->merge(KeyCommands());
    commands->merge(ChangeCommands());
    commands->merge(CollectionCommands());
    commands->merge(RecipeCommands());
    return commands;
  }();
  return all->at(name);
}

Json Invoke(const std::string& name, const Json& command, DriverState& state) {
  if (state.clients == nullptr) {
    return AnswerOf(client::UnmetConditionError("the client has been destroyed"), false);
  }
  const auto cancellation =
      name == "next" ? state.iterator->cancellation : std::make_shared<client::Cancellation>();
  client::CallOptions options{std::nullopt, cancellation.get()};
  if (Has(command, "timeout_ms")) options.deadline = milliseconds(NumberIn(command, "timeout_ms"));
  const Clients& own = *state.clients;
  const auto clients = std::make_shared<Clients>(
      Clients{own.keys.With(options), own.log.With(options), own.objects.With(options),
              own.timeseries.With(options), own.admin.With(options)});
  client::Cancellation ended;
  std::future<void> alarm;
  if (Has(command, "cancel_after_ms")) {
    const auto due =
        std::chrono::steady_clock::now() + milliseconds(NumberIn(command, "cancel_after_ms"));
    alarm = std::async(std::launch::async, [&, due] {
      if (!ended.Await(due)) cancellation->Cancel();
    });
  }
  const DriverCommand& known = CommandNamed(name);
  const absl::StatusOr<Json> result = known.run({command, state, cancellation, options, clients});
  ended.Cancel();
  if (absl::IsCancelled(result.status()) && cancellation->cancelled()) return {{"cancelled", true}};
  return AnswerOf(result, known.kind == DriverCommand::kWrites);
}

bool NeedsPartition(const std::string& name) {
  return name == "log_trim" || name == "log_set_position" || name == "log_claim" ||
         name == "log_release";
}

Json Answer(const Json& command, DriverState& state) {
  const std::string name = command["op"];
  Json result;
  if (name == "connect") return AnswerOf(NoResult(Connect(command, state)), false);
  if (name == "hello") {
    const std::string protobuf = google::protobuf::internal::VersionString(GOOGLE_PROTOBUF_VERSION);
    result["runtime"] = absl::StrCat("gRPC core ", grpc_version_string(), ", protobuf ", protobuf);
    result["fork"] = "unused";
  } else if (Has(command, "stray") || (NeedsPartition(name) && !Has(command, "partition"))) {
    result["not_applicable"] = true;
  } else if (name == "close") {
    Close(state);
  } else if (name == "logged") {
    result = state.logged->All();
  } else if (name == "stop") {
    state.iterator.reset();
  } else if (name == "parallel") {
    result = Parallel(command["commands"], state);
  } else if (name == "fork") {
    result = InChild(command["commands"], Has(command, "raw"), state);
  } else {
    return Invoke(name, command, state);
  }
  return {{"ok", result}};
}

void Serve() {
  std::ios::sync_with_stdio(false);
  DriverState state;
  for (std::string line; !state.ends_unclosed && std::getline(std::cin, line);) {
    std::cout << LineOf(Answer(Json::parse(line), state)) << std::flush;
  }
}

}  // namespace
}  // namespace rasputin::tests

// Input that breaks the protocol may end the driver with an exception of the JSON library.
int main() {  // NOLINT(bugprone-exception-escape)
  rasputin::tests::Serve();
  return 0;
}
