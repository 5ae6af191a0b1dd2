// The driver of librasputin. It uses the C++ header, and through it the C interface.

#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <future>
#include <iostream>
#include <string>
#include <vector>

#include "tests/clients/c/session.h"

namespace rasputin::tests {
namespace {

Json Run(const Json& command, Session* session);

Json Connect(const Fields& in, Session* session) {
  // A member and a lock need their client to leave.
  session->next_item = nullptr;
  session->lock.reset();
  if (session->client) session->client->Close();
  *session = {};
  std::string endpoints;
  for (const Json& one : in.Get("endpoints")) {
    endpoints += (endpoints.empty() ? "" : ",") + one.get<std::string>();
  }
  const auto path = [&in](const char* name) {
    return in.Has(name) ? std::optional(in.Text(name)) : std::nullopt;
  };
  ClientOptions options{in.Milliseconds("timeout_ms"), in.Milliseconds("attempt_timeout_ms"),
                        in.Milliseconds("silence_timeout_ms"), path("certs_dir"),
                        path("token_file")};
  options.tag = in.Text("tag");
  if (!in.Flag("usual_routing")) {
    options.respect_proxies = false;
    options.routing = in.Flag("routing");
  }
  if (in.Flag("observed")) {
    options.logger = [lines = session->logged](LineSeverity severity, std::string_view line) {
      lines->Add(static_cast<int>(severity), line);
    };
  }
  const Result<Client> client = Client::Connect(endpoints, options);
  if (!client) return Failure(client.error());
  session->client = *client;
  return Ok(nullptr);
}

Json TakeItems(const Fields& in, Session* session) {
  Json result = {{"items", Json::array()}, {"ended", false}};
  while (result["items"].size() < in.Number("count") && result["ended"] == false) {
    const Json item = session->next_item();
    if (item.contains("ok")) {
      result["items"].push_back(item["ok"]);
      continue;
    }
    result["ended"] = true;
    if (item.is_null()) break;
    if (item["error"]["cancelled"] == true && in.Has("cancel_after_ms")) return item;
    result["error"] = item["error"];
  }
  return Ok(std::move(result));
}

Json RunInParallel(const Fields& in, Session* session) {
  std::vector<std::future<Json>> running;
  for (const Json& command : in.Get("commands")) {
    running.push_back(std::async(std::launch::async, Run, std::cref(command), session));
  }
  Json answers = Json::array();
  for (std::future<Json>& one : running) answers.push_back(one.get());
  return Ok(std::move(answers));
}

Json RunInChild(const Fields& in, Session* session) {
  std::FILE* const file = std::tmpfile();
  const pid_t child =
      in.Flag("raw") ? static_cast<pid_t>(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)) : fork();
  if (child == 0) {
    const Json answers =
        ListOf(in.Get("commands"), [&](const Json& command) { return Run(command, session); });
    *session = {};  // Freeing the handles must not disturb the parent.
    std::fputs(answers.dump().c_str(), file);
    _exit(std::fclose(file));
  }
  waitpid(child, nullptr, 0);
  std::rewind(file);
  Json answers = Json::parse(file);
  std::fclose(file);
  return Ok(std::move(answers));
}

Json Dispatch(const Fields& in, Session* session) {
  const std::string op = in.op();
  if (op == "hello") return Ok({{"runtime", rasputin_runtime()}, {"fork", "unused"}});
  if (op == "connect") return Connect(in, session);
  if (op == "logged") return Ok(session->logged->All());
  if (op == "next") return TakeItems(in, session);
  if (op == "parallel") return RunInParallel(in, session);
  if (op == "fork") return RunInChild(in, session);
  if (op == "stop") {
    session->next_item = nullptr;
    return Ok(nullptr);
  }
  if (!session->client) return Failure({Code::kInternal, "the driver has no client"});
  if (op == "close") return Answer(session->client->Finish());
  const bool needs_partition =
      op == "log_trim" || op == "log_set_position" || op == "log_claim" || op == "log_release";
  if (in.Has("stray") || (needs_partition && !in.Has("partition"))) {
    return Ok({{"not_applicable", true}});
  }
  for (const auto group :
       {RunKeyCommand, RunTransactionCommand, RunChangeCommand, RunLeaseCommand,
        RunCollectionCommand, RunLogCommand, RunObjectCommand, RunTimeseriesCommand, RunLockCommand,
        RunCacheCommand, RunWorkerCommand}) {
    if (Json answer = group(in, session); !answer.is_null()) return answer;
  }
  return Failure({Code::kInternal, "the driver has no command " + op});
}

Json Run(const Json& command, Session* session) {
  const Cancellation cancellation =
      command["op"] == "next" ? session->items_cancellation : Cancellation();
  const Fields in(command, {{}, cancellation});
  if (!in.Has("cancel_after_ms")) return Dispatch(in, session);
  std::future<Json> running = std::async(std::launch::async, Dispatch, std::cref(in), session);
  const std::chrono::milliseconds patience(in.Number("cancel_after_ms"));
  if (running.wait_for(patience) == std::future_status::timeout) cancellation.Cancel();
  Json answer = running.get();
  if (!answer.contains("error") || answer["error"]["cancelled"] == false) return answer;
  return {{"cancelled", true}};
}

}  // namespace
}  // namespace rasputin::tests

int main() {
  using rasputin::tests::Json;
  std::ios::sync_with_stdio(false);
  rasputin::tests::Session session;
  for (std::string line; !session.ends_unclosed && std::getline(std::cin, line);) {
    const Json answer = rasputin::tests::Run(Json::parse(line), &session);
    std::cout << answer.dump(-1, ' ', false, Json::error_handler_t::replace) << std::endl;
  }
}
